"""Lets one thread perform the steps of many calls, so that their attempts share requests."""

from collections.abc import Sequence
from concurrent.futures import Future

from ._joining import MAXIMUM_CALLS, Joiner, deliver
from ._steps import Attempt, Outcome, Sleep, Steps, TakePlace


def in_lockstep(calls: Sequence[Steps[None]]) -> Steps[None]:
    """Calls that pause do so together, once no other has an attempt left. So their repeats share a request too."""
    due: dict[Steps[None], Outcome] = dict.fromkeys(calls)
    pauses: dict[Steps[None], float] = {}
    try:
        while due:
            attempts: dict[Steps[None], Attempt] = {}
            for call, outcome in due.items():
                match (yield from _advance(call, outcome)):
                    case Attempt() as attempt:
                        attempts[call] = attempt
                    case Sleep(seconds):
                        pauses[call] = seconds
            due = dict(zip(attempts, (yield from _send(list(attempts.values()))), strict=True))
            if pauses and not due:
                yield Sleep(max(pauses.values()))
                due, pauses = dict.fromkeys(pauses), {}
    finally:
        for call in calls:
            call.close()


def _advance(call: Steps[None], result: object) -> Steps[Attempt | Sleep | None]:
    """Goes on until the call must wait for the others, or has ended."""
    try:
        while not isinstance(step := call.send(result), Attempt | Sleep):
            if isinstance(step, TakePlace):  # The number of calls is the bound.
                result = _give_nothing_back
            else:
                yield Sleep(0)  # The driver may stop here. If a proxy refuses batches, many such requests follow.
                result = yield step
    except StopIteration:
        return None
    return step


def _send(attempts: list[Attempt]) -> Steps[list[Outcome]]:
    joiner = Joiner(MAXIMUM_CALLS, requests=1)
    outcomes: list[Future[Outcome]] = [Future() for _ in attempts]
    for attempt, outcome in zip(attempts, outcomes, strict=True):
        joiner.add(attempt, outcome)
    while taken := joiner.take():
        batch, waiters = taken
        deliver(waiters, batch.outcomes((yield batch.step())))
        joiner.end(batch)
    return [outcome.result(0) for outcome in outcomes]


def _give_nothing_back() -> None:
    pass
