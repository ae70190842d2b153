"""A charge that gets no verdict goes on in the background, under its id."""

import pytest

from millrace_client import InvalidCall, Permit, Unavailable
from mock_nodes import CHARGED, UNDECIDED, eventually, problem

CHARGES = pytest.mark.parametrize(
    "charge",
    [
        lambda limiter, cost: limiter.charge("llm", "ann", cost, labels={"model": "large"}),
        lambda limiter, cost: limiter.charge_all([Permit("llm", "ann", cost), Permit("llm", "team", cost)]),
    ],
    ids=["one", "several"],
)


@CHARGES
@pytest.mark.usefixtures("patient_attempts")
@pytest.mark.parametrize("failure", [UNDECIDED, problem(503, "journal-full")], ids=["outage", "full"])
def test_two_charges_in_an_outage_are_both_billed(connect, mock, charge, failure):
    limiter, asked, billed = connect(mock.addresses, timeout=0.2), {}, {}
    mock.answers = [lambda request: asked.setdefault(request.id, request.body) and failure]
    for cost in (10, 20):
        with pytest.raises(Unavailable) as caught:
            charge(limiter, cost)
        assert caught.value.idempotency_key in asked
    mock.answers = [lambda request: billed.setdefault(request.id, request.body) and CHARGED]
    limiter.close()
    assert billed == asked
    assert len(billed) == 2


@CHARGES
@pytest.mark.parametrize("answer", [CHARGED, (429, {"allowed": False}), problem(404, "unknown-rule")])
def test_one_with_a_verdict_is_not_repeated(connect, mock, charge, answer):
    mock.answers, limiter = [answer], connect(mock.addresses)
    try:
        assert bool(charge(limiter, 10)) == (answer is CHARGED)
    except InvalidCall:
        assert answer[0] == 404
    limiter.close()
    assert len(mock.requests) == 1


@pytest.mark.usefixtures("patient_attempts")
def test_in_the_background_too_it_drops_an_id_that_its_rule_refuses(connect, mock):
    mock.answers, limiter = [UNDECIDED], connect(mock.addresses, timeout=0.2)
    with pytest.raises(Unavailable):
        limiter.charge("llm", "ann", 10)
    mock.answers = [lambda request: problem(400, "counted-by-owners") if request.id else CHARGED]
    eventually(lambda: any(request.id is None for request in mock.requests))
