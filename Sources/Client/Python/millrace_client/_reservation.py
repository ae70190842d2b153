"""When a reservation ends, and with which numbers."""

import threading
import weakref
from collections.abc import Callable, Mapping, Sequence
from decimal import Decimal
from functools import partial
from typing import Any, Literal, TypeAlias

from ._answers import Decision, Refused, Settlement, reason_for
from ._backlog import Backlog
from ._booking import Booking, Ended, above, listed
from ._encoding import checked_count
from ._entries import Task
from ._errors import InvalidCall, MillraceError, Unavailable, log
from ._progress import Progress
from ._renewer import LONGEST_SECONDS, Renewer
from ._steps import Steps, T, now

MAXIMUM_COUNT = 2**63 - 1
"""A node reads no greater number."""

Stop: TypeAlias = Callable[[], object]
Start: TypeAlias = Callable[[Steps[None]], Stop]
"""Performs steps in the background until they are stopped. Any thread may call it, and its result."""


class Hold:
    """What the application has done with a reservation.

    It is a stream from its first `progress` on, or from its start if the application says so.

    The client ends it by itself if the application drops it, and commits a stream when it closes. After that,
    `progress` raises, so that the stream stops. A later commit charges what is not paid yet.
    """

    def __init__(
        self, booking: Booking, backlog: Backlog, renewer: Renewer | None, timeout: float, *, is_stream: bool
    ) -> None:
        """Without a `renewer`, the reservation lasts for its `ttl`."""
        self.booking = booking
        self.start: Start | None = None
        """The client sets this."""
        self._reports: Stop | None = None
        self._backlog = backlog
        self._renewer = renewer
        self._timeout = timeout
        self._expires_at = now() + (LONGEST_SECONDS if renewer else booking.ttl)
        self._progress = self._new_progress() if is_stream else None
        # This is set before the first attempt, which may take effect without an answer.
        self._end: list[int] | Literal["cancelled"] | None = None
        self._commit: Task[list[Settlement]] | None = None
        self._unconfirmed: tuple[str, Task[object]] | None = None
        """The entry for the backlog, while the first commit or cancel is under way."""
        self._paid: list[int] | None = None
        """What the cluster has been told to bill."""
        self._paying = threading.Lock()
        self._is_interrupted = False
        self._had_wrong_commit = False
        if booking.decision:
            backlog.watch(self)
            if renewer and not booking.ended:
                renewer.add(booking)

    def require(self) -> None:
        if not (decision := self.booking.decision):
            raise Refused(f"the reservation was refused: {reason_for(decision)}", decision)

    def progress(self, used: int | Sequence[int]) -> None:
        """Notes how many tokens the work has used so far, in total. It sends nothing, so call it for every chunk.

        The last number is committed when the block is left, and a rise is reported about every five seconds. For
        several permits, `used` is a list, as in `commit`. A reservation with `on_expiry="all"` has no progress.

        Once the client's closing has committed the stream, it raises `InvalidCall` with the code "client-closed". So
        call it before you send the chunk.
        """
        self.require()
        if not self.booking.bills_progress:
            raise InvalidCall("to note progress, reserve without on_expiry='all'", "no-progress")
        counts = self._counts("used", used)
        if self._end is not None:
            raise self._over()
        if self._is_interrupted:
            raise InvalidCall("the client was closed, and has committed this stream: stop the work", "client-closed")
        progress = self._progress or self._new_progress()
        progress.used, self._progress = counts, progress
        if self._reports is None and self.start and not self.booking.ended:
            self._reports = self.start(progress.report(self.booking.report))

    def commit(
        self, actual: int | Sequence[int], labels: Mapping[str, str] | None = None
    ) -> Steps[Settlement | list[Settlement]]:
        """Counts `actual` tokens. Unused tokens go back, and tokens above the reservation are charged.

        For several permits, `actual` is a list in their order, which gets a list of results. One number counts for
        each of them, and needs permits that have reserved the same cost.

        `labels` replace the reservation's of the same name, for the whole job. If they are wrong, or too many together
        with those, it raises `InvalidCall`, and the reservation stays open. Commit again then. Otherwise `actual` is
        billed without these labels when the block is left, or when you drop the reservation. If only the node finds
        them too many, the tokens are committed without them, and the error has the code "labels-refused". In a repeat
        of a commit, the first one's labels count. A fraction in `actual` is such an error too, and its whole tokens are
        billed in the same way.

        After `Unavailable`, the commit goes on in the background, and it is safe to commit again with the same
        `actual`. A commit after the reservation's expiry counts too. With `on_expiry="all"`, it must come within an
        hour, or it raises `InvalidCall`. Raises `Refused` if no rule has a quota, and a key cannot owe the tokens to be
        charged: the commit has happened then, but without them.

        If another holder of the idempotency key has committed another number, it raises `InvalidCall` and changes
        nothing. If that one has cancelled, this commit still counts.
        """
        self.require()
        costs = self._costs(actual)
        if self._end not in (None, costs):
            raise self._over()
        if self._end is None:
            self._relabel(labels, costs)
        pay = partial(self._pay, costs)
        each = yield from self._finish(costs, pay, pay)
        if _is_list(actual):
            return each
        return Settlement(
            committed=max(one.committed for one in each),
            returned=max(one.returned for one in each),
            charged=max(one.charged for one in each),
            after_final_bill=each[0].after_final_bill,
        )

    def cancel(self) -> Steps[None]:
        """Gives all tokens back. It does nothing if none are held, or once `commit` was called, even in vain."""
        booking = self.booking
        if self._paid is not None or isinstance(self._end, list):
            self._end = self._end or "cancelled"
        elif booking.decision and not (booking.ended or booking.is_withdrawn or self._had_wrong_commit):
            yield from self._finish("cancelled", booking.cancel, booking.cancel_or_undo)

    def leave(self, *, has_failed: bool) -> Steps[None]:
        """Ends the reservation if nobody has. A failure to do so does not hide the work's own error."""
        if self._end is not None or self.booking.is_withdrawn:
            self._fall_silent()
            return
        try:
            yield from self.cancel() if self._progress is None else self.commit(self._progress.used)
        except Unavailable:  # It goes on in the background.
            if not has_failed and self._progress is None:
                raise
        except MillraceError as error:
            if not has_failed:
                raise
            step = "cancelled" if self._progress is None else "committed"
            log.warning("the reservation %s was not %s, so the bill may differ: %s", self.booking.id, step, error)

    def interrupt(self) -> None:
        """The process may end soon after the client has closed, so the backlog gets all that is to be billed."""
        self._is_interrupted = True
        self._hand_over()
        self._pay_progress()

    def _pay_progress(self) -> None:
        if self._progress and self._end is None and not self.booking.is_withdrawn:
            self._fall_silent()
            used = self._progress.used
            if self._paid is None or any(above(used, self._paid)):
                with self._paying:
                    task, self._paid = self._payment(used), self._paid_after(used)
                self._backlog.add(self._name_of(used), task)

    def drop(self) -> None:
        """Ends a reservation that the application has let go of, or has never got."""
        if self._unconfirmed or not self._backlog.is_watching(self):
            return
        self._backlog.forget(self)
        self._fall_silent()
        if self._progress and any(self._progress.used):
            self._pay_progress()
        elif self._holds_tokens():
            # The garbage collector may yet run a generator's `finally`, which may commit.
            self._paid = len(self.booking.reserved) * [0]
            self._backlog.add(f"the undo of the reservation {self.booking.id}", self.booking.undo)

    def _costs(self, actual: Any) -> list[int]:
        due = self._counts("actual", [_whole(count) for count in actual] if _is_list(actual) else _whole(actual))
        try:
            return self._counts("actual", actual)
        except InvalidCall:
            if not isinstance(self._end, list):
                self._owe(due)
            raise

    def _relabel(self, labels: Mapping[str, str] | None, costs: list[int]) -> None:
        try:
            self.booking.relabel(labels)
        except InvalidCall:
            self._owe(costs)
            raise

    def _owe(self, costs: list[int]) -> None:
        """The work is done even if its commit is wrong. As progress, its tokens are billed however it ends."""
        progress = self._progress or Progress(self.booking.reserved, self.booking.ttl, self._expires_at)
        progress.used, self._progress, self._had_wrong_commit = costs, progress, True

    def _new_progress(self) -> Progress:
        # The node does not say how much was committed, so the rest could not be charged.
        if self.booking.ended == "committed":
            raise InvalidCall(
                "a reservation with this idempotency key was committed already, so further progress cannot be billed: "
                "skip the work, or reserve with another idempotency key to bill it again",
                "already-committed",
            )
        return Progress(self.booking.reserved, self.booking.ttl, self._expires_at)

    def _fall_silent(self) -> None:
        """Stops the renewals, and the reports of progress."""
        if self._renewer:
            self._renewer.discard(self.booking)
        if self._reports:
            self._reports()

    def _holds_tokens(self) -> bool:
        is_over = self._end or self._paid or self.booking.ended or self.booking.is_withdrawn
        return not is_over and now() < self._expires_at

    def _counts(self, name: str, counts: Any) -> list[int]:
        """One for each permit."""
        reserved = self.booking.reserved
        if _is_list(counts):
            if len(counts) == len(reserved):
                return [_checked(name, count) for count in counts]
            problem = f"'{name}' must have one number for each permit: {len(reserved)}, and not {len(counts)}"
        else:
            if (count := _checked(name, counts)) == 0 or len(set(reserved)) == 1:
                return len(reserved) * [count]
            problem = (
                f"'{name}' is one number, and would count for each of the permits, which have reserved "
                f"{listed(reserved)}: pass a list with a number for each permit"
            )
        raise InvalidCall(problem, "actual-of-wrong-length")

    def _over(self) -> InvalidCall:
        how = "cancelled" if self._end == "cancelled" else f"committed with {listed(self._end or [])} tokens"
        return InvalidCall(f"the reservation was {how} already; charge further tokens")

    def _pay(self, costs: list[int], timeout: float) -> Steps[list[Settlement]]:
        """The application's commit, and each of its repeats."""
        with self._paying:  # Another thread may be closing the client.
            if self._commit is None:
                self._commit, self._paid = self._payment(costs), self._paid_after(costs)
        return self._commit(timeout)

    def _payment(self, costs: list[int]) -> Task[list[Settlement]]:
        """The task that brings the bill up to these numbers."""
        paid = self._paid
        return partial(self.booking.commit, costs) if paid is None else partial(self.booking.charge_beyond, paid, costs)

    def _paid_after(self, costs: list[int]) -> list[int]:
        return list(map(max, costs, self._paid or costs))

    def _finish(self, end: list[int] | Literal["cancelled"], task: Task[T], later: Task[object]) -> Steps[T]:
        """If the task gets no answer or is interrupted, the backlog takes over with `later`."""
        try:
            if self._end is None:
                self._end, self._unconfirmed = end, (self._name_of(end), later)
            self._fall_silent()
            result = yield from task(self._timeout)
            self._unconfirmed = None
            return result
        except Unavailable:
            self._hand_over()  # Also here, since an exception can interrupt the `finally`.
            raise
        except MillraceError:
            self._unconfirmed = None
            raise
        finally:
            self._hand_over()
            if self._end is not None:
                self._backlog.forget(self)

    def _hand_over(self) -> None:
        if entry := self._unconfirmed:
            self._backlog.add(*entry)
            self._unconfirmed = None

    def _name_of(self, end: list[int] | Literal["cancelled"]) -> str:
        step = "cancel" if end == "cancelled" else f"commit of {listed(end)} tokens"
        return f"the {step} of the reservation {self.booking.id}"


def _checked(name: str, count: object) -> int:
    if (whole := checked_count(name, count)) > MAXIMUM_COUNT:
        raise InvalidCall(f"'{name}' is too large: use an int below 2**63")
    return whole


def _whole(count: object) -> object:
    return int(count) if isinstance(count, float | Decimal) and 0 < float(count) < MAXIMUM_COUNT else count


def _is_list(counts: object) -> bool:
    return isinstance(counts, Sequence) and not isinstance(counts, str | bytes)


class BaseReservation:
    """What the blocking and the async reservation share."""

    def __init__(self, hold: Hold, start: Start) -> None:
        self._hold, hold.start = hold, start
        self.decision: Decision = hold.booking.decision
        self.allowed: bool = hold.booking.decision.allowed
        self.id: str | None = hold.booking.id
        self.ended: Ended | None = hold.booking.ended
        """How it had ended, if the idempotency key repeats an earlier reservation. Then it holds no tokens."""
        weakref.finalize(self, hold.drop).atexit = False  # The backlog does that, before it waits.

    def progress(self, used: int | Sequence[int]) -> None:
        self._hold.progress(used)

    progress.__doc__ = Hold.progress.__doc__

    def __bool__(self) -> bool:
        return self.allowed
