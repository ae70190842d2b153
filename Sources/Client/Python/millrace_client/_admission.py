"""What the limiters have counted for a request. They find each other's admissions in its scope or environ."""

import inspect
from collections.abc import Callable, Iterator, MutableMapping, Sequence
from contextlib import contextmanager
from typing import Any, TypeAlias

from ._answers import Decision
from ._calls import Permit
from ._errors import warn_once

Request: TypeAlias = MutableMapping[str, Any]


class Admission:
    """The permits that one limiter has taken for a request."""

    def __init__(
        self, request: Request, permits: Sequence[Permit], decision: Decision, count_if: Callable[[int], object] | None
    ) -> None:
        self.permits = permits
        self.decision = decision
        self._count_if = count_if
        self._is_undone = False
        self._all = admissions_of(request)
        self._all.append(self)
        request["millrace.decision"] = decision

    async def judge(self, status: int) -> None:
        """Undoes the call unless a response with this status counts."""
        if not self._is_undone and not await counts(self._count_if, status):
            self.undo()

    def undo(self) -> None:
        """The visitor does not wait for this. A call that the nodes do not remember stays counted."""
        self.decision._undo_later()
        self._is_undone = True

    def close(self) -> None:
        """No further limiter will see the request. If it is dispatched again, it counts again."""
        if self in self._all:
            self._all.remove(self)


def admissions_of(request: Request) -> list[Admission]:
    """Those of the limiters that the request has passed so far."""
    admissions: list[Admission] = request.setdefault("millrace.admissions", [])
    return admissions


def undo_all(request: Request) -> None:
    """A request that one limiter stops is billed by none."""
    for admission in admissions_of(request):
        admission.undo()
    admissions_of(request).clear()


@contextmanager
def undoing_on_error(request: Request) -> Iterator[None]:
    try:
        yield
    except BaseException:
        undo_all(request)
        raise


async def counts(count_if: Callable[[int], object] | None, status: int) -> bool:
    """A mistake in `count_if`, such as a forgotten `return`, must not take every call off the bill."""
    if count_if is None:
        return True
    try:
        verdict = await resolve(count_if, status)
    except Exception as error:
        warn_once(f"'count_if' has raised {error!r}, so the request stays counted")
        return True
    if not isinstance(verdict, bool):
        warn_once(f"'count_if' has returned {type(verdict).__name__}, so the request stays counted: return a bool")
    return verdict is not False


async def resolve(setting: object, argument: object) -> Any:
    """A setting is a value, or a function that may be async."""
    value = setting(argument) if callable(setting) else setting
    return await value if inspect.isawaitable(value) else value
