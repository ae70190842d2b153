"""A shop keeps its own ledger while the outbox fills, PostgreSQL fails over, and the cluster is restored."""

import contextlib
import itertools
import os
import random
import threading
from collections import Counter
from concurrent.futures import ThreadPoolExecutor

import pytest

from archives import Archive, Pooler, Postgres
from millrace_client import Client, ClusterFull, Permit
from mock_nodes import eventually
from real_nodes import RealNodes

pytestmark = [pytest.mark.system, pytest.mark.lengthy]

RULES = """
rules:
  - {name: api, quota: 10000/720h, journal: 720h, plans: {pro: {quota: 100000000/720h}}}
  - {name: bulk, quota: 100000000/720h, journal: 720h}
  - {name: other, quota: 100/720h}
"""
QUOTA = 10_000
BULK = [Permit("bulk", f"{number:02}" * 400) for number in range(16)]


class Shop:
    def __init__(self, limiter):
        self.limiter = limiter
        self.jobs, self.bought = {}, {}
        """For each customer and idempotency key, the tokens that were delivered, or the credits that were paid for."""
        self._numbers = itertools.count()

    def call(self, key, tokens, job):
        decision = self.limiter.acquire("api", key, tokens, idempotency_key=job, labels={"job": job})
        assert decision
        self.jobs[key, job] = tokens
        return decision

    def undo(self, key, job, decision):
        assert decision.undo().outcome == "undone"
        del self.jobs[key, job]

    def open_stream(self, key, tokens, job, ttl=3600):
        stream = self.limiter.reserve("api", key, tokens, idempotency_key=job, labels={"job": job}, ttl=ttl)
        assert stream
        return stream

    def end_stream(self, key, tokens, job, stream):
        stream.commit(tokens)
        self.jobs[key, job] = tokens

    def sell(self, key, credits, order):
        self.limiter.grant("api", key, credits, lasting=True, idempotency_key=order)
        self.bought[key, order] = credits

    @contextlib.contextmanager
    def busy(self):
        """Two applications work during the block, and do at least ten jobs each."""

        def work(seed):
            chance = random.Random(f"{os.environ.get('SEED', '1')} {seed}")
            for count in itertools.count():
                if count >= 10 and stop.wait(0.1):
                    return
                with contextlib.suppress(ClusterFull):
                    self._do_a_job(chance)

        stop = threading.Event()
        with ThreadPoolExecutor(2) as pool:
            applications = [pool.submit(work, next(self._numbers)) for _ in range(2)]
            try:
                yield
            finally:
                stop.set()
        for application in applications:
            application.result()

    def _do_a_job(self, chance):
        key, tokens, job = chance.choice(["ann", "bob"]), chance.randrange(1, 100), f"job-{next(self._numbers)}"
        match chance.choice(["call", "failure", "stream", "purchase"]):
            case "call":
                self.call(key, tokens, job)
            case "failure":
                self.undo(key, job, self.call(key, tokens, job))
            case "stream":
                self.end_stream(key, tokens, job, self.open_stream(key, 80, job, ttl=10))
            case "purchase":
                self.sell(key, tokens, job)


def totals(ledger):
    sums = Counter()
    for (key, _), count in ledger.items():
        sums[key] += count
    return sums


