"""How a reservation ends."""

from collections.abc import Callable, Sequence
from functools import partial
from typing import Any, Literal, TypeAlias

from ._answers import Decision, Settlement, decision_of, reason_for
from ._backlog import Backlog, Task
from ._cluster import Cluster
from ._encoding import MAXIMUM_ID_BYTES, call_id, checked_count, present, target
from ._errors import InvalidCall, MillraceError, Refused, Unavailable, log, warn_once
from ._exchange import Answer, Call, Lane
from ._progress import Progress
from ._steps import Steps, T
from ._undo import Invocation

Ended: TypeAlias = Literal["cancelled", "committed", "expired"]

MAXIMUM_COUNT = 2**63 - 1
"""A node reads no greater number."""


class Hold:
    """The state of a reservation.

    The ids of its commit, charges and cancel follow from its own id. So each of them counts once, even if another
    process repeats the reservation with its idempotency key and commits again. `is_shared` says that this can
    happen, since the application has chosen that key.
    """

    def __init__(
        self,
        cluster: Cluster,
        backlog: Backlog,
        invocation: Invocation,
        request: dict[str, Any],
        answer: Answer,
        *,
        is_shared: bool,
    ) -> None:
        self.decision: Decision = decision_of(answer, invocation)
        self.id: str | None = answer.body.get("id")
        self.ended: Ended | None = answer.body.get("ended")
        self.stop_reports: Callable[[], object] = lambda: None
        """Whoever performs `reports` sets this."""
        self._cluster = cluster
        self._backlog = backlog
        self._invocation = invocation
        self._request = request
        self._is_shared = is_shared
        self._successor: Hold | None = None
        self._rest: Decision | None = None
        """The charge of the tokens above the reservation, if it has preceded the commit."""
        only = {name: request[name] for name in ("rule", "key", "cost", "plan") if name in request}
        self._permits: list[dict[str, Any]] = request.get("permits", [only])
        self._reserved: list[int] = [permit["cost"] for permit in self._permits]
        self._labels = request.get("labels")
        has_progress = request.get("onExpiry") == "progress"
        self._progress = Progress(self._reserved, request["ttlMs"] / 1000) if has_progress else None
        # A node that was cut off has kept the reservation to itself.
        self._node = answer.node if self.decision.isolated else None
        # This is set before the first attempt, which may take effect without an answer.
        self._end: list[int] | Literal["cancelled"] | None = None

    def require(self) -> None:
        if not self.decision:
            raise Refused(f"the reservation was refused: {reason_for(self.decision)}", self.decision)

    def reports(self) -> Steps[None] | None:
        """The steps that report the progress in the background, if it is to be reported."""
        if self._progress is None or not self.decision or self.ended:
            return None
        return self._progress.report(self._report)

    def progress(self, used: int | Sequence[int]) -> None:
        """Notes how many tokens the work has used so far, in total. It sends nothing, so call it for every chunk.

        The highest number is reported about every five seconds, and committed when the block is left. It needs
        `on_expiry="progress"`. For several permits, `used` is a list, as in `commit`.
        """
        self.require()
        if self._progress is None:
            raise InvalidCall("to note progress, reserve with on_expiry='progress'", "no-progress")
        counts = self._counts("used", used)
        if self._end is not None:
            raise self._over()
        self._progress.note(counts)

    def commit(self, actual: int | Sequence[int]) -> Steps[Settlement | list[Settlement]]:
        """Counts `actual` tokens. Unused tokens go back, and tokens above the reservation are charged.

        For several permits, `actual` is a list in their order, which gets a list of results. One number counts for
        each of the permits.

        After `Unavailable`, the commit goes on in the background, and it is safe to commit again with the same
        `actual`. Raises `InvalidCall` if the reservation has expired with all its tokens; if it has expired with its
        progress, the rest is charged. Raises `Refused` if a key cannot owe such tokens: the commit has happened then,
        but without them. If another holder of the idempotency key has committed another number, it raises
        `InvalidCall` and changes nothing. If that one has cancelled, this commit still counts.
        """
        self.require()
        costs = self._counts("actual", actual)
        if self._end not in (None, costs):
            raise self._over()
        each = yield from self._finish(costs, partial(self._commit, costs))
        if _is_list(actual):
            return each
        return Settlement(
            committed=max(one.committed for one in each),
            returned=max(one.returned for one in each),
            charged=max(one.charged for one in each),
            after_final_bill=each[0].after_final_bill,
        )

    def cancel(self) -> Steps[None]:
        """Gives all tokens back. It does nothing if none are held, or once `commit` was called, even in vain."""
        if self.decision and self._end in (None, "cancelled") and not (self.ended or self._invocation.is_withdrawn):
            yield from self._finish("cancelled", self._cancel, self._cancel_or_undo)

    def leave(self, *, has_failed: bool) -> Steps[None]:
        """Ends the reservation if nobody has. A failure to do so does not hide the work's own error."""
        if self._end is not None or self._invocation.is_withdrawn:
            self.stop_reports()
            return
        try:
            yield from self.cancel() if self._progress is None else self.commit(self._progress.used)
        except Unavailable:  # It goes on in the background.
            if not has_failed and self._progress is None:
                raise
        except MillraceError as error:
            if not has_failed:
                raise
            step = "cancelled" if self._progress is None else "committed"
            log.warning("the reservation %s was not %s, so the bill may differ: %s", self.id, step, error)

    def abandon(self) -> None:
        """The application has not got the reservation. A cancel could take it from a repeat with the same id."""

        def undo_or_cancel(timeout: float) -> Steps[None]:
            try:
                yield from self._cancel(timeout) if self._node else self._invocation.take_back(timeout)
            except InvalidCall:  # The nodes are old.
                yield from self._cancel(timeout)

        if self.decision:
            self._backlog.add(f"the undo of the reservation {self.id}", undo_or_cancel)

    def _counts(self, name: str, counts: Any) -> list[int]:
        """One for each permit."""
        if _is_list(counts):
            if len(counts) != len(self._permits):
                raise InvalidCall(
                    f"'{name}' must have one number for each permit: {len(self._permits)}, and not {len(counts)}",
                    "actual-of-wrong-length",
                )
            return [_checked(name, count) for count in counts]
        if (count := _checked(name, counts)) and len(set(self._reserved)) > 1:
            rules = " and ".join(repr(permit["rule"]) for permit in self._permits)
            warn_once(
                f"'{name}' is one number for permits with different costs, and counts under each of {rules}: "
                "pass a list with a number for each permit"
            )
        return len(self._permits) * [count]

    def _over(self) -> InvalidCall:
        how = "cancelled" if self._end == "cancelled" else f"committed with {_listed(self._end or [])} tokens"
        return InvalidCall(f"the reservation was {how} already; charge further tokens")

    def _finish(
        self, end: list[int] | Literal["cancelled"], task: Task[T], later: Task[object] | None = None
    ) -> Steps[T]:
        """If the task gets no answer or is interrupted, the backlog takes over, with `later` if that differs."""
        is_first, self._end = self._end is None, end
        self.stop_reports()
        try:
            return (yield from task(self._cluster.timeout))
        except (Unavailable, GeneratorExit):
            if is_first:
                step = "cancel" if end == "cancelled" else f"commit of {_listed(end)} tokens"
                self._backlog.add(f"the {step} of the reservation {self.id}", later or task)
            raise

    def _cancel(self, timeout: float) -> Steps[None]:
        answer = yield from self._settle("cancel", None, timeout)
        if any(answer.body.get("billed", [True])):
            answer.checked()

    def _cancel_or_undo(self, timeout: float) -> Steps[None]:
        try:
            yield from self._cancel(timeout)
        except InvalidCall as error:
            if error.reason != "expired" or (yield from self._invocation.take_back(timeout)).outcome == "kept":
                raise

    def _commit(self, costs: list[int], timeout: float) -> Steps[list[Settlement]]:
        committed = list(map(min, costs, self._reserved))
        rests = _above(costs, committed)
        # While it is open, the charge comes first: if the commit then fails, no used token is missing, and the node
        # ignores the charge of an erased key. Otherwise the commit may be rejected, and must then change nothing.
        rest = self._rest or None  # One that was refused is tried again.
        if any(rests) and rest is None and (yield from self._is_open(timeout)):
            rest = self._rest = yield from self._charge("rest", rests, timeout)
        charges = []
        answer = yield from self._settle("commit", {"actual": self._as_sent(committed)}, timeout)
        billed = answer.body.get("billed")
        if answer.problem == "idempotency-key-reused" or answer.body.get("reason") == "settled":
            if not (yield from self._is_cancelled_by_another(answer, timeout)):
                answer.checked()
            if any(costs) and (successor := (yield from self._reserve_anew(timeout))):
                successor._rest = self._rest or successor._rest
                return (yield from successor._commit(costs, timeout))
            billed = len(costs) * [0]
        if billed is not None:
            late, committed = _above(committed, billed), billed
            charges.append((late, (yield from self._charge("late", late, timeout))))
        if answer.status in (200, 404) or billed is not None:
            charges.append((rests, (yield from self._charge("rest", rests, timeout)) if rest is None else rest))
        if billed is not None:
            returned = _above(self._reserved, billed)
        else:
            returned = answer.checked()["returned"] if len(costs) > 1 else [answer.checked()["returned"]]
        for tokens, charge in charges:
            if not charge:
                message = f"the {_listed(tokens)} tokens above the reservation were not counted: {reason_for(charge)}"
                raise Refused(message, charge)
        is_late = answer.body.get("afterFinalBill", False)
        return [
            Settlement(committed=part, returned=unused, charged=extra, after_final_bill=is_late)
            for part, unused, extra in zip(committed, returned, _above(costs, committed), strict=True)
        ]

    def _is_open(self, timeout: float) -> Steps[bool]:
        """Whether nobody else has ended it. A commit with a list of the wrong length tells, and changes nothing."""
        if self.ended or self._invocation.is_withdrawn:
            return False
        if not self._is_shared:
            return True
        wrong = {"actual": (3 if len(self._permits) == 2 else 2) * [0]}
        call = Call("POST", target("reserve", str(self.id), "commit"), ("returned",), wrong, lane=Lane.FIRST)
        return (yield from self._cluster.ask(call, timeout, only=self._node)).status != 404

    def _is_cancelled_by_another(self, rejection: Answer, timeout: float) -> Steps[bool]:
        """The rejection of a commit does not say so. But only the call that has ended a reservation can be repeated."""
        if not self._is_shared or self._invocation.is_withdrawn:
            return False
        nothing = {"actual": self._as_sent(len(self._permits) * [0])}
        step, body = ("cancel", None) if rejection.status == 404 else ("commit", nothing)
        return (yield from self._settle(step, body, timeout)).status == 200

    def _reserve_anew(self, timeout: float) -> Steps["Hold | None"]:
        """The job's next reservation. Unlike a charge, its commit also keeps the job's retries from counting."""
        if self._successor is None:
            invocation = self._invocation.anew()
            answer = yield from invocation.ask(timeout)
            self._successor = Hold(self._cluster, self._backlog, invocation, self._request, answer, is_shared=True)
        # Old nodes answer with the cancelled one.
        return self._successor if self._successor.decision and self._successor.id != self.id else None

    def _charge(self, step: str, costs: list[int], timeout: float) -> Steps[Decision]:
        if not any(costs):
            return Decision(allowed=True)
        permits = [{**permit, "cost": cost} for permit, cost in zip(self._permits, costs, strict=True)]
        body = ({"permits": permits} if len(permits) > 1 else permits[0]) | present(labels=self._labels)
        call = Call("POST", target("charge"), ("charged", "allowed"), body, self._id_of_charge(step), lane=Lane.FIRST)
        return decision_of((yield from self._cluster.ask(call, timeout)))

    def _settle(self, step: str, body: dict[str, Any] | None, timeout: float) -> Steps[Answer]:
        path = target("reserve", str(self.id), step)
        call = Call("POST", path, ("returned",), body, self._id_of(step), lane=Lane.FIRST)
        return self._cluster.ask(call, timeout, only=self._node)

    def _report(self, used: list[int]) -> Steps[object]:
        path = target("reserve", str(self.id), "progress")
        call = Call("POST", path, ("used",), {"used": self._as_sent(used)}, lane=Lane.FIRST)
        return (yield from self._cluster.ask(call, only=self._node)).checked()

    def _as_sent(self, counts: list[int]) -> int | list[int]:
        return counts if len(counts) > 1 else counts[0]

    def _id_of_charge(self, step: str) -> str:
        """It begins with the reservation's idempotency key, so that the journal shows both as one item.

        Earlier clients may repeat the rest of a reservation without labels or progress, so that keeps their id.
        """
        readable = f"{self._invocation.idempotency_key}:{step}:{self.id}"
        is_new = step == "late" or self._labels or self._progress
        return readable if is_new and len(readable.encode()) <= MAXIMUM_ID_BYTES else self._id_of(step)

    def _id_of(self, step: str) -> str:
        return call_id(f"{step}-{self.id}")


def _checked(name: str, count: object) -> int:
    if (whole := checked_count(name, count)) > MAXIMUM_COUNT:
        raise InvalidCall(f"'{name}' is too large: use an int below 2**63")
    return whole


def _is_list(counts: object) -> bool:
    return isinstance(counts, Sequence) and not isinstance(counts, str | bytes)


def _above(counts: Sequence[int], floors: Sequence[int]) -> list[int]:
    return [max(0, count - floor) for count, floor in zip(counts, floors, strict=True)]


def _listed(counts: list[int]) -> str:
    return " and ".join(map(str, counts))


class BaseReservation:
    """What the blocking and the async reservation share."""

    def __init__(self, hold: Hold) -> None:
        self._hold = hold
        self.decision: Decision = hold.decision
        self.allowed: bool = hold.decision.allowed
        self.id: str | None = hold.id
        self.ended: Ended | None = hold.ended
        """How it had ended, if the idempotency key repeats an earlier reservation. Then it holds no tokens."""

    def progress(self, used: int | Sequence[int]) -> None:
        self._hold.progress(used)

    progress.__doc__ = Hold.progress.__doc__

    def __bool__(self) -> bool:
        return self.allowed
