"""Calls that are in flight together share a request, and each of them ends as it would alone."""

import asyncio
import random
import signal
import threading
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import contextmanager

import pytest

from millrace_client import AsyncClient, Client, ClusterFull, InvalidCall, Permit, Unavailable, _backlog, _joining
from millrace_client._exchange import Call, Health, Node
from millrace_client._http import Endpoint
from millrace_client._released import Released
from millrace_client._steps import Attempt
from mock_nodes import ALLOWED, CHARGED, DROP, HANG, REFUSED, RESERVED, SETTLED, UNDECIDED, eventually, problem

PATIENT = {"timeout": 900, "attempt_timeout": 300}


@pytest.fixture
def never_overdue(monkeypatch):
    """Otherwise a busy machine would decide which calls share a request."""
    monkeypatch.setattr(_joining, "OVERDUE_SECONDS", 300)


@pytest.fixture
def arrivals(monkeypatch, never_overdue):
    """Has an entry for each attempt that has come to be joined."""
    attempts, add = [], _joining.Joiner.add
    monkeypatch.setattr(_joining.Joiner, "add", lambda *arguments: attempts.append(add(*arguments)))
    return attempts


@pytest.fixture
def together(mock, arrivals):
    """Makes calls while two slow ones are in flight, so that they leave in one batch. Returns their futures."""

    @contextmanager
    def held(limiter, threads):
        go_on, answers = threading.Event(), mock.answers
        mock.answers = [lambda _: go_on.wait() and ALLOWED]
        try:
            for count in (1, 2):
                threads.submit(limiter.acquire, "api", "slow", exactly_once=False)
                eventually(lambda count=count: len(mock.requests) == count)
            mock.requests.clear()
            mock.answers = answers
            yield
        finally:
            go_on.set()

    def run(limiter, calls):
        mock.requests.clear()
        futures = []
        with ThreadPoolExecutor(len(calls) + 2) as threads, held(limiter, threads):
            for call in calls:
                before = len(arrivals)
                futures.append(threads.submit(call))
                eventually(lambda before=before: len(arrivals) > before)
            assert mock.requests == []
        return futures

    return run


def acquires(limiter, keys, **options):
    return [lambda key=key: limiter.acquire("api", key, **options) for key in keys]


def sizes(mock):
    return [len(batch.body["calls"]) for batch in mock.batches]


def test_a_lone_call_keeps_its_own_request(connect, mock, never_overdue):
    limiter = connect(mock.addresses, **PATIENT)
    assert all(limiter.acquire("api", "ann") for _ in range(5))
    assert (mock.paths, mock.batches) == (5 * ["/v1/acquire"], [])


def test_each_joined_call_gets_what_it_would_get_alone(connect, mock, together):
    fields = {"RateLimit": '"api";r=4', "Idempotent-Replayed": "true", "Other": "field"}
    answers = {"a": (*ALLOWED, fields), "b": REFUSED, "c": problem(404, "unknown-rule"), "d": problem(503, "ids-full")}
    mock.answers = [lambda request: answers[request.body["key"]]]
    limiter = connect(mock.addresses, token="secret", **PATIENT)
    allowed, refused, wrong, full = together(limiter, acquires(limiter, "abcd"))
    assert (sizes(mock), mock.batches[0].headers["Authorization"]) == ([4], "Bearer secret")
    for joined, alone in [
        (allowed.result(), limiter.acquire("api", "a")),
        (refused.result(), limiter.acquire("api", "b")),
    ]:
        assert (joined, joined.headers) == (alone, alone.headers)
    assert (allowed.result().replayed, allowed.result().headers) == (True, {"RateLimit": '"api";r=4'})
    assert (type(wrong.exception()), wrong.exception().status, type(full.exception())) == (
        InvalidCall,
        404,
        ClusterFull,
    )


