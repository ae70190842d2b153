"""Billed calls with redis-py and hiredis. Its own arguments are the port, and a way of RedisWait.swift.

Millrace's client gathers the calls of its tasks into batches, and redis-py does not. So this script gathers them into
pipelines, each with one WAITAOF.
"""

import asyncio
import os

from callers import AT_ONCE, OWN_ARGUMENTS, measure
from redis.asyncio import Redis

# With two pipelines under way, this process and the servers work at the same time.
CONNECTIONS: int = 2

# Customers, each with the place for what is left of its quota.
Waiting = asyncio.Queue[tuple[str, asyncio.Future[int]]]


async def send_pipelines(waiting: Waiting, port: int, wait: str) -> None:
    # WAITAOF waits for its own connection's writes. Without a timeout, redis-py sets no timer for each read.
    async with Redis(host="127.0.0.1", port=port, max_connections=1, socket_timeout=None) as client:
        while True:
            calls = [await waiting.get()]
            while not waiting.empty() and len(calls) < AT_ONCE // CONNECTIONS:
                calls.append(waiting.get_nowait())
            pipeline = client.pipeline(transaction=False)
            for customer, _ in calls:
                pipeline.fcall("bill", 3, customer, "i" + os.urandom(16).hex(), "journal", "1")
            if wait == "after-wait":
                pipeline.wait(1, 0)
            if wait in ("together", "after-wait"):
                pipeline.waitaof(1, 1, 0)
            answers = await pipeline.execute()
            if wait == "after-reply":
                await client.waitaof(1, 1, 0)
            for (_, left), answer in zip(calls, answers, strict=False):
                left.set_result(answer)


async def main(port: str, wait: str) -> None:
    waiting: Waiting = asyncio.Queue()
    loop = asyncio.get_running_loop()

    async def call(customer: str) -> None:
        left: asyncio.Future[int] = loop.create_future()
        waiting.put_nowait((customer, left))
        if await left < 0:
            raise RuntimeError(f"Redis has refused {customer}")

    async with asyncio.TaskGroup() as tasks:
        senders = [tasks.create_task(send_pipelines(waiting, int(port), wait)) for _ in range(CONNECTIONS)]
        await measure(call)
        for sender in senders:
            sender.cancel()


asyncio.run(main(*OWN_ARGUMENTS))
