"""How a slot is kept and given back."""

import math
from contextlib import suppress

from ._answers import Decision, Refused, decision_of, reason_for
from ._cluster import Cluster
from ._encoding import target
from ._errors import MillraceError, SlotLost
from ._exchange import Answer, Call, Lane
from ._steps import Sleep, Steps, now


class Lease:
    """The state of a slot."""

    def __init__(self, cluster: Cluster, answer: Answer, *, fails_fast: bool) -> None:
        self.decision: Decision = decision_of(answer)
        self.body = answer.body
        self._cluster = cluster
        self._fails_fast = fails_fast
        self._ends = _end_of(answer) if self.decision else -math.inf

    @property
    def seconds_left(self) -> float:
        return self._ends - now()

    def require(self) -> None:
        if not self.decision:
            raise Refused(f"no slot is free: {reason_for(self.decision)}", self.decision)
        if self.seconds_left <= 0:
            raise SlotLost("the slot's lease has ended; take another slot")

    def keep(self) -> Steps[None]:
        """Renews the lease whenever a third of it has passed. Returns when the lease is lost."""
        call = Call("PUT", target("slots", self.body["id"]), ("leaseMs",), lane=Lane.RENEWAL)
        with suppress(MillraceError):
            while True:
                yield Sleep(max(0, self.seconds_left / 3))
                if (left := self.seconds_left) <= 0:
                    break
                answer = yield from self._cluster.ask(call, left)
                answer.checked()
                if self.seconds_left <= 0:  # The work may have seen that the slot is lost, so it stays lost.
                    break
                self._ends = _end_of(answer)
        self._ends = -math.inf

    def release(self) -> Steps[bool]:
        """Gives the slot back, and returns whether it was still held. If no node answers, the lease just ends."""
        left, self._ends = self.seconds_left, -math.inf
        if left > 0:
            path = target("slots", self.body["id"])
            call = Call("DELETE", path, ("givenBack",), lane=Lane.FIRST, fails_fast=self._fails_fast)
            with suppress(MillraceError):
                yield from self._cluster.ask(call, min(left, self._cluster.timeout))
        return left > 0


def _end_of(answer: Answer) -> float:
    """The node may have granted the lease at any time after the request was sent."""
    return answer.sent_at + int(answer.body["leaseMs"]) / 1000


def lost() -> SlotLost:
    return SlotLost("the slot's lease ended before the work did; another caller may have the slot")


class BaseSlot:
    """What the blocking and the async slot share."""

    def __init__(self, lease: Lease) -> None:
        self._lease = lease
        self.decision: Decision = lease.decision
        self.allowed: bool = lease.decision.allowed
        self.slot: int | None = lease.body.get("slot")
        """The slot's number, from 0."""
        self.generation: int | None = lease.body.get("generation")
        """A number that grows with each new holder of the slot."""

    @property
    def held(self) -> bool:
        """False once the slot is given back or its lease is lost. Stop the work then."""
        return self._lease.seconds_left > 0

    def __bool__(self) -> bool:
        return self.allowed
