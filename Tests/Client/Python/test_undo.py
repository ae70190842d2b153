"""A call that the application does not know as allowed is taken back."""

import asyncio
import contextlib
import copy
import dataclasses
import os
import pickle
import subprocess
import sys
import threading
import uuid

import pytest

from millrace_client import AsyncClient, Client, InvalidCall, Overloaded, Permit, Unavailable, Undo, _backlog
from mock_nodes import (
    ALLOWED,
    CHARGED,
    DROP,
    HANG,
    REFUSED,
    RESERVED,
    SETTLED,
    UNDECIDED,
    UNDONE,
    eventually,
    problem,
)
from ports import free_ports
from real_nodes import ROOT

CUT_OFF = (429, {**REFUSED[1], "isolated": True})
"""Unlike the cluster's refusal, this leaves open whether an earlier attempt has counted."""
CALLS = pytest.mark.parametrize(
    "call",
    [
        lambda limiter, **more: limiter.acquire("api", "ann", 5, exactly_once=True, labels={"a": "b"}, **more),
        lambda limiter, **more: limiter.acquire_all([Permit("api", "ann")], exactly_once=True, **more),
        lambda limiter, **more: limiter.reserve("api", "ann", 5, **more),
    ],
    ids=["acquire", "acquire_all", "reserve"],
)


def subjects(requests):
    return {(request.id, request.headers["Millrace-Attempt"], str(request.body)) for request in requests}


def awaited(limiter, undo):
    return undo if isinstance(limiter, Client) else limiter._run(undo)


def test_an_undo_is_too_late_if_the_cluster_has_forgotten_the_admitted_call(connect, mock):
    unknown = (200, {"outcome": "unknown"})
    mock.answers, mock.undo_answers = [ALLOWED], [unknown, UNDONE, unknown]
    limiter = connect(mock.addresses)
    forgotten, undone = (limiter.acquire("api", "ann", 5, exactly_once=True) for _ in range(2))
    assert awaited(limiter, forgotten.undo()) == Undo(outcome="kept", reason="too-late")
    assert [awaited(limiter, undone.undo()).outcome for _ in range(2)] == ["undone", "unknown"]


@CALLS
@pytest.mark.parametrize("lost", [DROP, UNDECIDED], ids=["dropped", "503"])
def test_a_refusal_after_a_lost_answer_is_undone_until_a_node_confirms(connect, mock, call, lost):
    mock.answers, mock.undo_answers = [lost, REFUSED], [DROP, UNDECIDED, DROP, UNDONE]
    limiter = connect(mock.addresses)
    assert not call(limiter)
    limiter.close()
    assert (len(mock.undos), len(subjects(mock.requests + mock.undos))) == (4, 1)


@CALLS
@pytest.mark.usefixtures("patient_attempts")
def test_an_unavailable_call_is_undone_and_its_repeat_is_another_invocation(connect, mock, call, monkeypatch):
    monkeypatch.setattr(_backlog, "TURN_SECONDS", 0.3)
    mock.answers, mock.undo_answers = [UNDECIDED], [*20 * [UNDECIDED], UNDONE]
    limiter = connect(mock.addresses)
    with pytest.raises(Unavailable) as caught:
        call(limiter, timeout=0.2)
    mock.answers = [RESERVED]
    repeat = call(limiter, idempotency_key=caught.value.idempotency_key)
    limiter.close()
    assert repeat
    assert len(mock.undos) >= 21
    assert subjects(mock.undos) == subjects(mock.requests[:1]) != subjects(mock.requests[-1:])


@CALLS
@pytest.mark.parametrize("answers", [[REFUSED], [DROP, RESERVED], [problem(404, "unknown-rule")]], ids=str)
def test_a_call_whose_fate_is_known_needs_no_undo(connect, mock, call, answers):
    mock.answers = list(answers)
    limiter = connect([*mock.addresses, *(f"127.0.0.1:{port}" for port in free_ports(20))])
    with contextlib.suppress(InvalidCall):
        _kept = call(limiter)
    limiter.close()
    assert (len(mock.requests), mock.undos) == (len(answers), [])


