"""Middleware that takes tokens for each HTTP request. It never passes a visitor's `Idempotency-Key` on."""

import inspect
import math
from collections.abc import Awaitable, Callable, Iterable, Iterator, Mapping, MutableMapping
from contextlib import closing
from dataclasses import KW_ONLY, dataclass
from http import HTTPStatus
from typing import Any, TypeAlias
from wsgiref.types import StartResponse, WSGIApplication, WSGIEnvironment

from ._answers import Decision
from ._asyncio import AsyncClient
from ._blocking import Client
from ._calls import Priority
from ._encoding import checked_count
from ._errors import InvalidCall, Overloaded, Unavailable, log, warn_once
from ._hang_up import Listener, Message, Receive
from ._responses import Headers, Rejection, problem, refusal, with_limit
from ._steps import T, now
from ._undo import Invocation
from ._visitors import NO_ADDRESS, address_key, is_preflight, peer_of

Scope: TypeAlias = MutableMapping[str, Any]
Send: TypeAlias = Callable[[Message], Awaitable[None]]
FromScope: TypeAlias = Callable[[Scope], T | Awaitable[T]]
Labels: TypeAlias = Mapping[str, str] | None
Outcome: TypeAlias = Decision | InvalidCall | Unavailable

WARNING_INTERVAL = 1.0


def _found_key(key: object) -> str | None:
    """A visitor can cause a wrong text, and gets 400 for it. A key of another type is the application's mistake."""
    if key is None or isinstance(key, str):
        return key
    raise InvalidCall(f"the function 'key' must return a str or None, and not {type(key).__name__}", "invalid-key")


def _undo(outcome: Outcome) -> None:
    """The visitor does not wait for this."""
    if isinstance(outcome, Decision) and outcome.allowed:
        invocation: Invocation | None = getattr(outcome, "_invocation", None)
        if invocation is not None and not invocation.is_withdrawn:
            invocation.undo(may_block=False)


def _counts(verdict: object) -> bool:
    """A forgotten `return` must not take every call off the bill."""
    if not isinstance(verdict, bool):
        warn_once(f"'count_if' has returned {type(verdict).__name__}, so the request stays counted: return a bool")
    return verdict is not False


def _is_async(setting: object) -> bool:
    return callable(setting) and any(map(inspect.iscoroutinefunction, (setting, type(setting).__call__)))


class LazyBody:
    """The body of a WSGI application that begins its work, and may fail, only when the server reads it."""

    def __init__(self, body: Iterable[bytes], on_early_failure: Callable[[], None]) -> None:
        self._body = body
        self._on_early_failure = on_early_failure

    def __iter__(self) -> Iterator[bytes]:
        has_begun = False
        try:
            for part in self._body:
                has_begun = has_begun or bool(part)
                yield part
        except Exception:
            if not has_begun:
                self._on_early_failure()
            raise

    def close(self) -> None:
        if hasattr(self._body, "close"):
            self._body.close()


class BaseMiddleware:
    """What the middleware for WSGI and for ASGI share."""

    rule: str
    fail_open: bool
    _warned_at = -math.inf

    def _check(self, key: object, proxies: int, count_if: object) -> None:
        if count_if is not None and not callable(count_if):
            raise InvalidCall("'count_if' must be a function, such as lambda status: status < 500")
        if checked_count("proxies", proxies) and key is not None:
            raise InvalidCall("'proxies' has no effect on your own 'key': call address_key(request, proxies) there")

    def _rejection(self, outcome: Outcome) -> Rejection | None:
        """None lets the request pass."""
        match outcome:
            case Decision():
                return None if outcome.allowed else refusal(outcome, self.rule)
            case InvalidCall(code="invalid-key"):  # A visitor can cause this, so it must not open the limit.
                return problem(HTTPStatus.BAD_REQUEST, "the request's key is empty, too long or not valid text", {})
            case InvalidCall():
                raise outcome
            case Unavailable():
                passes = self.fail_open and not isinstance(outcome, Overloaded)  # Visitors can cause that, too.
                if now() >= self._warned_at + WARNING_INTERVAL:
                    self._warned_at = now()
                    log.warning("a request %s: %s", "passes without a verdict" if passes else "gets 503", outcome)
                if passes:
                    return None
                return problem(HTTPStatus.SERVICE_UNAVAILABLE, "the limit cannot be checked now", {"Retry-After": "1"})


