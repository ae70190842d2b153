"""A client does not feed an overload, undoes nothing for it, and never takes it for an outage."""

import asyncio
import sys
import threading
import time
from concurrent.futures import Future, ThreadPoolExecutor

import pytest
from test_visitors import web  # noqa: F401

from millrace_client import (
    AsyncClient,
    ClusterOverloaded,
    Permit,
    Unavailable,
    _backlog,
    _cluster,
    _joining,
    _overload,
)
from millrace_client._exchange import Call, Node
from millrace_client._http import Endpoint
from millrace_client._joining import Joiner
from millrace_client._released import Released
from millrace_client._steps import Attempt
from mock_nodes import (
    ALLOWED,
    CHARGED,
    DROP,
    PATIENT,
    REMEMBERED,
    UNDECIDED,
    UNDONE,
    eventually,
    problem,
    slot,
)

OVERLOADED = (*problem(503, "overloaded"), {"Retry-After": "1"})
CALLS = {
    "acquire": lambda limiter: limiter.acquire("api", "ann"),
    "waiting": lambda limiter: limiter.acquire("api", "ann", wait=1),
    "permits": lambda limiter: limiter.acquire_all([Permit("api", "ann"), Permit("team", "acme")]),
    "reserve": lambda limiter: limiter.reserve("api", "ann", 5),
    "slot": lambda limiter: limiter.take_slot("api", "ann"),
}


@pytest.fixture
def pauses(monkeypatch, skip_time):
    """Has the lengths of the calls' pauses, which move the clock and take next to no real time."""
    lengths, sleep = [], _cluster.Sleep

    def note(seconds):
        # The clients of earlier tests may still be probing.
        if sys._getframe(1).f_code.co_name == "_watch":
            return sleep(seconds)
        lengths.append(seconds)
        skip_time(seconds)
        return sleep(0.001)

    monkeypatch.setattr(_cluster, "Sleep", note)
    return lengths


@pytest.fixture
def no_credits(monkeypatch):
    """After one refusal, all calls of the rule are held back."""
    monkeypatch.setattr(_overload, "MEMORY_SECONDS", 3600)
    monkeypatch.setattr(_overload.Throttle, "admits", lambda self, call, now: not self.has_refusal(call, since=0))


@pytest.fixture
def overload(skip_time):
    """An answer after which a patient call has no time for a repeat."""
    return lambda _: skip_time(PATIENT["timeout"]) or OVERLOADED


def subjects_of(batch):
    return {call["rule"] if call["do"] == "acquire" else None for call in batch.body.get("calls", [])}


def test_pauses_grow_and_differ_and_the_node_keeps_its_connection_and_its_health(connect, mock, pauses):
    mock.answers = [*6 * [OVERLOADED], ALLOWED]
    assert connect(mock.addresses[0]).acquire("api", "ann")
    for pause, most in zip(pauses, [0.2, 0.4, 0.8, 1, 1, 1], strict=True):
        assert most / 2 <= pause <= most
    assert len(set(pauses)) == 6
    assert len({request.connection for request in mock.requests}) == 1

    pauses.clear()
    mock.answers = [*6 * [OVERLOADED], ALLOWED]
    assert connect(mock.addresses).acquire("api", "ann")
    assert (len(pauses), mock.probes) == (6, [])


@pytest.mark.parametrize("call", CALLS.values(), ids=CALLS)
def test_a_call_that_is_only_shed_raises_its_own_error_and_is_not_undone(connect, mock, pauses, skip_time, call):
    mock.answers = [lambda _: skip_time(25) or OVERLOADED]
    limiter = connect(mock.addresses)
    with pytest.raises(ClusterOverloaded) as caught:
        call(limiter)
    limiter.close()
    assert isinstance(caught.value, Unavailable)
    assert (len(mock.requests), len(pauses), mock.undos) == (3, 2, [])


def test_a_slot_is_granted_after_a_pause(connect, mock, pauses):
    mock.answers = [OVERLOADED, slot(3_600_000)]
    assert connect(mock.addresses).take_slot("job", "gpu").held
    assert len(pauses) == 1


def test_an_earlier_attempt_without_an_answer_is_still_undone(connect, mock, overload):
    mock.answers, limiter = [DROP, overload], connect(mock.addresses)
    with pytest.raises(ClusterOverloaded):
        limiter.acquire("api", "ann")
    limiter.close()
    assert [undo.automatic_id for undo in mock.undos] == [mock.requests[0].automatic_id]


def test_the_id_of_a_call_that_was_shed_first_is_released(connect, mock, pauses):
    mock.answers, limiter = [OVERLOADED, REMEMBERED], connect(mock.addresses)
    assert limiter.acquire("api", "ann")
    eventually(lambda: limiter.close() or mock.released)
    assert mock.released == [mock.requests[0].automatic_id]


