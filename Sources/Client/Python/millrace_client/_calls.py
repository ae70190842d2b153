"""The calls of both clients, without their I/O."""

import os
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from datetime import date
from typing import Any, Literal, Unpack

from ._answers import Decision, KeyState, Notice, Refund, Usage, decision_of, key_state_of, refund_of, usage_of
from ._booking import Booking
from ._changes import Change, KeyChange, entry_for, fields_of
from ._charge import Charge
from ._encoding import (
    call_id,
    checked_count,
    checked_flag,
    checked_key,
    checked_labels,
    checked_seconds,
    milliseconds,
    present,
    rule_segment,
    shown_id,
    target,
    time_text,
)
from ._errors import InvalidCall
from ._exchange import Call
from ._journal import JournalPage, journal_page_of
from ._kinds import Kinds, Subject
from ._lists import notice_pages, pages
from ._renewer import DEFAULT_TTL, Renewer, renew_at_once
from ._reservation import Hold
from ._slot import Lease
from ._steps import Spawn, Steps
from ._undo import Invocation, Means

ACQUIRE = target("acquire")

Priority = Literal["normal", "critical"]
OnExpiry = Literal["all", "progress"]


@dataclass(frozen=True, slots=True)
class Permit:
    """One part of `acquire_all`, `reserve_all` or `charge_all`."""

    rule: str
    key: str
    cost: int = 1
    plan: str | None = None