def test_each_kind_of_call_is_joined(connect, mock, together):
    limiter = connect(mock.addresses, **PATIENT)
    mock.answers = [RESERVED]
    first, second = (limiter.reserve("api", "ann", 5) for _ in range(2))
    mock.answers = [ALLOWED, RESERVED, CHARGED, SETTLED]
    calls = [
        lambda: limiter.acquire("api", 'é"\n', wait=0, labels={"a": "b"}, idempotency_key='"für"'),
        lambda: limiter.reserve_all([Permit("api", "ann")], idempotency_key="job"),
        lambda: limiter.charge("api", "ann", 2, idempotency_key="bill"),
        lambda: first.commit(3),
        second.cancel,
    ]
    futures = together(limiter, calls)
    assert [future.exception() for future in futures] == 5 * [None]
    sent = mock.batches[0].body["calls"]
    assert [len(call.pop("attempt", "")) for call in sent] == [16, 16, 0, 0, 0]
    assert [call.pop("idempotencyKey") for call in sent] == ['""für""', "job", "bill", "commit-abc", "cancel-abc"]
    assert [call.pop("automaticId", None) for call in sent] == [None, None, None, "commit-abc", "cancel-abc"]
    ann = {"rule": "api", "key": "ann", "cost": 1}
    assert sent == [
        {"do": "acquire", **ann, "key": 'é"\n', "waitMs": 0, "labels": {"a": "b"}},
        {"do": "reserve", "permits": [ann], "ttlMs": 60_000, "onExpiry": "progress"},
        {"do": "charge", **ann, "cost": 2},
        {"do": "commit", "id": "abc", "actual": 3},
        {"do": "cancel", "id": "abc"},
    ]


@pytest.mark.parametrize(
    "failure",
    [
        DROP,
        UNDECIDED,
        (429, b""),
        (200, {}),
        (200, {"answers": [{"status": 200}]}),
        (200, {"answers": [1, 2, 3]}),
        ALLOWED,
    ],
    ids=str,
)
def test_the_calls_of_a_failed_batch_go_to_another_node_with_their_ids(connect, mock, together, failure):
    mock.batch_answers = [failure]
    limiter = connect(mock.addresses, exactly_once=True, **PATIENT)
    assert all(future.result() for future in together(limiter, acquires(limiter, "abc")))
    lost = mock.batches[0]
    assert lost.node not in {request.node for request in mock.requests}
    assert sorted((request.id, request.headers["Millrace-Attempt"]) for request in mock.requests) == sorted(
        (call["idempotencyKey"], call["attempt"]) for call in lost.body["calls"]
    )


def test_of_a_lost_batch_the_calls_that_are_then_refused_are_undone(connect, mock, together):
    mock.batch_answers = [DROP]
    mock.answers = [lambda request: ALLOWED if request.body["key"] == "a" else REFUSED]
    limiter = connect(mock.addresses, exactly_once=True, **PATIENT)
    together(limiter, acquires(limiter, "abc"))
    limiter.close()
    assert sorted(undo.body["key"] for undo in mock.undos) == ["b", "c"]


def test_only_the_call_with_a_503_is_repeated_and_on_a_new_connection(connect, mock, together):
    mock.answers = [ALLOWED, UNDECIDED, ALLOWED]
    limiter = connect(mock.addresses[0], **PATIENT)
    assert all(future.result() for future in together(limiter, acquires(limiter, "abc")))
    assert [request.body["key"] for request in mock.requests] == list("abcb")
    assert mock.requests[3].connection != mock.batches[0].connection


@pytest.mark.parametrize("refusal", [problem(400, "malformed"), (404, b"<html>"), (413, b"<html>")], ids=str)
def test_the_calls_of_a_batch_that_is_refused_as_a_whole_go_alone(connect, mock, together, refusal):
    mock.batch_answers, mock.answers = [refusal], [REFUSED]
    limiter = connect(mock.addresses, exactly_once=True, **PATIENT)
    assert [future.result().retry_after for future in together(limiter, acquires(limiter, "abc"))] == 3 * [2.5]
    limiter.close()
    assert (sizes(mock), len(mock.requests), mock.undos) == ([3], 3, [])


