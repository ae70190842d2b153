"""Generates a client from a node's /openapi.json with openapi-python-client, and uses it. OpenAPITests runs it.

Usage: generated-client.py GENERATOR URL FOLDER
"""

import importlib
import json
import re
import subprocess
import sys
import urllib.request
from pathlib import Path
from types import ModuleType
from typing import Any


def generate(generator: str, description: bytes, folder: Path) -> None:
    (folder / "openapi.json").write_bytes(description)
    # The hooks only format the code.
    (folder / "config.json").write_text('{"post_hooks": []}')
    options = ["--path", "openapi.json", "--config", "config.json", "--meta", "none", "--output-path", "generated"]
    result = subprocess.run([generator, "generate", *options], cwd=folder, capture_output=True, text=True, check=False)
    output = result.stdout + result.stderr
    # It skips what it does not understand, with a warning. It knows no YAML, but those calls also take JSON.
    warnings = re.findall(r"^(?:WARNING|ERROR|Unable).*\s+(.*)", output, re.MULTILINE)
    assert result.returncode == 0 and set(warnings) == {"Unsupported content type application/yaml"}, output


class Calls:
    """The generated functions, by their operationId. Loading fails if an operation is missing."""

    def __init__(self, url: str, description: bytes) -> None:
        self.client = importlib.import_module("generated").Client(url, timeout=60)
        self.modules: dict[str, ModuleType] = {}
        for path in json.loads(description)["paths"].values():
            for operation in (value for method, value in path.items() if method != "parameters"):
                name = operation["operationId"]
                module = re.sub("[A-Z]", lambda letter: "_" + letter[0].lower(), name)
                self.modules[name] = importlib.import_module(f"generated.api.{operation['tags'][0]}.{module}")

    def __call__(self, name: str, *arguments: object, status: int = 200, **options: object) -> Any:
        answer = self.modules[name].sync_detailed(*arguments, client=self.client, **options)
        assert answer.status_code == status and answer.parsed is not None, f"{name}: {answer}"
        return answer.parsed


def rules(call: Calls, models: ModuleType) -> None:
    daily = models.Rate(tokens=5, per="1d")
    yearly = [models.Quota(tokens=10, per="365d")]
    plans = models.RulePlans()
    plans["pro"] = models.Plan(quota=[models.Quota(tokens=100, per="365d")])
    plans["staff"] = models.Plan(unlimited=True)
    file = models.RuleFile(
        rules=[
            models.NamedRule(name="api", rate=daily),
            models.NamedRule(name="sold", quota=yearly, plans=plans, notify_at=["100%"]),
            models.NamedRule(name="monthly", quota=[models.Quota(tokens=10, per=models.QuotaPerType0.MONTH)]),
            models.NamedRule(name="render", concurrency=1, lease="10m"),
        ]
    )
    applied = call("applyRules", body=file)
    assert applied.applied == 4
    assert {rule.name for rule in call("listRules").rules} == {"api", "sold", "monthly", "render"}
    # A rule that was read can be changed and written back.
    shown = call("getRule", "sold")
    shown.plans["pro"].quota[0].tokens = 200
    call("putRule", "sold", body=shown)
    change = call("history", rule="sold").changes[0]
    assert [rule.plans["pro"].quota[0].tokens for rule in (change.before, change.after)] == [100, 200]
    call("rollBack", version=applied.version)
    call("putRule", "brief", body=models.Rule(rate=daily))
    assert call("deleteRule", "brief").deleted
    assert "api" in call("getRule", "apo", status=404).near


def limits(call: Calls, models: ModuleType) -> None:
    assert call("acquire", body=models.AcquireOne(rule="api", key="ann", cost=5)).remaining == 0
    refusal = call("acquire", body=models.AcquireOne(rule="api", key="ann"), status=429)
    assert not refusal.allowed and refusal.retry_after_ms > 0 and refusal.refused_by == "rate"
    assert call("acquire", body=models.AcquireOne(rule="api", key="ann", cost=6), status=422).remedy
    permits = [models.Permit(rule="api", key="bob"), models.Permit(rule="sold", key="bob", plan="pro")]
    assert call("acquire", body=models.AcquireSeveral(permits=permits)).allowed
    assert call("acquire", body=models.AcquireOne(rule="sold", key="eve", plan="staff")).unlimited
    held = call("reserve", body=models.Reserve(rule="sold", key="cy", cost=8))
    assert call("commit", held.id, body=models.Commit(actual=3)).returned == 5
    assert call("cancel", call("reserve", body=models.Reserve(rule="sold", key="di", cost=2)).id).returned == 2
    both = [models.ReservedPermit(rule="sold", key="flo", cost=4), models.ReservedPermit(rule="api", key="flo", cost=2)]
    held = call("reserve", body=models.ReserveSeveral(permits=both))
    assert call("commit", held.id, body=models.Commit(actual=[1, 2])).returned == [3, 0]
    for cost in (0, 7):
        assert call("charge", body=models.ChargeRequest(rule="api", key="cy", cost=cost)).charged == cost
    assert call("check", "api").allowed