class Calls:
    """The clients publish these methods, with their signatures and docstrings."""

    def __init__(self, means: Means, renewer: Renewer, exactly_once: bool) -> None:
        self._means = means
        self._renewer = renewer
        self._cluster = means.cluster
        self._kinds = Kinds()
        self._exactly_once = checked_flag("exactly_once", exactly_once)

    def acquire(
        self,
        rule: str,
        key: str,
        cost: int = 1,
        *,
        plan: str | None = None,
        wait: float | None = None,
        priority: Priority | None = None,
        details: bool = False,
        labels: Mapping[str, str] | None = None,
        exactly_once: bool | None = None,
        idempotency_key: str | None = None,
        timeout: float | None = None,
        fail_fast: bool = False,
    ) -> Steps[Decision]:
        """Takes tokens of a key. A cost of 0 only looks.

        The call may `wait` that many seconds for its turn. By default, the rule's `onLimit` says how long it may.
        Under a meter, the call is billed once if it is allowed, and otherwise not at all. A meter is a rule with a
        quota of over a minute, `blockFor` or a journal, and without `lend`. Any other rule is a guard. There, a call
        whose answer is lost may count more than once, unless it has `exactly_once`, `labels` or an `idempotency_key`.
        `labels` go into the rule's journal.

        With `fail_fast`, the call raises `Unavailable` at once if an earlier such call has found that no node decides,
        and none has come back since. Use it while a visitor is waiting.
        """
        body = _permit(rule, key, cost, plan) | _options(priority, details, labels)
        call = Call("POST", ACQUIRE, ("allowed",), body, None, wait, may_be_delayed=True, fails_fast=fail_fast)
        if self._needs_key(exactly_once, idempotency_key, body):
            return self._acquire_with_key(_with_key(call, idempotency_key), timeout)
        return self._acquire(call, str(rule) if body["cost"] else None, timeout)

    def acquire_all(
        self,
        permits: Sequence[Permit],
        *,
        priority: Priority | None = None,
        details: bool = False,
        labels: Mapping[str, str] | None = None,
        exactly_once: bool | None = None,
        idempotency_key: str | None = None,
        timeout: float | None = None,
        fail_fast: bool = False,
    ) -> Steps[Decision]:
        """Takes the tokens of up to 16 permits, or none."""
        each = _permits(permits)
        body = {"permits": each} | _options(priority, details, labels)
        call = Call("POST", ACQUIRE, ("allowed",), body, fails_fast=fail_fast)
        if self._needs_key(exactly_once, idempotency_key, body):
            return self._acquire_with_key(_with_key(call, idempotency_key), timeout)
        rules = tuple(str(permit["rule"]) for permit in each)
        return self._acquire(call, rules if any(permit["cost"] for permit in each) else None, timeout)

    def reserve(
        self,
        rule: str,
        key: str,
        cost: int,
        *,
        ttl: float | None = None,
        on_expiry: OnExpiry | None = None,
        plan: str | None = None,
        priority: Priority | None = None,
        details: bool = False,
        labels: Mapping[str, str] | None = None,
        idempotency_key: str | None = None,
        timeout: float | None = None,
        fail_fast: bool = False,
    ) -> Steps[Hold]:
        """Holds tokens until the work's real cost is known, for at most `ttl` seconds.

        Without a `ttl`, the client renews the reservation while you keep it, for up to an hour. If the process dies or
        the client is closed, it expires within a minute.

        If the reservation expires, it bills the `progress` that was reported, or nothing. With `on_expiry="all"`, it
        bills all its tokens. Either way, a commit within the next hour puts the bill right.

        `on_expiry="progress"` is like the default, but says beforehand that the work is a stream. Then an
        `idempotency_key` whose reservation was committed raises `InvalidCall` here, and not in the first `progress`.

        Keep the result until you have ended it. A reservation that you drop ends as its block would.
        """
        body = _permit(rule, key, cost, plan) | _options(priority, details, labels)
        return self._reserve(body, ttl, on_expiry, idempotency_key, timeout, fail_fast)

    def reserve_all(
        self,
        permits: Sequence[Permit],
        *,
        ttl: float | None = None,
        on_expiry: OnExpiry | None = None,
        priority: Priority | None = None,
        details: bool = False,
        labels: Mapping[str, str] | None = None,
        idempotency_key: str | None = None,
        timeout: float | None = None,
        fail_fast: bool = False,
    ) -> Steps[Hold]:
        """Holds the tokens of up to 16 permits, or none. Commit a list with a number for each, in their order."""
        body = {"permits": _permits(permits)} | _options(priority, details, labels)
        return self._reserve(body, ttl, on_expiry, idempotency_key, timeout, fail_fast)

    def charge(
        self,
        rule: str,
        key: str,
        cost: int,
        *,
        plan: str | None = None,
        details: bool = False,
        labels: Mapping[str, str] | None = None,
        idempotency_key: str | None = None,
        timeout: float | None = None,
    ) -> Steps[Decision]:
        """Counts tokens that were used without asking. Only a rule without a quota can refuse that, if the
        key cannot owe so much.

        After `Unavailable`, the charge goes on in the background. Repeat it only with the error's `idempotency_key`.

        A rule with `countedBy: owners` takes no ids. Under it, a charge whose answer is lost may count more than once.
        """
        body = _permit(rule, key, cost, plan) | _options(None, details, labels)
        return (yield from Charge(self._cluster, body, idempotency_key).make(self._means.backlog, timeout))

    def charge_all(
        self,
        permits: Sequence[Permit],
        *,
        details: bool = False,
        labels: Mapping[str, str] | None = None,
        idempotency_key: str | None = None,
        timeout: float | None = None,
    ) -> Steps[Decision]:
        """Charges up to 16 permits, all or none. If one of their rules has a quota, it is never refused."""
        body = {"permits": _permits(permits)} | _options(None, details, labels)
        return (yield from Charge(self._cluster, body, idempotency_key).make(self._means.backlog, timeout))

    def refund(
        self,
        rule: str,
        key: str,
        cost: int,
        *,
        plan: str | None = None,
        idempotency_key: str | None = None,
        timeout: float | None = None,
    ) -> Steps[Refund]:
        """Takes tokens off the usage of the key's current windows, and returns spent credits first.

        Usage never goes below zero, and a rate gets nothing back. The access token needs the scope `keys:PREFIX`.
        """
        call = Call("POST", target("refund"), ("returned",), _permit(rule, key, cost, plan), call_id(idempotency_key))
        return refund_of((yield from self._cluster.ask(call, timeout)))

    def take_slot(
        self,
        rule: str,
        key: str,
        *,
        client: str | None = None,
        wait: float = 0,
        timeout: float | None = None,
        fail_fast: bool = False,
    ) -> Steps[Lease]:
        """Takes one of a key's slots, for a `with` block. `client` names the party whose share of the slots it is.

        With `fail_fast`, neither this call nor the end of the block waits in a known outage, as for `acquire`.
        """
        body = present(rule=rule, key=checked_key(key), client=client)
        fails_fast = checked_flag("fail_fast", fail_fast)
        call = Call("POST", target("slots"), ("leaseMs",), body, wait=wait, fails_fast=fails_fast)
        return Lease(self._cluster, (yield from self._cluster.ask(call, timeout)), fails_fast=fails_fast)

    def key_state(
        self, rule: str, key: str, *, plan: str | None = None, timeout: float | None = None
    ) -> Steps[KeyState]:
        """Looks at a key, and takes nothing. `plan` is the plan that the key's calls name, if they do."""
        call = Call("GET", target("key", rule=rule, plan=plan), ("limits",), key=checked_key(key))
        return key_state_of((yield from self._cluster.ask(call, timeout)).checked(), key)

    def set_key(
        self,
        rule: str,
        key: str,
        *,
        requested_plan: str | None = None,
        idempotency_key: str | None = None,
        timeout: float | None = None,
        **change: Unpack[KeyChange],
    ) -> Steps[KeyState | None]:
        """Changes a key. `plan` stores a plan; `requested_plan` is the plan that the key's calls name, if they do.

        Like `grant` and `reset`, it returns the new state, or None if the node could not read that in time.
        """
        path = target("key", rule=rule, plan=requested_plan)
        return self._change(key, "PUT", path, fields_of(change), idempotency_key, timeout)

    def set_keys(
        self,
        rule: str,
        changes: Mapping[str, KeyChange],
        *,
        idempotency_key: str | None = None,
        timeout: float | None = None,
    ) -> Steps[int]:
        """Changes up to 20,000 keys, all or none, and returns the number of changes."""
        body = {"keys": {checked_key(key): fields_of(change) for key, change in changes.items()}}
        path = target("rules", rule_segment(rule), "keys")
        call = Call("PUT", path, ("changed",), body, call_id(idempotency_key), is_large=True)
        return int((yield from self._cluster.ask(call, timeout)).checked()["changed"])

    def change(
        self, changes: Sequence[Change], *, idempotency_key: str | None = None, timeout: float | None = None
    ) -> Steps[int]:
        """Changes or erases up to 16 different keys under any rules, all or none, and returns their number.

        Each change names its key, and has the fields of `set_key`, as in {"rule": "api", "key": "ann", "plan": "pro"}.
        With "erase": True in place of those fields, it does what `delete_key` does.
        """
        body = {"changes": [entry_for(change) for change in changes]}
        call = Call("POST", target("changes"), ("changed",), body, call_id(idempotency_key))
        return int((yield from self._cluster.ask(call, timeout)).checked()["changed"])

    def grant(
        self,
        rule: str,
        key: str,
        tokens: int,
        *,
        lasting: bool = False,
        plan: str | None = None,
        idempotency_key: str | None = None,
        timeout: float | None = None,
    ) -> Steps[KeyState | None]:
        """Adds tokens to the key's current windows, or with `lasting` to its credits.

        With `lasting`, a negative number takes credits back. The balance never goes below zero.
        """
        path = target("key", "grant", rule=rule, plan=plan)
        checked_flag("lasting", lasting)
        body = {"tokens": checked_count("tokens", tokens, may_be_negative=lasting), "lasting": lasting}
        return self._change(key, "POST", path, body, idempotency_key, timeout)

    def reset(
        self,
        rule: str,
        key: str,
        *,
        plan: str | None = None,
        idempotency_key: str | None = None,
        timeout: float | None = None,
    ) -> Steps[KeyState | None]:
        """Lets the key start again, in new windows and without its block. Its plan stays, and so does its bill."""
        path = target("key", "reset", rule=rule, plan=plan)
        return self._change(key, "POST", path, None, idempotency_key, timeout)

    def delete_key(
        self, rule: str, key: str, *, idempotency_key: str | None = None, timeout: float | None = None
    ) -> Steps[None]:
        """Erases the key under this rule: its plan, terms, credits, usage and past windows. It may be unknown."""
        path = target("key", rule=rule)
        call = Call("DELETE", path, ("deleted",), None, call_id(idempotency_key), key=checked_key(key))
        (yield from self._cluster.ask(call, timeout)).checked()

    def keys(
        self,
        rule: str,
        *,
        plan: str | None = None,
        prefix: str = "",
        blocked: bool = False,
        above: int | None = None,
        page_size: int | None = None,
        timeout: float | None = None,
    ) -> Iterator[Steps[list[KeyState]]]:
        """Iterates over the keys that have usage of a quota, a plan, a block or terms. `timeout` is for each page.

        With `above=80`, it lists only the keys that have used 80 % or more of a quota.
        """
        percent = None if above is None else checked_count("above", above)
        query = _filters(plan, prefix, blocked, page_size) | {"above": percent}
        return pages(self._cluster, rule, ("rules", rule_segment(rule), "keys"), query, key_state_of, timeout)

    def usage(
        self,
        rule: str,
        *,
        since: str | date | None = None,
        window: Literal["current", "previous"] | None = None,
        per: str | None = None,
        plan: str | None = None,
        prefix: str = "",
        blocked: bool = False,
        partial: bool = False,
        page_size: int | None = None,
        timeout: float | None = None,
    ) -> Iterator[Steps[list[Usage]]]:
        """Iterates over the rows of the bill: one for each key, window and plan. `timeout` is for each page.

        The rows are those of the current windows. With `since`, they are those of all windows that end after that time.
        If some of these are no longer kept, the iterator raises `UsageMissing`, unless you ask for a `partial` list.

        A call counts in each period of its key. So if the rule has several, `per` must name one, such as "month". With
        "all", the list has the rows of every period.
        """
        query = _filters(plan, prefix, blocked, page_size) | {"window": window} | _windows(since, per, partial)
        return pages(self._cluster, rule, ("rules", rule_segment(rule), "usage"), query, usage_of, timeout)

    def key_usage(
        self,
        rule: str,
        key: str,
        *,
        since: str | date | None = None,
        per: str | None = None,
        partial: bool = False,
        timeout: float | None = None,
    ) -> Iterator[Steps[list[Usage]]]:
        """Iterates over all rows that are kept of one key, oldest first. The other arguments are those of `usage`."""
        query = {"rule": rule} | _windows(since, per, partial)
        return pages(self._cluster, rule, ("key", "usage"), query, usage_of, timeout, checked_key(key))

    def notices(
        self, rule: str | None = None, *, after: str | None = None, follow: bool = True, timeout: float | None = None
    ) -> Iterator[Steps[list[Notice]]]:
        """Iterates over the notices of one rule or of all, oldest first, and waits for new ones.

        `after` is the `cursor` of the last notice that you have handled, or "now" for new notices only. By default the
        iterator begins with the oldest notice that is kept. With `follow=False`, it ends instead of waiting.

        It raises `NoticesMissed` if notices were dropped before it could read them, and `Unavailable` if no node has
        answered for `timeout` seconds beyond a wait of 20.
        """
        return notice_pages(self._cluster, rule, after, checked_flag("follow", follow), timeout)

    def journal(
        self,
        *,
        reader: str | None = None,
        after: str | None = None,
        wait: float = 0,
        page_size: int | None = None,
        timeout: float | None = None,
    ) -> Steps[JournalPage]:
        """Reads one page of the journal. If there is no line yet, it may `wait` that many seconds for one.

        `after` is the `next` of the last page, or a line's `cursor`. By default the page begins with the oldest line
        that the `reader` has not acknowledged. Without a name, that is the reader "default". The access token needs the
        scope `journal`.
        """
        path = target("journal", reader=reader, after=after, top=page_size)
        call = Call("GET", path, ("lines",), wait=wait, is_large=True)
        return journal_page_of((yield from self._cluster.ask(call, timeout)).checked())

    def acknowledge_journal(
        self, cursor: str, *, reader: str | None = None, timeout: float | None = None
    ) -> Steps[int]:
        """Says that the `reader` has stored the lines up to this cursor. Returns the number of lines that still wait.

        From its first acknowledgement on, the nodes keep each line for this reader, until an operator removes it.
        """
        call = Call("POST", target("journal", "acknowledge"), ("waiting",), present(through=cursor, reader=reader))
        return int((yield from self._cluster.ask(call, timeout)).checked()["waiting"])

    def _needs_key(self, exactly_once: bool | None, given: str | None, body: dict[str, Any]) -> bool:
        is_wanted = self._exactly_once if exactly_once is None else checked_flag("exactly_once", exactly_once)
        return is_wanted or given is not None or "labels" in body

    def _change(
        self, key: str, method: str, path: str, body: dict[str, Any] | None, given_id: str | None, timeout: float | None
    ) -> Steps[KeyState | None]:
        call = Call(method, path, ("limits", "changed"), body, call_id(given_id), key=checked_key(key))
        state = (yield from self._cluster.ask(call, timeout)).checked()
        return key_state_of(state, key) if "limits" in state else None

    def _acquire(self, call: Call, subject: Subject | None, timeout: float | None) -> Steps[Decision]:
        """A call that only looks has no `subject`, and needs no id."""
        checked_flag("fail_fast", call.fails_fast)
        if subject is None:
            return decision_of((yield from self._cluster.ask(call, timeout)))
        is_metered = self._kinds.is_metered(subject)
        # A counter or a generator would repeat its ids in a fork, or in a clone of the machine.
        call.automatic_id, call.is_metered = os.urandom(16).hex(), is_metered is True
        invocation = Invocation(self._means, call, is_metered is False)
        answer = yield from invocation.ask(timeout)
        is_remembered = "remembered" in answer.body
        if is_remembered is not is_metered:
            self._kinds.learn(subject, answer.body)
        if not is_remembered:
            return decision_of(answer)
        invocation.finish()
        return decision_of(answer, invocation)

    def _acquire_with_key(self, call: Call, timeout: float | None) -> Steps[Decision]:
        checked_flag("fail_fast", call.fails_fast)
        invocation = Invocation(self._means, call)
        answer = yield from invocation.ask(timeout)
        invocation.finish()
        return decision_of(answer, invocation)

    def _reserve(
        self,
        body: dict[str, Any],
        ttl: float | None,
        on_expiry: OnExpiry | None,
        given_id: str | None,
        timeout: float | None,
        fail_fast: bool,
    ) -> Steps[Hold]:
        checked_flag("fail_fast", fail_fast)
        if on_expiry not in (None, "all", "progress"):
            raise InvalidCall(f"'on_expiry' is {on_expiry!r}: use 'all' or 'progress'")
        seconds, renewer = (DEFAULT_TTL, self._renewer) if ttl is None else (checked_seconds("ttl", ttl), None)
        body |= {"ttlMs": milliseconds(seconds), "onExpiry": on_expiry or "progress"}
        call = Call("POST", target("reserve"), ("allowed",), body, fails_fast=fail_fast)
        invocation = Invocation(self._means, _with_key(call, given_id))
        answer = yield from invocation.ask(timeout)
        booking = Booking(self._cluster, invocation, body, answer, is_shared=given_id is not None)
        if renewer and given_id is not None and booking.decision.replayed and not booking.ended:
            yield Spawn(renew_at_once(booking))
        return Hold(booking, self._means.backlog, renewer, self._cluster.timeout, is_stream=on_expiry == "progress")


