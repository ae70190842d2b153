"""The service of `millrace bench scenarios`: it makes given calls at given times, with the client's default settings.

Its argument is a JSON file with the `calls`, and with the period of each rule's bill in `meters`. It prints an empty
line when it is ready, and then reads the output of `millrace dev --faults`. At the end, it prints the `answers` to the
calls and the `bills` as JSON. Times are nanoseconds since the faults' clock began.
"""

import asyncio
import json
import sys
import time
from collections import Counter
from datetime import UTC, datetime
from pathlib import Path
from typing import Literal, NotRequired, TypedDict

from millrace_client import AsyncClient, Unavailable

# The seconds for which the nodes may still be withdrawing the attempts that they have answered with an error.
LONGEST_WITHDRAWAL = 15.0


class Call(TypedDict):
    load: int
    at: int
    rule: str
    key: str
    cost: int
    plan: NotRequired[str]


class Answer(TypedDict):
    asked: int
    ended: int
    outcome: Literal["admitted", "refused", "failed"]


async def make(call: Call, client: AsyncClient, start: int) -> Answer:
    await asyncio.sleep((start + call["at"] - time.monotonic_ns()) / 1e9)
    answer = Answer(asked=time.monotonic_ns() - start, ended=0, outcome="failed")
    try:
        decision = await client.acquire(call["rule"], call["key"], call["cost"], plan=call.get("plan"))
        answer["outcome"] = "admitted" if decision.allowed else "refused"
    except Unavailable:
        pass
    answer["ended"] = time.monotonic_ns() - start
    return answer


def wait_for_the_last_fault() -> None:
    for line in sys.stdin:
        event = json.loads(line)
        if event["event"] == "failed":
            sys.exit(f"fault {event['fault']} was not played: {event['why']}")
        if event["event"] == "done":
            return
    sys.exit("millrace dev has ended before its faults")


async def read_bill(client: AsyncClient, rule: str, per: str, since: datetime, admitted: Counter[str]) -> Counter[str]:
    deadline = time.monotonic() + LONGEST_WITHDRAWAL
    while True:
        bill: Counter[str] = Counter()
        async for row in client.usage(rule, since=since, per=per):
            bill[row.key] += row.used
        if bill == admitted or time.monotonic() > deadline:
            return bill
        await asyncio.sleep(0.5)


async def main(calls: list[Call], meters: dict[str, str]) -> None:
    print(flush=True)
    line = sys.stdin.readline() or sys.exit("millrace dev has not started its nodes")
    start, since = time.monotonic_ns(), datetime.now(UTC)
    nodes: list[str] = [node["http"] for node in json.loads(line)["nodes"]]
    clients = {load: AsyncClient(nodes) for load in {call["load"] for call in calls}}
    answers = await asyncio.gather(*(make(call, clients[call["load"]], start) for call in calls))
    await asyncio.to_thread(wait_for_the_last_fault)
    # A client that is closed finishes its undos.
    for client in clients.values():
        await client.aclose()
    admitted: dict[str, Counter[str]] = {rule: Counter() for rule in meters}
    for call, answer in zip(calls, answers, strict=True):
        if call["rule"] in meters and answer["outcome"] == "admitted":
            admitted[call["rule"]][call["key"]] += call["cost"]
    async with AsyncClient(nodes) as reader:
        bills = {rule: await read_bill(reader, rule, per, since, admitted[rule]) for rule, per in meters.items()}
    print(json.dumps({"answers": answers, "bills": bills}))


asyncio.run(main(**json.loads(Path(sys.argv[1]).read_text())))
