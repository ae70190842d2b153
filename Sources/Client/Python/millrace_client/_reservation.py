"""How a reservation ends."""

from typing import Any, Literal

from ._answers import Decision, Settlement, decision_of, reason_for
from ._cluster import Answer, Call, Cluster
from ._encoding import checked_count, target
from ._errors import InvalidCall, MillraceError, Refused, log
from ._steps import Steps


class Hold:
    """The state of a reservation.

    The ids of its commit, charge and cancel follow from its own id. So each of them counts once, even if another
    process repeats the reservation with its idempotency key and commits again.
    """

    def __init__(self, cluster: Cluster, permit: dict[str, Any], answer: Answer) -> None:
        self.decision: Decision = decision_of(answer)
        self.id: str | None = answer.body.get("id")
        self._cluster = cluster
        self._permit = permit
        # A node that was cut off has kept the reservation to itself.
        self._node = answer.node if self.decision.isolated else None
        # This is set before the first attempt, which may take effect without an answer.
        self._end: int | Literal["cancelled"] | None = None

    def require(self) -> None:
        if not self.decision:
            raise Refused(f"the reservation was refused: {reason_for(self.decision)}", self.decision)

    def commit(self, actual: int) -> Steps[Settlement]:
        """Counts `actual` tokens. Unused tokens go back, and tokens above the reservation are charged.

        After `Unavailable`, it is safe to commit again with the same number. Raises `InvalidCall` if the reservation
        has expired, and `Refused` if the key cannot owe the tokens above it. In both cases, all reserved tokens count.
        """
        self.require()
        actual = checked_count("actual", actual)
        if self._end not in (None, actual):
            how = "cancelled" if self._end == "cancelled" else f"committed with {self._end} tokens"
            raise InvalidCall(f"the reservation was {how} already; charge further tokens")
        self._end = actual
        committed = min(actual, self._permit["cost"])
        rest = actual - committed
        # The charge comes first. If the commit then fails, the reservation expires, and the sum is still right.
        charge = (yield from self._charge(rest)) if rest else Decision(allowed=True)
        body = yield from self._settle("commit", {"actual": committed})
        if not charge:
            raise Refused(f"the {rest} tokens above the reservation were not counted: {reason_for(charge)}", charge)
        return Settlement(
            committed=committed,
            returned=body["returned"],
            charged=rest,
            after_final_bill=body.get("afterFinalBill", False),
        )

    def cancel(self) -> Steps[None]:
        """Gives all tokens back. It does nothing after a refusal, or once `commit` was called, even if that failed."""
        if self.decision and self._end in (None, "cancelled"):
            self._end = "cancelled"
            yield from self._settle("cancel", None)

    def leave(self, *, has_failed: bool) -> Steps[None]:
        """Cancels the reservation if nobody has ended it. A failure to do so does not hide the work's own error."""
        if self._end is not None:
            return
        try:
            yield from self.cancel()
        except MillraceError as error:
            if not has_failed:
                raise
            log.warning("the reservation %s was not cancelled, so its tokens may count: %s", self.id, error)

    def _charge(self, cost: int) -> Steps[Decision]:
        call = Call("POST", target("charge"), ("charged", "allowed"), {**self._permit, "cost": cost}, f"rest-{self.id}")
        return decision_of((yield from self._cluster.ask(call)))

    def _settle(self, step: str, body: dict[str, Any] | None) -> Steps[dict[str, Any]]:
        call = Call("POST", target("reserve", str(self.id), step), ("returned",), body, f"{step}-{self.id}")
        return (yield from self._cluster.ask(call, only=self._node)).checked()


class BaseReservation:
    """What the blocking and the async reservation share."""

    def __init__(self, hold: Hold) -> None:
        self._hold = hold
        self.decision: Decision = hold.decision
        self.allowed: bool = hold.decision.allowed
        self.id: str | None = hold.id

    def __bool__(self) -> bool:
        return self.allowed
