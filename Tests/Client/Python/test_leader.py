"""A call that has an idempotency key and a request of its own goes to the leader."""

import asyncio
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

from millrace_client import AsyncClient, _joining
from mock_nodes import ALLOWED, DROP, HANG, UNDECIDED, eventually

LONE = pytest.mark.parametrize("options", [{}, {"wait": 0.01}], ids=["joinable", "waiting"])


def elect(mock, leader, others=None):
    """The nodes name this leader as real nodes do. `others` has the answers of nodes that do not work."""

    def answer(request):
        if request.node in (others or {}):
            return others[request.node]()
        if request.id is None or request.is_joined:
            return ALLOWED
        return *ALLOWED, {"Millrace-Leader": f"{leader + 1}{';here' if request.node == leader else ''}"}

    mock.answers = [answer]


def nodes_asked(mock, limiter, count, **options):
    mock.requests.clear()
    for _ in range(count):
        assert limiter.acquire("api", "ann", **options).headers == {}
    return {request.node for request in mock.requests}


def find(mock, limiter, leader, **options):
    for _ in range(100):
        if leader in nodes_asked(mock, limiter, 1, **options):
            return
    pytest.fail("no call has reached the leader")


@LONE
def test_lone_calls_follow_the_leader(connect, mock, options):
    limiter = connect(mock.addresses, exactly_once=True)
    for leader in (1, 2, 0):
        elect(mock, leader)
        find(mock, limiter, leader, **options)
        assert nodes_asked(mock, limiter, 10, **options) == {leader}


def test_calls_without_an_idempotency_key_stay_spread_and_do_not_forget_the_leader(connect, mock):
    limiter = connect(mock.addresses, exactly_once=True)
    elect(mock, 1)
    find(mock, limiter, 1)
    assert nodes_asked(mock, limiter, 50, exactly_once=False) == {0, 1, 2}
    assert nodes_asked(mock, limiter, 10) == {1}


def test_an_answer_that_names_no_leader_spreads_the_calls_again(connect, mock):
    limiter = connect(mock.addresses, exactly_once=True)
    elect(mock, 1)
    find(mock, limiter, 1)
    mock.answers = [ALLOWED]
    assert nodes_asked(mock, limiter, 50) == {0, 1, 2}


def test_batches_stay_spread_and_do_not_forget_the_leader(mock):
    async def main():
        async with AsyncClient(mock.addresses, exactly_once=True, timeout=90, attempt_timeout=30) as limiter:
            while not mock.requests or mock.requests[-1].node != 1:
                await limiter.acquire("api", "ann")
            for _ in range(50):
                await asyncio.gather(limiter.acquire("api", "ann"), limiter.acquire("api", "bob"))
            mock.requests.clear()
            for _ in range(10):
                await limiter.acquire("api", "ann")

    elect(mock, 1)
    asyncio.run(main())
    assert {batch.node for batch in mock.batches} == {0, 1, 2}
    assert {request.node for request in mock.requests} == {1}


@pytest.mark.parametrize("failure", [HANG, DROP, (*UNDECIDED, {"Millrace-Leader": "2;here"})])
def test_a_leader_that_fails_is_left_for_the_next_one(connect, mock, failure):
    limiter = connect(mock.addresses, exactly_once=True, attempt_timeout=4 if failure == HANG else 30)
    elect(mock, 1)
    find(mock, limiter, 1)
    elect(mock, 2, {1: lambda: failure})
    assert 1 in nodes_asked(mock, limiter, 1)
    find(mock, limiter, 2)
    assert nodes_asked(mock, limiter, 10) == {2}


@pytest.mark.parametrize(
    ("settings", "overdue", "options"),
    [({"max_in_flight": 3}, 300, {}), ({"max_in_flight": 3}, 300, {"wait": 0.01}), ({}, 0, {})],
    ids=["share", "share-of-waiting-calls", "overdue"],
)
def test_a_leader_that_has_just_stalled_does_not_get_all_calls(connect, mock, monkeypatch, settings, overdue, options):
    monkeypatch.setattr(_joining, "OVERDUE_SECONDS", overdue)
    limiter, go_on = connect(mock.addresses, exactly_once=True, **settings), threading.Event()
    elect(mock, 1)
    find(mock, limiter, 1)
    elect(mock, 1, {1: lambda: ALLOWED if go_on.wait(25) else DROP})
    mock.requests.clear()
    with ThreadPoolExecutor(1) as threads:
        stalled = threads.submit(limiter.acquire, "api", "ann", **options)
        eventually(lambda: mock.requests)
        first, later = mock.requests[0].node, nodes_asked(mock, limiter, 10, **options)
        go_on.set()
    assert (first, 1 in later, stalled.result().allowed) == (1, False, True)


def test_callers_that_give_up_before_their_attempt_does_leave_a_silent_leader(mock):
    async def main():
        async with AsyncClient(mock.addresses, exactly_once=True, timeout=90, attempt_timeout=30) as limiter:
            while not mock.requests or mock.requests[-1].node != 1:
                await limiter.acquire("api", "ann")
            mock.answers = [HANG]
            for _ in range(30):
                mock.requests.clear()
                call = asyncio.create_task(limiter.delete_key("api", "ann"))  # No undo follows this call.
                await asyncio.to_thread(eventually, lambda: mock.requests)
                call.cancel()
                if mock.requests[0].node != 1:
                    return True
        return False

    elect(mock, 1)
    assert asyncio.run(main())
