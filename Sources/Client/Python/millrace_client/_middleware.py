"""Middleware that takes tokens for each HTTP request. It never passes a visitor's `Idempotency-Key` on."""

import inspect
import json
from collections.abc import Awaitable, Callable, Iterable, MutableMapping
from dataclasses import KW_ONLY, dataclass
from http import HTTPStatus
from typing import Any, TypeAlias
from wsgiref.types import StartResponse, WSGIApplication, WSGIEnvironment

from ._answers import Decision
from ._asyncio import AsyncClient
from ._blocking import Client
from ._calls import Priority
from ._encoding import present
from ._errors import InvalidCall, Unavailable, log
from ._steps import T

Scope: TypeAlias = MutableMapping[str, Any]
Message: TypeAlias = MutableMapping[str, Any]
Receive: TypeAlias = Callable[[], Awaitable[Message]]
Send: TypeAlias = Callable[[Message], Awaitable[None]]
FromScope: TypeAlias = Callable[[Scope], T | Awaitable[T]]
Headers: TypeAlias = list[tuple[str, str]]

_PROBLEM_TYPES = {
    HTTPStatus.TOO_MANY_REQUESTS: "https://iana.org/assignments/http-problem-types#quota-exceeded",
    HTTPStatus.SERVICE_UNAVAILABLE: "https://iana.org/assignments/http-problem-types#temporary-reduced-capacity",
}


@dataclass(frozen=True, slots=True)
class Rejection:
    """The response to a request that does not reach the application."""

    status: HTTPStatus
    headers: Headers
    body: bytes


def _problem(status: HTTPStatus, detail: str, headers: dict[str, str], **members: str) -> Rejection:
    kind = _PROBLEM_TYPES.get(status, "about:blank")
    document = {"type": kind, "title": status.phrase, "status": status.value, "detail": detail, **members}
    body = json.dumps(document).encode()
    headers = {**headers, "Content-Type": "application/problem+json", "Content-Length": str(len(body))}
    return Rejection(status, list(headers.items()), body)


def _found_key(key: object) -> str | None:
    """A visitor can cause a wrong text, and gets 400 for it. A key of another type is the application's mistake."""
    if key is None or isinstance(key, str):
        return key
    raise InvalidCall(f"the function 'key' must return a str or None, and not {type(key).__name__}", "invalid-key")


def _rejection(outcome: Decision | InvalidCall | Unavailable, fail_open: bool) -> Rejection | None:
    """None lets the request pass. Visitors never see the errors' own texts, which name nodes and rules."""
    match outcome:
        case Decision(allowed=True):
            return None
        case Decision():
            limit = present(refusedBy=outcome.refused_by, per=outcome.per)
            return _problem(HTTPStatus.TOO_MANY_REQUESTS, "the request is over the limit", outcome.headers, **limit)
        case InvalidCall(code="invalid-key"):  # A visitor can cause this, so it must not open the limit.
            return _problem(HTTPStatus.BAD_REQUEST, "the request's key is empty, too long or not valid text", {})
        case InvalidCall():
            raise outcome
        case Unavailable():
            log.warning("a request %s: %s", "passes without a verdict" if fail_open else "gets 503", outcome)
            if fail_open:
                return None
            return _problem(HTTPStatus.SERVICE_UNAVAILABLE, "the limit cannot be checked now", {"Retry-After": "1"})


