"""`millrace-archive replay`, with a real node. test_archive_disasters.py has the usual case."""

import logging
import re
from concurrent.futures import ThreadPoolExecutor

import pytest

from archives import Archive
from millrace_client import Client
from millrace_client._archive import ticker
from mock_nodes import eventually
from real_nodes import RealNodes

pytestmark = pytest.mark.system

RULES = """
rules:
  - name: api
    quota: 100/720h
    journal: 720h
    plans: {pro: {quota: 5000/720h}, slow: {rate: 1/1d, burst: 50, quota: 100/720h}}
"""


@pytest.fixture
def nodes(tmp_path):
    with RealNodes(tmp_path, 1, rules=RULES) as nodes:
        nodes.wait_until_ready()
        yield nodes


@pytest.fixture
def limiter(nodes):
    with Client(nodes.addresses, timeout=90, exactly_once=True) as limiter:
        yield limiter


@pytest.fixture
def archive(nodes, database):
    return Archive(database, nodes.addresses)


def bill(limiter):
    rows = {(row.key, row.plan): (row.used, row.from_credits) for row in limiter.usage("api", partial=True) if row.used}
    return rows, {state.key: (state.plan, state.credits) for state in limiter.keys("api")}


def items(archive):
    columns = "key, job, at, tokens, from_credits, plan, labels, expired"
    return archive.sql(f"SELECT {columns} FROM millrace_items WHERE tokens <> 0 AND key <> '' ORDER BY position")


def test_every_kind_of_change_comes_back_after_each_of_two_restores(nodes, limiter, archive):
    odd = "a\0\x1b'\"\\x41 /ü"
    limiter.grant("api", "ann", 100, lasting=True)
    limiter.acquire("api", "ann", 60, idempotency_key="kept")
    limiter.acquire("api", "eve", 5)
    limiter.set_key("api", "sam", plan="slow")
    nodes.back_up("backup")
    limiter.grant("api", "ann", 500, lasting=True, idempotency_key="order \\x41")
    limiter.grant("api", "ann", -200, lasting=True)
    limiter.reserve("api", "ann", 100, idempotency_key="above").commit(130)
    limiter.refund("api", "ann", 20)
    limiter.set_key("api", "ann", credits=1000)
    limiter.charge("api", odd, 7, labels={"\0\n": "\\"}, idempotency_key="it's \\x41")
    limiter.set_key("api", "cy", plan="pro", until="14d", then="slow", quota="9000/720h", cap=9, block_for="1h")
    limiter.set_key("api", "cy", used=300)
    limiter.acquire("api", "sam", 50)
    call = {"rule": "api", "key": "dan", "cost": 9, "ttlMs": 1, "onExpiry": "all"}
    assert nodes.ask(0, "POST", "/v1/reserve", call, {"Idempotency-Key": "forgotten"})[0] == 200
    eventually(lambda: not limiter.key_state("api", "dan").limits[0].reserved)
    for path in 2 * ["keys/b%FF%00/grant"]:
        assert nodes.ask(0, "POST", f"/v1/rules/api/{path}", {"tokens": 100, "lasting": True})[0] == 200
    limiter.delete_key("api", "eve")
    archive.copy()
    whole, jobs, cy = bill(limiter), items(archive), limiter.key_state("api", "cy")

    for restore in range(2):
        nodes.restore("backup")
        if restore == 0:
            assert "run 'copy --once' first" in archive.replay("--dry-run", code=75)
            archive.copy()
        else:
            assert "--adopt" in archive.replay(code=78)
            archive.copy("--adopt")
        damaged, listed = bill(limiter), archive.replay("--dry-run")
        assert "key 'ann': after a restore, the balance is 900 credits too low" in listed
        assert (listed.splitlines()[-1], bill(limiter)) == ("would repair 7 keys", damaged)
        assert archive.replay() == "repaired 7 keys: nothing is left\n"
        assert bill(limiter) == whole
        assert items(archive) == jobs
        again = limiter.key_state("api", "cy")
        assert (again.until, again.then, again.quota, again.cap) == (cy.until, "slow", cy.quota, 9)
        assert again.blocked_until is not None
        assert limiter.acquire("api", "sam", 50), "the replay has charged the rate"
        limiter.refund("api", "sam", 50)
        assert re.fullmatch(r"(note: the archive is .*\n)?checked .* no difference\n", archive.verify())
        assert archive.replay("--dry-run") == "would repair 0 keys\n"


