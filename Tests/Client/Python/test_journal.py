"""Labels, and reading the journal."""

from datetime import UTC, datetime

import pytest

from millrace_client import InvalidCall, Permit
from mock_nodes import ALLOWED, CHARGED, RESERVED, SETTLED, UNDECIDED

LABELS = {"model": "large"}


def test_a_page_has_its_lines_and_says_what_it_has_missed(connect, mock):
    head = {"cursor": "c1", "number": 1, "at": "2027-01-14T09:30:00.123456Z"}
    call = {**head, "kind": "call", "rule": "llm", "key": r"a\x5cb", "id": r"x\x5c", "labels": {"n": r"\x00"}}
    call |= {"window": "2027-01-01T00:00:00Z", "tokens": 30, "usedAfter": 50, "credits": -20, "creditsAfter": 480}
    lines = [call, {**head, "kind": "break", "reason": "clock"}]
    mock.answers = [(200, {"lines": lines, "next": "c2", "missed": True}), UNDECIDED, (200, {"waiting": 7})]
    client = connect(mock.addresses)
    page = client.journal(after="c0", wait=20, page_size=2)
    first, second = page.lines
    assert (page.next, page.missed, mock.paths) == ("c2", True, ["/v1/journal?after=c0&top=2&waitMs=20000"])
    assert (first.key, first.id, first.labels, first.raw) == ("a\\b", "x\\", {"n": "\0"}, call)
    assert (first.tokens, first.used_after, first.credits, first.credits_after) == (30, 50, -20, 480)
    assert (first.at.microsecond, first.window) == (123456, datetime(2027, 1, 1, tzinfo=UTC))
    assert (second.reason, second.key, second.tokens, second.labels) == ("clock", None, None, {})
    assert client.acknowledge_journal(page.next) == 7
    assert (mock.paths[-1], mock.requests[-1].body) == ("/v1/journal/acknowledge", {"through": "c2"})


def test_a_reader_names_itself(connect, mock):
    line = {"cursor": "c1", "number": 1, "at": "2027-01-14T09:30:00Z", "kind": "terms", "terms": {"plan": "pro"}}
    mock.answers = [(200, {"lines": [line], "next": "c1"}), (200, {"waiting": 0})]
    client = connect(mock.addresses)
    assert client.journal(reader="ours").lines[0].terms == {"plan": "pro"}
    client.acknowledge_journal("c1", reader="ours")
    assert mock.paths[0] == "/v1/journal?reader=ours&waitMs=0"
    assert mock.requests[1].body == {"through": "c1", "reader": "ours"}


def test_labels_travel_with_an_id_and_reach_the_tokens_above_a_reservation(connect, mock):
    mock.answers = [ALLOWED, ALLOWED, CHARGED, CHARGED, RESERVED, RESERVED, CHARGED, SETTLED]
    client, permits = connect(mock.addresses), [Permit("api", "ann")]
    client.acquire("api", "ann", labels=LABELS)
    client.acquire_all(permits, labels=LABELS)
    client.charge("api", "ann", 1, labels=LABELS)
    client.charge_all(permits, labels=LABELS)
    client.reserve_all(permits, labels=LABELS)
    client.reserve("api", "ann", 1, labels=LABELS).commit(3)
    assert [(request.body["labels"], bool(request.id)) for request in mock.requests[:-1]] == 7 * [(LABELS, True)]


@pytest.mark.parametrize("labels", [{"n": 1}, {1: "n"}, ["a"], "a"])
def test_labels_are_text(connect, mock, labels):
    with pytest.raises(InvalidCall, match="'labels' must be a dict"):
        connect(mock.addresses).acquire("api", "ann", labels=labels)
    assert mock.requests == []
