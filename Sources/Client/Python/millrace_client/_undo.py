"""Takes an acquire or a reservation back."""

import asyncio
import concurrent.futures
import os
from collections.abc import Callable, Generator
from dataclasses import dataclass
from typing import Any, Literal

from ._backlog import Backlog, Ticket
from ._cluster import Cluster
from ._encoding import target
from ._errors import InvalidCall
from ._exchange import Answer, Call, Lane
from ._steps import Steps, now


@dataclass(frozen=True, kw_only=True)
class Undo:
    """The result of `Decision.undo`. With `AsyncClient`, await it."""

    outcome: Literal["undone", "unknown", "kept", "pending"]
    """The call is off the bill, has never counted, or stays on it. Or the undo has no answer yet, and goes on."""
    reason: str | None = None
    """Why the call is kept: "replayed", "committed", "reset", "final" or "too-late"."""

    def __await__(self) -> Generator[Any, None, "Undo"]:
        return self._awaited().__await__()

    async def _awaited(self) -> "Undo":
        return self


@dataclass(frozen=True, slots=True)
class Runner:
    """How a client performs steps for its caller."""

    run: Callable[[Steps[None]], Any]
    blocks: bool
    """Otherwise the result of `run` must be awaited."""


@dataclass(frozen=True, kw_only=True)
class StartedUndo(Undo):
    _ticket: Ticket[Undo]
    _runner: Runner
    _timeout: float

    def waited(self) -> Undo:
        deadline = now() + self._timeout
        self._runner.run(self._ticket.attend(self._timeout))
        concurrent.futures.wait([self._ticket.result], max(0, deadline - now()))
        return self._so_far()

    async def _awaited(self) -> Undo:
        deadline = now() + self._timeout
        await self._runner.run(self._ticket.attend(self._timeout))
        if not self._ticket.result.done():
            arrival = asyncio.wrap_future(self._ticket.result)
            try:
                await asyncio.wait([arrival], timeout=max(0, deadline - now()))
            finally:
                arrival.cancel()
        return self._so_far()

    def _so_far(self) -> Undo:
        return self._ticket.result.result() if self._ticket.result.done() else Undo(outcome="pending")


class Invocation:
    """An acquire or a reserve that has an idempotency key, with all its attempts."""

    __slots__ = ("_backlog", "_call", "_cluster", "_runner", "is_withdrawn")

    def __init__(
        self, cluster: Cluster, backlog: Backlog, call: Call, runner: Runner, has_new_id: bool = False
    ) -> None:
        self.is_withdrawn = False
        """The application has asked for an undo."""
        self._cluster = cluster
        self._backlog = backlog
        self._call = call
        self._runner = runner
        # An id that was just drawn is random already, and a second draw is a system call.
        call.attempt = call.idempotency_key[-12:] if has_new_id and call.idempotency_key else os.urandom(8).hex()

    def ask(self, timeout: float | None) -> Steps[Answer]:
        """Unless the caller is told "allowed", this undoes what an unanswered attempt may have counted."""
        stands = False
        try:
            answer = yield from self._cluster.ask(self._call, timeout)
            # A node that is cut off has a reservation of its own, so nobody would end the one in the log.
            stands = answer.status == 200 and not (answer.body.get("isolated") and "id" in answer.body)
            return answer
        finally:
            if self._call.is_in_doubt and not stands:
                self.discard()

    def anew(self) -> "Invocation":
        """Another invocation of the same call."""
        call = Call(
            "POST", self._call.target, ("allowed",), self._call.body, self._call.idempotency_key, lane=Lane.FIRST
        )
        return Invocation(self._cluster, self._backlog, call, self._runner)

    def discard(self) -> None:
        """Undoes a call that the application does not know to have counted."""
        self._backlog.add(self._name, self._take_back_if_valid)

    def undo(self, *, may_block: bool = True) -> Undo:
        self.is_withdrawn = True
        ticket = self._backlog.add(self._name, self.take_back)
        # As a plain number, the timeout also bounds the wait for a place.
        timeout = float(self._cluster.timeout)
        started = StartedUndo(outcome="pending", _ticket=ticket, _runner=self._runner, _timeout=timeout)
        return started.waited() if self._runner.blocks and may_block else started

    def take_back(self, timeout: float | None) -> Steps[Undo]:
        call, body = self._call, self._call.body or {}
        if not any(permit["cost"] for permit in body.get("permits", [body])):
            return Undo(outcome="unknown")
        undo = Call(
            "POST", target("undo"), ("outcome",), body, call.idempotency_key, lane=Lane.FIRST, attempt=call.attempt
        )
        body = (yield from self._cluster.ask(undo, timeout)).checked()
        return Undo(outcome=body["outcome"], reason=body.get("reason"))

    @property
    def idempotency_key(self) -> str | None:
        return self._call.idempotency_key

    @property
    def _name(self) -> str:
        return f"the undo of the call {self._call.idempotency_key!r}"

    def _take_back_if_valid(self, timeout: float) -> Steps[None]:
        try:
            yield from self.take_back(timeout)
        except InvalidCall as error:
            if error.status in (401, 403):  # Otherwise the call itself was wrong.
                raise
