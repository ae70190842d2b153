"""Each acquire has an automatic id, which the client releases once nobody can repeat or undo the call."""

import asyncio
import gc
import os
import subprocess
import sys
import threading
import time

import flask
import pytest
from starlette.applications import Starlette
from starlette.responses import Response
from starlette.routing import Route
from test_undo import awaited
from test_visitors import ASGI, WSGI, limited

from millrace_client import AsyncClient, Permit, Unavailable, _backlog, _exchange, _released, _releaser, _slow_refusals
from mock_nodes import ALLOWED, DROP, REFUSED, REMEMBERED, SETTLED, UNDECIDED, eventually, problem
from real_nodes import ROOT

HELD = (200, {**REMEMBERED[1], "id": "abc"})
ACQUIRES = pytest.mark.parametrize(
    "call",
    [
        lambda limiter, **more: limiter.acquire("api", "ann", **more),
        lambda limiter, **more: limiter.acquire_all([Permit("api", "ann", 0), Permit("api", "bob")], **more),
    ],
    ids=["acquire", "acquire_all"],
)


@pytest.fixture(autouse=True)
def _patience(monkeypatch):
    """Only a test that asks for it has the thread send anything."""
    monkeypatch.setattr(_releaser, "SENDING_SECONDS", 60)
    monkeypatch.setattr(_releaser, "LOOK_SECONDS", 600)
    monkeypatch.setattr(_backlog, "CLOSING_SECONDS", 60)


def released(limiter, mock):
    limiter.close()  # An event loop lets go of its last result only in its next round.
    limiter.close()
    return mock.released


def ids(requests):
    return [request.automatic_id for request in requests]


@ACQUIRES
@pytest.mark.usefixtures("patient_attempts")
def test_a_call_in_doubt_is_repeated_and_undone_under_its_id_which_no_error_shows(connect, mock, call):
    mock.answers = [UNDECIDED]
    limiter = connect(mock.addresses)
    with pytest.raises(Unavailable) as caught:
        call(limiter, timeout=0.1)
    assert (released(limiter, mock), len(mock.undos), caught.value.idempotency_key) == ([], 1, None)
    ((id, key, attempt),) = {
        (one.automatic_id, one.id, one.headers.get("Millrace-Attempt")) for one in mock.requests + mock.undos
    }
    assert (len(id), key, attempt) == (32, None, None)


def test_only_ids_that_the_client_draws_for_counting_calls_are_automatic(connect, mock):
    limiter = connect(mock.addresses)
    limiter.acquire("api", "ann", 0)
    limiter.acquire("api", "ann", idempotency_key="mine")
    limiter.charge("api", "ann", 1)
    limiter.acquire("api", "ann", exactly_once=False)
    limiter.acquire("api", "ann", exactly_once=True)
    limiter.acquire("api", "ann", labels={"a": "b"})
    *others, plain, exact, labelled = mock.requests
    assert (ids(others), plain.id, bool(plain.automatic_id)) == (3 * [None], None, True)
    assert exact.id == exact.automatic_id != labelled.id == labelled.automatic_id


@ACQUIRES
@pytest.mark.parametrize("options", [{}, {"exactly_once": True}], ids=["default", "exactly_once"])
def test_an_id_is_released_only_when_its_decision_is_dropped(connect, mock, call, options):
    mock.answers = [REMEMBERED]
    limiter = connect(mock.addresses)
    decisions = [call(limiter, **options) for _ in range(3)]
    del decisions[0]
    assert released(limiter, mock) == ids(mock.requests[:1])
    assert awaited(limiter, decisions[0].undo()).outcome == "undone"
    assert ids(mock.undos) == ids(mock.requests[1:2])
    decisions.clear()
    assert released(limiter, mock) == ids(mock.requests[::2])


@pytest.mark.parametrize(
    "answers",
    [
        [ALLOWED],
        [REFUSED],
        [DROP, REMEMBERED],
        [UNDECIDED, REMEMBERED],
        [(*REMEMBERED, {"Idempotent-Replayed": "true"})],
    ],
    ids=["guard", "refused", "lost", "503", "replayed"],
)
def test_only_a_remembered_first_attempt_is_released(connect, mock, answers):
    mock.answers = list(answers)
    limiter = connect(mock.addresses)
    limiter.acquire("api", "ann")
    assert released(limiter, mock) == []


