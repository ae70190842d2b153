"""The requests that end a reservation."""

from collections.abc import Mapping, Sequence
from typing import Any, Literal, TypeAlias

from ._answers import Decision, Refused, Settlement, decision_of, reason_for
from ._cluster import Cluster
from ._encoding import MAXIMUM_ID_BYTES, call_id, checked_labels, present, target
from ._errors import ClusterFull, InvalidCall
from ._exchange import Answer, Call, Lane
from ._labels import check_together
from ._steps import Steps, now
from ._undo import Invocation

Ended: TypeAlias = Literal["cancelled", "committed", "expired"]


class Booking:
    """A reservation as the cluster has it. Each of its methods may be repeated.

    The ids of its commit, charges and cancel follow from its own id. So each of them counts once, even if another
    process repeats the reservation with its idempotency key and commits again. `is_shared` says that this can
    happen, since the application has chosen that key. Otherwise the ids of the commit and the cancel are automatic.
    """

    def __init__(
        self, cluster: Cluster, invocation: Invocation, request: dict[str, Any], answer: Answer, *, is_shared: bool
    ) -> None:
        self.decision: Decision = decision_of(answer, invocation)
        self.id: str | None = answer.body.get("id")
        self.ended: Ended | None = answer.body.get("ended")
        self.ttl: float = request["ttlMs"] / 1000
        self.bills_progress: bool = request["onExpiry"] == "progress"
        self._cluster = cluster
        self._invocation = invocation
        self._request = request
        self._is_shared = is_shared
        self._is_settling = False
        """A commit or a cancel has begun."""
        self._successor: Booking | None = None
        self._rest: Decision | None = None
        """The charge of the tokens above the reservation, if it has preceded the commit."""
        self._lacked_room = False
        """A full cluster has refused that charge. It may then not remember the commit either."""
        self._accepted: Answer | None = None
        """The answer to such a commit, which stands for its repeats."""
        only = {name: request[name] for name in ("rule", "key", "cost", "plan") if name in request}
        self._permits: list[dict[str, Any]] = request.get("permits", [only])
        self.reserved: list[int] = [permit["cost"] for permit in self._permits]
        self._labels: dict[str, str] = request.get("labels", {})
        self._commit_labels: dict[str, str] = {}
        self._label_complaint: str | None = None
        """Why a node has refused the commit's labels, until the caller is told."""
        # A node that was cut off has kept the reservation to itself.
        self._node = answer.node if self.decision.isolated else None

    @property
    def is_withdrawn(self) -> bool:
        """The application has undone it."""
        return self._invocation.is_withdrawn

    def relabel(self, labels: Mapping[str, str] | None) -> None:
        """Gives labels to the commit and its charges. The check comes now, since a charge may precede the commit."""
        if new := checked_labels(labels):
            check_together(self._labels | new)
            self._commit_labels = new

    def cancel(self, timeout: float) -> Steps[None]:
        answer = yield from self._settle("cancel", None, timeout)
        if any(answer.body.get("billed", [True])):
            answer.checked()

    def cancel_or_undo(self, timeout: float) -> Steps[None]:
        try:
            yield from self.cancel(timeout)
        except InvalidCall as error:
            if error.reason != "expired" or (yield from self._invocation.take_back(timeout)).outcome == "kept":
                raise

    def undo(self, timeout: float) -> Steps[object]:
        """Unlike a cancel, this leaves the reservation to others who hold it under its idempotency key."""
        return self.cancel(timeout) if self._node else self._invocation.take_back(timeout)

    def commit(self, costs: list[int], timeout: float) -> Steps[list[Settlement]]:
        committed = list(map(min, costs, self.reserved))
        rests = above(costs, committed)
        # While it is open, the charge comes first: if the commit then fails, no used token is missing, and the node
        # ignores the charge of an erased key. Otherwise the commit may be rejected, and must then change nothing.
        rest = self._rest or None  # One that was refused is tried again.
        if any(rests) and rest is None and not self._accepted and (yield from self._is_open(timeout)):
            try:
                rest = self._rest = yield from self._charge("rest", rests, timeout)
            except ClusterFull:  # The commit needs no room, so the reserved tokens need not wait.
                self._lacked_room = True
        charges = []
        answer = self._accepted or (yield from self._send_commit(committed, timeout))
        if self._lacked_room and answer.status == 200:
            self._accepted = answer
        billed = answer.body.get("billed")
        if answer.problem == "idempotency-key-reused" or answer.body.get("reason") == "settled":
            if not (yield from self._is_cancelled_by_another(answer, timeout)):
                answer.checked()
            if any(costs) and (successor := (yield from self._reserve_anew(timeout))):
                successor._rest = self._rest or successor._rest
                successor.relabel(self._commit_labels)
                return (yield from successor.commit(costs, timeout))
            billed = len(costs) * [0]
        if billed is not None:  # The node has not taken this commit, so the client charges what is missing.
            late, committed = above(committed, billed), billed
            charges.append((late, (yield from self._charge("late", late, timeout))))
        if answer.status in (200, 404) or billed is not None:
            charges.append((rests, (yield from self._charge("rest", rests, timeout)) if rest is None else rest))
        if billed is not None:
            returned = above(self.reserved, billed)
        else:
            returned = answer.checked()["returned"] if len(costs) > 1 else [answer.checked()["returned"]]
        for tokens, charge in charges:
            _require(charge, tokens)
        self._report_lost_labels()
        is_late = answer.body.get("afterFinalBill", False)
        return [
            Settlement(committed=part, returned=unused, charged=extra, after_final_bill=is_late)
            for part, unused, extra in zip(committed, returned, above(costs, committed), strict=True)
        ]

    def charge_beyond(self, paid: list[int], costs: list[int], timeout: float) -> Steps[list[Settlement]]:
        """Bills work that has gone on after `paid` was billed. Each such step has an id of its own."""
        more = above(costs, paid)
        _require((yield from self._charge(f"late-{sum(paid)}", more, timeout)), more)
        committed = list(map(min, paid, self.reserved))
        return [
            Settlement(committed=part, returned=held - part, charged=max(cost, billed) - part, after_final_bill=False)
            for part, held, cost, billed in zip(committed, self.reserved, costs, paid, strict=True)
        ]

    def _send_commit(self, committed: list[int], timeout: float) -> Steps[Answer]:
        """If the node refuses the labels, the tokens are committed without them.

        Another holder of the idempotency key may have reserved with other labels.
        """
        body = {"actual": self._as_sent(committed)}
        if labels := self._commit_labels:
            answer = yield from self._settle("commit", body | {"labels": labels}, timeout)
            if answer.problem != "malformed-request":
                return answer
            # The end of the node's text says that the reservation is still open, which will no longer be true.
            self._commit_labels, self._label_complaint = {}, str(answer.body.get("detail")).partition(";")[0]
        return (yield from self._settle("commit", body, timeout))

    def _report_lost_labels(self) -> None:
        complaint, self._label_complaint = self._label_complaint, None
        if complaint:
            raise InvalidCall(f"the job was committed without its labels: {complaint}", "labels-refused", 400)

    def _is_open(self, timeout: float) -> Steps[bool]:
        """Whether nobody else has ended it. A commit with a list of the wrong length tells, and changes nothing."""
        if self.ended or self.is_withdrawn:
            return False
        if not self._is_shared:
            return True
        wrong = {"actual": (3 if len(self._permits) == 2 else 2) * [0]}
        call = Call("POST", target("reserve", str(self.id), "commit"), ("returned",), wrong, lane=Lane.FIRST)
        return (yield from self._cluster.ask(call, timeout, only=self._node)).status != 404

    def _is_cancelled_by_another(self, rejection: Answer, timeout: float) -> Steps[bool]:
        """The rejection of a commit does not say so. But only the call that has ended a reservation can be repeated."""
        if not self._is_shared or self.is_withdrawn:
            return False
        nothing = {"actual": self._as_sent(len(self._permits) * [0])}
        step, body = ("cancel", None) if rejection.status == 404 else ("commit", nothing)
        return (yield from self._settle(step, body, timeout)).status == 200

    def _reserve_anew(self, timeout: float) -> Steps["Booking | None"]:
        """The job's next reservation. Unlike a charge, its commit also keeps the job's retries from counting."""
        if self._successor is None:
            invocation = self._invocation.anew()
            answer = yield from invocation.ask(timeout)
            self._successor = Booking(self._cluster, invocation, self._request, answer, is_shared=True)
        return self._successor if self._successor.decision else None

    def _charge(self, step: str, costs: list[int], timeout: float) -> Steps[Decision]:
        if not any(costs):
            return Decision(allowed=True)
        permits = [{**permit, "cost": cost} for permit, cost in zip(self._permits, costs, strict=True)]
        labels = self._labels | self._commit_labels
        body = ({"permits": permits} if len(permits) > 1 else permits[0]) | present(labels=labels or None)
        call = Call("POST", target("charge"), ("charged", "allowed"), body, self._id_of_charge(step), lane=Lane.FIRST)
        return decision_of((yield from self._cluster.ask(call, timeout)))

    def _settle(self, step: str, body: dict[str, Any] | None, timeout: float) -> Steps[Answer]:
        path = target("reserve", str(self.id), step)
        call = Call("POST", path, ("returned",), body, self._id_of(step), lane=Lane.FIRST)
        if not self._is_shared:
            call.automatic_id = call.idempotency_key
        is_first, self._is_settling = not self._is_settling, True
        answer = yield from self._cluster.ask(call, timeout, only=self._node)
        if answer.status == 200:
            own = [self._id_of(step)] if is_first and answer.is_the_only_one(call) else []
            self._invocation.finish(*own, is_late=answer.may_hide_a_copy(call, now()))
        return answer

    def report(self, used: list[int]) -> Steps[object]:
        path = target("reserve", str(self.id), "progress")
        call = Call("POST", path, ("used",), {"used": self._as_sent(used)}, lane=Lane.FIRST)
        return (yield from self._cluster.ask(call, only=self._node)).checked()

    def renew(self, timeout: float) -> Steps[object]:
        call = Call("POST", target("reserve", str(self.id), "renew"), ("ttlMs",), lane=Lane.FIRST)
        return (yield from self._cluster.ask(call, timeout, only=self._node)).checked()

    def _as_sent(self, counts: list[int]) -> int | list[int]:
        return counts if len(counts) > 1 else counts[0]

    def _id_of_charge(self, step: str) -> str:
        """It begins with the reservation's idempotency key, so that the journal shows both as one item."""
        readable = f"{self._invocation.idempotency_key}:{step}:{self.id}"
        return readable if len(readable.encode()) <= MAXIMUM_ID_BYTES else self._id_of(step)

    def _id_of(self, step: str) -> str:
        return call_id(f"{step}-{self.id}")


def _require(charge: Decision, tokens: list[int]) -> None:
    if not charge:
        raise Refused(
            f"the {listed(tokens)} tokens above the reservation were not counted: {reason_for(charge)}", charge
        )


def above(counts: Sequence[int], floors: Sequence[int]) -> list[int]:
    return [max(0, count - floor) for count, floor in zip(counts, floors, strict=True)]


def listed(counts: list[int]) -> str:
    return " and ".join(map(str, counts))
