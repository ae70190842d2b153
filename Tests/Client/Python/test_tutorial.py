"""The tutorial, docs/guides/billing.md, does what it says."""

import os
import random
from collections import Counter

import pytest

from guide import Step, follow, move_dev_cluster, step_with, steps_of
from millrace_client import testing
from mock_nodes import ALLOWED, DROP, UNDECIDED
from real_nodes import BINARY

INVOICES = "from accounts import limiter; from invoice import invoices; billed = set()"

# Where the page prints `…`, because the number depends on timing, the number is still between these.
BILLED = {"acme/bob": (100, 499), "acme/carol": (1, 499)}


@pytest.mark.system
@pytest.mark.lengthy
def test_the_tutorial_prints_what_it_shows(database, tmp_path):
    # test_install.py installs the package.
    steps = [step for step in steps_of("billing") if not step.command.startswith("pip install")]
    # Carol's worker must report its progress before it is killed, also on a busy machine.
    often = "echo 'from millrace_client import _progress; _progress.REPORT_SECONDS = 1' >> accounts.py"
    steps.insert(steps.index(step_with("cat > service.py", "billing")), Step(often))
    for key, (least, most) in BILLED.items():
        place = [step.command for step in steps].index(f"billed {key}")
        check = f"n=$(billed {key} | cut -d, -f2); if (({least} <= n && n <= {most})); then echo ok; else echo $n; fi"
        steps.insert(place + 1, Step(check, ["ok"]))
    follow(steps, move_dev_cluster(steps), tmp_path, database=database)


@pytest.mark.system
def test_a_call_is_invoiced_once_although_it_counts_in_two_periods(tmp_path):
    rules = "rules: [{name: teams, quota: 10/day, plans: {pro: {quota: 2000/month, overage: unlimited}}}]"
    steps = [
        step_with("cat > invoice.py", "billing"),
        Step(
            f"""python3 - <<'END'
from millrace_client.testing import cluster
from invoice import invoices
open("rules.yaml", "w").write("{rules}")
with cluster(rules="rules.yaml", date="2027-01-10") as nodes:
    limiter = nodes.client()
    limiter.set_key("teams", "acme", plan="pro")
    limiter.acquire("teams", "acme", 3500)
    nodes.skip_to("2027-02-17")
    rows = list(limiter.usage("teams", since="2027-01-10", per="all"))
    print(len(rows), *invoices(limiter, "2027-01-01", set()))
END""",
            ["2 ('acme', 1500)"],
        ),
    ]
    follow(steps, ["unused"], tmp_path)


def invoices_of_all_usage(limiter, since, billed):
    """Bills all that credits have not paid, as for a plan without overage."""
    for row in limiter.usage("teams", per="month", since=since):
        if row.final and row.plan == "pro" and (row.key, row.end) not in billed:
            billed.add((row.key, row.end))
            yield row.key, row.used - row.from_credits


@pytest.mark.system
def test_an_invoice_bills_what_pro_has_counted_however_plans_change():
    plans = {"free": {}, "pro": {"quota": "1000000/month"}}
    rules = {"rules": [{"name": "teams", "quota": "100000/month", "plans": plans}]}
    chance, owed, paid, billed = random.Random(os.environ.get("SEED", "1")), Counter(), Counter(), set()
    with testing.cluster(rules, date="2027-01-10", program=BINARY) as nodes:
        limiter = nodes.client(exactly_once=True, timeout=90)

        def use(team, cost):
            decision = limiter.acquire("teams", team, cost)
            owed[team] += cost * (decision.allowed and decision.plan == "pro")

        def invoice():
            for team, tokens in invoices_of_all_usage(limiter, "2027-01-10", billed):
                paid[team] += tokens

        for team, steps in {"down": [("pro", 5000), ("free", 1)], "up": [("free", 60), ("pro", 7)]}.items():
            for plan, cost in steps:
                limiter.set_key("teams", team, plan=plan)
                use(team, cost)
        for _ in range(12):
            for team in chance.choices(["ann", "bob", "cy"], k=8):
                trial = {"plan": "pro", "until": "3d", "then": "free", "then_new_window": chance.random() < 0.5}
                limiter.set_key(
                    "teams", team, **chance.choice([{"plan": "pro"}, {"plan": "free"}, {"plan": None}, trial])
                )
                use(team, chance.randrange(1, 900))
                if chance.random() < 0.1:
                    limiter.reset("teams", team)
            nodes.skip(f"{chance.randrange(1, 12)}d")
            invoice()
        nodes.skip("60d")
        invoice()
    assert (paid["down"], paid["up"]) == (5000, 7)
    assert paid == owed


def test_only_the_overage_of_final_rows_is_invoiced(mock, tmp_path):
    acme = {
        "key": "acme",
        "plan": "pro",
        "per": "month",
        "used": 1800,
        "fromCredits": 200,
        "limit": 1000,
        "overage": 600,
    }
    january = {**acme, "start": "2027-01-01T00:00:00Z", "end": "2027-02-01T00:00:00Z", "final": True}
    february = {**acme, "start": "2027-02-01T00:00:00Z", "end": "2027-03-01T00:00:00Z", "final": False}
    mock.answers = [(200, {"usage": [january, february], "next": None})]
    twice = 2 * '; print(list(invoices(limiter, "2027-01-01", billed)))'
    steps = [
        step_with("cat > accounts.py", "billing"),
        step_with("cat > invoice.py", "billing"),
        Step(f"python3 -c '{INVOICES}{twice}'", ["[('acme', 600)]", "[]"]),
    ]
    follow(steps, mock.addresses, tmp_path)
    assert all("since=2027-01-01" in path for path in mock.paths)


def test_the_service_repeats_a_call_with_its_id(mock, tmp_path):
    mock.answers = [DROP, UNDECIDED, ALLOWED]
    draw = 'import asyncio, service; print(asyncio.run(service.picture("acme", "ann", "cats")).status_code)'
    steps = [
        step_with("export MILLRACE_URL", "billing"),
        *(step_with(file, "billing") for file in ("cat > accounts.py", "cat > service.py", "cat >> service.py")),
        Step(f"python3 -c '{draw}'", ["200"]),
    ]
    follow(steps, mock.addresses, tmp_path)
    assert [request.id for request in mock.requests] == 3 * [mock.requests[0].id or "some id"]
