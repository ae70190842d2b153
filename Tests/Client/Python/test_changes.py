"""Changes of several keys at once, years that begin on any date, and the refusals in a key's state."""

from datetime import UTC, datetime, timedelta

import pytest

from millrace_client import InvalidCall
from mock_nodes import DROP, UNDECIDED

system = pytest.mark.system


@pytest.fixture
def limiter(connect, cluster):
    return connect(cluster.addresses)


@system
def test_a_customer_changes_in_several_rules_once_and_is_erased_in_all(limiter, key):
    def states():
        return [(state.plan, state.limits[0].used) for state in (limiter.key_state(rule, key) for rule in rules)]

    rules, key = ("api", "kept"), key + "\\x41 é"
    upgrade = [{"rule": rule, "key": key, "plan": "pro", "new_window": True} for rule in rules]
    for _ in range(2):
        assert limiter.change(upgrade, idempotency_key=key) == 2
        for rule in rules:
            limiter.acquire(rule, key, 7)
    assert states() == 2 * [("pro", 14)]
    assert limiter.change([{"rule": rule, "key": key, "erase": True} for rule in rules]) == 2
    assert states() == 2 * [(None, 0)]


@system
def test_sixteen_keys_change_together(limiter, key):
    changes = [{"rule": "api", "key": f"{key}-{i}", "block_for": timedelta(hours=1)} for i in range(16)]
    assert limiter.change(changes) == len(list(limiter.keys("api", prefix=key, blocked=True))) == 16


@system
@pytest.mark.parametrize(
    ("others", "words"),
    [
        ([{"rule": "api", "key": f"other-{i}", "cap": 1} for i in range(16)], "at most 16 changes"),
        ([{"rule": "nothing", "plan": "pro"}], "no rule is called 'nothing'"),
        ([{"rule": "kept", "plan": "gold"}], "change 2: .*gold"),
        ([{"rule": "monthly", "start_month": 13}], "month 1 to 12, not in month 13"),
        ([{"rule": "api", "cap": 1}], "change 2 names the rule and the key of an earlier one"),
        ([{"rule": "kept", "plan": "pro", "erase": True}], "either"),
        ([{"rule": "kept", "plna": "pro"}], "plna"),
    ],
)
def test_one_wrong_change_stops_all(limiter, key, others, words):
    with pytest.raises(InvalidCall, match=words):
        limiter.change([{"rule": "api", "key": key, "plan": "pro"}, *({"key": key, **one} for one in others)])
    assert limiter.key_state("api", key).plan is None


def test_a_change_is_repeated_with_its_id(connect, mock):
    mock.answers = [DROP, UNDECIDED, (200, {"changed": 1})]
    assert connect(mock.addresses).change([{"rule": "api", "key": "ann", "start_month": 3, "until": 60}]) == 1
    body = {"changes": [{"rule": "api", "key": "ann", "startMonth": 3, "until": "60000ms"}]}
    first = mock.requests[0].id or "some id"
    assert [(one.path, one.body, one.id) for one in mock.requests] == 3 * [("/v1/changes", body, first)]


@pytest.mark.parametrize(
    "changes", [{"rule": "api", "key": "ann"}, ["api"], [{"key": "ann"}], [{"rule": "api"}], [{"rule": "a", "key": 7}]]
)
def test_each_change_needs_a_rule_and_a_key(connect, mock, changes):
    with pytest.raises(InvalidCall, match="key"):
        connect(mock.addresses).change(changes)
    assert mock.requests == []


@system
def test_a_year_begins_on_the_keys_own_date(limiter, key):
    state = limiter.set_key("monthly", key, start_month=3, start_day=15)
    (end,) = (limit.resets_at for limit in state.limits if limit.per == "year")
    assert (state.start_month, state.start_day, end.month, end.day) == (3, 15, 3, 15)
    with pytest.raises(InvalidCall, match="month 1 to 12, not in month 13"):
        limiter.set_key("monthly", key, start_month=13, start_day=1)
    assert [(one.start_month, one.start_day) for one in limiter.keys("monthly", prefix=key)] == [(3, 15)]
    limiter.set_keys("monthly", {key: {"start_month": None}})
    assert limiter.key_state("monthly", key).start_month is None


@system
def test_a_keys_state_has_its_last_refusals_until_it_is_erased(connect, cluster, key):
    # Refusals at different nodes are ordered only as exactly as their messages are prompt.
    limiter = connect(cluster.addresses[:1])

    def refusals(rule):
        return [(one.refused_by, one.per, one.cost) for one in limiter.key_state(rule, key).recent_refusals]

    assert limiter.acquire("monthly", key, 100)
    assert refusals("monthly") == []
    for cost in range(1, 13):
        assert not limiter.acquire("monthly", key, cost)
    assert refusals("monthly") == [("quota", "month", cost) for cost in range(12, 2, -1)]
    assert abs(limiter.key_state("monthly", key).recent_refusals[0].at - datetime.now(UTC)) < timedelta(minutes=5)
    assert [limiter.acquire("three", key, 2).allowed for _ in range(2)] == [True, False]
    assert refusals("three") == [("rate", None, 2)]
    limiter.change([{"rule": rule, "key": key, "erase": True} for rule in ("monthly", "three")])
    assert refusals("monthly") == refusals("three") == []


def test_a_key_is_in_no_url(connect, mock):
    state = {"limits": [], "plan": None, "planStored": False, "blockedUntil": None, "remaining": None, "credits": 0}
    mock.answers = [(200, state | {"deleted": True})]
    limiter, key = connect(mock.addresses), "Bearer sk_1+"
    limiter.key_state("api", key)
    limiter.set_key("api", key, plan="pro")
    limiter.grant("api", key, 5)
    limiter.reset("api", key)
    limiter.delete_key("api", key)
    assert mock.paths == [f"/v1/key{action}?rule=api" for action in ("", "", "/grant", "/reset", "")]
    assert [request.headers["Millrace-Key"] for request in mock.requests] == 5 * ["Bearer%20sk_1%2B"]
