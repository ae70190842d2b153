"""What a client without `exactly_once` costs real nodes under a meter."""

import asyncio
import time

import pytest
from test_undo import awaited

from millrace_client import AsyncClient, InvalidCall, Unavailable, _exchange
from millrace_client.testing import cluster
from mock_nodes import DROP, PATIENT, eventually
from real_nodes import BINARY, RealNodes

pytestmark = pytest.mark.system


@pytest.fixture(scope="module")
def node(tmp_path_factory):
    with RealNodes(tmp_path_factory.mktemp("node"), 1, key_memory="2MiB") as node:
        node.wait_until_ready()
        yield node


@pytest.fixture(autouse=True)
def _patience(monkeypatch):
    """A busy machine makes no answer slow."""
    monkeypatch.setattr(_exchange, "PROMPT_SECONDS", 60)


def crowd(node, rule, rounds):
    """Returns how many of 50 calls in each round were allowed."""

    async def main():
        async with AsyncClient(node.addresses, **PATIENT) as limiter:

            async def call():
                return (await limiter.acquire(rule, "ann")).allowed

            return sum([sum(await asyncio.gather(*(call() for _ in range(50)))) for _ in range(rounds)])

    return asyncio.run(main())


def test_more_ids_than_the_table_holds_leave_it_empty(node):
    assert crowd(node, "bill", 180) == node.export("bill")["ann"] == 9000
    eventually(lambda: node.metric("millrace_idempotency_keys") == 0)
    assert node.metric("millrace_idempotency_keys_shortened_life_seconds") == 0


def test_a_flood_at_an_exhausted_meter_adds_hardly_any_commits(node):
    assert crowd(node, "api", 3) == 100
    before, began = node.metric("millrace_raft_commit_index"), time.monotonic()
    assert crowd(node, "api", 60) == 0
    assert node.metric("millrace_raft_commit_index") - before <= 5 + 3 * (time.monotonic() - began)


@pytest.mark.parametrize("method", ["acquire", "reserve"])
@pytest.mark.usefixtures("patient_attempts")
def test_a_repeat_with_the_id_of_an_error_bills_once_even_if_the_undo_was_lost(node, mock, make_client, key, method):
    def count_and_lose(request):
        node.ask(0, "POST", request.path, request.body, {name: request.headers[name] for name in names})
        return DROP

    names = ("Idempotency-Key", "Millrace-Call", "Millrace-Attempt")
    mock.answers = [count_and_lose]
    with pytest.raises(Unavailable) as caught:
        getattr(make_client("blocking", mock.addresses, exactly_once=True), method)("api", key, 60, timeout=0.2)
    limiter = make_client("blocking", node.addresses)
    eventually(lambda: limiter.key_state("api", key).remaining == 40)
    repeat = getattr(limiter, method)("api", key, 60, idempotency_key=caught.value.idempotency_key)
    assert (repeat.allowed, limiter.key_state("api", key).remaining) == (True, 40)


def test_the_cluster_for_tests_undoes_under_a_meter_and_not_under_a_guard():
    rules = [{"name": "meter", "quota": "5/month"}, {"name": "guard", "quota": "5/minute"}]
    with cluster({"rules": rules}, program=BINARY) as nodes:
        limiter = nodes.client(timeout=90)
        assert limiter.acquire("meter", "ann", 5).undo().outcome == "undone"
        assert limiter.acquire("meter", "ann", 5)
        with pytest.raises(InvalidCall, match="a meter has counted"):
            limiter.acquire("guard", "ann").undo()


def test_a_copy_that_arrives_after_the_refusal_of_its_call_is_not_billed(node, mock, connect, key, monkeypatch):
    def pass_on(request):
        fields = {"Millrace-Call": request.automatic_id}
        return node.ask(0, "POST", request.path, request.body, fields)

    monkeypatch.setattr(_exchange, "PROMPT_SECONDS", 0)
    mock.answers = mock.undo_answers = [pass_on]
    limiter = connect(mock.addresses)
    first = limiter.acquire("api", key, 100)
    assert not limiter.acquire("api", key, 60)
    assert awaited(limiter, first.undo()).outcome == "undone"
    limiter.close()
    assert pass_on(mock.requests[1])[0] == 422
    assert node.export("api").get(key, 0) == 0
