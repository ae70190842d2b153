"""A customer's life, against real nodes: plans that end, refunds, past usage, notices and erasing."""

from datetime import UTC, datetime, timedelta

import pytest

from millrace_client import InvalidCall, Refund
from mock_nodes import eventually

pytestmark = pytest.mark.system

YESTERDAY = datetime.now(UTC) - timedelta(days=1)


@pytest.fixture
def limiter(connect, cluster):
    return connect(cluster.addresses, exactly_once=True)


def test_a_plan_ends_by_itself(limiter, key):
    end = (datetime.now(UTC) + timedelta(days=14)).replace(microsecond=0)
    state = limiter.set_key("api", key, plan="pro", until=end)
    assert (state.plan, state.until, state.then) == ("pro", end, None)
    assert limiter.set_key("api", key, until=None).until is None
    limiter.acquire("api", key)
    state = limiter.set_key("api", key, until="windowEnd", then="pro")
    assert (state.until, state.then) == (state.limits[0].resets_at, "pro")
    limiter.set_keys("api", {key: {"plan": "pro", "until": "1s", "then": None}})
    eventually(lambda: limiter.key_state("api", key).plan is None)


@pytest.mark.parametrize(
    ("change", "words"),
    [({"until": datetime(2026, 6, 1, 1, 2, 3, 456789, UTC)}, "past"), ({"until": "14d", "then": "gold"}, "gold")],
)
def test_a_wrong_end_changes_nothing(limiter, key, change, words):
    with pytest.raises(InvalidCall, match=words):
        limiter.set_key("api", key, plan="pro", **change)
    assert limiter.key_state("api", key).plan is None


def test_a_refund_returns_credits_first_and_counts_once(limiter, key):
    limiter.grant("api", key, 50, lasting=True)
    limiter.acquire("api", key, 120)
    assert limiter.refund("api", key, 25, idempotency_key="call-7") == Refund(returned=25, replayed=False)
    assert limiter.refund("api", key, 25, idempotency_key="call-7") == Refund(returned=25, replayed=True)
    state = limiter.key_state("api", key)
    assert (state.credits, state.limits[0].used, state.limits[0].used_percent) == (50, 95, 95)
    assert limiter.refund("api", key, 1000).returned == 95


def test_credits_are_taken_back_down_to_zero(limiter, key):
    limiter.grant("api", key, 50, lasting=True)
    assert [limiter.grant("api", key, -30, lasting=True).credits for _ in range(2)] == [20, 0]
    with pytest.raises(InvalidCall, match="'tokens'"):
        limiter.grant("api", key, -30)


def test_new_windows_keep_their_rows_for_the_export(limiter, key):
    def rows(listed):
        return [(row.plan, row.used) for row in listed if row.per != "day"]

    limiter.acquire("kept", key, 70)
    for _ in range(2):
        limiter.set_key("kept", key, plan="pro", new_window=True, idempotency_key="upgrade")
        limiter.acquire("kept", key, 200)
    assert rows(limiter.usage("kept", since=YESTERDAY, per="all", prefix=key)) == [(None, 70), ("pro", 400)]
    assert rows(limiter.key_usage("kept", key, per="all")) == [(None, 70), ("pro", 400)]
    assert sum(row.used for row in limiter.key_usage("kept", key, per="day")) == 470
    # The cluster is younger than this date, so it has lost nothing.
    assert rows(limiter.key_usage("kept", key, per="all", since=YESTERDAY - timedelta(days=61))) == [
        (None, 70),
        ("pro", 400),
    ]


def test_a_rule_with_two_periods_is_not_exported_twice_by_mistake(limiter):
    with pytest.raises(InvalidCall, match="day"):
        next(limiter.usage("kept"))


@pytest.mark.parametrize(("choice", "begins"), [(None, True), (True, True), (False, False)])
def test_a_planned_end_begins_a_new_window_unless_told_otherwise(limiter, key, choice, begins):
    assert limiter.set_key("api", key, plan="pro", until="1d", then_new_window=choice).then_new_window is begins


def test_overage_comes_after_credits_and_ends_at_the_cap(limiter, key):
    limiter.set_key("api", key, cap=30, credits=5)
    assert limiter.set_key("api", key, plan="metered").kept_terms == ("cap",)
    decisions = [limiter.acquire("api", key, cost) for cost in (225, 11)]
    assert [(decision.allowed, decision.capped) for decision in decisions] == [(True, False), (False, True)]
    notices = [notice for notice in limiter.notices("api", follow=False) if notice.key == key and notice.cap]
    assert [(notice.cap, notice.refused, notice.percent) for notice in notices] == [(30, True, 0)]
    state = limiter.key_state("api", key)
    assert [(refusal.refused_by, refusal.capped) for refusal in state.recent_refusals] == [("quota", True)]
    assert (state.overage, state.cap, state.limits[0].overage, state.limits[0].overage_limit) == (20, 30, 20, 30)
    assert [(row.used, row.from_credits, row.overage) for row in limiter.key_usage("api", key)] == [(225, 5, 20)]
    with pytest.raises(InvalidCall, match="cap"):
        limiter.set_key("api", key, cap=-1)
    assert limiter.set_key("api", key, cap=None).limits[0].overage_limit == 500


def test_notices_and_lists_find_the_keys_at_a_share(limiter, key):
    ann, bob, carol = (f"{key}-{name}" for name in ("ann\\é", "bob", "carol"))
    for customer, cost in ((ann, 80), (bob, 79), (ann, 5), (carol, 100)):
        limiter.acquire("noticed", customer, cost)
    notices = [notice for notice in limiter.notices("noticed", follow=False) if notice.key.startswith(key)]
    assert [(notice.key, notice.percent) for notice in notices] == [(ann, 80), (carol, 80), (carol, 100)]
    assert notices[0].end == limiter.key_state("noticed", ann).limits[0].resets_at
    assert list(limiter.notices("noticed", after=notices[1].cursor, follow=False)) == notices[2:]
    assert list(limiter.notices(after="now", follow=False)) == []
    assert sorted(state.key for state in limiter.keys("noticed", prefix=key, above=80)) == [ann, carol]
    with pytest.raises(InvalidCall, match="cursor"):
        next(limiter.notices(after="damaged"))
    with pytest.raises(InvalidCall, match="above"):
        next(limiter.keys("noticed", above=1001))


def test_an_erased_key_is_in_no_list(limiter, key):
    def traces():
        lists = limiter.keys("noticed"), limiter.usage("noticed", since=YESTERDAY), limiter.notices(follow=False)
        return [any(entry.key == key for entry in entries) for entries in lists]

    limiter.acquire("noticed", key, 80)
    limiter.set_key("noticed", key, new_window=True, credits=5)
    assert traces() == [True, True, True]
    for _ in range(2):
        limiter.delete_key("noticed", key)
    assert traces() == [False, False, False]
    assert limiter.key_state("noticed", key).remaining == 100
