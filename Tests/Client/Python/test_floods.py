"""Many undos travel together, and those of a refused flood harm no others."""

import threading

import pytest

from millrace_client import _backlog, _exchange
from mock_nodes import ALLOWED, DROP, REFUSED, REMEMBERED, UNDECIDED, UNDONE, eventually, problem


@pytest.fixture
def go_on(mock, monkeypatch):
    """The backlog has one thread. Undos get no answer until this is set."""
    monkeypatch.setattr(_backlog, "MAXIMUM_THREADS", 1)
    monkeypatch.setattr(_backlog, "TURN_SECONDS", 900)
    event = threading.Event()
    mock.undo_answers = [lambda _: event.wait() and UNDONE]
    yield event
    event.set()


def undo_later(limiter, mock, keys):
    """The first undo is alone in its request."""
    for key in keys:
        limiter.acquire("paid", key)._undo_later()
        eventually(lambda: mock.undos)


def keys_of(undos):
    return [undo.body["key"] for undo in undos]


def sizes(mock):
    return [len(batch.body["calls"]) for batch in mock.batches if "calls" in batch.body]


@pytest.mark.parametrize(
    ("failures", "expected"),
    [([], [40, 10]), ([DROP], [40, 40, 10]), (4 * [UNDECIDED], [*5 * [40], 10]), (2 * [(404, b"")], [40, 10])],
    ids=["answered", "lost", "outage", "no batches at the proxy"],
)
def test_waiting_undos_share_requests_also_in_their_repeats(connect, mock, go_on, monkeypatch, failures, expected):
    monkeypatch.setattr(_backlog, "ENTRIES_OF_A_THREAD", 40)
    mock.answers, mock.batch_answers = [REMEMBERED], list(failures)
    limiter, keys = connect(mock.addresses), [f"{number:02}" for number in range(51)]
    undo_later(limiter, mock, keys)
    go_on.set()
    limiter.close()
    assert (sizes(mock), sorted(keys_of(mock.undos))) == (expected, keys)


def test_each_undo_of_a_batch_has_its_own_fate(make_client, mock, go_on, caplog):
    def answer(undo):
        is_first = keys_of(mock.undos).count(undo.body["key"]) == 1
        return go_on.wait() and (fates.get(undo.body["key"], UNDONE) if is_first else UNDONE)

    fates = {"again": UNDECIDED, "forbidden": problem(403, "forbidden")}
    mock.answers, mock.undo_answers = [REMEMBERED], [answer]
    limiter = make_client("blocking", mock.addresses)
    undo_later(limiter, mock, ["first", "again", "forbidden", "plain"])
    go_on.set()
    limiter.close()
    assert keys_of(mock.undos) == ["first", "again", "forbidden", "plain", "again"]
    assert ["has failed" in message for message in caplog.messages] == [True]


@pytest.mark.parametrize("lost", [[], [UNDECIDED]], ids=["slow", "repeated"])
def test_a_refused_flood_neither_displaces_nor_delays_other_undos(connect, mock, go_on, monkeypatch, caplog, lost):
    monkeypatch.setattr(_backlog, "MAXIMUM_ENTRIES", 5)
    monkeypatch.setattr(_exchange, "PROMPT_SECONDS", 0)
    mock.answers = [*12 * [*lost, REFUSED], REMEMBERED]
    limiter = connect(mock.addresses)
    for _ in range(12):
        assert not limiter.acquire("free", "flood")
        eventually(lambda: mock.undos)
    undo_later(limiter, mock, "abcde")
    go_on.set()
    limiter.close()
    assert keys_of(mock.undos) == ["flood", *"abcde", *4 * ["flood"]]
    assert ["undos of refusals" in message for message in caplog.messages] == [True]


def test_closing_names_what_is_left_in_short_lines(connect, mock, go_on, monkeypatch, caplog):
    monkeypatch.setattr(_backlog, "CLOSING_SECONDS", 0)
    monkeypatch.setattr(_backlog, "NAMES_IN_A_WARNING", 2)
    monkeypatch.setattr(_exchange, "PROMPT_SECONDS", 0)
    mock.answers = [*3 * [REFUSED], ALLOWED]
    limiter = connect(mock.addresses)
    for number in range(8):
        limiter.acquire("api", "ann", idempotency_key=f"job-{number}")._undo_later()
    limiter.close()
    refusals, *others = caplog.messages
    assert "3 refusals" in refusals
    assert [[number for number in range(8) if f"job-{number}" in line] for line in others] == [[3, 4], [5, 6], [7]]
