"""Which nodes a client asks, what it sends, and what it makes of the answers."""

import json
import logging
import os
import pickle
import traceback
from concurrent.futures import ThreadPoolExecutor
from decimal import Decimal

import pytest

from millrace_client import (
    Client,
    ClusterFull,
    Decision,
    InvalidCall,
    Permit,
    Refused,
    Unavailable,
    _backlog,
    _responses,
)
from mock_nodes import ALLOWED, CHARGED, DROP, HANG, REFUSED, RESERVED, SETTLED, UNDECIDED, UNDONE, eventually, problem


def test_a_refusal_is_a_false_decision_and_is_not_repeated(connect, mock):
    mock.answers = [REFUSED]
    decision = connect(mock.addresses).acquire("api", "ann")
    assert not decision
    assert (decision.retry_after, decision.reset_after, decision.headers) == (2.5, 1.5, {"Retry-After": "3"})
    assert [request.body for request in mock.requests] == [{"rule": "api", "key": "ann", "cost": 1}]


def test_a_reached_cap_is_named_to_the_caller_and_to_a_middlewares_visitor(connect, mock):
    mock.answers = [(429, {**REFUSED[1], "refusedBy": "quota", "per": "month", "capped": True})]
    decision = connect(mock.addresses).acquire("api", "ann")
    assert decision.capped
    assert json.loads(_responses.refusal(decision, "api").body)["capped"] is True


def test_a_key_that_needs_credits_has_no_time_to_try_again(connect, mock):
    mock.answers = [(429, {**REFUSED[1], "needsCredits": True, "retryAfterMs": 0, "refusedBy": "quota"})]
    decision = connect(mock.addresses).acquire("api", "ann")
    assert (decision.needs_credits, decision.retry_after, decision.detail) == (True, None, "the key needs credits")


@pytest.mark.parametrize("code", ["journal-full", "ids-full"])
def test_a_full_cluster_is_named_at_once_and_is_no_outage(connect, mock, code):
    mock.answers = [*6 * [problem(503, code)], ALLOWED]
    limiter = connect(mock.addresses)
    for _ in range(6):
        with pytest.raises(ClusterFull, match=r"^what is wrong; what to do$") as caught:
            limiter.acquire("api", "ann", idempotency_key="job", fail_fast=True)
    assert (caught.value.code, caught.value.idempotency_key) == (code, "job")
    assert limiter.acquire("other", "ann", fail_fast=True)
    limiter.close()
    assert (len(mock.requests), mock.probes, mock.undos) == (7, [], [])


def test_an_unanswered_attempt_is_undone_if_its_repeat_finds_the_cluster_full(connect, mock):
    mock.answers = [DROP, problem(503, "journal-full")]
    with pytest.raises(ClusterFull):
        connect(mock.addresses).acquire("api", "ann", idempotency_key="job")
    eventually(lambda: [undo.id for undo in mock.undos] == ["job"])


def test_a_commit_that_finds_the_cluster_full_goes_on_in_the_background(connect, mock):
    mock.answers = [RESERVED, *2 * [problem(503, "ids-full")], SETTLED]
    with pytest.raises(ClusterFull):
        connect(mock.addresses).reserve("api", "ann", 3).commit(1)
    eventually(lambda: [request.body for request in mock.requests[1:]] == 3 * [{"actual": 1}])


def test_undos_that_find_the_cluster_full_hold_up_no_commit(connect, mock, monkeypatch):
    monkeypatch.setattr(_backlog, "FULL_PAUSE_SECONDS", 3600)
    monkeypatch.setattr(_backlog, "TURN_SECONDS", 3600)
    full = problem(503, "ids-full")
    mock.answers, mock.undo_answers = [*20 * [DROP, full], RESERVED, full, SETTLED], [full]
    limiter = connect(mock.addresses)
    for number in range(20):
        with pytest.raises(ClusterFull):
            limiter.acquire("api", "ann", idempotency_key=f"job-{number}")
    eventually(lambda: len({undo.id for undo in mock.undos}) == 20)
    mock.undo_answers = [UNDONE]
    refused = len(mock.undos)
    with pytest.raises(ClusterFull):
        limiter.reserve("api", "ann", 3).commit(1)
    eventually(lambda: [request.body for request in mock.requests[41:]] == 2 * [{"actual": 1}])
    eventually(lambda: len({undo.id for undo in mock.undos[refused:]}) == 20)


