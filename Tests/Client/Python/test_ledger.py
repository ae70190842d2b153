"""Undo, progress, notices of credits and the journal, on real nodes."""

import contextlib

import pytest
from test_undo import awaited

from millrace_client import InvalidCall, Permit, Refused, _progress
from mock_nodes import eventually
from real_nodes import STEADY, RealNodes

pytestmark = pytest.mark.system

RULES = """
rules:
  - {name: api, quota: 100/720h}
  - {name: prepaid, quota: 0/720h, notifyAtCredits: [10]}
  - {name: noted, quota: 1000/720h, journal: 720h, plans: {pro: {quota: 9000/720h}}}
  - {name: trial, quota: 1/720h, plans: {trial: {quota: 5/720h}}}
"""


@pytest.fixture(scope="module")
def nodes(tmp_path_factory):
    with RealNodes(tmp_path_factory.mktemp("ledger"), 1, *STEADY, rules=RULES) as nodes:
        nodes.wait_until_ready()
        yield nodes


@pytest.fixture
def limiter(connect, nodes):
    return connect(nodes.addresses, exactly_once=True)


def quota(limiter, key, rule="api"):
    (limit,) = limiter.key_state(rule, key).limits
    return limit.used, limit.reserved


def test_credits_come_back_and_their_fall_has_a_notice(limiter, key):
    limiter.grant("prepaid", key, 50, lasting=True)
    decision = limiter.acquire("prepaid", key, 45, details=True, wait=1, priority="normal", labels={"a": "b"})
    assert [awaited(limiter, decision.undo()).outcome for _ in range(2)] == ["undone", "undone"]
    assert limiter.key_state("prepaid", key).credits == 50
    notices = [notice for notice in limiter.notices("prepaid", follow=False) if notice.key == key]
    assert [(notice.credits, notice.percent, notice.refused) for notice in notices] == [(10, 0, False)]


def test_a_call_stays_billed_while_one_of_its_invocations_stands(limiter, key):
    first, second = (limiter.acquire_all([Permit("api", key, 5)], idempotency_key=key) for _ in range(2))
    assert (awaited(limiter, first.undo()).reason, quota(limiter, key)) == ("replayed", (5, 0))
    assert (awaited(limiter, second.undo()).outcome, quota(limiter, key)) == ("undone", (0, 0))


def test_a_job_reserves_anew_after_a_cancel_but_not_after_a_commit(limiter, key):
    limiter.reserve("api", key, 90, idempotency_key=key).cancel()
    with limiter.reserve("api", key, 90, idempotency_key=key) as reservation:
        assert (reservation.ended, quota(limiter, key)) == (None, (90, 90))
        reservation.commit(7)
    with limiter.reserve("api", key, 90, idempotency_key=key) as reservation:
        assert (reservation.ended, quota(limiter, key)) == ("committed", (7, 0))


def job(limiter, key, **options):
    return limiter.reserve("api", key, 40, idempotency_key="job", **options)


@pytest.mark.parametrize("on_expiry", ["all", "progress"])
@pytest.mark.parametrize("first", [9, 45])
def test_a_rejected_commit_changes_nothing(limiter, key, on_expiry, first):
    one, other = (job(limiter, key, on_expiry=on_expiry) for _ in range(2))
    one.commit(first)
    with pytest.raises(InvalidCall):
        other.commit(50)
    assert quota(limiter, key) == (first, 0)


def test_the_commit_of_a_job_does_not_bring_an_erased_key_back(limiter, key):
    reservation = job(limiter, key)
    limiter.delete_key("api", key)
    reservation.commit(50)
    assert quota(limiter, key) == (0, 0)


def test_a_commit_after_an_undo_changes_nothing(limiter, key):
    reservation = limiter.reserve("api", key, 40)
    awaited(limiter, reservation.decision.undo())
    with pytest.raises(InvalidCall):
        reservation.commit(50)
    assert quota(limiter, key) == (0, 0)


def test_a_stream_that_was_committed_cannot_begin_again(limiter, key):
    with contextlib.suppress(ZeroDivisionError), job(limiter, key, on_expiry="progress") as reservation:
        reservation.progress(5)
        raise ZeroDivisionError
    with pytest.raises(InvalidCall, match="another idempotency key") as caught:
        job(limiter, key, on_expiry="progress")
    assert (caught.value.code, quota(limiter, key)) == ("already-committed", (5, 0))


