"""The calls of both clients, without their I/O."""

import os
import ssl
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Any, Literal, TypedDict, Unpack

from ._answers import Decision, KeyState, Usage, decision_of, key_state_of, usage_of
from ._cluster import Call, Cluster, Node
from ._encoding import call_id, checked_count, checked_key, checked_seconds, milliseconds, present, target
from ._errors import InvalidCall, log
from ._reservation import Hold
from ._slot import Lease
from ._steps import Steps, T

Priority = Literal["normal", "critical"]


@dataclass(frozen=True, slots=True)
class Permit:
    """One part of `acquire_all`."""

    rule: str
    key: str
    cost: int = 1
    plan: str | None = None


class KeyChange(TypedDict, total=False):
    """A change of a key. None removes a value, and what is omitted stays as it is."""

    plan: str | None
    block_for: str | None
    """A duration, such as "1h"."""
    start_day: int | None
    time_zone: str | None
    quota: str | list[str] | None
    """The key's own quotas, such as "50000/month"."""
    used: int | dict[str, int]
    """Replaces the usage of its only quota, or of each period, as in {"month": 1234}."""
    credits: int
    """Replaces the credits that it has left."""


class Calls:
    """The clients publish these methods, with their signatures and docstrings."""

    def __init__(self, cluster: Cluster, exactly_once: bool) -> None:
        self._cluster = cluster
        self._exactly_once = exactly_once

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
        exactly_once: bool | None = None,
        idempotency_key: str | None = None,
        timeout: float | None = None,
    ) -> Steps[Decision]:
        """Takes tokens of a key. A cost of 0 only looks.

        The call may `wait` that many seconds for its turn. Always set `wait` for a rule with `onLimit: {delay: …}`.
        Without `exactly_once` or an `idempotency_key`, a call whose answer is lost may count more than once.
        """
        body = _permit(rule, key, cost, plan) | present(priority=priority, details=details or None)
        call = Call("POST", target("acquire"), ("allowed",), body, self._id(exactly_once, idempotency_key), wait)
        return decision_of((yield from self._cluster.ask(call, timeout)))

    def acquire_all(
        self,
        permits: Sequence[Permit],
        *,
        priority: Priority | None = None,
        exactly_once: bool | None = None,
        idempotency_key: str | None = None,
        timeout: float | None = None,
    ) -> Steps[Decision]:
        """Takes the tokens of up to 16 permits, or none."""
        body = present(permits=[_permit(p.rule, p.key, p.cost, p.plan) for p in permits], priority=priority)
        call = Call("POST", target("acquire"), ("allowed",), body, self._id(exactly_once, idempotency_key))
        return decision_of((yield from self._cluster.ask(call, timeout)))

    def reserve(
        self,
        rule: str,
        key: str,
        cost: int,
        *,
        ttl: float = 60,
        plan: str | None = None,
        priority: Priority | None = None,
        details: bool = False,
        idempotency_key: str | None = None,
        timeout: float | None = None,
    ) -> Steps[Hold]:
        """Holds tokens until the work's real cost is known. After `ttl` seconds without a commit, all of them count."""
        permit = _permit(rule, key, cost, plan)
        life = milliseconds(checked_seconds("ttl", ttl))
        body = permit | present(ttlMs=life, priority=priority, details=details or None)
        call = Call("POST", target("reserve"), ("allowed",), body, call_id(idempotency_key))
        return Hold(self._cluster, permit, (yield from self._cluster.ask(call, timeout)))

    def charge(
        self,
        rule: str,
        key: str,
        cost: int,
        *,
        plan: str | None = None,
        idempotency_key: str | None = None,
        timeout: float | None = None,
    ) -> Steps[Decision]:
        """Counts tokens that were used without asking. It is refused only if the key cannot owe that much.

        A rule with `countedBy: owners` takes no ids. Under it, a charge whose answer is lost may count more than once.
        """
        body = _permit(rule, key, cost, plan)
        call = Call("POST", target("charge"), ("charged", "allowed"), body, call_id(idempotency_key))
        answer = yield from self._cluster.ask(call, timeout)
        if answer.problem == "counted-by-owners" and idempotency_key is None:
            answer = yield from self._cluster.ask(replace(call, idempotency_key=None), timeout)
        return decision_of(answer)

    def take_slot(
        self, rule: str, key: str, *, client: str | None = None, wait: float = 0, timeout: float | None = None
    ) -> Steps[Lease]:
        """Takes one of a key's slots, for a `with` block. `client` names the party whose share of the slots it is."""
        body = present(rule=rule, key=checked_key(key), client=client)
        call = Call("POST", target("slots"), ("leaseMs",), body, wait=wait)
        return Lease(self._cluster, (yield from self._cluster.ask(call, timeout)))

    def key_state(
        self, rule: str, key: str, *, plan: str | None = None, timeout: float | None = None
    ) -> Steps[KeyState]:
        """Looks at a key, and takes nothing. `plan` is the plan that the key's calls name, if they do."""
        call = Call("GET", target("rules", rule, "keys", checked_key(key), plan=plan), ("limits",))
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
        path = target("rules", rule, "keys", checked_key(key), plan=requested_plan)
        return self._change(key, "PUT", path, _fields(change), idempotency_key, timeout)

    def set_keys(
        self,
        rule: str,
        changes: Mapping[str, KeyChange],
        *,
        idempotency_key: str | None = None,
        timeout: float | None = None,
    ) -> Steps[int]:
        """Changes up to 20,000 keys, all or none, and returns the number of changes."""
        body = {"keys": {checked_key(key): _fields(change) for key, change in changes.items()}}
        call = Call("PUT", target("rules", rule, "keys"), ("changed",), body, call_id(idempotency_key), is_large=True)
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
        """Adds tokens to the key's current windows, or with `lasting` to its credits."""
        path = target("rules", rule, "keys", checked_key(key), "grant", plan=plan)
        body = {"tokens": checked_count("tokens", tokens), "lasting": lasting}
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
        """Forgets the key's usage and grants, and ends its block. Its plan stays."""
        path = target("rules", rule, "keys", checked_key(key), "reset", plan=plan)
        return self._change(key, "POST", path, None, idempotency_key, timeout)

    def keys(
        self,
        rule: str,
        *,
        plan: str | None = None,
        prefix: str = "",
        blocked: bool = False,
        page_size: int | None = None,
        timeout: float | None = None,
    ) -> Iterator[Steps[list[KeyState]]]:
        """Iterates over the keys that have usage of a quota, a plan, a block or terms. `timeout` is for each page."""
        return self._pages(rule, "keys", key_state_of, _filters(plan, prefix, blocked, page_size), timeout)

    def usage(
        self,
        rule: str,
        *,
        window: Literal["current", "previous"] = "current",
        per: str | None = None,
        plan: str | None = None,
        prefix: str = "",
        blocked: bool = False,
        page_size: int | None = None,
        timeout: float | None = None,
    ) -> Iterator[Steps[list[Usage]]]:
        """Iterates over the rows of the bill: one for each key and period. `timeout` is for each page.

        A call counts in each period of its key. So a bill names one period with `per`, such as "month".
        """
        query = _filters(plan, prefix, blocked, page_size) | {"window": window, "per": per}
        return self._pages(rule, "usage", usage_of, query, timeout)

    def _id(self, exactly_once: bool | None, given: str | None) -> str | None:
        is_wanted = self._exactly_once if exactly_once is None else exactly_once
        return call_id(given) if is_wanted or given is not None else None

    def _change(
        self, key: str, method: str, path: str, body: dict[str, Any] | None, given_id: str | None, timeout: float | None
    ) -> Steps[KeyState | None]:
        call = Call(method, path, ("limits", "changed"), body, call_id(given_id))
        state = (yield from self._cluster.ask(call, timeout)).checked()
        return key_state_of(state, key) if "limits" in state else None

    def _pages(
        self, rule: str, name: str, read: Callable[[dict[str, Any]], T], query: dict[str, Any], timeout: float | None
    ) -> Iterator[Steps[list[T]]]:
        """Yields the steps of each page. The driver must finish a page before it asks for the next one."""
        cursor: str | None = None

        def page() -> Steps[list[T]]:
            nonlocal cursor
            call = Call("GET", target("rules", rule, name, **query, after=cursor), (name,), is_large=True)
            body = (yield from self._cluster.ask(call, timeout)).checked()
            if body.get("incomplete"):
                log.warning("the list of the rule %r lacks keys that release 0.2.0 or earlier has stored", rule)
            cursor = body["next"]
            return [read(entry) for entry in body[name]]

        yield page()
        while cursor is not None:
            yield page()


