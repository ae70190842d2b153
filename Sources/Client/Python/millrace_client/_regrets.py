"""Takes a call back if an exception keeps its result from the application."""

from collections.abc import Callable

from ._errors import MillraceError


class Regrets(list[Callable[[], None]]):
    """What a call's steps have asked for with `IfInterrupted`.

    A timeout of gevent, or a signal's handler, can raise at any line, also after the last step. So the method that the
    application has called makes this, and has nothing but `return` after the work in its `try`. The exit of a `with`
    block would be one more place for the exception.
    """

    __slots__ = ()

    def act_on(self, error: BaseException) -> None:
        if not isinstance(error, MillraceError):  # The steps have raised that themselves, and know what has counted.
            for action in self:
                action()