def test_a_slow_answer_is_not_released_at_once(connect, mock, monkeypatch):
    monkeypatch.setattr(_exchange, "PROMPT_SECONDS", 0.05)
    mock.answers = [lambda _: time.sleep(0.05) or REMEMBERED]
    limiter = connect(mock.addresses)
    limiter.acquire("api", "ann")
    assert released(limiter, mock) == []


def test_the_ids_of_slow_answers_are_released_later(make_client, mock, monkeypatch):
    monkeypatch.setattr(_exchange, "PROMPT_SECONDS", 0)
    monkeypatch.setattr(_releaser, "LOOK_SECONDS", 0.02)
    monkeypatch.setattr(_released, "LATE_SECONDS", 0.1)
    mock.answers = [REMEMBERED, HELD, SETTLED]
    limiter = make_client("blocking", mock.addresses)
    limiter.acquire("api", "ann")
    limiter.reserve("api", "ann", 5).commit(1)
    eventually(lambda: sorted(mock.released) == sorted(ids(mock.requests)))


def test_late_ids_wait_for_a_minute_or_for_five_seconds_if_they_are_many():
    waiting, counts = _released.Released(), []
    waiting.late.extend((0, str(number)) for number in range(300))
    for seconds in (4.9, 5, 59.9, 60):
        waiting.ripen(seconds)
        counts.append(len(waiting.ids))
    assert counts == [0, 44, 44, 300]


@pytest.mark.parametrize(
    "call",
    [
        lambda limiter: limiter.acquire("api", "ann"),
        lambda limiter: limiter.acquire("api", "ann", exactly_once=True),
        lambda limiter: limiter.reserve("api", "ann", 5),
    ],
    ids=["acquire", "exactly_once", "reserve"],
)
def test_a_slow_refusal_is_undone_since_a_proxy_may_have_sent_a_copy(connect, mock, monkeypatch, call):
    mock.answers = [REFUSED]
    limiter = connect(mock.addresses)
    assert not call(limiter)
    monkeypatch.setattr(_exchange, "PROMPT_SECONDS", 0)
    assert not call(limiter)
    limiter.close()
    assert ids(mock.undos) == ids(mock.requests[1:])


def test_a_flood_of_slow_refusals_gets_few_undos_and_a_guards_gets_none(connect, mock, monkeypatch):
    clock = [2.0**30]
    monkeypatch.setattr(_slow_refusals, "now", lambda: clock[0])
    monkeypatch.setattr(_slow_refusals, "BURST", 3)
    monkeypatch.setattr(_exchange, "PROMPT_SECONDS", 0)
    mock.answers = [ALLOWED, REFUSED]
    limiter = connect(mock.addresses)
    for pause, rule in [(0, "guard"), (0, "meter"), (0.25, "meter")]:
        clock[0] += pause
        for _ in range(6):
            limiter.acquire(rule, "ann")
    limiter.close()
    assert sorted(ids(mock.undos)) == sorted(ids(mock.requests[6:9] + mock.requests[12:14]))


@pytest.mark.parametrize("headers", [{"Server": "nginx"}, {"Via": "1.1 Caddy"}], ids=["Server", "Via"])
def test_behind_a_proxy_that_names_itself_each_slow_refusal_is_undone(connect, mock, monkeypatch, headers):
    monkeypatch.setattr(_slow_refusals, "BURST", 0)
    monkeypatch.setattr(_exchange, "PROMPT_SECONDS", 0)
    mock.answers, mock.headers = [REFUSED], headers
    limiter = connect(mock.addresses)
    assert not limiter.acquire("api", "ann")
    limiter.close()
    assert ids(mock.undos) == ids(mock.requests)


