"""The entries of the backlog, and the order in which they get their turns."""

from collections import deque
from collections.abc import Callable
from concurrent.futures import Future
from contextlib import suppress
from dataclasses import dataclass
from enum import Enum, auto
from typing import Any, TypeAlias

from ._steps import Steps, T

Task: TypeAlias = Callable[[float], Steps[T]]
"""Gets a timeout. It is called again if it raises `Unavailable`."""


class Stake(Enum):
    """What depends on an entry. Each kind has room of its own, and goes before the kinds below it."""

    BILL = auto()
    REFUSAL = auto()
    """It undoes a refusal, since a copy of the call may be under way. Any visitor can cause a flood of these."""
    PRECAUTION = auto()
    """It probably changes no bill. So closing does not wait for it, and its failure is not reported."""


@dataclass(eq=False, slots=True)
class Entry:
    name: str
    task: Task[Any]
    ends_at: float
    result: Future[Any]
    stake: Stake


class Line:
    """Entries that wait. It has no lock, since the garbage collector may add one in any thread, at any moment."""

    def __init__(self) -> None:
        self._queues: dict[Stake, deque[Entry]] = {stake: deque() for stake in Stake}

    def __bool__(self) -> bool:
        return any(self._queues.values())

    def add(self, entry: Entry) -> None:
        self._queues[entry.stake].append(entry)

    def take(self, most: int) -> list[Entry]:
        """The oldest entries of the first kind that has any."""
        taken: list[Entry] = []
        for queue in self._queues.values():
            with suppress(IndexError):
                while len(taken) < most:
                    taken.append(queue.popleft())
            if taken:
                break
        return taken
