"""What calls return. Durations are seconds, and times have a time zone."""

from dataclasses import dataclass, field
from datetime import datetime
from typing import Any, Literal

from ._encoding import key_from_list, time_from
from ._errors import InvalidCall, MillraceError
from ._exchange import Answer
from ._http import LIMIT_FIELDS, REPLAYED_FIELD
from ._undo import Invocation, Undo

_REFUSALS_WITHOUT_A_TIME = ("cost-above-burst", "cost-above-quota", "charge-too-large", "no-free-slot")


@dataclass(frozen=True, slots=True, kw_only=True)
class Limit:
    """A key's rate, or one of its quotas."""

    kind: Literal["rate", "quota"]
    per: str | None
    limit: int
    used: int
    remaining: int
    resets_at: datetime | None
    reset_after: float
    previous_used: int
    credits: int
    from_credits: int
    sliding: bool
    used_percent: int | None
    """The share of the quota and its grants that is used. It may exceed 100. A rate and a quota of 0 have none."""
    reserved: int = 0
    """The part of `used` that open reservations hold. Only a key's state has it."""
    overage: int | None = None
    """The window's overage so far. None unless overage follows this quota."""
    overage_limit: int | None = None
    """The most overage that the plan and the key's cap allow. None if it is unlimited, or if there is none."""


class BaseDecision:
    """The call behind a decision is no field, so that decisions can be copied, pickled and turned into dicts."""

    __slots__ = ("_invocation",)
    _invocation: Invocation


@dataclass(frozen=True, slots=True, kw_only=True)
class Decision(BaseDecision):
    """The cluster's verdict. It is true if the call is allowed. Its numbers describe the key's nearest limit."""

    allowed: bool
    limit: int = 0
    remaining: int = 0
    """The tokens that are left. This is an estimate while the key is busy."""
    retry_after: float | None = 0.0
    """When the same call could pass. None if the cluster knows no such time; then `detail` says why."""
    reset_after: float = 0.0
    """When the bucket is full, or the window ends."""
    detail: str | None = None
    waited: float = 0.0
    debt: float = 0.0
    """After a charge, when the key's debt is paid."""
    rule: str | None = None
    """In a call with permits, the rule of the permit that the numbers describe."""
    permit: int | None = None
    """In a refusal of a call with permits, the index of the permit that has refused."""
    refused_by: Literal["rate", "quota", "block"] | None = None
    """The kind of limit that has refused. A refusal with `no_room`, or of a cost that can never pass, has none."""
    per: str | None = None
    """The period of the quota that has refused, such as "month"."""
    capped: bool = False
    """The key lacks overage: it has reached its cap, or the most that its plan allows."""
    plan: str | None = None
    unlimited: bool = False
    blocked: bool = False
    shadow: bool = False
    """The call is over the limit, and passes because the rule has `shadow: true`."""
    isolated: bool = False
    """The node was cut off, and the rule's `onIsolation` has decided."""
    no_room: bool = False
    """The key is new, and its limit has no room for more keys."""
    needs_credits: bool = False
    """The key is prepaid, and lacks the credits. Waiting does not help, so `retry_after` is None."""
    replayed: bool = False
    """The call's id had succeeded before, so nothing was counted now."""
    limits: tuple[Limit, ...] = ()
    """All limits of the key, if the call asked for `details`."""
    permits: tuple["Decision", ...] = ()
    """A decision for each permit, if the call asked for `details`. In a refusal, an allowed one would have fitted."""
    headers: dict[str, str] = field(default_factory=dict, compare=False)
    """The `RateLimit`, `X-RateLimit` and `Retry-After` fields, for a response of your own."""
    violated_policies: tuple[str, ...] = field(default=(), compare=False)
    """In a refusal, the items of `RateLimit-Policy` that have refused, such as "api/month"."""

    def __bool__(self) -> bool:
        return self.allowed

    def undo(self) -> Undo:
        """Takes an acquire or a reservation off the bill, within an hour. With `AsyncClient`, await the result.

        Its tokens return to the quotas in which they counted, and its credits come back. If no node answers within the
        client's timeout, the undo goes on in the background. Under a rule that is no meter, an acquire can be undone
        only if it had `exactly_once` or an `idempotency_key`.
        """
        if not self.allowed:
            return Undo(outcome="unknown")
        if not hasattr(self, "_invocation"):
            raise InvalidCall(
                "only a reservation, or an acquire that a meter has counted, can be undone; "
                "under another rule, acquire with 'exactly_once', or use 'refund'"
            )
        return self._invocation.undo()

    def _undo_later(self) -> None:
        """Never blocks. It does nothing if the call cannot be undone, or was undone already."""
        if self.allowed and hasattr(self, "_invocation") and not self._invocation.is_withdrawn:
            self._invocation.undo(may_block=False)


