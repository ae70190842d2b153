"""What the logic asks of a driver.

Each call is written once, as a generator that yields these steps and does no I/O. `_blocking_driver` performs the steps
with threads, and `_asyncio_driver` with tasks.
"""

import time
from collections.abc import Callable, Generator
from dataclasses import dataclass, field
from typing import Any, TypeAlias, TypeVar

from ._http import Endpoint

T = TypeVar("T")


@dataclass(slots=True)
class Send:
    """Sends one request. The driver answers with the `Response`, or with an `OSError`."""

    endpoint: Endpoint
    request: bytes = field(repr=False)  # It has the token.
    timeout: float
    slices: int
    """The timeout passes in this many slices, and the driver looks for the response in each.

    So a caller that is busy loses one slice, however long it is busy, and does not mistake that for a silent node.
    """


@dataclass(slots=True)
class TakePlace:
    """Waits for a place among the calls in flight. The driver answers with a `GiveBack`, or with None if none came."""

    timeout: float
    goes_first: bool
    waits_on: Callable[[], bool]
    """Asked whenever the timeout has passed. If it is true, the call keeps its position for that long again."""


GiveBack: TypeAlias = Callable[[], None]


@dataclass(frozen=True, slots=True)
class Sleep:
    seconds: float


@dataclass(frozen=True, slots=True)
class Spawn:
    """Performs other steps in the background, until they end or the client is closed."""

    steps: "Steps[None]"


Steps: TypeAlias = Generator[Send | TakePlace | Sleep | Spawn, Any, T]

_BOOT_CLOCK: int | None = getattr(time, "CLOCK_BOOTTIME", None)


def now() -> float:
    """Seconds on a steady clock. On Linux, it also runs while the machine sleeps, as a lease does."""
    return time.monotonic() if _BOOT_CLOCK is None else time.clock_gettime(_BOOT_CLOCK)
