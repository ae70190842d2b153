"""Under faults, each key's row equals what the application was told, to the token."""

import asyncio
import random
import signal
import threading
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing

import pytest
from delaying_proxy import DelayingProxy

from millrace_client import AsyncClient, Client, Refused, Unavailable, _backlog
from mock_nodes import eventually
from real_nodes import RealNodes

pytestmark = [pytest.mark.system, pytest.mark.lengthy]

# A customer's four visitors each ask for 30 tokens about once a second, which is twice its rate.
RULES = "rules: [{name: api, rate: {tokens: 60, per: 1s}, quota: 100000000/720h}]"
CROWD = [f"crowd-{i}" for i in (0, 1, 2, 3, 4, 5, 5, 5)]
"""Each client also serves these visitors at the same moment. So their calls are joined, and however slow the machine
is, the last customer exceeds its rate."""
VISITORS = 4 * ["ann", "bob"]
EXACT = {"exactly_once": True, "timeout": 3}
"""The settings of a third client. The other two have only the addresses."""
STREAM = {"on_expiry": "progress", "ttl": 2}


class HungUp(Exception):
    pass


class Application:
    """It notes the tokens of each call that it is told is allowed, and of each chunk that it delivers."""

    def __init__(self):
        self.told, self.events, self.stop = Counter(), Counter(), threading.Event()
        self._lock = threading.Lock()

    def note(self, event, key=None, tokens=0):
        with self._lock:
            self.events[event] += 1
            if tokens:
                self.told[key] += tokens

    def fail(self, client, error):
        self.note(f"Unavailable to {client}" if isinstance(error, Unavailable) else type(error).__name__)

    def served(self, key, decision):
        """A fifth of the work fails, and is taken back."""
        if not decision:
            self.note("refused")
        elif random.random() < 0.2:
            decision.undo()
            self.note("undone")
        else:
            self.note("allowed", key, 30)

    def chunks(self, key, reservation):
        """Some streams need more than their reservation, and some outlast it. Yields the pause before each chunk."""
        for count in range(1, 6):
            yield 2.5 if random.random() < 0.02 else 0.01
            self.note("chunk", key, 7)
            reservation.progress(7 * count)

    def blocking_request(self, limiter, key):
        if random.random() < 0.5:
            return self.served(key, limiter.acquire("api", key, 30))
        with limiter.reserve("api", key, 30, **STREAM) as reservation:
            for pause in self.chunks(key, reservation):
                time.sleep(pause)
                if random.random() < 0.1:
                    raise HungUp
        return None

    async def async_request(self, limiter, key):
        if random.random() < 0.5:
            return self.served(key, await limiter.acquire("api", key, 30, wait=random.choice([None, 0.2])))
        async with limiter.reserve("api", key, 30, **STREAM) as reservation:
            for pause in self.chunks(key, reservation):
                await asyncio.sleep(pause)
        return None

    def run_blocking(self, addresses):
        def request(customer):
            try:
                self.blocking_request(limiter, f"blocking-{customer}")
            except (Refused, Unavailable, HungUp) as error:
                self.fail("blocking", error)

        def visit(customer):
            while not self.stop.wait(random.uniform(0, 1.5)):
                request(customer)

        with Client(addresses) as limiter, ThreadPoolExecutor(len(VISITORS) + len(CROWD)) as threads:
            visits = threads.map(visit, VISITORS)
            while not self.stop.wait(0.5):
                list(threads.map(request, CROWD))
            list(visits)

    async def run_async(self, addresses, name, **settings):
        async def request(customer):
            """Visitors hang up at any moment, also while their call is under way."""
            try:
                async with asyncio.timeout(random.choice([None, None, random.uniform(0, 0.1)])):
                    await self.async_request(limiter, f"{name}-{customer}")
            except (Refused, Unavailable) as error:
                self.fail(name, error)
            except TimeoutError:
                self.note("HungUp")

        async def visit(*customers):
            while not self.stop.is_set():
                await asyncio.gather(*map(request, customers))
                await asyncio.sleep(random.uniform(0, 1.5))

        async with AsyncClient(addresses, **settings) as limiter:
            await asyncio.gather(*map(visit, VISITORS), visit(*CROWD))


def disturb(nodes, application):
    def let_it_serve():
        goal = application.events["allowed"] + 3
        eventually(lambda: application.events["allowed"] >= goal, within=120)

    # Whatever the machine's speed, each kind of request comes before the faults.
    eventually(lambda: application.events.keys() >= {"refused", "Refused", "undone", "chunk", "HungUp"}, within=120)
    for shift in (1, 0):  # A follower, and then the leader.
        paused = nodes.processes[(nodes.leader() + shift) % 3]
        paused.send_signal(signal.SIGSTOP)
        time.sleep(3.5)
        paused.send_signal(signal.SIGCONT)
        let_it_serve()
    killed = [first := nodes.leader(), (first + 1) % 3]
    for node in killed:
        nodes.kill(node)
    for node in killed:
        nodes.start(node)
    let_it_serve()
    nodes.are_linked.clear()
    failures = {name: application.events[f"Unavailable to {name}"] for name in ("blocking", "async", "exact")}
    eventually(lambda: all(application.events[f"Unavailable to {name}"] > count for name, count in failures.items()))
    nodes.are_linked.set()
    let_it_serve()


def test_the_bill_is_what_the_application_was_told(tmp_path, monkeypatch, caplog):
    monkeypatch.setattr(_backlog, "CLOSING_SECONDS", 120)
    application = Application()
    with RealNodes(tmp_path, 3, rules=RULES, has_relays=True) as nodes, ExitStack() as stack:
        nodes.wait_until_ready()
        pairs = [(node, nodes.addresses[i - 1]) for i, node in enumerate(nodes.addresses)]
        proxies = [stack.enter_context(closing(DelayingProxy(*pair, seconds=3.5))) for pair in pairs]
        addresses = [proxy.address for proxy in proxies]
        with ThreadPoolExecutor(3) as threads:
            runs = [
                threads.submit(application.run_blocking, addresses),
                threads.submit(asyncio.run, application.run_async(addresses, "async")),
                threads.submit(asyncio.run, application.run_async(addresses, "exact", **EXACT)),
            ]
            try:
                for proxy in proxies:
                    proxy.share = 0.08
                eventually(lambda: sum(proxy.lost_batches for proxy in proxies) >= 2, within=120)
                disturb(nodes, application)
            finally:
                application.stop.set()
                for proxy in proxies:
                    proxy.share = 0
        for run in runs:
            run.result()
        eventually(lambda: not any(proxy.under_way for proxy in proxies))
        nodes.wait_until_ready()
        # A counter takes a row of 0 for none. A key whose calls were all undone has such a row.
        assert Counter(nodes.export("api")) == application.told, application.events
    assert (caplog.messages, any(proxy.repeats for proxy in proxies)) == ([], True)
    print(application.events)
