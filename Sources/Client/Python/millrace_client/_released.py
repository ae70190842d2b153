"""The automatic ids that the nodes may forget, until a request takes them along."""

from collections import deque
from contextlib import suppress

from ._encoding import MAXIMUM_ID_BYTES

MAXIMUM_IDS = 50_000
"""Beyond these, the oldest are dropped. The nodes then remember them for an hour."""
LATE_SECONDS = 60
"""For so long, the id of a slow answer waits. A proxy may have sent a copy of its call, which must still meet it."""
MANY_LATE_IDS = 256
CROWDED_LATE_SECONDS = 5
"""If many such ids wait, slowness is the rule and hardly hides a copy. They would fill the nodes' table of ids."""
MAXIMUM_LATE_IDS = 250_000


class Released:
    """Threads and finalizers share this without a lock. A release that a node may have read is never repeated."""

    def __init__(self) -> None:
        self.ids: deque[str] = deque(maxlen=MAXIMUM_IDS)
        self.late: deque[tuple[float, str]] = deque(maxlen=MAXIMUM_LATE_IDS)
        """The ids of slow answers, each with the time at which the application has dropped its call."""

    def take(self, room: int) -> list[str]:
        """The oldest ids, as many as surely fit into so many bytes of JSON."""
        taken = []
        with suppress(IndexError):  # Another thread has taken the rest.
            for _ in range(min(len(self.ids), room // (MAXIMUM_ID_BYTES + len('"",')))):
                taken.append(self.ids.popleft())
        return taken

    def put_back(self, ids: list[str]) -> None:
        """For the ids of a request that no node has read."""
        self.ids.extendleft(reversed(ids))

    def ripen(self, now: float) -> None:
        """Releases the late ids that have waited long enough."""
        late = self.late
        with suppress(IndexError):  # None is left.
            while now - late[0][0] >= (CROWDED_LATE_SECONDS if len(late) > MANY_LATE_IDS else LATE_SECONDS):
                self.ids.append(late.popleft()[1])

    def oldest(self) -> str | None:
        try:
            return self.ids[0]
        except IndexError:
            return None
