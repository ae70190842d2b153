"""A burst or a busy caller changes no bill, and a known outage costs no waiting."""

import asyncio
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager

import pytest

from millrace_client import AsyncClient, Client, InvalidCall, Overloaded, Permit, Unavailable, _cluster, _places, _slot
from mock_nodes import (
    ALLOWED,
    GIVEN_BACK,
    HANG,
    PATIENT,
    RESERVED,
    SETTLED,
    UNDECIDED,
    UNDONE,
    eventually,
    problem,
    slot,
)
from real_nodes import RealNodes


@pytest.mark.system
def test_ten_thousand_calls_at_once_are_admitted_and_billed_once(cluster, key):
    async def main():
        async with AsyncClient(cluster.addresses, **PATIENT) as limiter:
            return await asyncio.gather(*(limiter.acquire("bill", key) for _ in range(10_000)))

    assert all(asyncio.run(main()))
    with Client(cluster.addresses, **PATIENT) as limiter:
        eventually(lambda: [row.used for row in limiter.key_usage("bill", key)] == [10_000])


@pytest.mark.parametrize("is_connected", [True, False])
def test_a_blocked_event_loop_causes_no_repeat(mock, is_connected):
    async def main():
        async with AsyncClient(mock.addresses[0], timeout=90, attempt_timeout=4) as limiter:
            if is_connected:
                await asyncio.gather(*(limiter.acquire("api", "first") for _ in range(10)))
            calls = asyncio.gather(*(limiter.acquire("api", "ann") for _ in range(10)))
            await asyncio.sleep(0)
            if is_connected:
                await asyncio.to_thread(eventually, lambda: len(mock.requests) == 20)
            time.sleep(4.2)  # noqa: ASYNC251
            runs_again.set()
            assert all(await calls)

    # The answers come only once the loop runs again, as they do if it has blocked before it could send the requests.
    runs_again = threading.Event()
    mock.answers = [
        lambda request: (request.body["key"] == "first" or runs_again.wait()) and (time.sleep(0.1) or ALLOWED)
    ]
    asyncio.run(main())
    assert sum(request.body["key"] == "ann" for request in mock.requests) == 10


@contextmanager
def all_places_taken(limiter, mock, places, answer=lambda _: ALLOWED):
    """Yields threads for further calls."""

    def slow_calls():
        return sum((request.body or {}).get("key") == "slow" for request in mock.requests)

    go_on, before = threading.Event(), slow_calls()
    mock.answers = [lambda r: go_on.wait() and ALLOWED if (r.body or {}).get("key") == "slow" else answer(r)]
    with ThreadPoolExecutor(places + 8) as threads:
        try:
            for _ in range(places):
                threads.submit(limiter.acquire, "api", "slow", timeout=90)
            eventually(lambda: slow_calls() == before + places)
            yield threads
        finally:
            go_on.set()


@pytest.fixture
def queued(monkeypatch):
    """Has an entry for each call that has had to wait for a place."""
    calls, join = [], _places.Places.join
    monkeypatch.setattr(_places.Places, "join", lambda *arguments: calls.append(join(*arguments)))
    return calls


def test_a_call_that_gets_no_place_fails_unsent_and_takes_none_with_it(connect, mock):
    limiter = connect(mock.addresses, max_in_flight=2)
    for _ in range(2):
        with all_places_taken(limiter, mock, 2), pytest.raises(Overloaded, match="not sent") as caught:
            limiter.acquire("api", "late", idempotency_key="mine", timeout=0.05)
    assert caught.value.idempotency_key == "mine"
    assert [request.body["key"] for request in mock.requests] == 4 * ["slow"]


def test_calls_get_places_in_order_and_commits_go_first(connect, mock, queued):
    limiter = connect(mock.addresses, max_in_flight=1)
    mock.answers = [RESERVED]
    reservation = limiter.reserve("api", "ann", 5)
    with all_places_taken(limiter, mock, 1, lambda r: SETTLED if "commit" in r.path else ALLOWED) as threads:
        for call in [(limiter.acquire, "api", "a"), (limiter.acquire, "api", "b"), (reservation.commit, 3)]:
            before = len(queued)
            threads.submit(*call)
            eventually(lambda before=before: len(queued) > before)
    assert [request.body.get("key", "commit") for request in mock.requests[2:]] == ["commit", "a", "b"]


