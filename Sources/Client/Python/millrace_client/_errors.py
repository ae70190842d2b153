"""The exceptions. All of them can be pickled, so they survive a task queue or a process pool."""

import logging
from datetime import datetime
from functools import lru_cache

log = logging.getLogger("millrace_client")
"""Gets the failures that no exception can report."""


@lru_cache(maxsize=256)
def warn_once(message: str) -> None:
    """For a likely mistake in the program, which every call would report again."""
    log.warning("%s", message)


class MillraceError(Exception):
    """The base of this package's exceptions."""

    def __str__(self) -> str:
        return str(self.args[0]) if self.args else ""


class Unavailable(MillraceError):
    """No node gave a verdict in time.

    A reservation is undone in the background, and so is an acquire that is under a meter or has an idempotency key. A
    charge or a commit goes on in the background. Any other call may have counted. Repeat the call later with this
    `idempotency_key`, and it counts once. A plain acquire has None there.
    """

    def __init__(self, message: str, idempotency_key: str | None = None) -> None:
        super().__init__(message)
        self.idempotency_key = idempotency_key


class Overloaded(Unavailable):
    """There are more calls than the cluster answers, so do not let the work pass as you might in an outage.

    Unless it is a `ClusterOverloaded`, the call got no place in this process in time, and was not sent.
    """


class ClusterOverloaded(Overloaded):
    """The nodes refuse calls of this rule, since they get more than they can decide. Such a refusal counts nothing."""


class ClusterFull(Unavailable):
    """The cluster has no room to record the call, and so has not counted it. An operator must make room.

    `code` is "journal-full" for the journal's outbox, or "ids-full" for the table of idempotency keys.
    """

    def __init__(self, message: str, code: str, idempotency_key: str | None = None) -> None:
        super().__init__(message, idempotency_key)
        self.args = (message, code)
        self.code = code


class InvalidCall(MillraceError):
    """The call is wrong, and a repeat would not help.

    `code` names the problem, such as "unknown-rule". `status` is the HTTP status, or None if no node was asked. With
    the code "no-open-reservation", `reason` is "settled" or "expired", if the cluster still knows.
    """

    def __init__(
        self, message: str, code: str = "invalid-argument", status: int | None = None, reason: str | None = None
    ) -> None:
        super().__init__(message)
        self.code = code
        self.status = status
        self.reason = reason


class SlotLost(MillraceError):
    """A slot's lease ended before its `with` block did. Another caller may have had the slot meanwhile."""


class UsageMissing(MillraceError):
    """An export cannot be complete. With `partial=True`, it gives the rows that there are.

    Windows that ended up to `until` may be missing.
    """

    def __init__(self, message: str, until: datetime) -> None:
        super().__init__(message, until)
        self.until = until


class NoticesMissed(MillraceError):
    """The cluster has dropped notices that the reader had not read.

    `keys(rule, above=80)` finds the keys that are at a share of their quota now.
    """
