"""Takes an acquire or a reservation back."""

import asyncio
import concurrent.futures
import os
from collections.abc import Generator
from dataclasses import dataclass
from typing import Any, Literal

from ._backlog import Backlog
from ._cluster import Cluster
from ._encoding import target
from ._errors import InvalidCall
from ._exchange import Answer, Call, Lane
from ._steps import Steps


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


@dataclass(frozen=True, kw_only=True)
class StartedUndo(Undo):
    _result: concurrent.futures.Future[Undo]
    _timeout: float

    def waited(self) -> Undo:
        concurrent.futures.wait([self._result], self._timeout)
        return self._so_far()

    async def _awaited(self) -> Undo:
        arrival = asyncio.wrap_future(self._result)
        try:
            await asyncio.wait([arrival], timeout=self._timeout)
        finally:
            arrival.cancel()
        return self._so_far()

    def _so_far(self) -> Undo:
        return self._result.result() if self._result.done() else Undo(outcome="pending")


class Invocation:
    """An acquire or a reserve that has an idempotency key, with all its attempts."""

    __slots__ = ("_backlog", "_blocks", "_call", "_cluster", "is_withdrawn")

    def __init__(self, cluster: Cluster, backlog: Backlog, call: Call, blocks: bool, has_new_id: bool = False) -> None:
        self.is_withdrawn = False
        """The application has asked for an undo."""
        self._cluster = cluster
        self._backlog = backlog
        self._call = call
        self._blocks = blocks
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
        return Invocation(self._cluster, self._backlog, call, self._blocks)

    def discard(self) -> None:
        """Undoes a call that the application does not know to have counted."""
        self._backlog.add(self._name, self._take_back_if_valid)

    def undo(self, *, may_block: bool = True) -> Undo:
        self.is_withdrawn = True
        result = self._backlog.add(self._name, self.take_back)
        started = StartedUndo(outcome="pending", _result=result, _timeout=self._cluster.timeout)
        return started.waited() if self._blocks and may_block else started

    def take_back(self, timeout: float | None) -> Steps[Undo]:
        call, body = self._call, self._call.body or {}
        if not any(permit["cost"] for permit in body.get("permits", [body])):
            return Undo(outcome="unknown")
        undo = Call("POST", target("undo"), ("outcome",), body, call.idempotency_key, attempt=call.attempt)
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
