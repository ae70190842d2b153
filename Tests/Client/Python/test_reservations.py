"""However a reservation's block ends, the right number of tokens counts."""

import asyncio
import threading

import anyio
import pytest

from millrace_client import AsyncClient, InvalidCall, Permit, Refused, Unavailable
from mock_nodes import CHARGED, DROP, REFUSED, RESERVED, SETTLED, UNDECIDED, eventually, problem

RESERVE, COMMIT, CANCEL, CHARGE = "/v1/reserve", "/v1/reserve/abc/commit", "/v1/reserve/abc/cancel", "/v1/charge"
PERMITS = [Permit("llm", "ann", 900, plan="pro"), Permit("cents", "acme", 30)]


def test_a_refused_reservation_is_false_and_opens_no_block(connect, mock):
    mock.answers = [REFUSED]
    reservation = connect(mock.addresses).reserve("llm", "ann", 900)
    assert not reservation
    with pytest.raises(Refused) as caught, reservation:
        pytest.fail("the block ran")
    assert caught.value.decision.retry_after == 2.5
    with pytest.raises(Refused):
        reservation.commit(1)
    reservation.cancel()
    assert mock.paths == [RESERVE]


def test_a_block_without_a_commit_cancels(connect, mock):
    mock.answers = [RESERVED, SETTLED]
    with connect(mock.addresses).reserve("llm", "ann", 900) as reservation:
        pass
    with pytest.raises(InvalidCall, match="cancelled already"):
        reservation.commit(5)
    assert mock.paths == [RESERVE, CANCEL]


def test_a_failed_cancel_does_not_hide_the_error_of_the_work(connect, mock, caplog):
    limiter = connect(mock.addresses)
    mock.answers = 2 * [RESERVED, problem(404, "no-open-reservation")]
    with pytest.raises(ZeroDivisionError), limiter.reserve("llm", "ann", 900):
        raise ZeroDivisionError
    assert "abc was not cancelled" in caplog.text
    with pytest.raises(InvalidCall), limiter.reserve("llm", "ann", 900):
        pass


@pytest.mark.parametrize("actual", [None, -1, -0.5, True, "5"])
def test_a_commit_of_something_else_than_a_count_leaves_the_reservation_open(connect, mock, actual):
    mock.answers = [RESERVED, SETTLED]
    with pytest.raises(InvalidCall), connect(mock.addresses).reserve("llm", "ann", 900) as reservation:
        reservation.commit(actual)
    assert mock.paths == [RESERVE, CANCEL]


@pytest.mark.usefixtures("patient_attempts")
def test_an_unanswered_commit_is_never_cancelled_and_can_be_repeated(connect, mock):
    limiter = connect(mock.addresses, timeout=0.2)
    mock.answers = [lambda request: RESERVED if request.path == RESERVE else UNDECIDED]
    with pytest.raises(Unavailable), limiter.reserve("llm", "ann", 900, timeout=90) as reservation:
        reservation.commit(512)
    with pytest.raises(InvalidCall, match="committed with 512"):
        reservation.commit(1000)
    mock.answers = [SETTLED]
    assert reservation.commit(512).committed == 512
    assert {(request.path, request.id) for request in mock.requests[1:]} == {(COMMIT, "commit-abc")}


def test_the_rest_is_charged_under_the_same_plan_even_if_the_reservation_has_expired(connect, mock):
    mock.answers = [RESERVED, CHARGED, problem(404, "no-open-reservation")]
    reservation = connect(mock.addresses).reserve("llm", "ann", 900, plan="pro")
    with pytest.raises(InvalidCall):
        reservation.commit(1000)
    assert [(request.path, request.body) for request in mock.requests[1:]] == [
        (CHARGE, {"rule": "llm", "key": "ann", "cost": 100, "plan": "pro"}),
        (COMMIT, {"actual": 900}),
    ]


STILL_OPEN = problem(400, "actual-of-wrong-length")


@pytest.mark.parametrize(("name", "id"), [("job", "job:rest:abc"), (124 * "ä", "rest-abc")], ids=["short", "too long"])
def test_the_rest_of_an_open_job_is_charged_before_its_commit(connect, mock, name, id):
    mock.answers = [RESERVED, STILL_OPEN, CHARGED, SETTLED]
    connect(mock.addresses).reserve("llm", "ann", 900, idempotency_key=name).commit(1000)
    assert [request.id for request in mock.requests[2:]] == [id, "commit-abc"]


def test_a_rest_that_was_refused_is_charged_by_a_repeat_of_the_commit(connect, mock):
    mock.answers = [RESERVED, STILL_OPEN, REFUSED, SETTLED, problem(404, "no-open-reservation"), SETTLED, CHARGED]
    reservation = connect(mock.addresses).reserve("llm", "ann", 900, idempotency_key="job")
    with pytest.raises(Refused):
        reservation.commit(1000)
    assert (reservation.commit(1000).charged, mock.paths[-1]) == (100, CHARGE)