@pytest.mark.parametrize(("delay", "wait"), [(500, None), (600_000, 600_000)])
def test_the_calls_of_a_rule_with_a_delay_go_alone_from_then_on(connect, mock, together, arrivals, delay, wait):
    def answer(request):
        return (422, {**problem(422, "needs-wait")[1], "delayMs": delay}) if request.is_joined else ALLOWED

    mock.answers = [answer]
    limiter = connect(mock.addresses, **PATIENT)
    assert all(future.result() for future in together(limiter, acquires(limiter, "ab")))
    assert [(request.is_joined, request.body.get("waitMs")) for request in mock.requests[2:]] == 2 * [(False, wait)]
    arrivals.clear()
    assert limiter.acquire("api", "c")
    assert limiter.acquire("other", "c", wait=1)
    assert arrivals == []
    assert limiter.acquire("other", "c")
    assert limiter.acquire("api", "c", wait=0)
    assert len(arrivals) == 2


def test_a_hasty_call_times_out_without_the_others_of_its_batch(connect, mock, together, monkeypatch):
    monkeypatch.setattr(_joining, "longest_wait", lambda _: 300)
    has_failed = threading.Event()

    def hasty():
        with pytest.raises(Unavailable, match="timed out"):
            limiter.acquire("api", "hasty", timeout=0.3)
        has_failed.set()

    mock.answers = [lambda _: has_failed.wait(60) and ALLOWED]
    limiter = connect(mock.addresses[0], **PATIENT)
    first, second = together(limiter, [hasty, *acquires(limiter, ["patient"])])
    assert (first.result(), second.result().allowed, sizes(mock)) == (None, True, [2])
    assert sum(request.body["key"] == "patient" for request in mock.requests) == 1


def test_requests_that_hang_hold_up_no_later_call(connect, mock):
    go_on = threading.Event()
    mock.answers = [*4 * [lambda _: go_on.wait() and ALLOWED], ALLOWED]
    limiter = connect(mock.addresses[0], **PATIENT)
    with ThreadPoolExecutor(5) as threads:
        try:
            for count in range(1, 5):
                threads.submit(limiter.acquire, "api", "slow")
                eventually(lambda count=count: len(mock.requests) == count, within=20)
            assert threads.submit(limiter.acquire, "api", "ann").result(20)
        finally:
            go_on.set()


def test_a_repeat_takes_no_new_call_to_a_failed_node():
    good, failed = (Node(Endpoint(address, "http")) for address in ("a:1", "b:1"))
    failed.health, joiner = Health.UNDECIDED, _joining.Joiner(share=10)
    for nodes in ([failed], [good, failed], [failed]):
        joiner.add(Attempt(Call("POST", "/v1/acquire", ()), nodes, "", 0, 300, 8, "{}", Released()), Future())
    batches = [joiner.take()[0] for _ in range(2)]
    assert [(batch.node, len(batch.attempts)) for batch in batches] == [(failed, 2), (good, 1)]


def in_a_loop(addresses, work, **settings):
    async def main():
        async with AsyncClient(addresses, **PATIENT, **settings) as limiter:
            return await asyncio.wait_for(work(limiter), 60)

    return asyncio.run(main())


def burst(keys, **options):
    return lambda limiter: asyncio.gather(*(limiter.acquire("api", key, **options) for key in keys))


@pytest.mark.parametrize(
    ("count", "settings", "expected"),
    [(2, {}, [2]), (31, {}, [31]), (32, {}, [16, 16]), (1024, {}, [512, 512]), (12, {"max_in_flight": 4}, [4, 4, 4])],
)
def test_the_calls_of_one_turn_of_the_loop_leave_together(mock, never_overdue, count, settings, expected):
    assert all(in_a_loop(mock.addresses[0], burst(count * ["ann"]), **settings))
    assert sizes(mock) == expected