class Refused(MillraceError):
    """A refusal where no decision can be returned: at the start of a `with` block, or in a commit."""

    def __init__(self, message: str, decision: Decision) -> None:
        super().__init__(message, decision)
        self.decision = decision


@dataclass(frozen=True, slots=True, kw_only=True)
class Settlement:
    """The result of a commit. If it stands for several permits, each number is the greatest of theirs."""

    committed: int
    """The reserved tokens that were used."""
    returned: int
    """The reserved tokens that went back."""
    charged: int
    """The tokens that were charged on top of the reservation."""
    after_final_bill: bool
    """A window's bill was final already, and keeps all reserved tokens."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Refund:
    """The result of a refund."""

    returned: int
    """The tokens that went back. They are fewer than the cost if the key had used fewer."""
    replayed: bool
    """The refund's idempotency key had succeeded before, so nothing went back now."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Refusal:
    """A call that a limit of the key has refused."""

    at: datetime
    refused_by: Literal["rate", "quota", "block", "room", "slots"]
    """It is "room" if the key was new, and its limit had no room for more keys."""
    per: str | None
    """The period of the quota that has refused, such as "month", if the node knows it."""
    cost: int
    capped: bool = False
    """The key has lacked overage after that quota."""


@dataclass(frozen=True, slots=True, kw_only=True)
class KeyState:
    """A key's plan, terms and usage."""

    key: str
    plan: str | None
    plan_stored: bool
    until: datetime | None
    """When the plan ends, if an end is planned."""
    then: str | None
    """The plan that follows at `until`."""
    blocked_until: datetime | None
    remaining: int | None
    """The tokens that a call could take now. None if there is no limit."""
    limits: tuple[Limit, ...]
    credits: int
    start_day: int | None
    time_zone: str | None
    quota: tuple[str, ...]
    visitor_key: str | None
    then_new_window: bool = False
    """A new window begins at `until`."""
    overage: int | None = None
    """The window's overage so far. None unless the plan has overage."""
    cap: int | None = None
    kept_terms: tuple[str, ...] = ()
    """After a change of plan, the key's own terms that still override it: "quota" and "cap"."""
    start_month: int | None = None
    recent_refusals: tuple[Refusal, ...] = ()
    """Up to 10 of the key's last refusals that the nodes remember, newest first. Only `key_state` returns them."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Usage:
    """What a key has used in one window under one plan: a row of the bill."""

    key: str
    plan: str | None
    per: str
    start: datetime
    end: datetime
    """The end of the window, or the time when the key last left this plan."""
    used: int
    from_credits: int
    """The part of `used` that credits have paid."""
    limit: int | None
    final: bool
    """No call can change the row any more."""
    overage: int = 0
    """The part of `used` that neither the quota nor credits have paid."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Notice:
    """A key has reached one of the shares in its rule's `notifyAt`, a balance in `notifyAtCredits`, or its cap."""

    rule: str
    key: str
    per: str
    """The period of the quota."""
    end: datetime
    """When the window ends."""
    percent: int
    """The share. It is 0 in a notice of credits or of a cap."""
    at: datetime
    cursor: str
    """Pass this as `after` to go on with the next notice."""
    credits: int | None = None
    """In a notice of credits, the level to which the balance has fallen."""
    refused: bool = False
    """Whether a quota has refused a call. The key need not have reached the share or the level then."""
    cap: int | None = None
    """If a call was refused for lack of overage, the most that the key may have."""


def decision_of(answer: Answer, invocation: Invocation | None = None) -> Decision:
    # A customer who asks for more than the plan has is refused like any other. That is not the program's mistake.
    if answer.problem in _REFUSALS_WITHOUT_A_TIME:
        detail, rule, permit = (answer.body.get(name) for name in ("detail", "rule", "permit"))
        return Decision(allowed=False, retry_after=None, detail=detail, rule=rule, permit=permit)
    headers = answer.headers
    if not LIMIT_FIELDS.issuperset(headers):
        headers = {name: value for name, value in headers.items() if name in LIMIT_FIELDS}
    return _decision_in(answer.checked(), _is_replayed(answer), headers, invocation)


class _Draft(Decision):
    """A decision that is not frozen yet. Filling in a frozen one would take a sixth of a joined call's time."""

    __slots__ = ()
    __setattr__ = object.__setattr__
    __delattr__ = object.__delattr__