def _with_key(call: Call, given: str | None) -> Call:
    """An id of the client's goes into both fields. Then any rule uses it, and it can be released."""
    if given is None:
        call.idempotency_key = call.automatic_id = shown_id()
    else:
        call.idempotency_key = call_id(given)
    return call


def _permit(rule: str, key: str, cost: int, plan: str | None) -> dict[str, Any]:
    permit = {"rule": rule, "key": checked_key(key), "cost": checked_count("cost", cost)}
    return permit if plan is None else permit | {"plan": plan}


def _options(priority: Priority | None, details: bool, labels: Mapping[str, str] | None) -> dict[str, Any]:
    checked_flag("details", details)
    if priority is None and not details and labels is None:
        return {}
    return present(priority=priority, details=details or None, labels=checked_labels(labels))


def _windows(since: str | date | None, per: str | None, partial: bool) -> dict[str, Any]:
    return {
        "since": time_text("since", since),
        "per": per,
        "partial": "true" if checked_flag("partial", partial) else None,
    }


def _permits(permits: Sequence[Permit]) -> list[dict[str, Any]]:
    return [_permit(permit.rule, permit.key, permit.cost, permit.plan) for permit in permits]


def _filters(plan: str | None, prefix: str, blocked: bool, page_size: int | None) -> dict[str, Any]:
    checked_flag("blocked", blocked)
    listed_prefix = prefix.replace("\\", r"\x5c")
    return {"plan": plan, "prefix": listed_prefix or None, "blocked": "true" if blocked else None, "top": page_size}
