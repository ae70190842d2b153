"""The middleware for WSGI."""

import inspect
from collections.abc import Callable, Coroutine, Iterable, Iterator, Sequence
from dataclasses import KW_ONLY, dataclass
from typing import Any
from wsgiref.types import StartResponse, WSGIApplication, WSGIEnvironment

from ._admission import Admission, undo_all, undoing_on_error
from ._asyncio import AsyncClient
from ._blocking import Client
from ._calls import Permit, Priority
from ._errors import InvalidCall
from ._gate import Exempt, Gate, Labels
from ._limit_lists import Headers
from ._responses import Rejection, with_limit
from ._steps import T


@dataclass(eq=False)
class WSGIMiddleware(Gate):
    """Limits a WSGI application, such as Flask's or Django's. Each request takes `cost` tokens under `rule`.

    Without `key`, it counts each visitor's address, and needs `proxies`: see `address_key`. A function `key` may find
    another key. If that returns None, the address counts, which needs `proxies` too. If it returns `EXEMPT`, the
    request is not limited. `cost`, `plan` and `labels` may be functions too. In place of `rule`, `key`, `cost` and
    `plan`, a function `permits` may return several `Permit`s, which are taken all or none.

    With `fail_open`, requests pass while the cluster is unavailable; otherwise they get 503. `wait`, `priority` and
    `timeout` are those of `acquire`, but with `fail_open` the default timeout is 2 seconds. The application finds the
    decision in `environ["millrace.decision"]`.

    `count_if` gets the response's status, or 500 if the application fails before the first chunk of its body. If it
    returns False, the call is undone. That works under any rule with a quota.
    """

    app: WSGIApplication
    client: Client
    _: KW_ONLY
    rule: str | None = None
    key: Callable[[WSGIEnvironment], str | Exempt | None] | None = None
    permits: Callable[[WSGIEnvironment], Sequence[Permit] | Exempt] | None = None
    proxies: int | None = None
    cost: int | Callable[[WSGIEnvironment], int] = 1
    plan: str | Callable[[WSGIEnvironment], str | None] | None = None
    wait: float | None = None
    priority: Priority | None = None
    fail_open: bool = False
    timeout: float | None = None
    count_if: Callable[[int], bool] | None = None
    labels: Labels | Callable[[WSGIEnvironment], Labels] = None

    def __post_init__(self) -> None:
        if isinstance(self.client, AsyncClient):
            raise InvalidCall("WSGIMiddleware needs a Client, and not an AsyncClient")
        for name in ("key", "permits", "cost", "plan", "labels", "count_if"):
            if _is_async(getattr(self, name)):
                raise InvalidCall(f"'{name}' is async, and WSGIMiddleware cannot await it: use a plain function")
        self._set_up()

    def __call__(self, environ: WSGIEnvironment, start_response: StartResponse) -> Iterable[bytes]:
        with undoing_on_error(environ):
            permits = _run(self._permits_for(environ))
            outcome = _run(self._ask(permits, environ)) if permits else None
        if isinstance(outcome, Rejection):
            undo_all(environ)
            start_response(f"{outcome.status.value} {outcome.status.phrase}", outcome.headers)
            return [outcome.body]
        return self._serve(outcome, environ, start_response) if outcome else self.app(environ, start_response)

    def _serve(self, admission: Admission, environ: WSGIEnvironment, start_response: StartResponse) -> Iterable[bytes]:
        def judge(status: int) -> None:
            admission.close()
            _run(admission.judge(status))

        def start_with_fields(status: str, headers: Headers, exc_info: Any = None, /) -> Callable[[bytes], object]:
            write = start_response(status, with_limit(headers, admission.decision, status.startswith("429")), exc_info)
            judge(int(status[:3]))
            return write

        try:
            body = self.app(environ, start_with_fields)
        except BaseException:  # gevent's timeouts and gunicorn's are no `Exception`.
            judge(500)
            raise
        return WatchedBody(body, lambda: judge(500)) if self.count_if and not isinstance(body, list) else body


class WatchedBody:
    """A server sends the head with the first chunk. If the body fails before that, the visitor gets 500."""

    def __init__(self, body: Iterable[bytes], on_early_failure: Callable[[], None]) -> None:
        self._body = body
        self._on_early_failure = on_early_failure

    def __iter__(self) -> Iterator[bytes]:
        has_begun = False
        try:
            for chunk in self._body:
                has_begun = True
                yield chunk
        except BaseException:
            if not has_begun:
                self._on_early_failure()
            raise

    def close(self) -> None:
        if hasattr(self._body, "close"):
            self._body.close()


def _run(work: Coroutine[Any, Any, T]) -> T:
    """The gate is written once, as coroutines. With a blocking client and plain functions, they never suspend."""
    try:
        work.send(None)
    except StopIteration as end:
        result: T = end.value
        return result
    work.close()
    raise InvalidCall("a function has returned an awaitable, and WSGIMiddleware cannot await it")


def _is_async(setting: object) -> bool:
    return callable(setting) and any(map(inspect.iscoroutinefunction, (setting, type(setting).__call__)))