def test_the_labels_of_lost_commits_come_back_after_each_of_two_restores(nodes, limiter, archive):
    def reserve(job):
        return limiter.reserve("api", job, 20, ttl=10, on_expiry="all", labels={"model": "large"}, idempotency_key=job)

    held = {actual: reserve(f"held-{actual}") for actual in (5, 20)}
    nodes.back_up("backup")
    for actual, reservation in (held | {30: reserve("new")}).items():
        reservation.commit(actual, labels={"model": "small"})
    archive.copy()
    for options in ([], ["--adopt"]):
        nodes.restore("backup")
        eventually(lambda: not limiter.key_state("api", "held-20").limits[0].reserved)
        archive.copy(*options)
        archive.replay()
        jobs = archive.sql("SELECT tokens, labels->>'model' FROM millrace_items ORDER BY position")
        assert jobs == [(5, "small"), (20, "small"), (30, "small")]


def test_a_year_begins_on_the_keys_own_date_again(nodes, limiter, archive):
    assert nodes.ask(0, "PUT", "/v1/rules/annual", {"quota": "900/year", "journal": "year"})[0] in (200, 201)
    nodes.back_up("backup")
    contract = {"rule": "annual", "key": "ann", "start_month": 2, "start_day": 29}
    limiter.change([{"rule": "api", "key": "ann", "plan": "pro"}, contract])
    limiter.acquire("annual", "ann", 800)
    archive.copy()
    assert archive.select("terms", "kind = 'terms'") == [{"plan": "pro"}, {"startMonth": 2, "startDay": 29}]
    rows = list(limiter.usage("annual"))
    nodes.restore("backup")
    assert archive.replay().endswith("repaired 2 keys: nothing is left\n")
    assert (limiter.key_state("annual", "ann").start_month, list(limiter.usage("annual"))) == (2, rows)
    archive.verify()


def test_two_replays_at_once_count_each_job_once(nodes, limiter, archive):
    nodes.back_up("backup")
    with ThreadPoolExecutor(8) as pool:
        list(pool.map(lambda number: limiter.charge("api", f"key-{number % 2 * number % 40}", 1), range(500)))
        archive.copy()
        before = bill(limiter)
        nodes.restore("backup")
        list(pool.map(lambda _: archive.replay(), range(2)))
    assert bill(limiter) == before
    assert len(archive.select("position", "kind = 'replay'")) == 500


def test_calls_after_the_restore_get_no_quota_twice_and_no_credit_is_made(nodes, limiter, archive):
    limiter.grant("api", "ann", 500, lasting=True)
    limiter.grant("api", "bob", 50, lasting=True)
    limiter.acquire("api", "ann", 10)
    limiter.acquire("api", "bob", 100)
    nodes.back_up("backup")
    for _ in range(2):
        assert limiter.acquire("api", "ann", 80)
        assert limiter.acquire("api", "bob", 40)
        if not archive.count():
            archive.copy()
            nodes.restore("backup")
    assert "key 'bob': after a restore, it has spent 30 credits a second time" in archive.replay()
    rows = {row.key: (row.used, row.from_credits, row.overage) for row in limiter.usage("api")}
    assert rows == {"ann": (170, 70, 0), "bob": (180, 50, 30)}
    limiter.grant("api", "bob", 7, lasting=True)
    assert archive.replay().endswith("repaired 0 keys: nothing is left\n")
    assert bill(limiter)[1] == {"ann": (None, 430), "bob": (None, 7)}
    archive.verify()