def test_a_rest_that_finds_the_cluster_full_does_not_hold_up_its_commit(connect, mock):
    full = problem(503, "ids-full")
    mock.answers = [RESERVED, full, SETTLED, full, CHARGED]
    with pytest.raises(ClusterFull):
        connect(mock.addresses).reserve("api", "ann", 3).commit(5)
    eventually(lambda: len(mock.requests) == 5)
    assert [request.body.get("actual") or -request.body["cost"] for request in mock.requests[1:]] == [-2, 3, -2, -2]


def test_closing_names_a_commit_that_still_waits_for_room(connect, mock, monkeypatch, caplog):
    monkeypatch.setattr(_backlog, "CLOSING_SECONDS", 0)
    mock.answers = [RESERVED, problem(503, "ids-full")]
    others, limiter = set(_backlog._open_crews()), connect(mock.addresses)
    with pytest.raises(ClusterFull):
        limiter.reserve("api", "ann", 3).commit(1)
    (crew,) = set(_backlog._open_crews()) - others
    close = crew.driver.close
    # The threads are faster than the one that closes.
    monkeypatch.setattr(crew.driver, "close", lambda: (close(), eventually(lambda: not any(crew.entries.values()))))
    limiter.close()
    assert "no node has confirmed 1 calls, so the bill may differ: the commit of 1 tokens" in caplog.text


def test_a_wrong_call_is_not_repeated(connect, mock):
    mock.answers = [problem(404, "unknown-rule")]
    with pytest.raises(InvalidCall, match=r"^what is wrong; what to do$") as caught:
        connect(mock.addresses).acquire("apo", "ann")
    assert (caught.value.code, caught.value.status, len(mock.requests)) == ("unknown-rule", 404, 1)


@pytest.mark.parametrize(
    "failure",
    [DROP, UNDECIDED, (502, b"<html>"), (200, b"<html>"), (200, {}), (200, [1]), (404, {}), (429, b""), (302, b"")],
    ids=str,
)
def test_a_call_without_a_verdict_goes_to_the_next_node_with_its_id(connect, mock, failure):
    mock.answers = [failure, failure, ALLOWED]
    assert connect(mock.addresses, exactly_once=True).acquire("api", "ann").remaining == 4
    assert {request.node for request in mock.requests} == {0, 1, 2}
    assert [request.id for request in mock.requests] == 3 * [mock.requests[0].id or "some id"]


def test_only_the_acquires_that_ask_for_an_id_get_one(connect, mock):
    plain, exact = connect(mock.addresses), connect(mock.addresses, exactly_once=True)
    mock.answers = [DROP, ALLOWED]
    plain.acquire("api", "ann")
    exact.acquire("api", "ann", exactly_once=False)
    plain.acquire("api", "ann", idempotency_key="order 7")
    assert [request.id for request in mock.requests] == [None, None, None, "order 7"]
    plain.acquire("api", "ann", exactly_once=True)
    exact.acquire("api", "ann")
    exact.acquire_all([Permit("api", "ann")])
    assert len({request.id for request in mock.requests[4:]} - {None}) == 3


@pytest.mark.parametrize(
    "call",
    [
        lambda limiter, **options: limiter.acquire("api", "ann", exactly_once=True, **options),
        lambda limiter, **options: limiter.reserve("api", "ann", 5, **options),
        lambda limiter, **options: limiter.charge("api", "ann", 5, **options),
        lambda limiter, **options: limiter.reserve_all([Permit("api", "ann")], **options),
        lambda limiter, **options: limiter.charge_all([Permit("api", "ann")], **options),
        lambda limiter, **options: limiter.refund("api", "ann", 5, **options),
        lambda limiter, **options: limiter.delete_key("api", "ann", **options),
        lambda limiter, **options: limiter.grant("api", "ann", 5, **options),
        lambda limiter, **options: limiter.reset("api", "ann", **options),
        lambda limiter, **options: limiter.set_key("api", "ann", plan="pro", **options),
        lambda limiter, **options: limiter.set_keys("api", {"ann": {"plan": "pro"}}, **options),
    ],
)
@pytest.mark.usefixtures("patient_attempts")
def test_unavailable_has_the_id_for_a_later_repeat(connect, mock, call):
    limiter = connect(mock.addresses)
    mock.answers = [UNDECIDED]
    with pytest.raises(Unavailable) as caught:
        call(limiter, timeout=0.1)
    mock.answers = [problem(422, "unknown-plan")]
    with pytest.raises(InvalidCall):
        call(limiter, idempotency_key=caught.value.idempotency_key)
    assert {request.id for request in mock.requests} == {caught.value.idempotency_key or "some id"}


