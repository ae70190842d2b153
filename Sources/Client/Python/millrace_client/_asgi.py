"""The middleware for ASGI."""

import asyncio
from collections.abc import Awaitable, Callable, Iterable, MutableMapping, Sequence
from contextlib import closing
from dataclasses import KW_ONLY, dataclass
from http import HTTPStatus
from typing import Any, TypeAlias

from ._admission import Admission, undo_all, undoing_on_error
from ._asyncio import AsyncClient
from ._blocking import Client
from ._calls import Permit, Priority
from ._errors import InvalidCall, log
from ._gate import Exempt, Gate, Labels
from ._hang_up import Listener, Message, Receive
from ._responses import Rejection, problem, with_limit
from ._steps import T

Scope: TypeAlias = MutableMapping[str, Any]
Send: TypeAlias = Callable[[Message], Awaitable[None]]
FromScope: TypeAlias = Callable[[Scope], T | Awaitable[T]]

GAVE_UP = problem(HTTPStatus.TOO_MANY_REQUESTS, "the request gave up its turn", {})
"""Nobody reads this, but middleware further out may insist on a response."""

HANDSHAKE_STATUSES = {"websocket.accept": 101, "websocket.close": 403}


@dataclass(eq=False)
class ASGIMiddleware(Gate):
    """Limits the HTTP requests and WebSocket handshakes of an ASGI application, such as FastAPI's or Starlette's.

    The arguments are those of `WSGIMiddleware`. Its functions get the request's scope, and may be async. The
    application finds the decision in `scope["millrace.decision"]`. With `wait`, a visitor who hangs up gives up the
    turn. For `count_if`, a request that is cancelled before the first chunk of its response has the status 504.

    When the server shuts down, the middleware closes its client, so that open streams are billed and pending undos
    reach the cluster. It does so even if the application rejects the lifespan, as Django does.
    """

    app: Callable[[Scope, Receive, Send], Awaitable[None]]
    client: AsyncClient
    _: KW_ONLY
    rule: str | None = None
    key: FromScope[str | Exempt | None] | None = None
    permits: FromScope[Sequence[Permit] | Exempt] | None = None
    proxies: int | None = None
    cost: int | FromScope[int] = 1
    plan: str | FromScope[str | None] | None = None
    wait: float | None = None
    priority: Priority | None = None
    fail_open: bool = False
    timeout: float | None = None
    count_if: Callable[[int], bool | Awaitable[bool]] | None = None
    labels: Labels | FromScope[Labels] = None

    def __post_init__(self) -> None:
        self._mistake: InvalidCall | None = None
        try:
            if isinstance(self.client, Client):
                raise InvalidCall("ASGIMiddleware needs an AsyncClient, and not a Client")
            self._set_up()
            self._stacking.expects_others = _has_mounts(self.app)
        except InvalidCall as mistake:
            # Starlette makes its middleware inside the server's first call. uvicorn would take an exception there for
            # an application without a lifespan, and start all the same. So the startup must report the mistake.
            if not _is_in_event_loop():
                raise
            self._mistake = mistake

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        if self._mistake:
            if scope["type"] == "lifespan":
                await receive()
                await send({"type": "lifespan.startup.failed", "message": str(self._mistake)})
            raise self._mistake.with_traceback(None)
        if scope["type"] == "lifespan":
            return await self._live(scope, receive, send)
        with closing(Listener(receive)) as listener:
            with undoing_on_error(scope):
                if not (permits := await self._permits_for(scope)):
                    outcome = None
                elif self.wait:
                    outcome = await listener.unless_gone(self._ask(permits, scope), GAVE_UP)
                    receive = listener.receive
                else:  # The call finishes even if the visitor has left, so that what is counted is also served.
                    outcome = await self._ask(permits, scope)
            if isinstance(outcome, Rejection):
                undo_all(scope)
                return await _reject(outcome, scope, send)
            return await (self._serve(outcome, scope, receive, send) if outcome else self.app(scope, receive, send))

    async def _live(self, scope: Scope, receive: Receive, send: Send) -> None:
        """If the application takes no part in the lifespan, as Django does, this answers in its place."""
        takes_part = False

        async def receive_noting() -> Message:
            nonlocal takes_part
            takes_part = True
            return await receive()

        async def send_when_closed(message: Message) -> None:
            nonlocal takes_part
            takes_part = True
            if message["type"].startswith("lifespan.shutdown."):  # After this, uvicorn exits without `atexit`.
                await self.client.aclose()
            await send(message)

        try:
            await self.app(scope, receive_noting, send_when_closed)
        except Exception as error:
            if takes_part:
                raise
            log.info("the application has rejected the lifespan, so the middleware answers it: %r", error)
        if not takes_part:
            for event in ("lifespan.startup", "lifespan.shutdown"):
                await receive()
                await send_when_closed({"type": f"{event}.complete"})

    async def _serve(self, admission: Admission, scope: Scope, receive: Receive, send: Send) -> None:
        has_status = has_begun = False

        async def send_with_fields(message: Message) -> None:
            nonlocal has_status, has_begun
            has_begun = has_begun or not message["type"].endswith(".start")
            if not has_status and (status := message.get("status") or HANDSHAKE_STATUSES.get(message["type"])):
                has_status = True
                await admission.judge(status)
                own = [(name.decode("latin-1"), value.decode("latin-1")) for name, value in message.get("headers", ())]
                message = {**message, "headers": _encoded(with_limit(own, admission.decision, status == 429))}
            await send(message)

        try:
            await self.app(scope, receive, send_with_fields)
        except BaseException as error:
            if not (has_begun and has_status):
                await admission.judge(504 if isinstance(error, asyncio.CancelledError) else 500)
            raise
        finally:
            admission.close()


async def _reject(rejection: Rejection, scope: Scope, send: Send) -> None:
    kind = "websocket.http.response" if scope["type"] == "websocket" else "http.response"
    if scope["type"] == "websocket" and kind not in (scope.get("extensions") or ()):
        return await send({"type": "websocket.close"})  # This server can only answer 403.
    await send({"type": f"{kind}.start", "status": rejection.status.value, "headers": _encoded(rejection.headers)})
    return await send({"type": f"{kind}.body", "body": rejection.body})


def _encoded(headers: Iterable[tuple[str, str]]) -> list[tuple[bytes, bytes]]:
    return [(name.lower().encode("latin-1"), value.encode("latin-1")) for name, value in headers]


def _has_mounts(app: object) -> bool:
    """Starlette makes the middleware of a mounted application only when its first request arrives."""
    while not hasattr(app, "routes") and hasattr(app, "app"):
        app = app.app
    return any(hasattr(getattr(route, "app", None), "routes") for route in getattr(app, "routes", ()))


def _is_in_event_loop() -> bool:
    try:
        asyncio.get_running_loop()
    except RuntimeError:
        return False
    return True