def test_ledger_export_and_archive_agree_after_a_full_outbox_a_failover_and_a_restore(tmp_path):
    def wait_for_the_copier():
        shop.call("ann", 1, job := f"mark-{len(shop.jobs)}")
        eventually(lambda: archive.count() and archive.select("id", f"id = '{job}'"), within=180)

    def has_room():
        with contextlib.suppress(ClusterFull):
            return limiter.acquire("bulk", "probe", exactly_once=True)

    with (
        RealNodes(tmp_path, 1, rules=RULES, key_memory="8MiB") as nodes,
        Postgres() as primary,
        primary.standby() as standby,
        Pooler(primary, default_pool_size=3) as pooler,
        Client(nodes.addresses, timeout=180, attempt_timeout=60) as limiter,
        contextlib.ExitStack() as service,
    ):
        nodes.wait_until_ready()
        database = primary.new_database()
        pooled = Archive(pooler.url(database), nodes.addresses)
        archive, shop = Archive(database, nodes.addresses), Shop(limiter)

        # The backup has two open streams, and a call that will fail.
        for key in ("ann", "bob", "dan"):
            shop.sell(key, 10_000 if key == "dan" else 1_000_000, "order-1")
        for key, tokens in {"ann": QUOTA, "bob": 1, "dan": QUOTA, "cy": 40, "eve": 5}.items():
            shop.call(key, tokens, "first")
        with pooled.running("copy"), shop.busy():
            short, long = shop.open_stream("dan", 8000, "short"), shop.open_stream("ann", 900, "long")
            failed = shop.call("dan", 70, "failed")
            wait_for_the_copier()
            nodes.back_up("backup")
        reader = archive.reader()

        # Without a copier, the outbox fills. It refuses new calls, and drops no line.
        bulk_calls = []
        with shop.busy(), pytest.raises(ClusterFull) as refusal:
            bulk_calls.extend(limiter.acquire_all(BULK, labels={"filling": 480 * "x"}) for _ in range(10_000))
        assert refusal.value.code == "journal-full"
        assert limiter.acquire("other", "ann", exactly_once=True)
        shop.end_stream("dan", 500, "short", short)
        shop.undo("dan", "failed", failed)
        copier = service.enter_context(pooled.running("copy"))
        eventually(has_room, within=180)
        wait_for_the_copier()
        eventually(lambda: nodes.ask(0, "GET", "/v1/journal/readers")[1]["outboxUsed"] < 0.3, within=180)

        # The standby takes over without the latest lines.
        standby.catch_up(primary)
        standby.fall_behind()
        with shop.busy():
            limiter.delete_key("api", "eve")
            del shop.jobs["eve", "first"]
            limiter.set_key("api", "cy", plan="pro")
            shop.call("cy", 2 * QUOTA, "upgraded")
            shop.call("bob", QUOTA, "large")
            shop.sell("bob", 700, "order-2")
            shop.sell("bob", 800, "order-3")
            shop.call("ann", 30, "repeated before")
            shop.call("ann", 40, "repeated after")
            wait_for_the_copier()
            archive = Archive(standby.url(database.rpartition("/")[2]), nodes.addresses)
            assert "eve" in archive.select("key")
            primary.crash()
            standby.promote()
            pooler.switch_to(standby)
        wait_for_the_copier()
        assert "eve" not in archive.select("key")

        # The cluster goes back to the backup, and the shop goes on.
        nodes.restore("backup")
        shop.call("ann", 30, "repeated before")
        shop.sell("bob", 700, "order-2")
        shop.call("bob", 600, "within the quota again")
        shop.end_stream("ann", 250, "long", long)
        wait_for_the_copier()
        assert "key 'cy': after a restore, it lacks the change" in pooled.verify(code=1)
        with shop.busy():
            with pooled.running("replay"):
                eventually(lambda: archive.select("position", "kind = 'replay'"), within=180)
            assert "key 'dan': after a restore, a reservation is still open" in pooled.replay(code=75)
        shop.call("ann", 40, "repeated after")
        shop.sell("bob", 800, "order-3")
        assert nodes.ask(0, "POST", f"/v1/reserve/{short.id}/cancel")[0] == 200  # As its expiry would.
        eventually(lambda: not any(state.limits[0].reserved for state in limiter.keys("api")))
        assert pooled.replay().endswith("nothing is left\n")

        assert pooled.verify().endswith("no difference\n")
        used, bought = totals(shop.jobs), totals(shop.bought)
        paid = {key: 0 if key == "cy" else used[key] - QUOTA for key in used}
        rows = list(limiter.usage("api"))
        assert totals({(row.key, row.plan): row.used for row in rows}) == used
        assert dict(totals({(row.key, row.plan): row.from_credits for row in rows})) == paid
        assert {row.plan: row.used for row in rows if row.key == "cy"} == {None: 40, "pro": 2 * QUOTA}
        balances = {key: limiter.key_state("api", key).credits for key in used}
        assert balances == {key: bought[key] - paid[key] for key in used}
        assert (balances["dan"], limiter.key_state("api", "cy").plan) == (9500, "pro")
        query = "SELECT key, job, tokens, from_credits, labels FROM millrace_items WHERE rule = 'api' AND key <> ''"
        items = archive.sql(query)
        assert {(key, job): tokens for key, job, tokens, _, _ in items if tokens} == shop.jobs
        assert dict(totals({(key, job): credits for key, job, _, credits, _ in items})) == paid
        assert all(labels == {"job": job} for _, job, tokens, _, labels in items if tokens)
        assert nodes.export("bulk") == {"probe": 1} | {permit.key: len(bulk_calls) for permit in BULK}
        assert archive.select("kind", "kind = 'gap' OR key = 'eve'") == []
        assert [one["name"] for one in nodes.ask(0, "GET", "/v1/journal/readers")[1]["readers"]] == [reader]
        assert copier.poll() is None
