"""The automatic ids that the nodes may forget, until a request takes them along."""

from collections import deque
from contextlib import suppress

MAXIMUM_IDS = 50_000
"""Beyond these, the oldest are dropped. The nodes then remember them for an hour."""


class Released:
    """Threads and finalizers share this without a lock. A release that a node may have read is never repeated."""

    def __init__(self) -> None:
        self.ids: deque[str] = deque(maxlen=MAXIMUM_IDS)

    def take(self, room: int) -> list[str]:
        """The oldest ids, as many as fit into so many bytes of JSON. They need no escaping."""
        taken = []
        with suppress(IndexError):  # None is left.
            while (room := room - len(oldest := self.ids.popleft()) - len('"",')) >= 0:
                taken.append(oldest)
            self.ids.appendleft(oldest)
        return taken

    def put_back(self, ids: list[str]) -> None:
        """For the ids of a request that no node has read."""
        self.ids.extendleft(reversed(ids))

    def oldest(self) -> str | None:
        try:
            return self.ids[0]
        except IndexError:
            return None
