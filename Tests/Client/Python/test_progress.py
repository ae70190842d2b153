"""A stream is billed for what it has delivered."""

import asyncio
import contextlib
import threading
import time

import pytest

from millrace_client import AsyncClient, InvalidCall, Permit, Refused, Settlement, _progress
from mock_nodes import CHARGED, REFUSED, RESERVED, UNDECIDED, eventually, problem

RESERVE, CHARGE = "/v1/reserve", "/v1/charge"
COMMIT, CANCEL, PROGRESS = (f"/v1/reserve/abc/{step}" for step in ("commit", "cancel", "progress"))


def expired(*billed):
    return 404, {**problem(404, "no-open-reservation")[1], "reason": "expired", "billed": billed}


@pytest.fixture
def answers(mock):
    answers = {RESERVE: RESERVED, CHARGE: CHARGED, COMMIT: (200, {"returned": 0}), PROGRESS: (200, {"used": 0})}
    mock.answers = [lambda request: answers[request.path]]
    return answers


def bodies(mock, path):
    return [request.body for request in mock.requests if request.path == path]


@pytest.mark.parametrize("error", [None, ConnectionError, GeneratorExit, KeyboardInterrupt])
def test_however_the_block_is_left_the_last_number_is_committed(connect, mock, answers, error):
    with (
        pytest.raises(error) if error else contextlib.nullcontext(),
        connect(mock.addresses).reserve("llm", "ann", 8000) as reservation,
    ):
        for used in (10, 901, 900):
            reservation.progress(used)
        if error:
            raise error
    assert mock.requests[0].body["onExpiry"] == "progress"
    assert bodies(mock, COMMIT) == [{"actual": 900}]
    with pytest.raises(InvalidCall, match="committed with 900"):
        reservation.progress(901)


def test_a_cancelled_task_and_a_dropped_stream_commit_too(mock, answers):
    async def stream(limiter, used):
        async with limiter.reserve("llm", "ann", 8000) as reservation:
            reservation.progress(used)
            yield
            await asyncio.Event().wait()

    async def main():
        limiter = AsyncClient(mock.addresses, timeout=90, attempt_timeout=30)
        await anext(cancelled := stream(limiter, 70))
        with pytest.raises(TimeoutError):
            await asyncio.wait_for(anext(cancelled), 0.01)
        await anext(stream(limiter, 900))

    asyncio.run(main())
    eventually(lambda: {body["actual"] for body in bodies(mock, COMMIT)} == {70, 900})


def test_a_number_is_reported_when_it_has_risen_and_is_capped(connect, mock, answers, monkeypatch):
    monkeypatch.setattr(_progress, "REPORT_SECONDS", 0.01)
    answers[COMMIT] = (200, {"returned": [0, 0]})
    permits = [Permit("calls", "ann"), Permit("llm", "ann", 100)]
    with connect(mock.addresses).reserve_all(permits, ttl=600) as reservation:
        for reports, used in enumerate([[1, 70], [1, 130]], 1):
            time.sleep(0.1)
            reservation.progress(used)
            eventually(lambda reports=reports: mock.paths.count(PROGRESS) >= reports)
        time.sleep(0.1)
    assert bodies(mock, PROGRESS) == [{"used": [1, 70]}, {"used": [1, 100]}]
    assert [permit["cost"] for permit in bodies(mock, CHARGE)[0]["permits"]] == [0, 30]


def test_the_reports_end_with_the_reservation(connect, mock, answers, loop):
    def reporters():
        return {*threading.enumerate(), *asyncio.all_tasks(loop)} - before

    limiter = connect(mock.addresses[0])
    limiter.charge("llm", "ann", 1)
    before = {*threading.enumerate(), *asyncio.all_tasks(loop)}
    with limiter.reserve("llm", "ann", 100, ttl=3600) as reservation:
        assert not reporters()
        reservation.progress(1)
        eventually(reporters)
    eventually(lambda: not reporters())


@pytest.mark.parametrize(
    ("actual", "charges"), [(90, {"late:abc": 20}), (130, {"rest:abc": 30, "late:abc": 30}), (50, {})]
)
def test_a_late_commit_charges_the_rest(connect, mock, answers, actual, charges):
    answers[COMMIT] = expired(70)
    settlement = connect(mock.addresses).reserve("llm", "ann", 100, on_expiry="progress").commit(actual)
    sent = {request.id: request.body["cost"] for request in mock.requests if request.path == CHARGE}
    assert sent == {f"{mock.requests[0].id}:{id}": cost for id, cost in charges.items()}
    charged = sum(charges.values())
    assert settlement == Settlement(committed=70, returned=30, charged=charged, after_final_bill=False)


def test_a_late_rest_that_the_key_cannot_owe_is_reported(connect, mock, answers):
    answers.update({COMMIT: expired(70), CHARGE: REFUSED})
    with pytest.raises(Refused, match="the 20 tokens"):
        connect(mock.addresses).reserve("llm", "ann", 100, on_expiry="progress").commit(90)


@pytest.mark.parametrize("billed", [0, 70])
def test_a_late_cancel_fails_only_if_something_is_billed(connect, mock, answers, billed):
    answers[CANCEL] = expired(billed)
    with pytest.raises(InvalidCall) if billed else contextlib.nullcontext():
        connect(mock.addresses).reserve("llm", "ann", 100, on_expiry="progress").cancel()


@pytest.mark.usefixtures("patient_attempts")
def test_a_stream_that_ends_in_an_outage_is_committed_afterwards(connect, mock, answers):
    answers[COMMIT] = UNDECIDED
    limiter = connect(mock.addresses, timeout=0.2)
    with limiter.reserve("llm", "ann", 100, on_expiry="progress", timeout=90) as reservation:
        reservation.progress(90)
    answers[COMMIT] = expired(70)
    eventually(lambda: bodies(mock, CHARGE))
    assert bodies(mock, CHARGE)[0]["cost"] == 20


def test_a_job_that_was_committed_takes_no_progress(connect, mock, answers):
    answers[RESERVE] = 200, {**RESERVED[1], "ended": "committed"}
    with connect(mock.addresses).reserve("llm", "ann", 100, idempotency_key="job") as reservation:
        assert reservation.ended == "committed"
        with pytest.raises(InvalidCall, match="committed already"):
            reservation.progress(1)
    assert mock.paths == [RESERVE]


def test_wrong_progress_is_refused_at_once(connect, mock, answers):
    limiter = connect(mock.addresses)
    with pytest.raises(InvalidCall, match="'on_expiry' is 'none'"):
        limiter.reserve("llm", "ann", 100, on_expiry="none")
    with pytest.raises(InvalidCall, match="reserve without on_expiry"):
        limiter.reserve("llm", "ann", 100, on_expiry="all").progress(1)
    assert mock.requests[0].body["onExpiry"] == "all"
    with limiter.reserve("llm", "ann", 100, on_expiry="progress") as reservation:
        for used in (-1, None, "7", [1, 2]):
            with pytest.raises(InvalidCall, match="'used'"):
                reservation.progress(used)
    assert bodies(mock, COMMIT) == [{"actual": 0}]