def test_a_task_that_is_cancelled_in_its_pause_undoes_nothing(mock, monkeypatch):
    async def main():
        async with AsyncClient(mock.addresses, **PATIENT) as limiter:
            task = asyncio.create_task(limiter.acquire("api", "ann"))
            await is_pausing.wait()
            task.cancel()
            await asyncio.gather(task, return_exceptions=True)

    is_pausing, sleep = asyncio.Event(), _cluster.Sleep
    monkeypatch.setattr(_cluster, "Sleep", lambda _: is_pausing.set() or sleep(60))
    mock.answers = [OVERLOADED]
    asyncio.run(main())
    assert (len(mock.requests), mock.undos) == (1, [])


@pytest.mark.usefixtures("no_credits")
def test_calls_of_an_overloaded_rule_are_held_back_and_others_are_not(connect, mock, overload):
    mock.answers, limiter = [overload, ALLOWED, CHARGED], connect(mock.addresses)
    for _ in range(3):
        with pytest.raises(ClusterOverloaded):
            limiter.acquire("api", "ann", fail_fast=True)
    with pytest.raises(ClusterOverloaded):
        limiter.take_slot("api", "ann", fail_fast=True)
    assert limiter.acquire("other", "ann", fail_fast=True)
    assert limiter.charge("api", "ann", 1)
    assert [request.body["rule"] for request in mock.requests] == ["api", "other", "api"]


def test_calls_that_back_off_are_bounded_and_leave_their_places_to_other_rules(connect, mock, monkeypatch):
    def answer(request):
        return OVERLOADED if request.body["rule"] == "api" and not is_over.is_set() else ALLOWED

    monkeypatch.setattr(_overload, "MEMORY_SECONDS", 3600)
    is_over, mock.answers, limiter = threading.Event(), [answer], connect(mock.addresses, max_in_flight=2)
    with ThreadPoolExecutor(5) as threads:
        flood = [threads.submit(limiter.acquire, "api", key) for key in "abcde"]
        eventually(lambda: len(mock.requests) >= 9)
        assert limiter.acquire("other", "ann")
        keys = [request.body["key"] for request in mock.requests]
        is_over.set()
        assert all(call.result() for call in flood)
    assert len({key for key in keys if keys.count(key) > 1}) <= 2


@pytest.mark.parametrize("times", [2, 10, 100])
def test_the_throttle_offers_twice_what_is_decided_and_lets_go_after_the_overload(times):
    throttle, call = _overload.Throttle(), Call("POST", "/v1/acquire", ("allowed",), {"rule": "api"})

    def round_trip(number, capacity):
        """They take 50 ms each. Returns how many calls were sent."""
        sent = sum(throttle.admits(call, number / 20) for _ in range(20 * times))
        for index in range(sent):
            (throttle.note_verdict if index < capacity else throttle.note_refusal)(call, (number + 1) / 20)
        return sent

    sent = [round_trip(number, 20) for number in range(40)]
    assert all(20 <= count <= 41 for count in sent[2:])
    refused = [round_trip(number, 0) for number in range(40, 80)]
    assert 10 <= sum(refused[2:]) <= 20
    assert [round_trip(number, 10_000) for number in range(80, 92)][-1] == 20 * times


@pytest.mark.usefixtures("no_credits")
def test_a_refused_batch_is_blamed_on_its_first_rule_and_loses_no_other_call_and_no_released_id(mock):
    async def main():
        async with AsyncClient(mock.addresses[0], **PATIENT) as limiter:
            limiter._calls._cluster.released.ids.extend(["one", "two"])
            calls = [limiter.acquire(rule, "ann", fail_fast=True) for rule in 2 * ["flood", "quiet", "calm"]]
            charges = [limiter.charge("flood", "ann", 1) for _ in range(4)]
            return await asyncio.gather(*calls, *charges, return_exceptions=True)

    def refuse_mixed(request, usual=mock._answer):
        if request.path == "/v1/batch" and "flood" in subjects_of(request):
            unread.append(request)
            return OVERLOADED
        return usual(request)

    unread, mock._answer = [], refuse_mixed
    mock.answers = [lambda request: CHARGED if request.path == "/v1/charge" else ALLOWED]
    failures = [isinstance(result, ClusterOverloaded) for result in asyncio.run(main())]
    assert failures == [*2 * [True, False, False], *4 * [False]]
    assert (len(mock.requests), mock.undos) == (8, [])
    assert unread[0].body["release"] == mock.released == ["one", "two"]


def test_after_a_refused_batch_only_calls_of_one_rule_or_of_none_share_a_request():
    node, joiner = Node(Endpoint("a:1", "http")), Joiner(share=100, requests=10)
    for verb, rule, goes_apart in 2 * [
        ("acquire", "a", True),
        ("acquire", "b", True),
        ("charge", "a", True),
        ("undo", "b", True),
        ("acquire", "a", False),
        ("charge", "b", False),
    ]:
        call = Call("POST", f"/v1/{verb}", (), {"rule": rule}, goes_apart=goes_apart)
        joiner.add(Attempt(call, [node], "", 0, 300, 8, "{}", Released()), Future())
    subjects = [[attempt.call.subject() for attempt in batch.attempts] for batch, _ in iter(joiner.take, None)]
    assert subjects == [["a", "a"], ["b", "b"], 4 * [None], 2 * ["a", None]]