def test_a_batch_stays_within_what_a_node_takes(mock, never_overdue):
    assert all(in_a_loop(mock.addresses[0], burst(600 * [4096 * "k"])))
    assert max(int(batch.headers["Content-Length"]) for batch in mock.batches) in range(990_000, 2**20)
    assert all(in_a_loop(mock.addresses[0], burst(2050 * ["ann"]), max_in_flight=5000))
    assert max(sizes(mock)) == 1024


def test_the_second_request_goes_to_another_node(mock, never_overdue):
    async def work(limiter):
        stuck = asyncio.create_task(limiter.acquire("api", "stuck"))
        await asyncio.to_thread(eventually, lambda: mock.requests)
        for _ in range(20):
            await burst("ab")(limiter)
        stuck.cancel()

    mock.answers = [lambda request: HANG if request.node == mock.requests[0].node else ALLOWED]
    in_a_loop(mock.addresses, work)
    assert sizes(mock) == 20 * [2]


@pytest.mark.parametrize("cancelled", "abc")
def test_a_call_that_is_cancelled_before_its_batch_leaves_is_not_sent(mock, cancelled):
    async def work(limiter):
        calls = {key: asyncio.create_task(limiter.acquire("api", key)) for key in "abc"}
        asyncio.get_running_loop().call_soon(calls.pop(cancelled).cancel)
        assert all(await asyncio.gather(*calls.values()))

    in_a_loop(mock.addresses, work, exactly_once=True)
    assert ([request.body["key"] for request in mock.requests], mock.undos) == (sorted({*"abc"} - {cancelled}), [])


def test_awaited_undos_are_joined_beyond_the_threads_of_the_backlog(mock, never_overdue):
    async def main():
        async with AsyncClient(mock.addresses, exactly_once=True, **PATIENT) as limiter:
            decisions = await asyncio.gather(*(limiter.acquire("api", str(n)) for n in range(200)))
            mock.batches.clear()
            return await asyncio.gather(*[decision.undo() for decision in decisions])

    assert {undo.outcome for undo in asyncio.run(main())} == {"undone"}
    assert len(mock.undos) == 200
    assert max(sizes(mock)) > _backlog.MAXIMUM_THREADS


def test_an_awaited_undo_goes_on_after_its_task_is_cancelled(mock, never_overdue):
    async def main():
        async with AsyncClient(mock.addresses, exactly_once=True, **PATIENT) as limiter:
            decisions = await asyncio.gather(*(limiter.acquire("api", str(n)) for n in range(200)))
            tasks = [asyncio.ensure_future(decision.undo()) for decision in decisions]
            await asyncio.sleep(0)
            for task in tasks:
                task.cancel()
            await asyncio.to_thread(eventually, lambda: len({undo.body["key"] for undo in mock.undos}) == 200)

    asyncio.run(main())


def test_a_call_that_is_cancelled_later_is_undone_and_harms_no_other(mock):
    go_on = threading.Event()

    async def work(limiter):
        calls = [asyncio.create_task(limiter.acquire("api", key)) for key in "abc"]
        await asyncio.to_thread(eventually, lambda: len(mock.requests) == 3)
        calls[0].cancel()
        await asyncio.to_thread(eventually, lambda: mock.undos)
        go_on.set()
        assert all(await asyncio.gather(*calls[1:]))

    mock.answers = [lambda _: go_on.wait(60) and ALLOWED]
    in_a_loop(mock.addresses, work, exactly_once=True)
    assert (len(mock.requests), [undo.body["key"] for undo in mock.undos]) == (3, ["a"])


def test_a_batch_for_which_nobody_waits_is_given_up(mock, never_overdue):
    def asked():
        """The undos of the cancelled calls may share batches too."""
        return sum(batch.body["calls"][0]["do"] == "acquire" for batch in mock.batches)

    async def work(limiter):
        for count in (1, 2, 3):
            calls = burst("ab")(limiter)
            await asyncio.to_thread(eventually, lambda count=count: asked() == count, 20)
            calls.cancel()
            await asyncio.wait([calls])
            calls.exception()

    mock.answers = [HANG]
    in_a_loop(mock.addresses, work)


