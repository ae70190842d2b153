"""A commit's labels count for the whole job, and wrong ones cost the bill no token."""

import gc

import pytest

from archives import Archive
from millrace_client import InvalidCall, Permit
from mock_nodes import CHARGED, RESERVED, SETTLED, eventually, problem
from real_nodes import STEADY, RealNodes

system = pytest.mark.system

RULES = "rules: [{name: api, quota: 100000/720h, journal: 720h, plans: {pro: {quota: 200000/720h}}}]"
ASKED, ANSWERED = {"model": "large", "user": "ann"}, {"model": "small"}
FINAL = ASKED | ANSWERED
SEVEN = {f"n{i}": "" for i in range(7)}


@pytest.fixture(scope="module")
def nodes(tmp_path_factory):
    with RealNodes(tmp_path_factory.mktemp("labels"), 1, *STEADY, rules=RULES) as nodes:
        nodes.wait_until_ready()
        yield nodes


@pytest.fixture
def limiter(connect, nodes):
    return connect(nodes.addresses)


def bill(limiter, key):
    (quota,) = limiter.key_state("api", key).limits
    return quota.used, quota.reserved


def lines(limiter, key):
    return [(line.kind, line.tokens, line.labels) for line in limiter.journal(page_size=1000).lines if line.key == key]


@system
def test_the_archive_has_all_tokens_of_a_job_under_the_commits_labels(limiter, nodes, database, key):
    def reserve(job, **options):
        return limiter.reserve("api", key, 100, labels=ASKED, idempotency_key=job, **options)

    late = {
        actual: reserve(f"late-{actual}", ttl=1, on_expiry="progress" if actual == 70 else "all")
        for actual in (40, 70, 100, 130)
    }
    eventually(lambda: bill(limiter, key) == (300, 0))
    for actual, reservation in late.items():
        reservation.commit(actual, labels=ANSWERED)
    for actual in (40, 100, 130):
        with reserve(f"timely-{actual}") as reservation:
            reservation.progress(10)
            reservation.commit(actual, labels=ANSWERED)
    both = limiter.reserve_all([Permit("api", key, 100), Permit("api", key + "/ann", 5)], labels=ASKED)
    both.commit([20, 9], labels=ANSWERED)
    archive = Archive(database, nodes.addresses)
    archive.copy()
    query = "SELECT tokens, labels FROM millrace_items WHERE key LIKE %s ORDER BY position"
    assert archive.sql(query, key + "%") == [(tokens, FINAL) for tokens in (40, 70, 100, 130, 40, 100, 130, 20, 9)]
    assert [labels for kind, _, labels in lines(limiter, key) if kind == "charge"] == 2 * [FINAL]


@system
def test_a_commit_of_a_fraction_fails_and_its_whole_tokens_are_billed(limiter, key):
    with pytest.raises(InvalidCall, match="actual"), limiter.reserve("api", key, 100) as reservation:
        reservation.commit(12.5)
    assert bill(limiter, key) == (12, 0)


@system
def test_a_job_that_its_twin_has_cancelled_is_billed_under_the_commits_labels(limiter, key):
    first, twin = (limiter.reserve("api", key, 100, labels=ASKED, idempotency_key="job") for _ in range(2))
    twin.commit(0, labels={"model": "none"})
    first.commit(130, labels=ANSWERED)
    assert bill(limiter, key) == (130, 0)
    assert lines(limiter, key)[-2:] == [("charge", 30, FINAL), ("commit", 0, FINAL)]


@system
@pytest.mark.parametrize(
    ("labels", "words"),
    [
        (SEVEN, "9 labels .* at most 8"),
        ({"model": "é" * 250 + "a"}, "513 bytes .* at most 512"),
        ({"": "small"}, "no name"),
        ({"model": "\ud800"}, "surrogates"),
        ({"model": None}, "must be a dict"),
    ],
)
def test_wrong_labels_change_nothing_and_the_commit_can_be_repeated(limiter, key, labels, words):
    reservation = limiter.reserve("api", key, 100, labels=ASKED)
    with pytest.raises(InvalidCall, match=words):
        reservation.commit(130, labels=labels)
    assert bill(limiter, key) == (100, 100)
    fullest = {"model": "é" * 244} | {f"n{i}": "" for i in range(6)}
    reservation.commit(40, labels=fullest)
    assert lines(limiter, key) == [("reserve", 100, ASKED), ("commit", -60, ASKED | fullest)]


@system
@pytest.mark.parametrize("on_expiry", [None, "all"])
def test_a_block_that_ends_with_too_many_labels_bills_the_tokens(limiter, key, on_expiry):
    reservation = limiter.reserve("api", key, 100, labels=ASKED, on_expiry=on_expiry)
    with pytest.raises(InvalidCall, match="at most 8"), reservation:
        reservation.commit(130, labels=SEVEN)
    assert lines(limiter, key) == [("reserve", 100, ASKED), ("charge", 30, ASKED), ("commit", 0, ASKED)]


@system
def test_a_cancel_after_too_many_labels_gives_no_used_token_back(limiter, key):
    reservation = limiter.reserve("api", key, 100, labels=ASKED, ttl=3600)
    with pytest.raises(InvalidCall, match="at most 8"):
        reservation.commit(40, labels=SEVEN)
    reservation.cancel()
    del reservation
    eventually(lambda: gc.collect() >= 0 and bill(limiter, key) == (40, 0))


@system
def test_labels_that_only_the_node_finds_too_many_lose_no_token(limiter, key):
    first = limiter.reserve("api", key, 100, labels=SEVEN, idempotency_key="job")
    twin = limiter.reserve("api", key, 100, idempotency_key="job")
    with pytest.raises(InvalidCall, match=r"committed without its labels.* more than 8"):
        twin.commit(130, labels=ASKED)
    assert bill(limiter, key) == (130, 0)
    assert first.commit(130).charged == 30


def test_a_late_charge_has_the_commits_labels(connect, mock):
    status, expired = problem(404, "no-open-reservation")
    mock.answers = [RESERVED, (status, {**expired, "reason": "expired", "billed": [10]}), CHARGED]
    connect(mock.addresses).reserve("api", "ann", 100, labels=ASKED).commit(40, labels=ANSWERED)
    assert [request.body for request in mock.requests[1:]] == [
        {"actual": 40, "labels": ANSWERED},
        {"rule": "api", "key": "ann", "cost": 30, "labels": FINAL},
    ]


def test_the_tokens_after_the_clients_closing_have_the_commits_labels(connect, mock):
    mock.answers = [RESERVED, SETTLED, CHARGED]
    limiter = connect(mock.addresses)
    reservation = limiter.reserve("api", "ann", 100, labels=ASKED)
    reservation.progress(10)
    limiter.close()
    reservation.commit(40, labels=ANSWERED)
    assert mock.requests[-1].body == {"rule": "api", "key": "ann", "cost": 30, "labels": FINAL}