def test_the_pauses_between_rounds_grow(connect, mock):
    mock.answers = [UNDECIDED]
    with pytest.raises(Unavailable, match=mock.addresses[0]):
        connect(mock.addresses[:1], timeout=0.7).acquire("api", "ann")
    assert len(mock.requests) <= 5  # The first five pauses last 0.775 s at least.


def test_a_repeat_waits_only_for_the_rest_of_the_time(connect, mock):
    mock.answers = [DROP, DROP, ALLOWED]
    connect(mock.addresses[:1]).acquire("api", "ann", wait=100)
    first, second, third = (request.body["waitMs"] for request in mock.requests)
    assert 100_000 >= first > second > third > 0


def test_calls_spread_over_the_nodes_on_open_connections(connect, mock):
    limiter = connect(",".join(mock.addresses))
    for _ in range(60):
        limiter.acquire("api", "ann")
    assert {request.node for request in mock.requests} == {0, 1, 2}
    assert len({(request.node, request.connection) for request in mock.requests}) == 3


@pytest.mark.parametrize("failure", [DROP, HANG, UNDECIDED], ids=str)
def test_a_failed_node_gets_no_call_until_it_passes_a_probe(connect, mock, failure):
    mock.ready = {1, 2}
    mock.answers = [lambda request: failure if request.node == 0 else ALLOWED]
    limiter = connect(mock.addresses, attempt_timeout=4 if failure == HANG else 30)

    def calls_of_the_node():
        assert limiter.acquire("api", "ann")
        return sum(request.node == 0 for request in mock.requests)

    eventually(lambda: calls_of_the_node() and 0 in mock.probes)
    assert max(calls_of_the_node() for _ in range(20)) == 1
    mock.ready, mock.answers = {0, 1, 2}, [ALLOWED]
    eventually(lambda: calls_of_the_node() > 1)


def test_no_call_goes_to_a_silent_node_while_the_others_elect_a_leader(connect, mock):
    others = iter(8 * [UNDECIDED])
    mock.answers = [lambda request: DROP if request.node == 0 else next(others, ALLOWED)]
    assert connect(mock.addresses).acquire("api", "ann")
    assert sum(request.node == 0 for request in mock.requests) == 1


def echo(request):
    return 200, {**ALLOWED[1], "remaining": request.body["cost"]}


def test_concurrent_callers_get_their_own_answers(connect, mock):
    mock.answers = [echo]
    limiter = connect(mock.addresses)
    with ThreadPoolExecutor(16) as threads:
        answers = list(threads.map(lambda cost: limiter.acquire("api", "ann", cost).remaining, range(200)))
    assert answers == list(range(200))


@pytest.mark.filterwarnings("ignore:.*fork.*:DeprecationWarning")
def test_a_forked_process_leaves_its_parents_connection_alone(mock):
    mock.answers = [echo]
    with Client(mock.addresses[0], timeout=90, attempt_timeout=30) as limiter:
        limiter.acquire("api", "parent")
        if (child := os.fork()) == 0:
            try:
                with limiter:
                    limiter.acquire("api", "child")
            finally:
                os._exit(0)
        os.waitpid(child, 0)
        limiter.acquire("api", "parent")
    before, of_child, after = (request.connection for request in mock.requests)
    assert before == after != of_child


def test_proxies_in_the_environment_are_ignored(connect, mock, monkeypatch):
    for name in ("http_proxy", "HTTP_PROXY", "all_proxy", "ALL_PROXY"):
        monkeypatch.setenv(name, f"http://{mock.addresses[1]}")
    for name in ("no_proxy", "NO_PROXY"):
        monkeypatch.delenv(name, raising=False)
    connect(mock.addresses[:1]).acquire("api", "ann")
    assert [request.node for request in mock.requests] == [0]


def test_the_token_is_sent_and_never_printed(connect, mock, caplog):
    caplog.set_level(logging.DEBUG)
    token = "millrace-token-" + 4 * "s"
    limiter = connect(mock.addresses, token=token + "\n")
    limiter.acquire("api", "ann")
    assert mock.requests[0].headers["Authorization"] == f"Bearer {token}"
    mock.answers = [DROP]
    with pytest.raises(Unavailable) as unavailable:
        limiter.acquire("api", "ann", timeout=0.1)
    with pytest.raises(InvalidCall) as broken:
        Client(mock.addresses, token=token + "\r\nHost: x")
    with pytest.raises(InvalidCall) as in_address:
        Client(f"http://web:{token}@{mock.addresses[0]}")
    errors = [line for caught in (unavailable, broken, in_address) for line in traceback.format_exception(caught.value)]
    assert token not in "".join([*errors, caplog.text, repr(vars(limiter._calls))])