def test_the_rest_counts_once_if_a_twin_cancels_just_after_its_charge(connect, mock):
    settled = 404, {**problem(404, "no-open-reservation")[1], "reason": "settled"}
    anew = 200, {**RESERVED[1], "id": "def"}
    mock.answers = [RESERVED, STILL_OPEN, CHARGED, settled, SETTLED, anew, SETTLED]
    assert connect(mock.addresses).reserve("llm", "ann", 900, idempotency_key="job").commit(1000).charged == 100
    assert (mock.paths.count(CHARGE), mock.requests[-1].id) == (1, "commit-def")


@pytest.mark.parametrize("refusal", [REFUSED, problem(422, "charge-too-large")])
def test_a_rest_that_the_key_cannot_owe_is_reported_after_the_commit(connect, mock, refusal):
    mock.answers = [RESERVED, refusal, SETTLED]
    with pytest.raises(Refused, match="the 100 tokens above"):
        connect(mock.addresses).reserve("llm", "ann", 900).commit(1000)
    assert mock.paths == [RESERVE, CHARGE, COMMIT]


@pytest.mark.parametrize(
    ("actual", "rests", "committed"), [([512, 34], [0, 4], [512, 30]), ([40, 40], [0, 10], [40, 30])]
)
def test_each_permit_is_charged_its_own_rest(connect, mock, actual, rests, committed):
    mock.answers = [RESERVED, CHARGED, (200, {"committed": committed, "returned": [900 - committed[0], 0]})]
    connect(mock.addresses).reserve_all(PERMITS).commit(actual)
    charged = [{"rule": "llm", "key": "ann", "plan": "pro"}, {"rule": "cents", "key": "acme"}]
    assert [(request.path, request.body) for request in mock.requests[1:]] == [
        (CHARGE, {"permits": [{**permit, "cost": rest} for permit, rest in zip(charged, rests, strict=True)]}),
        (COMMIT, {"actual": committed}),
    ]


@pytest.mark.parametrize("actual", [[], [1000], [1000, 40, 5], [1000, -1], [1000, None], b"ab", 20], ids=str)
def test_a_wrong_list_of_costs_counts_nothing_and_leaves_the_reservation_open(connect, mock, actual):
    mock.answers = [RESERVED, SETTLED]
    with pytest.raises(InvalidCall, match="'actual'"), connect(mock.addresses).reserve_all(PERMITS) as reservation:
        reservation.commit(actual)
    assert mock.paths == [RESERVE, CANCEL]


@pytest.mark.parametrize(("costs", "actual"), [((1, 400), 0), ((400, 400), 300)])
def test_one_number_may_stand_for_equal_costs_and_zero_for_any(connect, mock, costs, actual):
    mock.answers = [RESERVED, (200, {"returned": [0, 100]})]
    connect(mock.addresses).reserve_all([Permit("llm", "ann", cost) for cost in costs]).commit(actual)
    assert mock.requests[1].body == {"actual": [actual, actual]}


def test_only_its_own_node_is_asked_to_end_an_isolated_reservation(connect, mock):
    mock.answers = [(200, {**RESERVED[1], "isolated": True}), DROP, DROP, SETTLED]
    connect(mock.addresses).reserve("llm", "ann", 900).commit(5)
    assert [request.node for request in mock.requests] == 4 * [mock.requests[0].node]


@pytest.mark.parametrize(
    ("cancelled_during", "paths"),
    [
        (RESERVE, [RESERVE, RESERVE, "/v1/undo"]),
        (CHARGE, [RESERVE, CHARGE, CHARGE, COMMIT]),
    ],
    ids=["reserve", "commit"],
)
def test_a_call_goes_on_when_its_task_is_cancelled(mock, cancelled_during, paths):
    was_cancelled = threading.Event()

    def answer(request):
        if request.path == cancelled_during and mock.paths.count(request.path) == 1:
            was_cancelled.wait()
            return DROP
        return {RESERVE: RESERVED, CHARGE: CHARGED}.get(request.path, SETTLED)

    async def work(limiter):
        async with limiter.reserve("llm", "ann", 900) as reservation:
            await reservation.commit(1000)

    async def main():
        async with AsyncClient(mock.addresses, timeout=90, attempt_timeout=30) as limiter:
            task = asyncio.create_task(work(limiter))
            await asyncio.to_thread(eventually, lambda: cancelled_during in mock.paths)
            task.cancel()
            await asyncio.wait([task])
            was_cancelled.set()
            assert task.cancelled()

    mock.answers = [answer]
    asyncio.run(main())
    assert mock.paths + [undo.path for undo in mock.undos] == paths


def test_a_block_is_cancelled_in_a_scope_that_cancels_each_await_as_starlettes_do(mock):
    async def main():
        async with AsyncClient(mock.addresses, timeout=90, attempt_timeout=30) as limiter:
            with anyio.CancelScope() as scope:
                async with limiter.reserve("llm", "ann", 900):
                    scope.cancel()
                    await asyncio.Event().wait()

    mock.answers = [RESERVED, SETTLED]
    asyncio.run(main())
    assert mock.paths == [RESERVE, CANCEL]


def test_an_async_client_works_in_one_event_loop_after_another(mock):
    limiter = AsyncClient(mock.addresses[0], timeout=90, attempt_timeout=30)
    mock.answers = [CHARGED]
    assert [asyncio.run(limiter.charge("llm", "ann", 5)).debt for _ in range(2)] == [0.5, 0.5]
    assert len(mock.requests) == 2
