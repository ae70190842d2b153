"""Takes an acquire or a reservation back."""

import asyncio
import concurrent.futures
import os
from collections.abc import Generator
from contextlib import suppress
from dataclasses import dataclass, field, replace
from typing import Any, Literal

from ._backlog import Backlog
from ._cluster import Cluster
from ._encoding import is_shown_id, target
from ._entries import Stake
from ._errors import InvalidCall
from ._exchange import Answer, Call, Lane
from ._releaser import Receipt, Releaser
from ._slow_refusals import SlowRefusals
from ._steps import IfInterrupted, Steps, now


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
        if not self._result.done():
            arrival = asyncio.wrap_future(self._result)
            try:
                await asyncio.wait([arrival], timeout=self._timeout)
            finally:
                arrival.cancel()
        return self._so_far()

    def _so_far(self) -> Undo:
        return self._result.result() if self._result.done() else Undo(outcome="pending")


@dataclass(frozen=True, slots=True)
class Means:
    """The parts of a client that its invocations use."""

    cluster: Cluster
    backlog: Backlog
    releaser: Releaser
    blocks: bool
    """Otherwise the application awaits the client's results."""
    slow_refusals: SlowRefusals = field(default_factory=SlowRefusals)


class Invocation:
    """An acquire or a reserve that has an id, with all its attempts.

    Whatever could still repeat or undo the call has a reference to this. So its receipt lasts as long as they do.
    """

    __slots__ = ("_call", "_is_billed", "_is_discarded", "_is_guarded", "_means", "_receipt", "is_withdrawn")

    def __init__(self, means: Means, call: Call, is_guarded: bool = False) -> None:
        """`is_guarded` says that the call's rules have so far ignored an automatic id."""
        self.is_withdrawn = False
        """The application has asked for an undo, or has never got the result."""
        self._means = means
        self._call = call
        self._is_guarded = is_guarded
        self._is_discarded = False
        self._is_billed = False
        """The cluster has counted the call, and no undo has taken it back."""
        self._receipt: Receipt | None = None
        """None if the nodes must go on remembering the call."""
        if call.idempotency_key is not None:
            call.attempt = _attempt_of(call.automatic_id) if call.automatic_id else os.urandom(8).hex()

    def ask(self, timeout: float | None) -> Steps[Answer]:
        """Unless the caller is told "allowed", this undoes what an unanswered attempt may have counted."""
        call, stands, stake = self._call, False, Stake.BILL
        yield IfInterrupted(self._regret)
        if crew := self._means.backlog.crew_that_is_behind():
            yield from crew.catch_up()
        if call.automatic_id is None and is_shown_id(call.idempotency_key or ""):
            yield from self._take_back_predecessor(timeout)
        try:
            answer = yield from self._means.cluster.ask(call, timeout)
            # A node that is cut off has a reservation of its own, so nobody would end the one in the log.
            stands = answer.status == 200 and not (answer.body.get("isolated") and "id" in answer.body)
            is_remembered = "remembered" in answer.body or call.idempotency_key is not None
            self._is_billed = stands and is_remembered and not (answer.body.get("isolated") or call.only_looks())
            if "remembered" in answer.body and call.automatic_id and answer.is_the_only_one(call):
                self._receipt = self._means.releaser.receipt(call.automatic_id)
                self._receipt.is_late = answer.may_hide_a_copy(call, now())
            if not (stands or call.is_in_doubt or self._is_guarded):
                call.is_in_doubt = self._means.slow_refusals.needs_undo(answer)
            # The cluster would have replayed an attempt that had counted. A node that is cut off cannot know of one.
            if answer.status == 429 and not answer.body.get("isolated"):
                stake = Stake.REFUSAL
            return answer
        finally:
            if call.is_in_doubt and not stands:
                self._discard(stake)

    def finish(self, *other_ids: str, is_late: bool = False) -> None:
        """The call needs no further request. Unless it is undone, its id and these are released when it is dropped."""
        if self._receipt and self._call.automatic_id:
            self._receipt.is_late |= is_late
            self._receipt.ids = (self._call.automatic_id, *other_ids)

    def anew(self) -> "Invocation":
        """Another invocation of the same call."""
        call = Call(
            "POST", self._call.target, ("allowed",), self._call.body, self._call.idempotency_key, lane=Lane.FIRST
        )
        return Invocation(self._means, call)

    def undo(self, *, may_block: bool = True) -> Undo:
        self._keep_ids()
        means = self._means
        result = means.backlog.add(self._name, self.take_back)
        self.is_withdrawn = True
        started = StartedUndo(outcome="pending", _result=result, _timeout=means.cluster.timeout)
        return started.waited() if means.blocks and may_block else started

    def take_back(self, timeout: float | None) -> Steps[Undo]:
        self._keep_ids()
        undo = yield from self._send(self._undo_call(), timeout)
        if undo.outcome == "undone":
            self._is_billed = False
        # The cluster cannot tell a call that it has forgotten from one that has never counted.
        return Undo(outcome="kept", reason="too-late") if undo.outcome == "unknown" and self._is_billed else undo

    @property
    def idempotency_key(self) -> str | None:
        return self._call.idempotency_key

    @property
    def _name(self) -> str:
        return f"the undo of the call {self._call.idempotency_key or self._call.automatic_id!r}"

    def _regret(self) -> None:
        self.is_withdrawn = True
        if (self._call.has_left or self._call.is_in_doubt) and not self._is_discarded:
            self._discard()

    def _discard(self, stake: Stake = Stake.BILL) -> None:
        """Undoes a call that the application does not know to have counted."""
        self._means.backlog.add(self._name, self._take_back_if_valid, Stake.PRECAUTION if self._is_guarded else stake)
        self._is_discarded = True

    def _keep_ids(self) -> None:
        if receipt := self._receipt:
            receipt.ids, self._receipt = (), None

    def _undo_call(self) -> Call:
        call = self._call
        undo = Call("POST", target("undo"), ("outcome",), call.body, call.idempotency_key, lane=Lane.FIRST)
        undo.attempt, undo.automatic_id = call.attempt, call.automatic_id
        undo.may_be_ignored = call.idempotency_key is None
        return undo

    def _send(self, undo: Call, timeout: float | None) -> Steps[Undo]:
        if undo.only_looks():
            return Undo(outcome="unknown")
        body = (yield from self._means.cluster.ask(undo, timeout)).checked()
        return Undo(outcome=body["outcome"], reason=body.get("reason"))

    def _take_back_predecessor(self, timeout: float | None) -> Steps[None]:
        """The application repeats a call with the id from its error, perhaps in another process.

        That id was automatic, and is now the caller's own, so the nodes see two calls. The first one's undo may have
        ended with its process.
        """
        key, fails_fast = str(self._call.idempotency_key), self._call.fails_fast
        undo = replace(self._undo_call(), automatic_id=key, attempt=_attempt_of(key), fails_fast=fails_fast)
        with suppress(InvalidCall):  # The call itself will say what is wrong.
            yield from self._send(undo, timeout)

    def _take_back_if_valid(self, timeout: float) -> Steps[None]:
        try:
            yield from self.take_back(timeout)
        except InvalidCall as error:
            if error.status in (401, 403):  # Otherwise the call itself was wrong.
                raise


def _attempt_of(automatic_id: str) -> str:
    """Applications store the ids from errors, and only an undo with the same attempt takes such a call back."""
    return automatic_id[-12:]
