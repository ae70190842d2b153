"""A slot is renewed while its block runs, and its holder learns if it is lost."""

import asyncio
import threading

import pytest

from millrace_client import AsyncClient, Client, Refused, SlotLost, _slot
from mock_nodes import GIVEN_BACK, HANG, PATIENT, UNDECIDED, eventually, problem, slot

LOSSES = pytest.mark.parametrize("renewal", [problem(404, "no-slot"), UNDECIDED, HANG], ids=["404", "503", "silence"])


@pytest.fixture
def start_clock(monkeypatch):
    """No lease can end until this function is called."""
    is_started, now, began = threading.Event(), _slot.now, _slot.now()
    monkeypatch.setattr(_slot, "now", lambda: now() if is_started.is_set() else began)
    return is_started.set


def methods(mock):
    return [request.method for request in mock.requests]


def test_a_full_key_opens_no_block(mock):
    mock.answers = [problem(429, "no-free-slot")]
    with Client(mock.addresses, **PATIENT) as limiter:
        refused = limiter.take_slot("job", "gpu")
    assert (bool(refused), refused.held, refused.decision.retry_after) == (False, False, None)
    with pytest.raises(Refused), refused:
        pytest.fail("the block ran")


def test_a_block_that_fails_gives_its_slot_back_and_ends_its_thread(mock):
    mock.answers = [slot(3_600_000), GIVEN_BACK]
    before = set(threading.enumerate())
    with (
        Client(mock.addresses, **PATIENT) as limiter,
        pytest.raises(ZeroDivisionError),
        limiter.take_slot("job", "gpu") as taken,
    ):
        raise ZeroDivisionError
    assert (taken.held, methods(mock)[-1], mock.paths[-1]) == (False, "DELETE", "/v1/slots/f00d")
    eventually(lambda: "millrace-client" not in [thread.name for thread in set(threading.enumerate()) - before])


def test_a_slot_whose_lease_has_ended_opens_no_block(mock):
    mock.answers = [slot(0)]
    with Client(mock.addresses, **PATIENT) as limiter, pytest.raises(SlotLost), limiter.take_slot("job", "gpu"):
        pytest.fail("the block ran")


@LOSSES
def test_blocking_work_learns_that_its_slot_is_lost(mock, renewal, start_clock):
    def work(limiter):
        with limiter.take_slot("job", "gpu") as taken:
            start_clock()
            eventually(lambda: not taken.held)

    mock.answers = [slot(1000), renewal]
    with Client(mock.addresses, **PATIENT) as limiter, pytest.raises(SlotLost, match="before the work did"):
        work(limiter)


@LOSSES
def test_async_work_is_cancelled_if_its_slot_is_lost(mock, renewal, start_clock):
    async def work(limiter):
        async with limiter.take_slot("job", "gpu"):
            start_clock()
            await asyncio.Event().wait()

    async def main():
        async with AsyncClient(mock.addresses, **PATIENT) as limiter, asyncio.timeout(60):
            with pytest.raises(SlotLost, match="before the work did"):
                await work(limiter)
            assert asyncio.current_task().cancelling() == 0

    mock.answers = [slot(1000), renewal]
    asyncio.run(main())


def test_a_cancelled_task_gives_its_slot_back(mock):
    async def main():
        async with AsyncClient(mock.addresses, **PATIENT) as limiter:
            with pytest.raises(TimeoutError):  # noqa: PT012
                async with asyncio.timeout(None) as scope, limiter.take_slot("job", "gpu"):
                    scope.reschedule(0)
                    await asyncio.Event().wait()

    mock.answers = [slot(3_600_000), GIVEN_BACK]
    asyncio.run(main())
    assert methods(mock)[-1] == "DELETE"