@dataclass(eq=False)
class WSGIMiddleware(BaseMiddleware):
    """Limits a WSGI application, such as Flask's or Django's.

    By default it counts each visitor's address: see `address_key`, also for `proxies`. A function `key` may find
    another key; if it returns None, the request is not limited. Nor is a browser's preflight. `cost` and `plan` may be
    functions too. With `fail_open`, requests pass while the cluster is unavailable; otherwise they get 503. `wait`,
    `priority` and `timeout` are those of `acquire`. The application finds the decision in
    `environ["millrace.decision"]`.

    `count_if` gets the response's status, or 500 for an exception before the response has begun. If it returns False,
    the call is undone. It implies `exactly_once`, as `labels` do, which may be a function too.
    """

    app: WSGIApplication
    client: Client
    _: KW_ONLY
    rule: str
    key: Callable[[WSGIEnvironment], str | None] | None = None
    proxies: int = 0
    cost: int | Callable[[WSGIEnvironment], int] = 1
    plan: str | Callable[[WSGIEnvironment], str | None] | None = None
    wait: float | None = None
    priority: Priority | None = None
    fail_open: bool = False
    timeout: float | None = None
    count_if: Callable[[int], bool] | None = None
    labels: Labels | Callable[[WSGIEnvironment], Labels] = None

    def __post_init__(self) -> None:
        self._check(self.key, self.proxies, self.count_if)
        if isinstance(self.client, AsyncClient):  # Nobody would await its calls, so every request would pass.
            raise InvalidCall("WSGIMiddleware needs a Client, and not an AsyncClient")
        for name in ("key", "cost", "plan", "labels", "count_if"):
            if _is_async(getattr(self, name)):
                raise InvalidCall(f"'{name}' is async, and WSGIMiddleware cannot await it: use a plain function")

    def __call__(self, environ: WSGIEnvironment, start_response: StartResponse) -> Iterable[bytes]:
        if (key := self._key_of(environ)) is None:
            return self.app(environ, start_response)
        cost = self.cost(environ) if callable(self.cost) else self.cost
        plan = self.plan(environ) if callable(self.plan) else self.plan
        labels = self.labels(environ) if callable(self.labels) else self.labels
        outcome: Outcome
        try:
            outcome = self.client.acquire(
                self.rule,
                key,
                cost,
                plan=plan,
                wait=self.wait,
                priority=self.priority,
                labels=labels,
                exactly_once=True if self.count_if else None,
                timeout=self.timeout,
                fail_fast=True,
            )
        except (InvalidCall, Unavailable) as error:
            outcome = error
        if rejection := self._rejection(outcome):
            start_response(f"{rejection.status.value} {rejection.status.phrase}", rejection.headers)
            return [rejection.body]
        if not isinstance(outcome, Decision):
            return self.app(environ, start_response)
        return self._serve(outcome, environ, start_response)

    def _serve(self, decision: Decision, environ: WSGIEnvironment, start_response: StartResponse) -> Iterable[bytes]:
        environ["millrace.decision"] = decision
        has_status = False

        def judge(status: int) -> None:
            if self.count_if and not _counts(self.count_if(status)):
                _undo(decision)

        def start_with_fields(status: str, headers: Headers, exc_info: Any = None, /) -> Callable[[bytes], object]:
            nonlocal has_status
            write = start_response(status, with_limit(headers, decision, status.startswith("429")), exc_info)
            if self.count_if:
                has_status = True
                judge(int(status[:3]))
            return write

        try:
            body = self.app(environ, start_with_fields)
        except Exception:
            judge(500)
            raise
        return LazyBody(body, lambda: judge(500)) if self.count_if and not has_status else body

    def _key_of(self, environ: WSGIEnvironment) -> str | None:
        if is_preflight(environ):
            return None
        if self.key is None:
            return address_key(environ, self.proxies)
        if (key := _found_key(self.key(environ))) == "" and not peer_of(environ):
            warn_once(f"the function 'key' has returned an empty text; {NO_ADDRESS}")
        return key


