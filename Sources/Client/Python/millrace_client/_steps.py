"""What the logic asks of a driver.

Each call is written once, as a generator that yields these steps and does no I/O. `_blocking` performs the steps with
threads, and `_asyncio` with tasks.
"""

import time
from collections.abc import Generator
from dataclasses import dataclass, field
from typing import Any, TypeAlias, TypeVar

import httpcore2

T = TypeVar("T")


@dataclass(frozen=True, slots=True)
class Send:
    """Sends one request. The driver answers with the response, or with one of `NETWORK_ERRORS`."""

    method: str
    url: httpcore2.URL
    headers: list[tuple[bytes, bytes]] = field(repr=False)  # One of them has the token.
    body: bytes | None
    timeout: float


@dataclass(frozen=True, slots=True)
class Sleep:
    seconds: float


@dataclass(frozen=True, slots=True)
class Spawn:
    """Performs other steps in the background."""

    steps: "Steps[None]"


Steps: TypeAlias = Generator[Send | Sleep | Spawn, Any, T]

NETWORK_ERRORS = (httpcore2.NetworkError, httpcore2.TimeoutException, httpcore2.RemoteProtocolError, OSError)

# A node closes a connection that was idle for 75 seconds. There is one connection for each call in flight, so that
# calls that wait for their turn never hold up the renewal of a slot.
POOL_SETTINGS: dict[str, Any] = {"max_connections": None, "max_keepalive_connections": 100, "keepalive_expiry": 60}

_BOOT_CLOCK: int | None = getattr(time, "CLOCK_BOOTTIME", None)


def now() -> float:
    """Seconds on a steady clock. On Linux, it also runs while the machine sleeps, as a lease does."""
    return time.monotonic() if _BOOT_CLOCK is None else time.clock_gettime(_BOOT_CLOCK)