@dataclass(eq=False)
class WSGIMiddleware:
    """Limits a WSGI application, such as Flask's or Django's.

    `key` finds a request's key; with None, the request is not limited. `cost` and `plan` may be functions too. With
    `fail_open`, requests pass while the cluster is unavailable; otherwise they get 503. `wait`, `priority` and
    `timeout` are those of `acquire`. The application finds the decision in `environ["millrace.decision"]`.
    """

    app: WSGIApplication
    client: Client
    _: KW_ONLY
    rule: str
    key: Callable[[WSGIEnvironment], str | None]
    cost: int | Callable[[WSGIEnvironment], int] = 1
    plan: str | Callable[[WSGIEnvironment], str | None] | None = None
    wait: float | None = None
    priority: Priority | None = None
    fail_open: bool = False
    timeout: float | None = None

    def __post_init__(self) -> None:
        if isinstance(self.client, AsyncClient):  # Nobody would await its calls, so every request would pass.
            raise InvalidCall("WSGIMiddleware needs a Client, and not an AsyncClient")

    def __call__(self, environ: WSGIEnvironment, start_response: StartResponse) -> Iterable[bytes]:
        if (key := _found_key(self.key(environ))) is None:
            return self.app(environ, start_response)
        cost = self.cost(environ) if callable(self.cost) else self.cost
        plan = self.plan(environ) if callable(self.plan) else self.plan
        outcome: Decision | InvalidCall | Unavailable
        try:
            outcome = self.client.acquire(
                self.rule, key, cost, plan=plan, wait=self.wait, priority=self.priority, timeout=self.timeout
            )
        except (InvalidCall, Unavailable) as error:
            outcome = error
        if rejection := _rejection(outcome, self.fail_open):
            start_response(f"{rejection.status.value} {rejection.status.phrase}", rejection.headers)
            return [rejection.body]
        if not isinstance(outcome, Decision):
            return self.app(environ, start_response)
        environ["millrace.decision"] = outcome
        fields = outcome.headers.items()

        def start_with_fields(status: str, headers: Headers, exc_info: Any = None, /) -> Callable[[bytes], object]:
            return start_response(status, [*headers, *fields], exc_info)

        return self.app(environ, start_with_fields)


@dataclass(eq=False)
class ASGIMiddleware:
    """Limits the HTTP requests of an ASGI application, such as FastAPI's or Starlette's. WebSockets are not limited.

    The arguments are those of `WSGIMiddleware`. Its functions get the request's scope, and may be async. The
    application finds the decision in `scope["millrace.decision"]`.
    """

    app: Callable[[Scope, Receive, Send], Awaitable[None]]
    client: AsyncClient
    _: KW_ONLY
    rule: str
    key: FromScope[str | None]
    cost: int | FromScope[int] = 1
    plan: str | FromScope[str | None] | None = None
    wait: float | None = None
    priority: Priority | None = None
    fail_open: bool = False
    timeout: float | None = None

    def __post_init__(self) -> None:
        if isinstance(self.client, Client):
            raise InvalidCall("ASGIMiddleware needs an AsyncClient, and not a Client")

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        if scope["type"] != "http" or (key := _found_key(await _resolve(self.key, scope))) is None:
            return await self.app(scope, receive, send)
        cost, plan = await _resolve(self.cost, scope), await _resolve(self.plan, scope)
        outcome: Decision | InvalidCall | Unavailable
        try:
            outcome = await self.client.acquire(
                self.rule, key, cost, plan=plan, wait=self.wait, priority=self.priority, timeout=self.timeout
            )
        except (InvalidCall, Unavailable) as error:
            outcome = error
        if rejection := _rejection(outcome, self.fail_open):
            headers = _encoded(rejection.headers)
            await send({"type": "http.response.start", "status": rejection.status.value, "headers": headers})
            return await send({"type": "http.response.body", "body": rejection.body})
        if not isinstance(outcome, Decision):
            return await self.app(scope, receive, send)
        scope["millrace.decision"] = outcome
        fields = _encoded(outcome.headers.items())

        async def send_with_fields(message: Message) -> None:
            if message["type"] == "http.response.start":
                message = {**message, "headers": [*message.get("headers", ()), *fields]}
            await send(message)

        return await self.app(scope, receive, send_with_fields)


async def _resolve(setting: object, scope: Scope) -> Any:
    value = setting(scope) if callable(setting) else setting
    return await value if inspect.isawaitable(value) else value


def _encoded(headers: Iterable[tuple[str, str]]) -> list[tuple[bytes, bytes]]:
    return [(name.lower().encode("latin-1"), value.encode("latin-1")) for name, value in headers]