def test_a_thread_that_is_interrupted_while_it_waits_is_not_sent(mock, arrivals):
    def interrupt():
        eventually(lambda: len(arrivals) == 3)
        signal.pthread_kill(threading.main_thread().ident, signal.SIGINT)

    go_on = threading.Event()
    mock.answers = [lambda _: go_on.wait(60) and ALLOWED]
    handler = signal.signal(signal.SIGINT, signal.default_int_handler)
    with Client(mock.addresses, exactly_once=True, **PATIENT) as limiter, ThreadPoolExecutor(3) as threads:
        for count in (1, 2):
            threads.submit(limiter.acquire, "api", "slow")
            eventually(lambda count=count: len(mock.requests) == count)
        threads.submit(interrupt)
        with pytest.raises(KeyboardInterrupt):
            limiter.acquire("api", "interrupted")
        go_on.set()
        assert limiter.acquire("api", "last")
    signal.signal(signal.SIGINT, handler)
    assert ([request.body["key"] for request in mock.requests], mock.undos) == (["slow", "slow", "last"], [])


def test_under_random_faults_the_mocks_bill_is_what_the_callers_were_told(connect, mock):
    chance, counted = random.Random(7), set()

    def answer(request):
        if (luck := chance.random()) < 0.2:
            return REFUSED
        counted.add(request.body["cost"])
        return (
            DROP if luck < 0.25 else UNDECIDED if luck < 0.3 else (200, {**ALLOWED[1], "limit": request.body["cost"]})
        )

    mock.answers, mock.ready = [answer], {0, 1, 2}
    limiter = connect(mock.addresses, exactly_once=True)
    with ThreadPoolExecutor(16) as threads:
        decisions = list(threads.map(lambda cost: limiter.acquire("api", "ann", cost), range(1, 200)))
    limiter.close()
    told = [cost for cost, decision in enumerate(decisions, 1) if decision]
    assert [decision.limit for decision in decisions if decision] == told
    assert counted - {undo.body["cost"] for undo in mock.undos} == set(told)
    assert mock.batches


@pytest.mark.system
def test_real_nodes_answer_joined_calls_as_they_answer_lone_ones(cluster, key, monkeypatch):
    def calls(limiter, key):
        async def job(actual):
            async with limiter.reserve("api", f"{key}-{actual}", 9) as reservation:
                return await reservation.commit(actual) if actual else await reservation.cancel()

        async def repeat(id):
            return (await limiter.acquire("api", f"{key}{id}", idempotency_key=id.replace("*", key))).replayed

        async def facts(call):
            try:
                decision = await call
            except InvalidCall as error:
                return error.code, error.status
            return decision.allowed, decision.remaining, decision.refused_by, sorted(decision.headers)

        return [
            facts(limiter.acquire("api", f"{key}-a", 100)),
            facts(limiter.acquire("api", f"{key}-b", 101)),
            facts(limiter.acquire("api", full)),
            facts(limiter.acquire("nope", key)),
            facts(limiter.acquire("delayed", key)),
            facts(limiter.charge("api", f"{key}-c", 7)),
            *map(job, (0, 4, 12)),
            *map(repeat, ids),
        ]

    async def work(limiter):
        assert await limiter.acquire("api", full, 100)
        for name in ("alone", "joined"):
            for id in ids:
                assert await limiter.acquire("api", f"{key}{name}{id}", idempotency_key=id.replace("*", key + name))
        alone = [await call for call in calls(limiter, f"{key}alone")]
        assert alone[-len(ids) :] == len(ids) * [True]
        assert await asyncio.gather(*calls(limiter, f"{key}joined")) == alone

    def noted(batch, response):
        statuses.extend([response.status] if len(batch.attempts) > 1 else [])
        return read(batch, response)

    full, ids, statuses, read = f"{key}-full", ['"*"', '"*', " für * ", '"";text=%"*"'], [], _joining.Batch._read
    monkeypatch.setattr(_joining.Batch, "_read", noted)
    in_a_loop(cluster.addresses, work, exactly_once=True)
    assert set(statuses) == {200}