def test_keys_that_were_used_before_their_plan_or_credits_were_back_are_named(nodes, limiter, archive):
    def named(output):
        return dict(
            re.findall(r"note: rule api, key '(\w+)': .* it was used \(20.*Z\) without its lost (.*?)\.", output)
        )

    nodes.back_up("backup")
    for key in ("upgraded", "both", "patient"):
        limiter.set_key("api", key, plan="pro")
    for key in ("buyer", "both", "patient", "repeated"):
        limiter.grant("api", key, 500, lasting=True, idempotency_key=f"order-{key}")
    limiter.acquire("api", "plain", 5)
    archive.copy()
    nodes.restore("backup")
    limiter.grant("api", "repeated", 500, lasting=True, idempotency_key="order-repeated")
    for key in ("upgraded", "buyer", "both", "repeated", "plain"):
        assert limiter.acquire("api", key, 14)
    archive.copy()
    early = {"upgraded": "change of plan or terms", "buyer": "credits", "both": "change of plan or terms and credits"}
    assert named(archive.replay("--dry-run")) == early
    assert named(archive.replay()) == early
    assert limiter.acquire("api", "patient", 14)
    archive.copy()
    assert named(archive.verify()) == early
    archive.run("accept")
    assert named(archive.verify()) == {}


def test_a_long_run_tells_its_state(monkeypatch, caplog):
    monkeypatch.setattr(ticker, "SECONDS", 0.01)
    caplog.set_level(logging.INFO)
    state = "reading"
    with ticker.ticking(lambda: state):
        eventually(lambda: " s: reading" in caplog.text)
        state = "repairing"
        eventually(lambda: " s: repairing" in caplog.text)


def test_a_plan_that_the_backup_lacks_holds_up_only_its_keys(nodes, limiter, archive):
    def add_the_plan():
        rule = {"quota": "100/720h", "journal": "720h", "plans": {"new": {"quota": "900/720h"}}}
        assert nodes.ask(0, "PUT", "/v1/rules/late", rule)[0] in (200, 201)

    nodes.back_up("backup")
    add_the_plan()
    limiter.set_key("late", "ann", plan="new")
    limiter.acquire("late", "ann", 800)
    limiter.acquire("api", "bob", 5)
    archive.copy()
    nodes.restore("backup")
    output = archive.replay(code=1)
    assert "rule late, key 'ann': the cluster has refused its repair: no rule is called 'late'" in output
    assert output.endswith("repaired 1 key: 2 differences left\n")
    add_the_plan()
    assert "rule late: the archive may lack calls since the backup" in archive.replay()
    assert [(row.plan, row.used) for row in limiter.usage("late", partial=True)] == [("new", 800)]


def test_an_erased_name_that_is_in_use_again_is_left_to_the_operator(nodes, limiter, archive):
    limiter.acquire("api", "eve", 5)
    nodes.back_up("backup")
    limiter.acquire("api", "new", 1)
    for key in ("eve", "new"):
        limiter.delete_key("api", key)
    archive.copy()
    nodes.restore("backup")
    limiter.grant("api", "eve", 900, lasting=True)
    assert "key 'eve': a restore has undone its erasure, but the name has been used since" in archive.replay()
    assert bill(limiter)[1] == {"eve": (None, 900)}
    assert "key 'eve'" in archive.verify(code=1)
    limiter.delete_key("api", "eve")
    archive.copy()
    assert "note" not in archive.verify()


def test_a_new_cluster_is_filled_from_the_archive(limiter, archive, tmp_path_factory):
    limiter.grant("api", "ann", 500, lasting=True)
    limiter.acquire("api", "ann", 130)
    limiter.set_key("api", "ann", plan="pro")
    limiter.acquire("api", "ann", 900)
    archive.copy()
    with RealNodes(tmp_path_factory.mktemp("new"), 1, rules=RULES) as new, Client(new.addresses, timeout=90) as other:
        new.wait_until_ready()
        archive.addresses = new.addresses
        archive.copy("--adopt")
        archive.replay()
        assert bill(other) == ({("ann", None): (130, 30), ("ann", "pro"): (900, 0)}, {"ann": ("pro", 470)})
        archive.verify()