def test_slow_calls_of_an_overloaded_rule_hold_up_no_other_rule(connect, mock, monkeypatch):
    def answer(request):
        return (request.body["rule"] != "api" or go_on.wait(60)) and ALLOWED

    monkeypatch.setattr(_overload, "MEMORY_SECONDS", 3600)
    monkeypatch.setattr(_joining, "longest_wait", lambda _: 600)
    go_on, mock.answers, limiter = threading.Event(), [OVERLOADED, answer], connect(mock.addresses, max_in_flight=2)
    with ThreadPoolExecutor(2) as threads:
        for count in (2, 3):
            threads.submit(limiter.acquire, "api", "ann")
            eventually(lambda count=count: len(mock.requests) == count)
        assert limiter.acquire("other", "ann", timeout=20)
        assert len(mock.requests) == 4
        go_on.set()


def test_undos_and_releases_of_refused_batches_go_again(connect, mock, monkeypatch):
    monkeypatch.setattr(_backlog, "MAXIMUM_THREADS", 1)
    monkeypatch.setattr(_backlog, "TURN_SECONDS", 900)
    go_on, limiter = threading.Event(), connect(mock.addresses)
    mock.answers, mock.undo_answers = [REMEMBERED], [lambda _: go_on.wait() and UNDONE]
    mock.batch_answers = 2 * [OVERLOADED]
    for key in "abcd":
        limiter.acquire("paid", key)._undo_later()
        eventually(lambda: mock.undos)
    go_on.set()
    limiter.close()
    assert sorted(undo.body["key"] for undo in mock.undos) == [*"abcd"]
    mock.batch_answers = [OVERLOADED]
    limiter.acquire("paid", "e")
    eventually(lambda: limiter.close() or mock.released == 2 * [mock.requests[-1].automatic_id])


@pytest.mark.usefixtures("patient_attempts")
@pytest.mark.parametrize("then", [OVERLOADED, UNDECIDED, DROP], ids=["overloaded", "undecided", "silent"])
def test_fail_open_admits_no_call_that_has_met_an_overload(web, mock, pauses, monkeypatch, then):  # noqa: F811
    monkeypatch.setattr(_cluster.Cluster, "_watch", lambda *_: (step for step in ()))
    mock.answers = [OVERLOADED, then]
    app = web.middleware(web.app(), web.client(mock.addresses[0]), rule="api", proxies=0, fail_open=True)
    reply = web.call(app)
    assert (reply.status, reply.values("Retry-After")) == (503, ["1"])
    assert sum(pauses) <= 2


def test_a_call_that_times_out_while_its_rule_is_overloaded_is_no_outage(connect, mock, overload):
    def answer(request):
        if request.body["key"] == "shed":
            return overload(request)
        with pytest.raises(ClusterOverloaded):
            limiter.acquire("api", "shed")
        return UNDECIDED

    mock.answers, limiter = [answer], connect(mock.addresses)
    with pytest.raises(ClusterOverloaded, match="no verdict within"):
        limiter.acquire("api", "slow", fail_fast=True)


def test_an_overload_ends_a_known_outage(connect, mock, outage, overload, monkeypatch):
    def failure():
        with pytest.raises(Unavailable) as caught:
            limiter.acquire("api", "ann", fail_fast=True)
        return caught.type

    monkeypatch.setattr(_cluster, "PROBE_INTERVAL", 0.03)
    mock.answers, limiter = [outage], connect(mock.addresses)
    assert failure() is Unavailable
    mock.answers = [lambda request: overload(request) if request.body["cost"] else OVERLOADED]
    eventually(lambda: failure() is ClusterOverloaded, within=20)


def test_fail_open_waits_for_a_node_that_takes_long_to_say_that_it_is_overloaded(web, mock):  # noqa: F811
    mock.answers = [lambda _: time.sleep(0.75) or OVERLOADED]
    app = web.middleware(web.app(), web.client(mock.addresses[0]), rule="api", proxies=0, fail_open=True)
    assert web.call(app).status == 503


def test_the_rules_take_turns_at_the_places(mock):
    async def call():
        async with AsyncClient(mock.addresses, max_in_flight=1, **PATIENT) as limiter:
            await asyncio.gather(*(limiter.acquire("api", str(i)) for i in range(20)), limiter.acquire("quiet", "q"))

    keys = []
    mock.answers = [lambda request: keys.append(request.body["key"]) or ALLOWED]
    asyncio.run(call())
    assert keys[:5] == ["0", "1", "q", "2", "3"]