@pytest.mark.parametrize("end", [lambda twin: twin.cancel(), lambda twin: twin.commit(0)], ids=["cancel", "commit 0"])
@pytest.mark.parametrize("actual", [0, 30, 50])
def test_a_job_is_billed_once_although_its_twin_has_cancelled(limiter, key, end, actual):
    first, second, twin = (job(limiter, key) for _ in range(3))
    end(twin)
    for reservation in (first, first, second):
        settlement = reservation.commit(actual)
        assert (settlement.committed + settlement.charged, quota(limiter, key)) == (actual, (actual, 0))
    job(limiter, key).commit(actual)
    assert quota(limiter, key) == (actual, 0)


def test_a_job_whose_twin_has_cancelled_is_charged_if_its_tokens_are_gone(limiter, key):
    first, twin = (job(limiter, key) for _ in range(2))
    twin.cancel()
    limiter.acquire("api", key, 65)
    assert [first.commit(30).charged for _ in range(2)] == [30, 30]
    assert quota(limiter, key) == (95, 0)


@pytest.mark.parametrize(("used", "error", "bill"), [(2**63, InvalidCall, 4), (2**63 - 1, Refused, 40)])
def test_a_huge_progress_loses_nothing(limiter, key, used, error, bill):
    reservation = job(limiter, key, on_expiry="progress")
    reservation.progress(4)
    with pytest.raises(error), reservation:
        reservation.progress(used)
    assert quota(limiter, key) == (bill, 0)


def test_an_expiry_bills_the_progress_and_the_end_of_the_stream_the_rest(limiter, key, monkeypatch):
    monkeypatch.setattr(_progress, "REPORT_SECONDS", 0.05)
    permits = [Permit("api", key, 1), Permit("noted", key, 800)]
    with limiter.reserve_all(permits, ttl=15) as reservation:
        reservation.progress([1, 70])
        eventually(lambda: quota(limiter, key, "noted")[1] == 0)
        assert quota(limiter, key, "noted") == (70, 0)
        reservation.progress([1, 900])
    assert (quota(limiter, key), quota(limiter, key, "noted")) == ((1, 0), (900, 0))


@pytest.mark.parametrize(("on_expiry", "at_expiry"), [(None, 0), ("all", 40)])
@pytest.mark.parametrize("actual", [12, 55])
def test_a_late_commit_is_billed_once_however_often_the_job_runs(limiter, key, on_expiry, at_expiry, actual):
    first = job(limiter, key, ttl=0.1, on_expiry=on_expiry)
    eventually(lambda: quota(limiter, key) == (at_expiry, 0))
    second = job(limiter, key, ttl=0.1, on_expiry=on_expiry)
    assert second.ended == "expired"
    for run in (second, second, first):
        assert run.commit(actual).committed == min(actual, 40)
        assert quota(limiter, key) == (actual, 0)
    assert job(limiter, key, ttl=0.1, on_expiry=on_expiry).ended == "committed"


@pytest.mark.parametrize("step", ["cancel", "undo"])
def test_an_expired_reservation_can_be_taken_back(limiter, key, step):
    reservation = limiter.reserve("api", key, 90, ttl=0.1, on_expiry="all")
    eventually(lambda: quota(limiter, key) == (90, 0))
    if step == "cancel":
        reservation.cancel()
    else:
        assert awaited(limiter, reservation.decision.undo()).outcome == "undone"
    assert quota(limiter, key) == (0, 0)


def test_the_journal_explains_a_key(limiter, key):
    key, labels = key + r"\x41", {"model": r"large\x41"}
    start = limiter.journal(after="now").next
    awaited(limiter, limiter.acquire("noted", key, 5, labels=labels, idempotency_key=key).undo())
    limiter.reserve("noted", key, 10, labels=labels).commit(12)
    page = limiter.journal(after=start, wait=60)
    assert [(line.kind, line.tokens, line.used_after) for line in page.lines] == [
        ("call", 5, 5),
        ("undo", -5, 0),
        ("reserve", 10, 10),
        ("charge", 2, 12),
        ("commit", 0, 12),
    ]
    assert (page.lines[0].id, [(line.key, line.labels) for line in page.lines]) == (key, 5 * [(key, labels)])
    assert (limiter.acknowledge_journal(page.next), limiter.journal().lines) == (0, ())


def test_lines_name_their_plan(limiter, key):
    start = limiter.journal(after="now").next
    for plan in (None, "pro"):
        limiter.acquire("noted", key, plan=plan)
    page = limiter.journal(after=start, wait=60)
    lines = [(line.kind, line.plan, line.used_after) for line in page.lines]
    # The second one says when the first plan's row has ended.
    assert lines == [("call", None, 1), ("limit", None, 1), ("call", "pro", 2)]


def test_a_plan_can_end_into_a_new_window(limiter, key):
    assert limiter.set_key("trial", key, plan="trial", until="14d", then_new_window=True).then_new_window