@pytest.mark.parametrize("key", ["", "\ud800", "a\udcff", "é" * 2049, b"ann", 7, None], ids=lambda key: repr(key)[:9])
def test_a_key_that_cannot_be_sent_is_a_wrong_call(connect, mock, key):
    limiter = connect(mock.addresses)
    for call in (limiter.acquire, limiter.key_state, limiter.reset, limiter.take_slot):
        with pytest.raises(InvalidCall) as caught:
            call("api", key)
        assert caught.value.code == "invalid-key"
    assert mock.requests == []


@pytest.mark.parametrize(
    "options",
    [{"idempotency_key": id} for id in ("", "\ud800", "x" * 256, 7)]
    + [{"wait": -1}, {"wait": float("nan")}, {"timeout": 0}, {"timeout": float("inf")}, {"timeout": "1"}],
    ids=lambda options: repr(options)[:30],
)
def test_wrong_options_are_refused_before_any_request(connect, mock, options):
    with pytest.raises(InvalidCall):
        connect(mock.addresses).acquire("api", "ann", **options)
    assert mock.requests == []


@pytest.mark.parametrize("count", [-1, 1.5, float("nan"), float("inf"), None, True, "2", Decimal(2)], ids=repr)
def test_a_wrong_number_of_tokens_is_named(connect, mock, count):
    limiter = connect(mock.addresses)
    for call in (limiter.acquire, limiter.reserve, limiter.charge, limiter.grant):
        with pytest.raises(InvalidCall) as caught:
            call("api", "ann", count)
        assert f"is {count!r}: use an int" in str(caught.value)
    assert mock.requests == []


def test_other_whole_numbers_are_sent_as_ints(connect, mock):
    class LibraryInteger:
        def __index__(self):
            return 2

    for cost in (2.0, LibraryInteger()):
        connect(mock.addresses).acquire("api", "ann", cost)
    assert [repr(request.body["cost"]) for request in mock.requests] == ["2", "2"]


@pytest.mark.parametrize("nodes", [[], "", "a:1,", "a:port", "a:99999", "ftp://a", "http://a/v1", "a b:1", "[::1"])
def test_wrong_addresses_are_refused(nodes):
    with pytest.raises(InvalidCall):
        Client(nodes)


def test_an_authority_rules_out_plain_http():
    with pytest.raises(InvalidCall, match="http://"):
        Client("http://a:1", ca="authority.pem")


def test_a_list_that_lacks_keys_is_reported(connect, mock, caplog):
    mock.answers = [(200, {"usage": [], "next": "a+b"}), (200, {"usage": [], "next": None, "incomplete": True})]
    assert list(connect(mock.addresses).usage("api", window="previous", per="month")) == []
    first = "/v1/rules/api/usage?window=previous&per=month"
    assert mock.paths == [first, first + "&after=a%2Bb"]
    assert "lacks keys" in caplog.text


def test_a_change_whose_state_could_not_be_read_is_a_success(connect, mock):
    mock.answers = [(200, {"changed": 1})]
    assert connect(mock.addresses).grant("api", "ann", 5) is None


@pytest.mark.parametrize(
    "error",
    [
        Unavailable("text", "id"),
        ClusterFull("text", "ids-full", "id"),
        InvalidCall("text", "code", 400),
        Refused("text", Decision(allowed=False)),
    ],
)
def test_errors_survive_pickling(error):
    copy = pickle.loads(pickle.dumps(error))
    assert (type(copy), str(copy), vars(copy)) == (type(error), "text", vars(error))


def test_a_charge_drops_only_its_own_id_for_a_rule_of_the_owners(connect, mock):
    limiter = connect(mock.addresses)
    mock.answers = [problem(400, "counted-by-owners"), CHARGED, problem(400, "counted-by-owners")]
    assert limiter.charge("api", "ann", 5)
    with pytest.raises(InvalidCall):
        limiter.charge("api", "ann", 5, idempotency_key="mine")
    assert [request.id is not None for request in mock.requests] == [True, False, True]