def _decision_in(
    body: dict[str, Any], replayed: bool, headers: dict[str, str], invocation: Invocation | None = None
) -> Decision:
    get = body.get
    draft: Any = object.__new__(_Draft)
    draft.allowed = get("allowed", True)  # A charge that has counted omits the field.
    draft.limit = get("limit", 0)
    draft.remaining = get("remaining", 0)
    draft.needs_credits = needs_credits = get("needsCredits", False)
    draft.retry_after = None if needs_credits else get("retryAfterMs", 0) / 1000
    draft.detail = "the key needs credits" if needs_credits else None
    draft.reset_after = get("resetAfterMs", 0) / 1000
    draft.waited = get("waitedMs", 0) / 1000
    draft.debt = get("debtMs", 0) / 1000
    draft.rule = get("rule")
    draft.permit = get("permit")
    draft.refused_by = get("refusedBy")
    draft.per = get("per")
    draft.capped = get("capped", False)
    draft.plan = get("plan")
    draft.unlimited = get("unlimited", False)
    draft.blocked = get("blocked", False)
    draft.shadow = get("shadow", False)
    draft.isolated = get("isolated", False)
    draft.no_room = get("noRoom", False)
    draft.replayed = replayed
    draft.limits = tuple(map(_limit_of, body["limits"])) if "limits" in body else ()
    draft.permits = tuple(_decision_in(one, replayed, {}) for one in body["permits"]) if "permits" in body else ()
    draft.headers = headers
    draft.violated_policies = tuple(get("violated-policies", ()))
    if invocation is not None:
        draft._invocation = invocation
    draft.__class__ = Decision
    decision: Decision = draft
    return decision


def refund_of(answer: Answer) -> Refund:
    return Refund(returned=answer.checked()["returned"], replayed=_is_replayed(answer))


def reason_for(refusal: Decision) -> str:
    return refusal.detail or f"try again in {refusal.retry_after} s"


def key_state_of(body: dict[str, Any], key: str | None = None) -> KeyState:
    """Only a list's entries name their key."""
    return KeyState(
        key=key or key_from_list(body["key"]),
        plan=body["plan"],
        plan_stored=body["planStored"],
        until=time_from(body.get("until")),
        then=body.get("then"),
        then_new_window=body.get("thenNewWindow", False),
        blocked_until=time_from(body["blockedUntil"]),
        remaining=body["remaining"],
        limits=tuple(map(_limit_of, body["limits"])),
        credits=body.get("credits", 0),
        start_day=body.get("startDay"),
        start_month=body.get("startMonth"),
        time_zone=body.get("timeZone"),
        quota=tuple(body.get("quota", ())),
        visitor_key=body.get("visitorKey"),
        overage=body.get("overage"),
        cap=body.get("cap"),
        kept_terms=tuple(body.get("keptTerms", ())),
        recent_refusals=tuple(map(_refusal_of, body.get("recentRefusals", ()))),
    )


def usage_of(row: dict[str, Any]) -> Usage:
    return Usage(
        key=key_from_list(row["key"]),
        plan=row["plan"],
        per=row["per"],
        start=datetime.fromisoformat(row["start"]),
        end=datetime.fromisoformat(row["end"]),
        used=row["used"],
        from_credits=row["fromCredits"],
        limit=row["limit"],
        final=row["final"],
        overage=row["overage"],
    )


def notice_of(entry: dict[str, Any]) -> Notice:
    return Notice(
        rule=entry["rule"],
        key=key_from_list(entry["key"]),
        per=entry["per"],
        end=datetime.fromisoformat(entry["end"]),
        percent=entry.get("percent", 0),
        credits=entry.get("credits"),
        cap=entry.get("cap"),
        refused=entry.get("refused", False),
        at=datetime.fromisoformat(entry["at"]),
        cursor=entry["cursor"],
    )


def _is_replayed(answer: Answer) -> bool:
    return answer.headers.get(REPLAYED_FIELD) == "true"


def _refusal_of(body: dict[str, Any]) -> Refusal:
    return Refusal(
        at=datetime.fromisoformat(body["at"]),
        refused_by=body["refusedBy"],
        per=body.get("per"),
        cost=body["cost"],
        capped=body.get("capped", False),
    )


def _limit_of(body: dict[str, Any]) -> Limit:
    return Limit(
        kind=body["kind"],
        per=body.get("per"),
        limit=body["limit"],
        used=body["used"],
        remaining=body["remaining"],
        resets_at=time_from(body["resetsAt"]),
        reset_after=body["resetAfterMs"] / 1000,
        previous_used=body.get("previousUsed", 0),
        credits=body.get("credits", 0),
        from_credits=body.get("fromCredits", 0),
        sliding=body.get("sliding", False),
        used_percent=body.get("usedPercent"),
        reserved=body.get("reserved", 0),
        overage=body.get("overage"),
        overage_limit=body.get("overageLimit"),
    )