def _permit(rule: str, key: str, cost: int, plan: str | None) -> dict[str, Any]:
    return {"rule": rule, "key": checked_key(key), "cost": checked_count("cost", cost)} | present(plan=plan)


def _fields(change: KeyChange) -> dict[str, Any]:
    """The node refuses names that it does not know."""
    names = {"block_for": "blockFor", "start_day": "startDay", "time_zone": "timeZone"}
    return {names.get(name, name): value for name, value in change.items()}


def _filters(plan: str | None, prefix: str, blocked: bool, page_size: int | None) -> dict[str, Any]:
    listed_prefix = prefix.replace("\\", r"\x5c")
    return {"plan": plan, "prefix": listed_prefix or None, "blocked": "true" if blocked else None, "top": page_size}


class BaseClient:
    """The settings that the blocking and the async client share."""

    def __init__(
        self,
        nodes: str | Sequence[str],
        *,
        token: str | None = None,
        ca: str | os.PathLike[str] | ssl.SSLContext | None = None,
        exactly_once: bool = False,
        timeout: float = 10,
        attempt_timeout: float = 2,
    ) -> None:
        """Makes a client, and connects to no node yet.

        Args:
            nodes: The nodes' HTTP addresses, as HOST:PORT or as URLs. One text may have several, with commas.
            token: The access token, if the nodes ask for one.
            ca: The PEM file of the cluster's own certificate authority. With it, all nodes are called over TLS.
            exactly_once: Gives each `acquire` an id, so that a repeat counts nothing. Such a call needs the log.
            timeout: For how many seconds a call is repeated, beyond its `wait`.
            attempt_timeout: For how many seconds a node may be silent, beyond the call's `wait`. An attempt never
                gets more than a third of the call's timeout. Lists and `set_keys` always get that third.
        """
        addresses = nodes.split(",") if isinstance(nodes, str) else nodes
        members = [Node(address.strip(), "http" if ca is None else "https") for address in addresses]
        if not members:
            raise InvalidCall("name at least one node")
        if ca is not None and any(node.scheme == "http" for node in members):
            raise InvalidCall("with 'ca', no node's address may begin with http://")
        if token is not None:
            token = token.strip()  # It may come from a file.
            if not (token and token.isprintable()):
                raise InvalidCall("the token is empty, or has a character that is not printable")
        times = checked_seconds("timeout", timeout), checked_seconds("attempt_timeout", attempt_timeout)
        self._calls = Calls(Cluster(members, token, *times), exactly_once)
        if isinstance(ca, ssl.SSLContext):
            self._open(ca)
        else:
            has_tls = any(node.scheme == "https" for node in members)
            self._open(ssl.create_default_context(cafile=ca) if has_tls else None)

    def _open(self, tls: ssl.SSLContext | None) -> None:
        """Makes the driver."""
        raise NotImplementedError