@pytest.mark.parametrize(
    ("end", "answers", "expected"),
    [
        (lambda held: held.commit(1), [SETTLED], ["own", "commit-abc"]),
        (lambda held: held.cancel(), [SETTLED], ["own", "cancel-abc"]),
        (lambda held: held.commit(1), [DROP, SETTLED], ["own"]),
        (lambda held: held.cancel(), [(404, {**problem(404, "no-open-reservation")[1], "billed": [0]})], []),
        (lambda held: None, [SETTLED], []),
    ],
    ids=["commit", "cancel", "commit in doubt", "expired", "dropped"],
)
def test_a_reservation_is_released_once_its_end_is_confirmed_and_it_is_dropped(connect, mock, end, answers, expected):
    mock.answers = [HELD, *answers]
    limiter = connect(mock.addresses)
    end(held := limiter.reserve("api", "ann", 5))
    assert released(limiter, mock) == []
    del held
    assert released(limiter, mock) == [mock.requests[0].id if id == "own" else id for id in expected]
    assert ids(mock.requests) == [request.id for request in mock.requests]


def test_the_commit_of_a_reservation_with_the_callers_key_is_not_automatic(connect, mock):
    mock.answers = [HELD, SETTLED]
    connect(mock.addresses).reserve("api", "ann", 5, idempotency_key="job").commit(1)
    assert ids(mock.requests) == [None, None]


@pytest.mark.parametrize("method", ["acquire", "reserve"])
@pytest.mark.usefixtures("patient_attempts")
def test_a_repeat_with_the_id_of_an_error_first_undoes_the_call_that_has_failed(connect, mock, method):
    mock.answers = [UNDECIDED]
    first = connect(mock.addresses, exactly_once=True)
    with pytest.raises(Unavailable) as caught:
        getattr(first, method)("api", "ann", 5, timeout=0.1)
    first.close()
    mock.answers = [lambda _: REFUSED if len(mock.undos) == 2 else problem(400, "too-early")]
    getattr(connect(mock.addresses), method)("api", "ann", 5, idempotency_key=caught.value.idempotency_key)
    assert len({(undo.id, undo.automatic_id, undo.headers["Millrace-Attempt"]) for undo in mock.undos}) == 1


def test_releases_ride_on_a_batch_once_even_if_it_fails(mock, caplog):
    async def main():
        async with AsyncClient(mock.addresses, timeout=90, attempt_timeout=30) as limiter:
            await limiter.acquire("api", "ann")
            mock.answers, mock.batch_answers = [ALLOWED], [DROP]
            await asyncio.gather(limiter.acquire("api", "bob"), limiter.acquire("api", "eve"))

    mock.answers = [REMEMBERED]
    asyncio.run(main())
    assert (len(mock.batches[0].body["calls"]), mock.batches[0].body["release"]) == (2, ids(mock.requests[:1]))
    assert (len(mock.released), caplog.messages) == (1, [])


def test_a_thread_sends_a_lone_callers_releases_once_and_then_ends(connect, mock, monkeypatch, caplog):
    monkeypatch.setattr(_releaser, "LOOK_SECONDS", 0.02)
    mock.answers, mock.batch_answers = [REMEMBERED], [DROP]
    limiter, others = connect(mock.addresses), set(threading.enumerate())
    for count in (1, 2):
        limiter.acquire("api", "ann")
        eventually(lambda: "millrace-releases" not in {thread.name for thread in set(threading.enumerate()) - others})
        assert (mock.released, len(mock.batches), caplog.messages) == (ids(mock.requests), count, [])


def test_only_the_newest_releases_are_kept(connect, mock, monkeypatch):
    monkeypatch.setattr(_released, "MAXIMUM_IDS", 2)
    mock.answers = [REMEMBERED]
    limiter = connect(mock.addresses)
    for _ in range(3):
        limiter.acquire("api", "ann")
    assert released(limiter, mock) == ids(mock.requests[1:])


FORKING = """
import os, sys
from millrace_client import Client, _exchange, _releaser
_exchange.PROMPT_SECONDS = _releaser.SENDING_SECONDS = 60
limiter = Client(sys.argv[1], timeout=90, attempt_timeout=30)
shared = limiter.acquire("api", "shared")
if is_parent := os.fork():
    os.wait()
del shared
limiter.acquire("api", "own")
limiter.close()
kept = limiter.acquire("api", "kept until the exit")
"""