@dataclass(eq=False)
class ASGIMiddleware(BaseMiddleware):
    """Limits the HTTP requests of an ASGI application, such as FastAPI's or Starlette's. WebSockets are not limited.

    The arguments are those of `WSGIMiddleware`. Its functions get the request's scope, and may be async. The
    application finds the decision in `scope["millrace.decision"]`. With `wait`, a visitor who hangs up gives up
    the turn.
    """

    app: Callable[[Scope, Receive, Send], Awaitable[None]]
    client: AsyncClient
    _: KW_ONLY
    rule: str
    key: FromScope[str | None] | None = None
    proxies: int = 0
    cost: int | FromScope[int] = 1
    plan: str | FromScope[str | None] | None = None
    wait: float | None = None
    priority: Priority | None = None
    fail_open: bool = False
    timeout: float | None = None
    count_if: Callable[[int], bool | Awaitable[bool]] | None = None
    labels: Labels | FromScope[Labels] = None

    def __post_init__(self) -> None:
        self._check(self.key, self.proxies, self.count_if)
        if isinstance(self.client, Client):
            raise InvalidCall("ASGIMiddleware needs an AsyncClient, and not a Client")

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        if scope["type"] != "http" or (key := await self._key_of(scope)) is None:
            return await self.app(scope, receive, send)
        if not self.wait:  # The call finishes even if the visitor has left, so that what is counted is also served.
            return await self._serve(await self._ask(key, scope), scope, receive, send)
        with closing(Listener(receive)) as listener:
            if (outcome := await listener.unless_gone(self._ask(key, scope), _undo)) is None:
                # Nobody reads this, but middleware further out may insist on a response.
                return await _reject(problem(HTTPStatus.TOO_MANY_REQUESTS, "the request gave up its turn", {}), send)
            return await self._serve(outcome, scope, listener.receive, send)

    async def _key_of(self, scope: Scope) -> str | None:
        if is_preflight(scope):
            return None
        if self.key is None:
            return address_key(scope, self.proxies)
        try:
            return _found_key(await _resolve(self.key, scope))
        except (TypeError, AttributeError) as error:
            if not peer_of(scope):  # The function has probably tried to read it.
                error.add_note(NO_ADDRESS)
            raise

    async def _ask(self, key: str, scope: Scope) -> Outcome:
        cost, plan = await _resolve(self.cost, scope), await _resolve(self.plan, scope)
        labels = self.labels and await _resolve(self.labels, scope)
        try:
            return await self.client.acquire(
                self.rule,
                key,
                cost,
                plan=plan,
                wait=self.wait,
                priority=self.priority,
                labels=labels,
                exactly_once=True if self.count_if else None,
                timeout=self.timeout,
                fail_fast=True,
            )
        except (InvalidCall, Unavailable) as error:
            return error

    async def _serve(self, outcome: Outcome, scope: Scope, receive: Receive, send: Send) -> None:
        if rejection := self._rejection(outcome):
            return await _reject(rejection, send)
        if not isinstance(outcome, Decision):
            return await self.app(scope, receive, send)
        scope["millrace.decision"] = outcome
        has_status = False

        async def send_with_fields(message: Message) -> None:
            nonlocal has_status
            if message["type"] == "http.response.start":
                has_status = True
                if self.count_if and not _counts(await _resolve(self.count_if, message["status"])):
                    _undo(outcome)
                own = [(name.decode("latin-1"), value.decode("latin-1")) for name, value in message.get("headers", ())]
                message = {**message, "headers": _encoded(with_limit(own, outcome, message["status"] == 429))}
            await send(message)

        try:
            return await self.app(scope, receive, send_with_fields)
        except Exception:
            if self.count_if and not has_status and not _counts(await _resolve(self.count_if, 500)):
                _undo(outcome)
            raise


async def _reject(rejection: Rejection, send: Send) -> None:
    headers = _encoded(rejection.headers)
    await send({"type": "http.response.start", "status": rejection.status.value, "headers": headers})
    await send({"type": "http.response.body", "body": rejection.body})


async def _resolve(setting: object, argument: object) -> Any:
    value = setting(argument) if callable(setting) else setting
    return await value if inspect.isawaitable(value) else value


def _encoded(headers: Iterable[tuple[str, str]]) -> list[tuple[bytes, bytes]]:
    return [(name.lower().encode("latin-1"), value.encode("latin-1")) for name, value in headers]
