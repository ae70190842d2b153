"""A reservation without a `ttl` stays open while its program keeps it."""

import asyncio
import gc
import os
import subprocess
import sys
import threading
import time

import pytest

from millrace_client import AsyncClient, _calls, _renewer
from mock_nodes import HANG, PATIENT, RESERVED, SETTLED, UNDECIDED, eventually, problem
from real_nodes import ROOT

RENEWED = (200, {"ttlMs": 60_000})


@pytest.fixture(autouse=True)
def _quick_rounds(monkeypatch):
    monkeypatch.setattr(_renewer, "RENEWAL_SECONDS", 0.02)


@pytest.fixture
def answers(mock):
    """A reservation's id is its key."""
    answers = {"renew": RENEWED, "commit": SETTLED, "cancel": SETTLED}

    def answer(request):
        if request.path == "/v1/reserve":
            return 200, {**RESERVED[1], "id": request.body["key"]}
        return answers[request.path.rpartition("/")[2]]

    mock.answers = [answer]
    return answers


def renewals(mock, name):
    return mock.paths.count(f"/v1/reserve/{name}/renew")


def await_renewals(mock, name, more=3):
    count = renewals(mock, name)
    eventually(lambda: renewals(mock, name) >= count + more)


def await_the_last_round():
    eventually(lambda: all(thread.name != "millrace-renewals" for thread in threading.enumerate()))


@pytest.mark.parametrize("on_expiry", [None, "all"])
def test_only_a_reservation_without_a_ttl_is_renewed(connect, mock, answers, on_expiry):
    limiter = connect(mock.addresses)
    with limiter.reserve("llm", "named", 9, ttl=60), limiter.reserve("llm", "kept", 9, on_expiry=on_expiry):
        await_renewals(mock, "kept")
    assert renewals(mock, "named") == 0
    assert mock.requests[1].body["ttlMs"] == 60_000


@pytest.mark.parametrize("end", ["commit", "cancel", "undo", "drop", "close", "hour", "expiry"])
def test_the_renewals_end(connect, mock, answers, monkeypatch, caplog, end):
    limiter = connect(mock.addresses)
    kept = [limiter.reserve("llm", "ann", 9)]
    await_renewals(mock, "ann")
    expired = 404, {**problem(404, "no-open-reservation")[1], "reason": "expired"}
    {
        "commit": lambda: kept[0].commit(1),
        "cancel": lambda: kept[0].cancel(),
        "undo": lambda: kept[0].decision.undo(),
        "drop": lambda: (kept.clear(), eventually(lambda: gc.collect() >= 0 and mock.undos)),
        "close": limiter.close,
        "hour": lambda: monkeypatch.setattr(_renewer, "LONGEST_SECONDS", 0),
        "expiry": lambda: answers.update(renew=expired),
    }[end]()
    await_the_last_round()
    assert ("expired before its renewal" in caplog.text) == (end == "expiry")


def test_a_repeat_of_one_that_has_ended_is_not_renewed(connect, mock):
    mock.answers = [(200, {**RESERVED[1], "ended": "committed"})]
    reservation = connect(mock.addresses).reserve("llm", "ann", 9, idempotency_key="job")
    await_the_last_round()
    assert (reservation.ended, mock.paths) == ("committed", ["/v1/reserve"])


def test_one_that_an_earlier_run_has_made_is_renewed_at_once(connect, mock, monkeypatch):
    monkeypatch.setattr(_renewer, "RENEWAL_SECONDS", 600)
    mock.answers = [(*RESERVED, {"Idempotent-Replayed": "true"}), RENEWED]
    reservation = connect(mock.addresses).reserve("llm", "ann", 9, idempotency_key="job")
    eventually(lambda: renewals(mock, reservation.id) == 1)


@pytest.mark.parametrize("failure", [UNDECIDED, problem(401, "unauthorized")])
def test_they_go_on_after_failures(connect, mock, answers, monkeypatch, failure):
    monkeypatch.setattr(_renewer, "ATTEMPTS_SECONDS", 0.3)
    answers["renew"] = failure
    with connect(mock.addresses).reserve("llm", "ann", 9):
        await_renewals(mock, "ann", 20)
        answers["renew"] = RENEWED
        await_renewals(mock, "ann")


def test_many_share_requests(connect, mock, answers):
    limiter = connect(mock.addresses)
    kept = [limiter.reserve("llm", f"k{i}", 9) for i in range(20)]
    eventually(lambda: any(len(batch.body["calls"]) == len(kept) for batch in mock.batches))


def test_an_isolated_one_is_renewed_at_its_node(connect, mock):
    mock.answers = [(200, {**RESERVED[1], "isolated": True}), RENEWED]
    reservation = connect(mock.addresses).reserve("llm", "ann", 9)
    await_renewals(mock, reservation.id, 10)
    assert len({request.node for request in mock.requests}) == 1


def test_a_blocked_event_loop_loses_no_reservation(mock, answers):
    async def main():
        async with AsyncClient(mock.addresses, **PATIENT) as limiter, limiter.reserve("llm", "ann", 9):
            await_renewals(mock, "ann")

    asyncio.run(main())


PROGRAM = """
import os, sys, time
from millrace_client import Client, _renewer
_renewer.RENEWAL_SECONDS, _renewer.ATTEMPTS_SECONDS = 0.02, 600
limiter = Client(sys.argv[1], timeout=600, attempt_timeout=600)
kept = limiter.reserve("llm", "parent", 9)
"""
FORKING = """
if os.fork():
    os._exit(0)
own = limiter.reserve("llm", "child", 9)
"""


def start(mock, more=""):
    command = [sys.executable, "-c", PROGRAM + more + "sys.stdin.read()", ",".join(mock.addresses)]
    environment = {**os.environ, "PYTHONPATH": str(ROOT / "Sources/Client/Python")}
    return subprocess.Popen(command, env=environment, stdin=subprocess.PIPE)


def test_a_renewal_that_hangs_keeps_no_program_from_ending(mock, answers):
    answers["renew"] = HANG
    with start(mock) as program:
        eventually(lambda: renewals(mock, "parent"))
        program.stdin.close()
        assert program.wait(60) == 0
    assert len(mock.undos) == 1


def test_a_fork_renews_only_its_own(mock, answers):
    with start(mock, FORKING) as parent:
        parent.wait(60)
        await_renewals(mock, "child")
        before = renewals(mock, "parent")
        await_renewals(mock, "child")
        assert renewals(mock, "parent") == before
    eventually(lambda: [undo.body["key"] for undo in mock.undos] == ["child"])


@pytest.mark.system
def test_real_nodes_hold_it_beyond_its_first_life(connect, cluster, key, monkeypatch):
    def reserved(name):
        return limiter.key_state("bill", name).limits[0].reserved

    monkeypatch.setattr(_calls, "DEFAULT_TTL", 3)
    monkeypatch.setattr(_renewer, "RENEWAL_SECONDS", 0.2)
    limiter = connect(cluster.addresses)
    with limiter.reserve("bill", key, 900) as stream, limiter.reserve("bill", key + "-named", 900, ttl=4):
        stream.progress(7)
        eventually(lambda: time.sleep(0.2) or not reserved(key + "-named"))
        assert reserved(key) == 900
    assert limiter.key_state("bill", key).limits[0].used == 7