def test_looks_and_charges_are_never_undone(connect, mock):
    mock.answers = 3 * [DROP, REFUSED]
    limiter = connect(mock.addresses)
    assert not limiter.acquire("api", "ann", 0)
    assert not limiter.charge("api", "ann", 5)
    assert not limiter.acquire("api", "ann", 0, exactly_once=True)
    limiter.close()
    assert mock.undos == []
    assert not any("Millrace-Attempt" in request.headers for request in mock.requests[:4])


def test_an_isolated_reservation_leaves_none_behind_in_the_log(connect, mock):
    mock.answers = [DROP, (200, {**RESERVED[1], "isolated": True}), SETTLED]
    reservation = connect(mock.addresses).reserve("api", "ann", 5)
    eventually(lambda: mock.undos)
    assert reservation


@pytest.mark.parametrize(("answer", "warnings"), [(problem(404, "unknown-rule"), 0), (problem(401, "unauthorized"), 1)])
def test_the_undo_of_a_wrong_call_ends_silently(connect, mock, caplog, answer, warnings):
    mock.answers, mock.undo_answers = [DROP, REFUSED], [answer]
    limiter = connect(mock.addresses, exactly_once=True)
    assert not limiter.acquire("api", "ann")
    limiter.close()
    assert (len(mock.undos), len(caplog.records)) == (1, warnings)


@pytest.mark.parametrize("call", [AsyncClient.acquire, AsyncClient.reserve])
def test_the_undo_of_a_cancelled_call_outlives_its_event_loop(mock, call):
    async def work():
        await call(AsyncClient(mock.addresses, exactly_once=True, timeout=900, attempt_timeout=300), "api", "ann", 5)

    async def main():
        task = asyncio.create_task(work())
        await asyncio.to_thread(eventually, lambda: mock.requests)
        task.cancel()

    mock.answers = [HANG]
    asyncio.run(main())
    eventually(lambda: mock.undos)
    assert subjects(mock.undos) == subjects(mock.requests)


def test_the_backlog_has_a_limit_and_closing_names_what_is_left(connect, mock, caplog, monkeypatch):
    monkeypatch.setattr(_backlog, "MAXIMUM_ENTRIES", 2)
    monkeypatch.setattr(_backlog, "CLOSING_SECONDS", 0.1)
    mock.answers, mock.undo_answers = [*3 * [DROP, CUT_OFF], ALLOWED], [UNDECIDED]
    limiter = connect(mock.addresses, exactly_once=True)
    for job in ("job-1", "job-2", "job-3"):
        limiter.acquire("api", "secret", idempotency_key=job)
    with pytest.raises(Overloaded):
        awaited(limiter, limiter.acquire("api", "secret").undo())
    limiter.close()
    full, _, closed = caplog.messages
    assert ("job-3" in full, "job-1" in closed, "job-2" in closed, "secret" in caplog.text) == (True, True, True, False)


@pytest.mark.usefixtures("patient_attempts")
def test_an_undo_is_given_up_after_an_hour(connect, mock, caplog, monkeypatch):
    monkeypatch.setattr(_backlog, "TURN_SECONDS", 0.1)
    monkeypatch.setattr(_backlog, "KEPT_SECONDS", 0.3)
    mock.answers, mock.undo_answers = [DROP, CUT_OFF], [UNDECIDED]
    connect(mock.addresses).acquire("api", "ann", idempotency_key="job-7")
    eventually(lambda: "'job-7' has failed" in caplog.text)


EXITING = """
import atexit, os, sys
from millrace_client import Client, _backlog
_backlog.CLOSING_SECONDS = 60
limiter = Client(sys.argv[1], timeout=90, attempt_timeout=30)
limiter.acquire("api", "ann", idempotency_key="parent")
if os.fork() == 0:
    limiter.acquire("api", "ann", idempotency_key="child")
else:
    os.wait()
"""


def test_each_process_finishes_its_own_undos_before_it_exits(mock):
    def third_time(request):
        return UNDONE if [undo.id for undo in mock.undos].count(request.id) >= 3 else UNDECIDED

    mock.answers, mock.undo_answers = 2 * [DROP, REFUSED], [third_time]
    environment = {**os.environ, "PYTHONPATH": str(ROOT / "Sources/Client/Python")}
    subprocess.run([sys.executable, "-c", EXITING, mock.addresses[0]], env=environment, check=True, timeout=300)
    assert sorted(undo.id for undo in mock.undos) == 3 * ["child"] + 3 * ["parent"]


