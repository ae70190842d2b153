"""What the logic asks of a driver.

Each call is written once, as a generator that yields these steps and does no I/O. `_blocking_driver` performs the steps
with threads, and `_asyncio_driver` with tasks.
"""

import os
import random
import time
from collections.abc import Callable, Generator
from dataclasses import dataclass, field
from typing import Any, TypeAlias, TypeVar

from ._exchange import Answer, Call, Node
from ._http import Endpoint, Response
from ._kinds import Subject
from ._released import Released

T = TypeVar("T")

TIMEOUT_SLICES = 8


@dataclass(slots=True)
class Send:
    """Sends one request. The driver answers with None once `read` has had the response, or with an `OSError`."""

    endpoint: Endpoint
    request: bytes = field(repr=False)  # It has the token.
    timeout: float
    slices: int
    """The timeout passes in this many slices, and the driver looks for the response in each.

    So a caller that is busy loses one slice, however long it is busy, and does not mistake that for a silent node.
    """
    read: Callable[[Response], bool]
    """Returns whether the node works. If not, the next request gets a new connection, which may reach another node."""


@dataclass(slots=True, eq=False)
class Attempt:
    """Sends a call once, together with others if there are any. The driver answers with the `Outcome`."""

    call: Call
    nodes: list[Node]
    """It goes to one of these."""
    fields: str = field(repr=False)  # They have the token.
    wait: float
    timeout: float
    """It begins when the request leaves."""
    slices: int
    entry: str
    """The call as an item of a batch."""
    released: Released
    """A batch takes these along."""
    node: Node | None = None
    """None until the request leaves."""


Outcome: TypeAlias = Answer | OSError | None
"""None means that nothing has counted, and that the call needs a request of its own."""


@dataclass(frozen=True, slots=True)
class TakePlace:
    """Takes a place among the calls in flight. The driver answers with a `GiveBack`, or with None if none is free."""

    joins: bool
    backs_off: Subject | None = None
    """With this, it is one of the places of that overloaded rule."""


@dataclass(slots=True)
class AwaitPlace:
    """Waits for a place among the calls in flight. The driver answers with a `GiveBack`, or with None if none came."""

    timeout: float
    goes_first: bool
    subject: Subject | None
    place: TakePlace
    waits_on: Callable[[], bool]
    """Asked whenever the timeout has passed. If it is true, the call keeps its position for that long again."""


GiveBack: TypeAlias = Callable[[], None]


@dataclass(frozen=True, slots=True)
class Sleep:
    seconds: float


@dataclass(frozen=True, slots=True)
class Spawn:
    """Performs other steps in the background, until they end or the client is closed."""

    steps: "Steps[object]"


@dataclass(slots=True)
class IfInterrupted:
    """Asks for an action in case an exception keeps the result from the application. It must not block."""

    action: Callable[[], None]


Steps: TypeAlias = Generator[Attempt | Send | TakePlace | AwaitPlace | Sleep | Spawn | IfInterrupted, Any, T]

chance = random.Random()
"""The application may seed the shared generator."""
if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=chance.seed)

_BOOT_CLOCK: int | None = getattr(time, "CLOCK_BOOTTIME", None)


def now() -> float:
    """Seconds on a steady clock. On Linux, it also runs while the machine sleeps, as a lease does."""
    return time.monotonic() if _BOOT_CLOCK is None else time.clock_gettime(_BOOT_CLOCK)
