"""The load of `millrace bench same-work` in one asyncio process.

A script's arguments are the seconds, the calls at once, the beginning of the customers' names, their number, and then
its own. It prints all admitted calls, the calls a second, its processor time for one call in microseconds, and the
median and the p99 of the latency in milliseconds.
"""

import asyncio
import random
import sys
import time
from collections.abc import Awaitable, Callable

SECONDS, AT_ONCE, PREFIX, CUSTOMERS = float(sys.argv[1]), int(sys.argv[2]), sys.argv[3], int(sys.argv[4])
OWN_ARGUMENTS: list[str] = sys.argv[5:]

# Bills a customer, and raises an error unless the call is admitted.
Call = Callable[[str], Awaitable[None]]


async def keep_calling(call: Call, names: list[str], seconds: float) -> list[float]:
    """Returns the seconds that each call has taken."""
    end = time.monotonic() + seconds
    times: list[float] = []

    async def caller() -> None:
        sent = time.monotonic()
        while True:
            await call(names[int(random.random() * len(names))])
            answered = time.monotonic()
            times.append(answered - sent)
            if answered >= end:
                return
            sent = answered

    await asyncio.gather(*(caller() for _ in range(AT_ONCE)))
    return times


async def measure(call: Call) -> None:
    names = [f"{PREFIX}{number:05}" for number in range(CUSTOMERS)]
    # Calls of other customers open the connections.
    lead_in = await keep_calling(call, [f"{PREFIX}-lead-{number}" for number in range(1000)], min(SECONDS / 2, 1))
    start, used = time.monotonic(), time.process_time()
    times = await keep_calling(call, names, SECONDS)
    calls = len(times)
    speed, cost = calls / (time.monotonic() - start), (time.process_time() - used) * 1e6 / calls
    times.sort()
    print(len(lead_in) + calls, speed, cost, times[calls // 2] * 1e3, times[calls * 99 // 100] * 1e3)
