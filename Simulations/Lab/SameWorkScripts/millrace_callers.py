"""Billed calls with the Python client. Its own argument is the nodes' addresses."""

import asyncio

from callers import OWN_ARGUMENTS, measure

from millrace_client import AsyncClient


async def main(nodes: str) -> None:
    async with AsyncClient(nodes) as client:

        async def call(customer: str) -> None:
            if not (await client.acquire("billed", customer)).allowed:
                raise RuntimeError(f"Millrace has refused {customer}")

        await measure(call)


asyncio.run(main(*OWN_ARGUMENTS))
