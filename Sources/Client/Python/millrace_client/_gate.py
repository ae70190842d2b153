"""Decides what happens to a request, for WSGI and ASGI. It never passes a visitor's `Idempotency-Key` on."""

import inspect
import math
import re
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from enum import Enum
from http import HTTPStatus
from typing import Any, Final, TypeAlias

from ._admission import Admission, Request, admissions_of, counts, resolve
from ._answers import Decision
from ._calls import Permit, Priority
from ._cluster import DefaultTimeout
from ._encoding import checked_count, checked_flag
from ._errors import ClusterFull, InvalidCall, Overloaded, Unavailable, log
from ._labels import fitted
from ._responses import Rejection, problem, refusal
from ._stacking import Stacking
from ._steps import now
from ._visitors import address_key, address_without_key, no_address


class Exempt(Enum):
    """The type of `EXEMPT`, which a middleware's `key` or `permits` returns for a request that is not limited."""

    EXEMPT = "exempt"


EXEMPT: Final = Exempt.EXEMPT

Labels: TypeAlias = Mapping[str, str | None] | None
Outcome: TypeAlias = Admission | Rejection | None
"""With None, the request passes uncounted."""

ADDRESS_PREFIX = "address:"
ANOTHERS_KEY = re.compile(rf"{ADDRESS_PREFIX}|sha256:[0-9a-f]{{32}}\Z")
"""The key of an address, or a customer's fingerprint, which a visitor may have seen in a bill."""
WARNING_INTERVAL = 1.0
FAIL_OPEN_TIMEOUT = DefaultTimeout(2)
"""It outlasts a failover. A visitor who passes in any case should wait no longer."""


class Gate:
    """The base of both middlewares, which give these settings their types."""

    client: Any
    rule: str | None
    key: object
    permits: object
    proxies: int | None
    cost: object
    plan: object
    wait: float | None
    priority: Priority | None
    fail_open: bool
    timeout: float | None
    count_if: Callable[[int], object] | None
    labels: object
    _warned_at = -math.inf

    def _set_up(self) -> None:
        self._stacking = Stacking()
        for name in ("key", "permits", "count_if"):
            if not (getattr(self, name) is None or callable(getattr(self, name))):
                raise InvalidCall(f"'{name}' must be a function")
        checked_flag("fail_open", self.fail_open)
        if self.proxies is not None:
            checked_count("proxies", self.proxies)
        if self.permits is not None:
            if (self.rule, self.key, self.cost, self.plan) != (None, None, 1, None):
                raise InvalidCall("each of the 'permits' has its own rule, key, cost and plan: omit those arguments")
            if self.wait:
                raise InvalidCall("a call with 'permits' never waits for a turn: omit 'wait'")
        elif not isinstance(self.rule, str):
            raise InvalidCall("""the middleware needs a 'rule', such as rule="api", or a function 'permits'""")
        elif self.key is None and self.proxies is None:
            raise no_address("to count visitors by address, the middleware needs 'proxies'")

    async def _permits_for(self, request: Request) -> list[Permit]:
        """None are left if the request is exempt, or if it has passed a limiter that took the same permits."""
        taken = [permit for admission in admissions_of(request) for permit in admission.permits]
        return [permit for permit in await self._wanted(request) if permit not in taken]

    async def _wanted(self, request: Request) -> list[Permit]:
        if self.rule is None:
            if (permits := await resolve(self.permits, request)) is EXEMPT:
                return []
            if not (isinstance(permits, Sequence) and permits and all(isinstance(each, Permit) for each in permits)):
                raise InvalidCall("the function 'permits' must return a list with at least one Permit, or EXEMPT")
            return [replace(each, key=self._key(each.key, request), plan=each.plan or None) for each in permits]
        if self.key is None:
            key = address_key(request, self.proxies or 0)
        elif (found := await resolve(self.key, request)) is EXEMPT:
            return []
        else:
            key = self._key(found, request)
        return [Permit(self.rule, key, await resolve(self.cost, request), await resolve(self.plan, request) or None)]

    def _key(self, found: object, request: Request) -> str:
        """The prefixes are those of /v1/check. With them, no visitor can use up another's tokens."""
        if found is None or found == "":
            return ADDRESS_PREFIX + address_without_key(request, self.proxies)
        if not isinstance(found, str):
            raise InvalidCall(f"a request's key must be a str or None, and not {type(found).__name__}", "invalid-key")
        return "header:" + found if ANOTHERS_KEY.match(found) else found

    async def _ask(self, permits: list[Permit], request: Request) -> Outcome:
        labels = fitted(await resolve(self.labels, request))
        try:
            decision = await self._acquire(permits, labels)
        except InvalidCall as error:
            if error.code != "invalid-key":
                raise
            # A visitor can cause this, so it must not open the limit.
            return problem(HTTPStatus.BAD_REQUEST, "the request's key is too long, or is not valid text", {})
        except Unavailable as error:
            return self._without_verdict(error)
        admission = Admission(request, permits, decision, self.count_if) if decision.allowed else None
        if self.count_if and _has_only_rates(decision) and not await counts(self.count_if, 200):
            raise InvalidCall(
                f"'count_if' leaves successes uncounted, but '{permits[0].rule}' has only a rate, which gets no tokens "
                "back: give the rule a quota in its place, such as 'quota: 5/15m'"
            )
        return admission or refusal(decision, permits[0].rule)

    async def _acquire(self, permits: list[Permit], labels: dict[str, str] | None) -> Decision:
        if self.count_if:
            return await self._call(permits, labels=labels, exactly_once=True, details=True)
        if labels or not self._stacking.is_possible:
            return await self._call(permits, labels=labels)
        if await self._stacking.needs_id(permits, lambda permit: self._call([replace(permit, cost=0)], details=True)):
            return await self._call(permits, exactly_once=True)
        decision = await self._call(permits, details=True)
        self._stacking.learn(permits[0].rule, decision)
        return decision

    async def _call(self, permits: list[Permit], **options: object) -> Decision:
        timeout = FAIL_OPEN_TIMEOUT if self.timeout is None and self.fail_open else self.timeout
        options |= {"priority": self.priority, "timeout": timeout, "fail_fast": True}
        if len(permits) > 1:
            answer = self.client.acquire_all(permits, **options)
        else:
            (one,) = permits
            answer = self.client.acquire(one.rule, one.key, one.cost, plan=one.plan, wait=self.wait, **options)
        decision: Decision = await answer if inspect.isawaitable(answer) else answer
        return decision

    def _without_verdict(self, error: Unavailable) -> Rejection | None:
        # A flood must not open the limit, and can also fill the cluster.
        passes = self.fail_open and not isinstance(error, Overloaded | ClusterFull)
        if now() >= self._warned_at + WARNING_INTERVAL:
            self._warned_at = now()
            log.warning("a request %s: %s", "passes without a verdict" if passes else "gets 503", error)
        if passes:
            return None
        return problem(HTTPStatus.SERVICE_UNAVAILABLE, "the limit cannot be checked now", {"Retry-After": "1"})


def _has_only_rates(decision: Decision) -> bool:
    return {limit.kind for each in (decision, *decision.permits) for limit in each.limits} == {"rate"}