def test_a_process_that_gets_no_thread_undoes_when_it_closes(mock, monkeypatch):
    def start(thread, original=threading.Thread.start):
        if thread.name == "millrace-backlog":
            raise RuntimeError("can't create new thread at interpreter shutdown")
        original(thread)

    monkeypatch.setattr(threading.Thread, "start", start)
    mock.answers = [DROP, REFUSED]
    with Client(mock.addresses, exactly_once=True, timeout=90, attempt_timeout=30) as limiter:
        assert not limiter.acquire("api", "ann")
    assert len(mock.undos) == 1
    assert uuid.UUID(mock.undos[0].id).version == 8


def test_an_application_takes_its_own_call_back(connect, mock):
    mock.undo_answers = [UNDONE, (200, {"outcome": "kept", "reason": "reset"}), problem(401, "unauthorized")]
    limiter = connect(mock.addresses, exactly_once=True)
    decision = limiter.acquire("api", "ann", 5)
    assert awaited(limiter, decision.undo()) == Undo(outcome="undone")
    assert awaited(limiter, decision.undo()) == Undo(outcome="kept", reason="reset")
    with pytest.raises(InvalidCall, match="what is wrong"):
        awaited(limiter, decision.undo())
    assert subjects(mock.undos) == subjects(mock.requests)


def test_an_undo_without_an_answer_is_pending_and_goes_on(connect, mock):
    mock.undo_answers = [UNDECIDED]
    limiter = connect(mock.addresses, exactly_once=True, timeout=0.2)
    assert awaited(limiter, limiter.acquire("api", "ann", timeout=90).undo()) == Undo(outcome="pending")
    confirmed = threading.Event()
    mock.undo_answers = [lambda _: confirmed.set() or UNDONE]
    assert confirmed.wait(60)


def test_only_an_allowed_call_with_an_id_has_something_to_undo(connect, mock):
    mock.answers = [REFUSED, ALLOWED, CHARGED]
    limiter = connect(mock.addresses)
    assert awaited(limiter, limiter.acquire("api", "ann", exactly_once=True).undo()).outcome == "unknown"
    for decision in (limiter.acquire("api", "ann"), limiter.charge("api", "ann", 1)):
        with pytest.raises(InvalidCall, match="exactly_once"):
            decision.undo()
    assert mock.undos == []


def test_a_decision_is_still_a_plain_value(connect, mock):
    decision = connect(mock.addresses, exactly_once=True).acquire("api", "ann")
    assert pickle.loads(pickle.dumps(decision)) == copy.deepcopy(decision) == decision
    assert not any(name.startswith("_") for name in dataclasses.asdict(decision))


def test_an_undone_reservation_is_not_cancelled_too(connect, mock):
    mock.answers = [RESERVED]
    limiter = connect(mock.addresses)
    with limiter.reserve("api", "ann", 5) as reservation:
        awaited(limiter, reservation.decision.undo())
    assert (len(mock.requests), len(mock.undos)) == (1, 1)


@pytest.mark.usefixtures("patient_attempts")
def test_a_cancel_that_gets_through_too_late_undoes_the_reservation(connect, mock):
    status, gone = problem(404, "no-open-reservation")
    mock.answers = [RESERVED, UNDECIDED]
    limiter = connect(mock.addresses, timeout=0.2)
    with pytest.raises(Unavailable):
        limiter.reserve("api", "ann", 5, timeout=90).cancel()
    mock.answers = [(status, {**gone, "reason": "expired"})]
    limiter.close()
    assert subjects(mock.undos) == subjects(mock.requests[:1])


def test_a_repeat_of_an_ended_reservation_says_so_and_has_nothing_to_cancel(connect, mock):
    mock.answers = [(200, {**RESERVED[1], "ended": "committed"}), SETTLED]
    with connect(mock.addresses).reserve("api", "ann", 5, idempotency_key="job-7") as reservation:
        assert reservation.ended == "committed"
    assert len(mock.requests) == 1
