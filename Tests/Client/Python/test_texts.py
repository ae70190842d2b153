"""A key, an id or a label arrives as it was given, and comes back the same, also through proxies."""

import json
import os
import random
import signal
import socket
import subprocess
import sys
from pathlib import Path

import pytest

from millrace_client import InvalidCall, Permit
from millrace_client.testing import cluster
from mock_nodes import eventually
from ports import free_ports
from real_nodes import BINARY, ENVIRONMENT

pytestmark = pytest.mark.system

SHARED = Path(__file__).parents[1]
TEXTS = json.loads((SHARED / "texts.json").read_text())["texts"]
PROXIES = ["nginx", "caddy", "envoy"]
SEED = int(os.environ.get("MILLRACE_FUZZ_FROM", "1"))
RULES = [
    {
        "name": "api",
        "quota": "100/month",
        "journal": "month",
        "notifyAt": ["5%"],
        "plans": {"pro": {"quota": "200/month"}},
    },
    {"name": "job", "concurrency": 1},
]


def texts(known, invented):
    """Some of the known texts, and new ones that are made of them and of any characters."""
    chance = random.Random(SEED)

    def part():
        highest = chance.choice([0, 0x7F, 0xD7FF])
        return chr(chance.randint(1, highest)) if highest else chance.choice(TEXTS)

    new = ["".join(part() for _ in range(chance.randint(2, 6))) for _ in range(invented)]
    return list(dict.fromkeys(chance.sample(TEXTS, known) + new))


@pytest.fixture
def address(way, tmp_path):
    """That of a new node, or of a proxy in front of it."""
    with cluster({"rules": RULES}, date="2027-01-10", program=BINARY) as nodes, open(tmp_path / "log", "w") as log:
        if way == "direct":
            yield nodes.addresses[0]
            return
        (port,) = free_ports(1)
        command = [SHARED / "proxies" / way, str(port), nodes.addresses[0]]
        environment = {"PATH": os.pathsep.join([str(Path(sys.executable).parent), os.environ["PATH"]])}
        with subprocess.Popen(command, cwd=tmp_path, env=environment, stdout=log, stderr=log, process_group=0) as proxy:
            try:
                eventually(lambda: proxy.poll() is not None or listens(port))
                assert proxy.poll() is None, (tmp_path / "log").read_text()
                yield f"127.0.0.1:{port}"
            finally:
                os.killpg(proxy.pid, signal.SIGKILL)


def listens(port):
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


@pytest.mark.parametrize(("kind", "way"), [("async", "direct"), *(("blocking", proxy) for proxy in PROXIES)])
def test_each_call_of_the_client(make_client, address, kind):
    limiter, keys = make_client(kind, address), texts(len(TEXTS), 10)
    assert limiter.set_keys("api", {key: {"credits": 1} for key in keys}) == len(keys)
    for key in keys:
        assert not limiter.acquire("api", "one key", 1, idempotency_key=key, labels={key: key}).replayed, key
        assert limiter.acquire("api", "one key", 1, idempotency_key=key, labels={key: key}).replayed, key
        limiter.set_key("api", key, plan="pro", used=50)
        limiter.reset("api", key)
        limiter.grant("api", key, 2, lasting=True, idempotency_key=key)
        limiter.acquire_all([Permit("api", key, 4)])
        limiter.reserve("api", key, 9).commit(10)
        limiter.refund("api", key, 1)
        with limiter.take_slot("job", key, client=key):
            state = limiter.key_state("api", key)
        assert (state.plan, state.credits, state.limits[0].used) == ("pro", 3, 13), key
        assert [(row.key, row.used) for row in limiter.key_usage("api", key)] == [(key, 50), (key, 13)]
        assert key in [state.key for state in limiter.keys("api", prefix=key)]

    assert {row.key: row.used for row in limiter.usage("api")} == {"one key": len(keys)} | dict.fromkeys(keys, 13)
    assert {notice.key for notice in limiter.notices("api", follow=False)} == {"one key", *keys}
    lines, page = [], limiter.journal()
    while page.lines:
        lines, page = [*lines, *page.lines], limiter.journal(after=page.next)
    assert {line.key for line in lines} == {None, "one key", *keys}
    assert [(line.id, line.labels) for line in lines if line.key == "one key"] == [(key, {key: key}) for key in keys]

    for place, key in enumerate(keys):
        limiter.delete_key("api", key)
        assert {state.key for state in limiter.keys("api")} == {"one key", *keys[place + 1 :]}, key
    for rule in ("job/../api", "..", "%2e%2e", "api?"):
        for call in (lambda rule: limiter.set_keys(rule, {"a": {"credits": 1}}), lambda rule: limiter.reset(rule, "a")):
            with pytest.raises(InvalidCall) as caught:
                call(rule)
            assert caught.value.code == "unknown-rule"


@pytest.mark.parametrize("way", PROXIES)
def test_each_command(make_client, address):
    limiter = make_client("blocking", address)
    keys = list(dict.fromkeys(["bob", "eve/../bob", "../../api", "..", '"bob"', *texts(1, 2)]))

    def written(key):
        """In a command, `\\x00` stands for a byte."""
        return key.replace("\\", r"\x5c").replace("\0", r"\x00")

    def run(command, *arguments):
        words = [BINARY, *command, "--json", "--http", address, "--", "api", *arguments]
        return json.loads(
            subprocess.run(words, env=ENVIRONMENT, check=True, stdout=subprocess.PIPE, timeout=120).stdout
        )

    ids = [key for key in keys if key.isprintable()]
    for text in ids:
        run(["key", "grant", "--lasting", f"--id={text}"], "one key", "1")
        limiter.grant("api", "one key", 1, lasting=True, idempotency_key=text)
    assert limiter.key_state("api", "one key").credits == len(ids)
    for key in keys:
        run(["key", "plan"], written(key), "pro")
        run(["key", "block"], written(key), "1h")
        run(["key", "reset"], written(key))
        run(["key", "set", "--used=5"], written(key))
        run(["key", "grant", "--lasting"], written(key), "3")
        run(["key", "refund"], written(key), "1")
        state = limiter.key_state("api", key)
        assert (state.plan, state.blocked_until, state.credits, state.limits[0].used) == ("pro", None, 3, 4), key
        assert run(["key", "show"], written(key))["credits"] == 3
        assert [row["used"] for row in run(["usage", f"--key={written(key)}"])["usage"]] == [4]
        assert run(["key", "history"], written(key))["changes"]
    for place, key in enumerate(keys):
        run(["key", "delete"], written(key))
        assert {state.key for state in limiter.keys("api")} == {"one key", *keys[place + 1 :]}, key
