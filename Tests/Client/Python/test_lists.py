"""How the clients go through pages of usage and of notices."""

import pickle
from datetime import UTC, date, datetime, timedelta, timezone
from itertools import islice
from urllib.parse import parse_qsl, urlsplit

import pytest

from millrace_client import InvalidCall, NoticesMissed, Unavailable, UsageMissing
from mock_nodes import DROP, UNDECIDED, problem

JANUARY, FEBRUARY = "2027-01-01T00:00:00Z", "2027-02-01T00:00:00Z"
ROW = {"plan": None, "per": "month", "start": JANUARY, "end": FEBRUARY, "used": 5, "fromCredits": 0, "limit": 9}
ROW |= {"overage": 0}


def usage(key, next, **more):
    return 200, {"usage": [{**ROW, "key": key, "final": True}], "next": next, **more}


def notices(*cursors, next, **more):
    notice = {"rule": "api", "key": r"a\x5cb", "per": "month", "end": FEBRUARY, "percent": 80, "at": JANUARY}
    return 200, {"notices": [{**notice, "cursor": cursor} for cursor in cursors], "next": next, **more}


def queries(mock):
    return [dict(parse_qsl(urlsplit(path).query)) for path in mock.paths]


def test_an_export_that_cannot_be_complete_fails_unless_a_partial_one_will_do(connect, mock, caplog):
    incomplete = 410, {**problem(410, "usage-incomplete")[1], "missingUntil": FEBRUARY}
    mock.answers = [incomplete, usage("a", "1", missingUntil=FEBRUARY), usage("b", None, missingUntil=FEBRUARY)]
    limiter, options = connect(mock.addresses), {"since": date(2026, 1, 1), "per": "month"}
    with pytest.raises(UsageMissing, match="partial=True") as caught:
        next(limiter.usage("api", **options))
    assert pickle.loads(pickle.dumps(caught.value)).until == datetime(2027, 2, 1, tzinfo=UTC)
    assert [row.key for row in limiter.usage("api", partial=True, **options)] == ["a", "b"]
    assert caplog.text.count(f"ended up to {FEBRUARY}") == 1
    assert queries(mock)[2] == {"since": "2026-01-01", "per": "month", "partial": "true", "after": "1"}


def test_nothing_is_missing_from_all_that_is_kept(connect, mock):
    mock.answers = [usage("a/b", None, missingUntil=JANUARY)]
    assert [row.key for row in connect(mock.addresses).key_usage("api", "a/b")] == ["a/b"]
    assert mock.paths == ["/v1/key/usage?rule=api"]
    assert mock.requests[0].headers["Millrace-Key"] == "a%2Fb"


def test_a_restore_is_reported_once_for_a_list(connect, mock, caplog):
    restored = {"backupAt": "2027-01-30T12:00:00Z", "at": "2027-02-02T09:00:00Z"}
    mock.answers = [usage("a", "next", restored=restored), usage("b", None, restored=restored)]
    assert [row.key for row in connect(mock.addresses).usage("api")] == ["a", "b"]
    assert caplog.text.count("lacks the calls from 2027-01-30T12:00:00Z to 2027-02-02T09:00:00Z") == 1


@pytest.mark.parametrize("wrong", [0, -1, True, float("nan"), 1_800_000_000, timedelta(0), [1]], ids=repr)
def test_a_wrong_duration_is_refused_before_any_request(connect, mock, wrong):
    for name in ("until", "block_for"):
        with pytest.raises(InvalidCall, match=f"'{name}' is"):
            connect(mock.addresses, timeout=1).set_key("api", "ann", **{name: wrong})
    assert mock.requests == []


@pytest.mark.system
@pytest.mark.parametrize("duration", [400 * 86400, timedelta(days=400)], ids=repr)
def test_a_plan_and_a_block_end_after_seconds_or_a_timedelta(connect, cluster, key, duration):
    state = connect(cluster.addresses).set_key("api", key, plan="pro", until=duration, block_for=duration)
    for end in (state.until, state.blocked_until):
        assert abs(end - datetime.now(UTC) - timedelta(days=400)) < timedelta(minutes=5)


def test_a_time_keeps_its_zone_and_needs_one(connect, mock):
    limiter = connect(mock.addresses)
    with pytest.raises(InvalidCall, match=r"'until' is .* with a time zone"):
        limiter.set_key("api", "ann", until=datetime(2027, 1, 1))
    for wrong in (datetime(2027, 1, 1), 14, timedelta(days=14)):
        with pytest.raises(InvalidCall, match="'since'"):
            list(limiter.usage("api", since=wrong))
    mock.answers = [usage("a", None)]
    list(limiter.usage("api", since=datetime(2027, 1, 1, tzinfo=timezone(timedelta(hours=9)))))
    assert queries(mock) == [{"since": "2027-01-01T00:00:00+09:00"}]


def test_a_reader_fixes_its_place_before_it_waits_and_keeps_it_at_other_nodes(connect, mock):
    mock.answers = [notices(next="7"), DROP, UNDECIDED, notices("8", "9", next="12"), notices(next="15")]
    mock.answers += [notices("16", next="16")]
    read = list(islice(connect(mock.addresses).notices("api", after="now"), 3))
    assert [(notice.cursor, notice.key) for notice in read] == [("8", "a\\b"), ("9", "a\\b"), ("16", "a\\b")]
    assert [query["after"] for query in queries(mock)] == ["now", "7", "7", "7", "12", "15"]
    assert [query["waitMs"] != "0" for query in queries(mock)] == [False] + 5 * [True]
    assert {query["rule"] for query in queries(mock)} == {"api"}
    assert len({request.node for request in mock.requests[1:4]}) == 3


def test_a_reader_that_does_not_follow_never_waits(connect, mock):
    mock.answers = [notices("1", next="1"), notices("2", next="2"), notices(next="2")]
    assert [notice.cursor for notice in connect(mock.addresses).notices(follow=False)] == ["1", "2"]
    assert queries(mock) == [{"waitMs": "0"}, {"after": "1", "waitMs": "0"}, {"after": "2", "waitMs": "0"}]


@pytest.mark.parametrize("page", [notices("70000", next="70000", missed=True), notices(next="70000", missed=True)])
def test_missed_notices_are_reported_before_any_later_one(connect, mock, page):
    mock.answers = [notices("1", next="1"), page]
    reader = connect(mock.addresses).notices()
    assert next(reader).cursor == "1"
    with pytest.raises(NoticesMissed):
        next(reader)


def test_a_reader_is_told_that_no_node_answers(connect, mock):
    mock.answers = [UNDECIDED]
    with pytest.raises(Unavailable):
        next(connect(mock.addresses).notices(timeout=0.1))
