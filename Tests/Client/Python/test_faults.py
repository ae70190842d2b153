"""Both clients work on three nodes while those are killed, paused and restarted."""

import signal
import threading
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from itertools import islice

import pytest

from millrace_client import Unavailable, _asyncio_pool, _blocking_pool, _lists, _releaser
from mock_nodes import eventually
from real_nodes import RealNodes

pytestmark = pytest.mark.system

KINDS = ["blocking", "async"]
WORKERS_OF_A_CLIENT = 3


@pytest.fixture
def nodes(tmp_path):
    with RealNodes(tmp_path, 3) as nodes:
        nodes.wait_until_ready()
        yield nodes


def until_answered(call):
    """What an application does about a long outage: it repeats the call with the id from the exception."""
    id = None
    for _ in range(30):
        try:
            return call(id)
        except Unavailable as error:
            id = error.idempotency_key
    pytest.fail("the cluster did not come back")


def spend(limiter, key, step):
    """Makes one of five kinds of call, and returns the tokens that it has used."""
    if step % 5 < 2:
        call = [limiter.acquire, limiter.charge][step % 5]
        assert until_answered(lambda id: call("bill", key, 3, idempotency_key=id))
        return 3
    actual = [0, 7, 25][step % 5 - 2]
    reservation = until_answered(lambda id: limiter.reserve("bill", key, 10, ttl=3600, idempotency_key=id))
    until_answered(lambda _: reservation.commit(actual) if actual else reservation.cancel())
    return actual


def test_the_export_equals_the_programs_own_count(nodes, make_client):
    clients = {kind: make_client(kind, nodes.addresses, exactly_once=True, timeout=3) for kind in KINDS}
    keys = {f"{kind}-{i}": clients[kind] for kind in KINDS for i in range(WORKERS_OF_A_CLIENT)}
    spent, steps, stop = Counter(), Counter(), threading.Event()

    def work(key):
        while not stop.wait(0.01):
            spent[key] += spend(keys[key], key, steps[key])
            steps[key] += 1

    def let_all_work():
        goal = {key: steps[key] + 5 for key in keys}
        eventually(lambda: any(w.done() for w in workers) or all(steps[key] >= goal[key] for key in keys), within=120)

    with ThreadPoolExecutor(len(keys)) as threads:
        workers = [threads.submit(work, key) for key in keys]
        try:
            let_all_work()
            nodes.kill(killed := nodes.leader())
            let_all_work()
            nodes.start(killed)
            nodes.wait_until_ready()
            paused = nodes.processes[nodes.leader()]
            paused.send_signal(signal.SIGSTOP)
            let_all_work()
            paused.send_signal(signal.SIGCONT)
            let_all_work()
            for node in range(3):
                nodes.kill(node)
            with pytest.raises(Unavailable):
                clients["blocking"].key_state("bill", "anybody")
            for node in range(3):
                nodes.start(node)
            let_all_work()
        finally:
            stop.set()
        for worker in workers:
            worker.result()
    nodes.wait_until_ready()
    assert nodes.export("bill") == spent


def test_a_reader_gets_each_notice_once_while_nodes_are_killed_and_paused(nodes, make_client, monkeypatch):
    monkeypatch.setattr(_lists, "NOTICE_WAIT", 3)  # For so long, a reader stays with a paused node.
    writer = make_client("blocking", nodes.addresses, exactly_once=True, attempt_timeout=2)
    read = {kind: [] for kind in KINDS}
    expected = []

    def follow(kind):
        for notice in islice(make_client(kind, nodes.addresses, attempt_timeout=2).notices("noticed"), 5):
            read[kind].append((notice.key, notice.percent))

    def cause_a_notice(key):
        assert writer.acquire("noticed", key, 80)
        expected.append((key, 80))
        eventually(lambda: read == dict.fromkeys(KINDS, expected), within=120)

    # A reader that lacks a notice waits for ever, so nothing may wait for its thread.
    for kind in KINDS:
        threading.Thread(target=follow, args=[kind], daemon=True).start()
    cause_a_notice("first")
    for node in range(3):  # Each reader waits at one of them.
        nodes.kill(node)
        cause_a_notice(f"without-{node}")
        nodes.start(node)
        nodes.wait_until_ready()
    nodes.processes[0].send_signal(signal.SIGSTOP)
    cause_a_notice("paused")


@pytest.fixture
def attempts(monkeypatch):
    """The kind of client and the port of each request that is not a probe."""
    attempts = []
    for kind, pool in zip(KINDS, [_blocking_pool.Pool, _asyncio_pool.Pool], strict=True):

        def send(self, step, kind=kind, original=pool.send):
            if not step.request.startswith(b"GET /readyz"):
                attempts.append((kind, step.endpoint.port))
            return original(self, step)

        monkeypatch.setattr(pool, "send", send)
    return attempts


@pytest.mark.parametrize("fault", [signal.SIGKILL, signal.SIGSTOP], ids=["killed", "silent"])
def test_only_the_calls_in_flight_meet_a_lost_node(nodes, make_client, attempts, fault, monkeypatch):
    monkeypatch.setattr(_releaser, "LOOK_SECONDS", 600)  # Its requests are not calls.
    clients = [make_client(kind, nodes.addresses, attempt_timeout=5) for kind in KINDS]

    def work(limiter):
        for i in range(20):
            assert limiter.acquire("bill", f"key-{i}")

    def all_calls_meet_one_node():
        attempts.clear()
        for limiter in clients:
            work(limiter)
        return len({port for _, port in attempts}) == 1

    # Lone calls under a meter go to the leader, and might never meet another node.
    eventually(all_calls_meet_one_node, within=120)
    lost = attempts[-1][1]
    nodes.processes[nodes.ports.index(lost)].send_signal(fault)
    attempts.clear()
    with ThreadPoolExecutor(2 * WORKERS_OF_A_CLIENT) as threads:
        list(threads.map(work, WORKERS_OF_A_CLIENT * clients))
    for kind in KINDS:
        assert 1 <= attempts.count((kind, lost)) <= WORKERS_OF_A_CLIENT
