"""Billed calls with redis-py and hiredis. Its own arguments are the port, and `two-disks` or `primary-only`."""

import asyncio
import os

from callers import AT_ONCE, OWN_ARGUMENTS, measure
from redis.asyncio import Redis


async def main(port: str, wait: str) -> None:
    # Without a timeout, redis-py sets no timer for each read.
    async with Redis(host="127.0.0.1", port=int(port), max_connections=AT_ONCE, socket_timeout=None) as client:

        async def call(customer: str) -> None:
            arguments = (customer, "i" + os.urandom(16).hex(), "journal", "1")
            if wait == "two-disks":
                # WAITAOF waits for its own connection's writes, and a pipeline spares it a round trip.
                pipeline = client.pipeline(transaction=False)
                pipeline.fcall("bill", 3, *arguments)
                pipeline.waitaof(1, 1, 0)
                left, _ = await pipeline.execute()
            else:
                left = await client.fcall("bill", 3, *arguments)
            if left < 0:
                raise RuntimeError(f"Redis has refused {customer}")

        await measure(call)


asyncio.run(main(*OWN_ARGUMENTS))
