"""The automatic ids that the nodes may forget, until a request takes them along."""

from collections import deque
from contextlib import suppress

from ._encoding import MAXIMUM_ID_BYTES

MAXIMUM_IDS = 50_000
"""Beyond these, the oldest are dropped. The nodes then remember them for an hour."""


class Released:
    """Threads and finalizers share this without a lock. An id is taken once, so a release is never repeated."""

    def __init__(self) -> None:
        self.ids: deque[str] = deque(maxlen=MAXIMUM_IDS)

    def take(self, room: int) -> list[str]:
        """The oldest ids, as many as surely fit into so many bytes of JSON."""
        taken = []
        with suppress(IndexError):  # Another thread has taken the rest.
            for _ in range(min(len(self.ids), room // (MAXIMUM_ID_BYTES + len('"",')))):
                taken.append(self.ids.popleft())
        return taken

    def oldest(self) -> str | None:
        try:
            return self.ids[0]
        except IndexError:
            return None