def test_each_side_of_a_fork_releases_only_its_own_later_calls(mock):
    mock.answers = [REMEMBERED]
    environment = {**os.environ, "PYTHONPATH": str(ROOT / "Sources/Client/Python")}
    command = [sys.executable, "-W", "ignore", "-c", FORKING, mock.addresses[0]]
    result = subprocess.run(command, env=environment, capture_output=True, timeout=300)
    assert (result.returncode, result.stderr, len(set(ids(mock.requests)))) == (0, b"", 5)
    assert mock.released == ids(request for request in mock.requests if request.body["key"] == "own")


@pytest.mark.parametrize(
    ("known", "undo", "warnings"),
    [
        (ALLOWED, UNDECIDED, 0),
        (REMEMBERED, UNDECIDED, 1),
        (REFUSED, UNDECIDED, 1),
        ((200, {**ALLOWED[1], "unlimited": True}), UNDECIDED, 1),
    ],
    ids=["guard", "meter", "unknown", "unlimited plan"],
)
def test_a_failed_undo_warns_unless_it_changes_no_bill(connect, mock, monkeypatch, caplog, known, undo, warnings):
    monkeypatch.setattr(_backlog, "CLOSING_SECONDS", 0.1 if warnings else 600)
    mock.answers, mock.undo_answers = [known, DROP, REFUSED], [undo]
    limiter = connect(mock.addresses)
    for _ in range(2):
        limiter.acquire("api", "ann")
    eventually(lambda: mock.undos)
    limiter.close()
    assert len(caplog.messages) == warnings


def test_undos_under_a_guard_leave_room_for_others(connect, mock, monkeypatch, caplog):
    monkeypatch.setattr(_backlog, "MAXIMUM_PRECAUTIONS", 1)
    monkeypatch.setattr(_backlog, "MAXIMUM_ENTRIES", 2)
    mock.answers = [ALLOWED, *3 * [DROP, REFUSED]]
    mock.undo_answers = [lambda undo: UNDECIDED if undo.body["rule"] == "guard" else (200, {"outcome": "undone"})]
    limiter = connect(mock.addresses)
    for rule in ("guard", "guard", "guard", "meter"):
        limiter.acquire(rule, "ann")
    limiter.close()
    assert ("meter" in [undo.body["rule"] for undo in mock.undos], caplog.messages) == (True, [])


def test_only_a_meters_calls_follow_the_leader(connect, mock):
    def nodes_asked(rule, count):
        mock.requests.clear()
        for _ in range(count):
            limiter.acquire(rule, "ann")
        return {request.node for request in mock.requests}

    def answer(request):
        leader = {"Millrace-Leader": "2;here" if request.node == 1 else "2"}
        return ALLOWED if request.body["rule"] == "guard" else (*REMEMBERED, leader)

    mock.answers, limiter = [answer], connect(mock.addresses)
    nodes_asked("meter", 50)
    guards, meters = zip(*((nodes_asked("guard", 1), nodes_asked("meter", 1)) for _ in range(50)), strict=True)
    assert (set().union(*guards), set().union(*meters)) == ({0, 1, 2}, {1})


@pytest.mark.parametrize("kind", ["flask", "starlette"])
def test_the_middleware_releases_when_the_request_ends(mock, loop, kind):
    mock.answers = [REMEMBERED]
    if kind == "flask":
        app = flask.Flask(__name__)
        app.get("/")(lambda: "served")
        app.wsgi_app = limit = limited(WSGI, mock.addresses, app.wsgi_app)
    else:
        app = Starlette(routes=[Route("/", lambda _: Response("served"))])
        limit = limited(ASGI, mock.addresses, lambda scope, *rest: app(scope | {"path": "/"}, *rest))
    gc.disable()
    try:
        if kind == "flask":
            assert WSGI().call(lambda environ, start: app(environ | {"wsgi.url_scheme": "http"}, start)).status == 200
        else:
            assert ASGI(loop).call(limit).status == 200
        eventually(lambda: list(limit.client._calls._cluster.released.ids) == ids(mock.requests), within=10)
    finally:
        gc.enable()
