"""An outage stalls only the first calls, whatever other rules and slots do meanwhile."""

import itertools

import pytest
from test_storms import is_admitted
from test_visitors import web  # noqa: F401

from millrace_client import Permit, Unavailable, _cluster, _outage
from mock_nodes import ALLOWED, GIVEN_BACK, PATIENT, REFUSED, SETTLED, UNDECIDED, eventually, problem, slot
from real_nodes import RealNodes

ISOLATED = (200, {**ALLOWED[1], "isolated": True})


@pytest.fixture(autouse=True)
def _quick_probes(monkeypatch):
    monkeypatch.setattr(_cluster, "PROBE_INTERVAL", 0.03)
    monkeypatch.setattr(_cluster, "OUTAGE_WATCH_SECONDS", 3600)


@pytest.fixture
def begin_outage(mock, outage):
    """The rule "open" has `onIsolation: allow`. The result lets a client find out about the outage."""

    def answer(request):
        return ISOLATED if rules_of(request) == {"open"} else outage(request)

    def begin(limiter):
        assert not is_admitted(limiter, "closed", "first")
        eventually(lambda: looks_at(mock, "closed"))

    mock.answers = [answer]
    return begin


def rules_of(request):
    body = request.body or {}
    return {permit.get("rule") for permit in body.get("permits", [body])}


def looks_at(mock, rule):
    return [request for request in mock.requests if rules_of(request) == {rule} and request.body.get("cost") == 0]


def is_granted(limiter):
    try:
        return limiter.take_slot("job", "later", fail_fast=True).allowed
    except Unavailable:
        return False


def known():
    return pytest.raises(Unavailable, match="known to be unavailable")


def test_a_verdict_by_on_isolation_neither_hides_nor_ends_the_outage_of_other_rules(connect, mock, begin_outage):
    def answer(request, cut_off=mock.answers[0]):
        if request.body["key"] == "first" and request.body["cost"]:
            assert neighbour.acquire("open", "ann", fail_fast=True).isolated
        return cut_off(request)

    neighbour = limiter = connect(mock.addresses)
    mock.answers = [answer]
    begin_outage(limiter)
    for _ in range(3):
        assert limiter.acquire("open", "ann", fail_fast=True).isolated
        with known():
            limiter.acquire("closed", "bob", fail_fast=True)
        with known():
            limiter.acquire_all([Permit("open", "ann"), Permit("closed", "bob")], fail_fast=True)
    mock.answers = [ALLOWED]
    eventually(lambda: is_admitted(limiter, "closed", "bob"))


def test_the_probe_finds_each_rule_that_a_node_answers_and_goes_on_for_the_others(connect, mock, begin_outage):
    def is_answered():
        try:
            return is_admitted(limiter, "open", "ann")
        finally:
            with known():
                limiter.acquire("closed", "bob", fail_fast=True)

    begin_outage(limiter := connect(mock.addresses))
    eventually(is_answered)
    assert is_answered()


def test_a_rule_that_is_no_longer_answered_stalls_only_once(connect, mock, begin_outage, skip_time, monkeypatch):
    limiter = connect(mock.addresses)
    assert limiter.acquire("open", "ann")
    begin_outage(limiter)
    monkeypatch.setattr(_cluster.Cluster, "_known_outage", lambda cluster: cluster._outage)  # It outlasts the skip.
    mock.answers = [lambda request: skip_time(request.body["cost"] * PATIENT["timeout"]) or UNDECIDED]
    with pytest.raises(Unavailable, match="no verdict within"):
        limiter.acquire("open", "ann", fail_fast=True)
    with known():
        limiter.acquire("open", "ann", fail_fast=True)


def test_neither_an_unknown_rule_nor_an_isolated_commit_ends_an_outage(connect, mock, begin_outage):
    def answer(request, cut_off=mock.answers[0]):
        if request.path.startswith("/v1/reserve"):
            return SETTLED if request.path.endswith("commit") else (200, {**ISOLATED[1], "id": "abc"})
        return problem(404, "unknown-rule") if request.body["rule"] == "typo" else cut_off(request)

    mock.answers = [answer]
    begin_outage(limiter := connect(mock.addresses))
    assert not is_admitted(limiter, "typo", "ann")
    eventually(lambda: looks_at(mock, "typo"))
    seen = len(looks_at(mock, "closed"))
    eventually(lambda: len(looks_at(mock, "closed")) > seen)
    limiter.reserve("open", "ann", 5).commit(1)
    with known():
        limiter.acquire("closed", "bob", fail_fast=True)