def test_a_call_that_waits_for_its_turn_needs_no_place(connect, mock):
    limiter = connect(mock.addresses, max_in_flight=1)
    with all_places_taken(limiter, mock, 1):
        assert limiter.acquire("api", "ann", wait=5, timeout=20)


def test_a_call_that_its_rule_delays_gives_its_place_up(connect, mock):
    def answer(request):
        if request.body["key"] == "ann" and "waitMs" not in request.body:
            return 422, {**problem(422, "needs-wait")[1], "delayMs": 30_000}
        return ALLOWED if request.body["key"] == "bob" or limiter.acquire("api", "bob", timeout=20) else None

    limiter, mock.answers = connect(mock.addresses, max_in_flight=1), [answer]
    assert limiter.acquire("api", "ann")
    assert [request.body.get("waitMs") for request in mock.requests] == [None, 30_000, None]


@pytest.mark.usefixtures("patient_attempts")
def test_a_renewal_needs_no_place(make_client, mock, monkeypatch):
    def renewals():
        return sum(request.method == "PUT" for request in mock.requests)

    began = _slot.now()
    monkeypatch.setattr(_slot, "now", lambda: began)  # The lease never ends.
    limiter = make_client("blocking", mock.addresses, max_in_flight=1)
    mock.answers = [slot(100)]
    answers = {"PUT": slot(100), "DELETE": GIVEN_BACK}
    with limiter.take_slot("job", "gpu"), all_places_taken(limiter, mock, 1, lambda r: answers[r.method]):
        goal = renewals() + 2  # One may have been under way.
        eventually(lambda: renewals() >= goal, within=20)


def test_a_cancelled_call_leaves_its_place_or_its_position(mock):
    async def main():
        async with AsyncClient(mock.addresses, max_in_flight=1, timeout=30, attempt_timeout=30) as limiter:
            tasks = [asyncio.create_task(limiter.acquire("api", key)) for key in "abcd"]
            await asyncio.to_thread(eventually, lambda: mock.requests)
            for task in tasks[:3]:
                task.cancel()
            assert await tasks[3]

    mock.answers = [HANG, ALLOWED]
    asyncio.run(main())
    assert [request.body["key"] for request in mock.requests] == ["a", "d"]


@pytest.mark.parametrize("kind", [int, _cluster.DefaultTimeout])
@pytest.mark.usefixtures("patient_attempts")
def test_only_without_a_chosen_timeout_a_call_waits_on_while_the_queue_moves(connect, mock, kind):
    mock.answers = [lambda _: time.sleep(0.05) or ALLOWED]
    limiter = connect(mock.addresses, max_in_flight=1, timeout=kind(2))
    with ThreadPoolExecutor(55) as threads:
        calls = [threads.submit(limiter.acquire, "api", "ann") for _ in range(55)]
    errors = [type(call.exception()) for call in calls if call.exception()]
    assert set(errors) == ({Overloaded} if kind is int else set())
    assert len(mock.requests) == 55 - len(errors)


def test_a_node_that_stalls_gets_only_its_share_of_the_places(mock):
    async def main():
        async with AsyncClient(mock.addresses, max_in_flight=6, timeout=900, attempt_timeout=300) as limiter:
            calls = [asyncio.create_task(limiter.acquire("api", "ann")) for _ in range(100)]
            await asyncio.to_thread(eventually, lambda: sum(call.done() for call in calls) == 98, 20)
            for call in calls:
                call.cancel()

    mock.answers = [lambda request: HANG if request.node == 0 else ALLOWED]
    asyncio.run(main())


@pytest.mark.parametrize("bound", [0, -1, 1.5, True, None])
def test_a_wrong_bound_is_refused(bound):
    with pytest.raises(InvalidCall, match="'max_in_flight'"):
        Client("a:1", max_in_flight=bound)


def calls_in(mock):
    return [request for request in mock.requests if request.body.get("cost") != 0]


