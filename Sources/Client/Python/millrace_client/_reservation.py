"""How a reservation ends."""

from collections.abc import Sequence
from typing import Any, Literal

from ._answers import Decision, Settlement, decision_of, reason_for
from ._cluster import Cluster
from ._encoding import call_id, checked_count, present, target
from ._errors import InvalidCall, MillraceError, Refused, log, warn_once
from ._exchange import Answer, Call, Lane
from ._steps import Steps


class Hold:
    """The state of a reservation.

    The ids of its commit, charge and cancel follow from its own id. So each of them counts once, even if another
    process repeats the reservation with its idempotency key and commits again.
    """

    def __init__(self, cluster: Cluster, request: dict[str, Any], answer: Answer) -> None:
        self.decision: Decision = decision_of(answer)
        self.id: str | None = answer.body.get("id")
        self._cluster = cluster
        only = {name: request[name] for name in ("rule", "key", "cost", "plan") if name in request}
        self._permits: list[dict[str, Any]] = request.get("permits", [only])
        self._labels = request.get("labels")
        # A node that was cut off has kept the reservation to itself.
        self._node = answer.node if self.decision.isolated else None
        # This is set before the first attempt, which may take effect without an answer.
        self._end: list[int] | Literal["cancelled"] | None = None

    def require(self) -> None:
        if not self.decision:
            raise Refused(f"the reservation was refused: {reason_for(self.decision)}", self.decision)

    def commit(self, actual: int | Sequence[int]) -> Steps[Settlement | list[Settlement]]:
        """Counts `actual` tokens. Unused tokens go back, and tokens above the reservation are charged.

        For several permits, `actual` is a list in their order, which gets a list of results. One number counts for
        each of the permits.

        After `Unavailable`, it is safe to commit again with the same `actual`. Raises `InvalidCall` if the reservation
        has expired: all its tokens count then. Raises `Refused` if a key cannot owe the tokens above the reservation:
        the commit has happened then, but without those tokens.
        """
        self.require()
        if isinstance(actual, Sequence) and not isinstance(actual, str | bytes):
            return (yield from self._commit(actual))
        if actual and len({permit["cost"] for permit in self._permits}) > 1:
            rules = " and ".join(repr(permit["rule"]) for permit in self._permits)
            warn_once(
                f"commit got one number for permits with different costs, and counts it under each of {rules}: "
                "pass a list with a number for each permit"
            )
        each = yield from self._commit(len(self._permits) * [actual])
        return Settlement(
            committed=max(one.committed for one in each),
            returned=max(one.returned for one in each),
            charged=max(one.charged for one in each),
            after_final_bill=each[0].after_final_bill,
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

    def _commit(self, actual: Sequence[object]) -> Steps[list[Settlement]]:
        costs = [checked_count("actual", cost) for cost in actual]
        if len(costs) != len(self._permits):
            raise InvalidCall(
                f"'actual' must have one number for each permit: {len(self._permits)}, and not {len(costs)}",
                "actual-of-wrong-length",
            )
        if self._end not in (None, costs):
            how = "cancelled" if self._end == "cancelled" else f"committed with {_listed(self._end or [])} tokens"
            raise InvalidCall(f"the reservation was {how} already; charge further tokens")
        self._end = costs
        committed = [min(cost, permit["cost"]) for cost, permit in zip(costs, self._permits, strict=True)]
        rests = [cost - part for cost, part in zip(costs, committed, strict=True)]
        # The charge comes first. If the commit then fails, the reservation expires, and no used token is missing.
        charge = (yield from self._charge(rests)) if any(rests) else Decision(allowed=True)
        is_joint = len(costs) > 1
        body = yield from self._settle("commit", {"actual": committed if is_joint else committed[0]})
        if not charge:
            message = f"the {_listed(rests)} tokens above the reservation were not counted: {reason_for(charge)}"
            raise Refused(message, charge)
        is_late = body.get("afterFinalBill", False)
        returned = body["returned"] if is_joint else [body["returned"]]
        return [
            Settlement(committed=part, returned=unused, charged=rest, after_final_bill=is_late)
            for part, unused, rest in zip(committed, returned, rests, strict=True)
        ]

    def _charge(self, costs: list[int]) -> Steps[Decision]:
        permits = [{**permit, "cost": cost} for permit, cost in zip(self._permits, costs, strict=True)]
        body = ({"permits": permits} if len(permits) > 1 else permits[0]) | present(labels=self._labels)
        call = Call("POST", target("charge"), ("charged", "allowed"), body, self._id_of("rest"), lane=Lane.FIRST)
        return decision_of((yield from self._cluster.ask(call)))

    def _settle(self, step: str, body: dict[str, Any] | None) -> Steps[dict[str, Any]]:
        path = target("reserve", str(self.id), step)
        call = Call("POST", path, ("returned",), body, self._id_of(step), lane=Lane.FIRST)
        return (yield from self._cluster.ask(call, only=self._node)).checked()

    def _id_of(self, step: str) -> str:
        return call_id(f"{step}-{self.id}")


def _listed(counts: list[int]) -> str:
    return " and ".join(map(str, counts))


class BaseReservation:
    """What the blocking and the async reservation share."""

    def __init__(self, hold: Hold) -> None:
        self._hold = hold
        self.decision: Decision = hold.decision
        self.allowed: bool = hold.decision.allowed
        self.id: str | None = hold.id

    def __bool__(self) -> bool:
        return self.allowed
