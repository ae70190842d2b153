"""A reservation that the application does not end is billed for its progress, and holds nothing."""

import gc
import os
import subprocess
import sys
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

from millrace_client import Client, InvalidCall, _reservation
from mock_nodes import RESERVED, SETTLED, eventually
from real_nodes import ROOT

system = pytest.mark.system


@pytest.fixture
def limiter(connect, cluster):
    return connect(cluster.addresses)


def bill(limiter, key):
    (quota,) = limiter.key_state("bill", key).limits
    return quota.used, quota.reserved


@system
@pytest.mark.parametrize(("on_expiry", "used"), [("all", 0), ("progress", 0), ("progress", 120), ("progress", 950)])
def test_a_dropped_reservation_ends_as_its_block_would(limiter, key, on_expiry, used):
    reservation = limiter.reserve("bill", key, 900, ttl=3600, on_expiry=on_expiry)
    if used:
        reservation.progress(used)
    assert bill(limiter, key) == (900, 900)
    del reservation
    eventually(lambda: gc.collect() >= 0 and bill(limiter, key) == (used, 0))


@system
def test_a_job_keeps_its_reservation_if_a_twin_drops_it(limiter, key):
    first = limiter.reserve("bill", key, 900, ttl=3600, idempotency_key="job")
    limiter.reserve("bill", key, 900, ttl=3600, idempotency_key="job")
    gc.collect()
    limiter.close()
    assert bill(limiter, key) == (900, 900)
    assert first.commit(30).returned == 870


@system
def test_a_generator_that_the_collector_ends_can_still_commit(make_client, cluster, key):
    def work(reservation, cycle):
        try:
            yield
        finally:
            reservation.commit(30)

    limiter, cycle = make_client("blocking", cluster.addresses), []
    cycle.append(work(limiter.reserve("bill", key, 900, ttl=3600), cycle))
    next(cycle[0])
    del cycle
    gc.collect()
    eventually(lambda: bill(limiter, key) == (30, 0))


@system
def test_closing_commits_and_stops_a_stream_and_a_later_commit_charges_the_rest(limiter, key):
    with limiter.reserve("bill", key, 900, ttl=3600, on_expiry="progress") as reservation:
        reservation.progress(150)
        for _ in range(2):
            limiter.close()
            with pytest.raises(InvalidCall) as caught:
                reservation.progress(151)
            assert (caught.value.code, bill(limiter, key)) == ("client-closed", (150, 0))
        assert [reservation.commit(1000).charged for _ in range(2)] == [850, 850]
    assert bill(limiter, key) == (1000, 0)


@system
def test_the_last_number_is_billed_even_if_a_higher_one_was_reported(limiter, cluster, key):
    with limiter.reserve("bill", key, 900, ttl=3600, on_expiry="progress") as reservation:
        reservation.progress(100)
        assert cluster.ask(0, "POST", f"/v1/reserve/{reservation.id}/progress", {"used": 100})[0] == 200
        reservation.progress(40)
    assert bill(limiter, key) == (40, 0)


EXITING = """
import os, sys
from millrace_client import Client, _backlog
_backlog.CLOSING_SECONDS = 60
nodes, key = sys.argv[1:]
limiter = Client(nodes, timeout=90, attempt_timeout=30)
stream, plain = (limiter.reserve("bill", key, 900, ttl=3600, on_expiry=kind) for kind in ("progress", "all"))
stream.progress(120)
if os.fork() == 0:
    sys.exit()
os.wait()
print(limiter.key_state("bill", key).limits[0].reserved)
"""


@system
def test_a_process_that_exits_ends_its_own_reservations(make_client, cluster, key):
    environment = {**os.environ, "PYTHONPATH": str(ROOT / "Sources/Client/Python")}
    command = [sys.executable, "-c", EXITING, cluster.addresses[0], key]
    assert subprocess.run(command, env=environment, stdout=subprocess.PIPE, timeout=300).stdout == b"1800\n"
    assert bill(make_client("blocking", cluster.addresses), key) == (120, 0)


def test_an_expired_reservation_stays_billed_when_it_is_dropped(mock, monkeypatch):
    mock.answers = [RESERVED]
    with Client(mock.addresses, timeout=90, attempt_timeout=30) as limiter:
        reservation = limiter.reserve("llm", "ann", 900)
        monkeypatch.setattr(_reservation, "now", lambda: float("inf"))
        del reservation
    assert (len(mock.requests), mock.undos) == (1, [])


def test_closing_does_not_leave_a_commit_to_another_thread(mock):
    is_closed = threading.Event()
    mock.answers = [RESERVED, lambda _: is_closed.wait() and SETTLED, SETTLED]
    limiter = Client(mock.addresses, timeout=900, attempt_timeout=300)
    with ThreadPoolExecutor() as threads:
        threads.submit(limiter.reserve("llm", "ann", 900).commit, 30)
        eventually(lambda: len(mock.requests) == 2)
        limiter.close()
        is_closed.set()
    assert [(request.id, request.body) for request in mock.requests[1:]] == 2 * [("commit-abc", {"actual": 30})]


EXITING_TWICE = """
import sys
from millrace_client import Client, InvalidCall, _backlog
_backlog.CLOSING_SECONDS = 60
limiter = Client(sys.argv[1], timeout=90, attempt_timeout=30)
streams = [limiter.reserve("llm", "ann", 900, ttl=3600, on_expiry="progress")]
streams[0].progress(120)
drain = _backlog.Crew.drain

def go_on_and_exit_again(*_):
    _backlog.Crew.drain = drain
    try:
        streams[0].progress(121)
    except InvalidCall as error:
        print(error.code)
    streams.append(limiter.reserve("llm", "bob", 900, ttl=3600, on_expiry="progress"))
    streams[1].progress(7)
    sys.exit()

_backlog.Crew.drain = go_on_and_exit_again
"""


def test_an_exit_stops_streams_bills_late_ones_and_survives_a_second_exit(mock):
    def answer(request):
        if request.path == "/v1/reserve":
            return RESERVED
        eventually(lambda: mock.paths.count("/v1/reserve") == 2)  # The exit must find a commit to wait for.
        return SETTLED

    mock.answers = [answer]
    environment = {**os.environ, "PYTHONPATH": str(ROOT / "Sources/Client/Python")}
    command = [sys.executable, "-c", EXITING_TWICE, mock.addresses[0]]
    assert subprocess.run(command, env=environment, stdout=subprocess.PIPE, timeout=300).stdout == b"client-closed\n"
    assert sorted(request.body["actual"] for request in mock.requests if "actual" in request.body) == [7, 120]