def keys(call: Calls, models: ModuleType) -> None:
    key = "user:42/zoë ?"
    assert call("changeKey", "sold", key, body=models.KeyChange(plan="pro")).plan == "pro"
    for _ in range(2):
        call("grantTokens", "sold", key, body=models.Grant(tokens=30, lasting=True), idempotency_key="payment")
        call("acquire", body=models.AcquireOne(rule="sold", key=key, cost=110, details=True), idempotency_key="call")
    [quota] = call("showKey", "sold", key).limits
    assert (quota.limit, quota.used, quota.remaining) == (130, 110, 20), quota
    [row] = call("exportUsage", "sold", prefix="user:").usage
    assert (row.key, row.used, row.from_credits) == (key, 110, 10) and row.start < row.end, row
    changes = models.KeyChangesKeys()
    changes["mal"] = models.KeyChange(block_for="1h")
    assert call("changeKeys", "sold", body=models.KeyChanges(keys=changes)).changed == 1
    assert [status.key for status in call("listKeys", "sold", blocked=True).keys] == ["mal"]
    assert call("resetKey", "sold", "mal").blocked_until is None
    assert call("keyHistory", rule="sold", key="mal").changes[0].action == "reset"
    assert {plan.name: plan.keys for plan in call("listPlans", "sold").plans}["pro"] == 1
    assert call("refund", body=models.Refund(rule="sold", key=key, cost=15), idempotency_key="refund").returned == 15
    assert call("grantTokens", "sold", key, body=models.Grant(tokens=-5, lasting=True)).credits_ == 25
    assert [row.used for row in call("keyUsage", "sold", key).usage] == [95]
    assert [status.key for status in call("listKeys", "sold", above="90%").keys] == [key]
    assert call("changeKey", "sold", key, body=models.KeyChange(until="14d", then="staff")).then == "staff"
    assert [(notice.key, notice.percent) for notice in call("listNotices", rule="sold").notices] == [(key, 100)]
    assert call("deleteKey", "sold", key).deleted


def journal(call: Calls, models: ModuleType) -> None:
    quota = [models.Quota(tokens=100, per="365d")]
    call("putRule", "llm", body=models.Rule(quota=quota, journal="365d", notify_at_credits=[0]))
    invocation = {"idempotency_key": "chat", "millrace_attempt": "1"}
    labels = models.Labels.from_dict({"model": "large"})
    stream = models.Reserve(rule="llm", key="ann", cost=80, on_expiry=models.OnExpiry.PROGRESS, labels=labels)
    held = call("reserve", body=stream, **invocation)
    assert call("progress", held.id, body=models.Progress(used=70)).used == 70
    assert call("undo", body=stream, **invocation).outcome == "undone"
    page = call("readJournal")
    assert [line.kind for line in page.lines] == ["break", "reserve", "undo"]
    assert (page.lines[1].labels["model"], page.lines[1].used_after) == ("large", 80)
    assert call("acknowledgeJournal", body=models.Acknowledgement(through=page.next_)).waiting == 0
    assert call("addReader", "files").name == "files"
    assert [reader.name for reader in call("listReaders").readers] == ["default", "files"]
    assert call("removeReader", "files").name == "files"
    lost = models.Replay(rule="llm", key="ann", lines=[models.LostLine(window=page.lines[1].window, tokens=5)])
    assert call("replayLines", body=lost, idempotency_key="repair").replayed == 1


def slots(call: Calls, models: ModuleType) -> None:
    request = models.SlotRequest(rule="render", key="gpu")
    slot = call("takeSlot", body=request)
    assert call("takeSlot", body=request, status=429).type_.endswith("no-free-slot")
    assert call("renewSlot", slot.id).generation == slot.generation
    assert call("giveSlotBack", slot.id).given_back


def other_systems(call: Calls, models: ModuleType) -> None:
    request = models.RateLimitRequest(name="web", unique_key="ann", hits=1, limit=5, duration=3_600_000)
    assert call("getRateLimits", body=models.RateLimits(requests=[request])).responses[0].remaining == "4"
    assert call("healthCheck").status == "healthy"
    entry = models.DescriptorsDescriptorsItemEntriesItem(key="user", value="ann")
    descriptors = models.Descriptors(domain="web", descriptors=[models.DescriptorsDescriptorsItem(entries=[entry])])
    assert call("shouldRateLimit", body=descriptors).overall_code == "OK"
    assert call("rateLimitHealth") == "OK"
    assert call("listDomains").domains == []


def cluster(call: Calls, _: ModuleType) -> None:
    assert call("readyz").ready and call("healthz").status == "ok"
    assert len(call("cluster").members) == len(call("members").members) == 3
    assert call("clock").time_ms > 0
    assert isinstance(call("keys").keys, list)
    assert "millrace_" in call("metrics")
    assert call("backup").payload.read()


def main(generator: str, url: str, folder: str) -> None:
    with urllib.request.urlopen(url + "/openapi.json", timeout=60) as answer:
        description = answer.read()
    generate(generator, description, Path(folder))
    sys.path.insert(0, folder)
    call, models = Calls(url, description), importlib.import_module("generated.models")
    for part in (rules, limits, keys, journal, slots, other_systems, cluster):
        part(call, models)
        print(part.__name__.replace("_", " "))


if __name__ == "__main__":
    main(*sys.argv[1:])
