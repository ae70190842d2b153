"""How far the work of a reservation has come."""

from collections.abc import Callable, Sequence

from ._errors import InvalidCall, Unavailable
from ._steps import Sleep, Steps, now

REPORT_SECONDS = 5


class Progress:
    """A number for each permit. One thread may note them while another reports them."""

    def __init__(self, reserved: Sequence[int], ttl: float, ends_at: float) -> None:
        self.used = len(reserved) * [0]
        self._reserved = reserved
        self._interval = min(REPORT_SECONDS, ttl / 3)
        self._ends_at = ends_at

    def report(self, send: Callable[[list[int]], Steps[object]]) -> Steps[None]:
        """Goes on until the reservation has ended, or the driver stops it."""
        heard = len(self._reserved) * [0]
        while now() < self._ends_at:
            yield Sleep(self._interval)
            # The cluster keeps the highest numbers.
            if (used := list(map(max, heard, map(min, self.used, self._reserved)))) != heard:
                try:
                    yield from send(used)
                    heard = used
                except Unavailable:
                    pass
                except InvalidCall:  # The commit will meet the same problem, and has a caller to tell.
                    return