def test_a_look_that_a_node_answers_while_it_is_not_ready_ends_no_outage(connect, mock, outage, monkeypatch):
    def answer(request, usual=mock._answer):
        return UNDECIDED if request.path == "/readyz" and not mock.ready else usual(request)

    monkeypatch.setattr(mock, "_answer", answer)
    mock.answers = [lambda r: outage(r) if r.body["rule"] == "closed" and r.body["cost"] else ALLOWED]
    limiter = connect(mock.addresses)
    assert not is_admitted(limiter, "closed", "ann")
    eventually(lambda: len(looks_at(mock, "closed")) >= 2)
    eventually(lambda: is_admitted(limiter, "open", "ann"))
    assert limiter.acquire("closed", "ann", 0)
    with known():
        limiter.acquire("closed", "ann", fail_fast=True)
    mock.answers, mock.ready = [ALLOWED], {0, 1, 2}
    eventually(lambda: is_admitted(limiter, "closed", "ann"))


def test_the_probe_asks_about_a_bounded_number_of_rules(connect, mock, begin_outage, monkeypatch):
    monkeypatch.setattr(_outage, "MAXIMUM_LOOKS", 2)
    begin_outage(limiter := connect(mock.addresses))
    assert not any([is_admitted(limiter, rule, "ann") for rule in "abc"])  # noqa: C419
    eventually(lambda: len(looks_at(mock, "c")) >= 4)
    last = [request.body["rule"] for request in mock.requests[-4:]]
    assert sorted(last) == ["b", "b", "c", "c"]


def test_slots_find_an_outage_and_fail_unsent_until_a_node_is_ready(connect, mock, outage):
    mock.answers, limiter = [outage], connect(mock.addresses)
    with pytest.raises(Unavailable, match="no verdict within"):
        limiter.take_slot("job", "first", fail_fast=True)
    with known():
        limiter.take_slot("job", "later", wait=5, fail_fast=True)
    assert {request.body["key"] for request in mock.requests} == {"first"}
    mock.answers, mock.ready = [slot(3_600_000)], {2}
    eventually(lambda: is_granted(limiter))


def test_a_proxy_that_hides_readiness_does_not_keep_slots_failing(make_client, mock, outage, monkeypatch):
    def answer(request, usual=mock._answer):
        return (404, b"<html>") if request.path == "/readyz" else usual(request)

    monkeypatch.setattr(mock, "_answer", answer)
    mock.answers, limiter = [outage], make_client("blocking", mock.addresses)
    assert not is_granted(limiter)
    mock.answers = [slot(3_600_000)]
    eventually(lambda: is_granted(limiter))


def test_a_slots_block_ends_at_once_in_a_known_outage(make_client, mock, begin_outage):
    limiter = make_client("blocking", mock.addresses)
    mock.answers[:0] = [slot(3_600_000), GIVEN_BACK, slot(3_600_000)]
    with limiter.take_slot("open", "gpu", fail_fast=True):
        pass
    with limiter.take_slot("open", "gpu", fail_fast=True):
        assert limiter.acquire("open", "ann")
        begin_outage(limiter)
        with known():  # `onIsolation` does not apply to slots.
            limiter.take_slot("open", "gpu", fail_fast=True)
    assert [request.method for request in mock.requests].count("DELETE") == 1


@pytest.mark.usefixtures("patient_attempts")
@pytest.mark.parametrize(
    ("settings", "options", "seconds"),
    [
        ({}, {"fail_open": True}, 2),
        ({}, {}, 10),
        ({"timeout": 10}, {"fail_open": True}, 10),
        ({"timeout": 10}, {"fail_open": True, "timeout": 7}, 7),
    ],
    ids=str,
)
def test_fail_open_shortens_only_the_default_timeout(web, mock, skip_time, caplog, settings, options, seconds):  # noqa: F811
    mock.answers = [lambda _: skip_time(10) or UNDECIDED]
    app = web.middleware(web.app(), web.client(mock.addresses[0], **settings), rule="api", proxies=0, **options)
    assert web.call(app).status == (200 if options else 503)
    assert f"no verdict within {seconds} s" in caplog.text
    mock.answers = [REFUSED]
    eventually(lambda: web.call(app).status == 429)


@pytest.mark.system
def test_without_a_majority_a_rule_that_allows_leaves_the_others_failing_at_once(make_client, tmp_path):
    rules = """rules:
      - {name: api, quota: 100/720h}
      - {name: closed, rate: 100/s}
      - {name: open, rate: 100/s, onIsolation: allow}
      - {name: trial, rate: 100/s, shadow: true}
      - {name: job, concurrency: 1}"""
    with RealNodes(tmp_path, 3, rules=rules) as nodes:
        nodes.wait_until_ready()
        limiter = make_client("blocking", nodes.addresses, attempt_timeout=5)
        nodes.kill(1)
        nodes.kill(2)
        eventually(lambda: limiter.acquire("open", "ann").isolated)
        eventually(lambda: not is_admitted(limiter, "closed", "ann", timeout=2))
        for rule, key in itertools.product(["open", "trial"], "abcdef"):  # The last node has owned some of these.
            eventually(lambda rule=rule, key=key: is_admitted(limiter, rule, key))
            with known():
                limiter.acquire("closed", key, fail_fast=True, timeout=2)
            with known():
                limiter.take_slot("job", "gpu", fail_fast=True, timeout=2)