def is_admitted(limiter, *arguments, **options):
    try:
        return limiter.acquire(*arguments, fail_fast=True, **options).allowed
    except Unavailable:
        return False


def test_in_a_known_outage_calls_fail_unsent_until_a_probe_gets_a_verdict(connect, mock, outage):
    mock.answers, mock.undo_answers = [outage], [UNDECIDED]
    limiter = connect(mock.addresses, exactly_once=True)
    assert not is_admitted(limiter, "api", "first")
    permits = [Permit("api", "ann", 5, "pro")]
    for call in [
        lambda: limiter.acquire("api", "later", fail_fast=True),
        lambda: limiter.acquire("api", "later", wait=5, fail_fast=True),
        lambda: limiter.reserve("api", "later", 5, fail_fast=True),
        lambda: limiter.acquire_all(permits, fail_fast=True),
        lambda: limiter.reserve_all(permits, fail_fast=True),
    ]:
        with pytest.raises(Unavailable, match="known to be unavailable"):
            call()
    eventually(lambda: mock.requests[-1].body == {"rule": "api", "key": "ann", "plan": "pro", "cost": 0})
    assert (mock.requests[-1].id, {request.body["key"] for request in calls_in(mock)}) == (None, {"first"})
    mock.answers, mock.undo_answers = [ALLOWED], [UNDONE]
    eventually(lambda: is_admitted(limiter, "api", "last"))


def test_other_calls_are_sent_in_an_outage_and_their_verdict_ends_it(connect, mock, outage):
    mock.answers = [lambda request: ALLOWED if request.body["key"] == "bob" else outage(request)]
    limiter = connect(mock.addresses)
    assert not is_admitted(limiter, "api", "ann")
    assert limiter.acquire("api", "bob")
    assert is_admitted(limiter, "api", "bob")


def test_a_key_that_fails_while_others_pass_is_no_outage(connect, mock, skip_time):
    mock.answers = [lambda request: ALLOWED if request.body["key"] == "bob" else UNDECIDED]
    limiter = connect(mock.addresses[0])
    with ThreadPoolExecutor() as threads:
        failing = threads.submit(is_admitted, limiter, "api", "ann")
        eventually(lambda: mock.requests)
        assert is_admitted(limiter, "api", "bob")
        skip_time(PATIENT["timeout"])
        assert not failing.result()
    assert is_admitted(limiter, "api", "bob")


def test_an_outage_is_forgotten_once_no_call_asks_about_it(connect, mock, monkeypatch, outage):
    monkeypatch.setattr(_cluster, "OUTAGE_WATCH_SECONDS", 0.1)
    mock.answers = [lambda request: ALLOWED if request.body["key"] == "bob" else outage(request)]
    limiter = connect(mock.addresses)
    assert not is_admitted(limiter, "api", "ann")
    eventually(lambda: not limiter._calls._cluster._known_outage(), within=20)
    assert is_admitted(limiter, "api", "bob")


@pytest.mark.system
def test_an_outage_lasts_while_a_majority_is_dead(make_client, tmp_path, monkeypatch):
    looks, probe = [], _cluster.Cluster._probe

    def noted(self, node, call):
        outcome = yield from probe(self, node, call)
        if (call.body or {}).get("cost") == 0 and node.endpoint.name == nodes.addresses[0]:
            looks.append(outcome)
        return outcome

    monkeypatch.setattr(_cluster.Cluster, "_probe", noted)
    with RealNodes(tmp_path, 3) as nodes:
        nodes.wait_until_ready()
        limiter = make_client("blocking", nodes.addresses, exactly_once=True, attempt_timeout=5)
        assert limiter.acquire("bill", "before")
        nodes.kill(1)
        nodes.kill(2)
        assert not is_admitted(limiter, "bill", "ann", timeout=6)
        eventually(lambda: len(looks) >= 2)
        with pytest.raises(Unavailable, match="known to be unavailable"):
            limiter.acquire("bill", "bob", fail_fast=True)
        nodes.start(1)
        eventually(lambda: is_admitted(limiter, "bill", "bob"), within=120)
        nodes.wait_until_ready()
        eventually(lambda: nodes.export("bill")["bob"] == 1)  # An attempt that has failed is undone in the background.
