"""An application's tests start clusters of their own."""

import asyncio
import contextlib
import http.client
import json
import os
import select
import socket
import subprocess
import sys
import tempfile
import time
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, date, datetime, timedelta
from unittest.mock import AsyncMock, create_autospec

import pytest

from millrace_client import AsyncClient, InvalidCall, MillraceError
from millrace_client.testing import cluster
from mock_nodes import eventually
from real_nodes import BINARY, ROOT

RULES = {"rules": [{"name": "api", "quota": "100/month"}]}


@pytest.fixture(autouse=True)
def leftovers(monkeypatch, tmp_path_factory):
    folder = tmp_path_factory.mktemp("temporary")
    monkeypatch.setenv("MILLRACE_BINARY", BINARY)
    monkeypatch.setenv("MILLRACE_OF_THE_APPLICATION", "is not for the program")
    monkeypatch.setattr(tempfile, "tempdir", str(folder))
    yield
    assert list(folder.iterdir()) == []


@pytest.mark.system
def test_a_months_row_is_final_16_days_after_its_end():
    with cluster(RULES, date="2027-01-31") as nodes:
        limiter = nodes.client(timeout=90, attempt_timeout=30)
        limiter.acquire("api", "ann", 7)
        nodes.skip_to("2027-02-17")
        assert [(row.used, row.final) for row in limiter.usage("api", since="2027-01-01")] == [(7, True)]


@pytest.mark.system
def test_twenty_tests_at_once_each_see_their_own_month_end():
    def one_test(cost):
        with cluster(RULES, date="2027-01-31") as nodes:
            limiter = nodes.client(exactly_once=True, timeout=90, attempt_timeout=30)
            left = [limiter.acquire("api", "ann", cost).remaining]
            nodes.skip("2d")
            left.append(limiter.acquire("api", "ann", 1).remaining)
            return left, [(row.start.month, row.used) for row in limiter.key_usage("api", "ann")]

    with ThreadPoolExecutor(20) as threads:
        results = list(threads.map(one_test, range(1, 21)))
    assert results == [([100 - cost, 99], [(1, cost), (2, 1)]) for cost in range(1, 21)]


@pytest.mark.system
def test_three_nodes_take_a_file_and_move_their_clock_only_forward(tmp_path):
    async def acquire(nodes):
        async with nodes.async_client(timeout=90) as limiter:
            return await limiter.acquire("api", "ann")

    (tmp_path / "rules.yaml").write_text("rules: [{name: api, quota: 7/day}]")
    with cluster(rules=tmp_path / "rules.yaml", date=date(2030, 5, 1), nodes=3) as nodes:
        assert (len(nodes.addresses), asyncio.run(acquire(nodes)).remaining) == (3, 6)
        nodes.skip_to("2030-05-03")
        for duration in ("1h30m", 1800, timedelta(hours=1)):
            nodes.skip(duration)
        assert timedelta(0) <= nodes.now() - datetime(2030, 5, 3, 3, tzinfo=UTC) < timedelta(minutes=10)
        for wrong in ("2030-05-02", "tomorrow", "2030-06-01T10:00"):
            with pytest.raises(InvalidCall):
                nodes.skip_to(wrong)
        for wrong in ("2 days", -1, None):
            with pytest.raises(InvalidCall, match="'duration'"):
                nodes.skip(wrong)
    with pytest.raises(ConnectionRefusedError):
        socket.create_connection(nodes.addresses[0].split(":"))


@pytest.mark.system
def test_without_a_date_the_clock_begins_now_and_can_skip():
    with cluster() as nodes:
        nodes.skip("1d")
        assert abs(nodes.now() - datetime.now(UTC) - timedelta(days=1)) < timedelta(minutes=10)


@pytest.mark.system
def test_wrong_rules_fail_with_the_programs_message():
    with pytest.raises(MillraceError, match=r"(?s)did not start.*fortnight"):
        cluster({"rules": [{"name": "api", "quota": "1/fortnight"}]})


def answer(address, path, seconds=60):
    with urllib.request.urlopen(f"http://{address}{path}", timeout=seconds) as response:
        return json.load(response)


def leaders(nodes, asked):
    return {answer(nodes.addresses[node - 1], "/v1/cluster")["leader"] for node in asked}


@pytest.mark.system
def test_a_crash_loses_the_process_and_keeps_the_bill_and_the_skipped_time():
    with cluster(RULES, date="2030-01-31") as nodes:
        limiter = nodes.client(timeout=90, attempt_timeout=30)
        nodes.skip("2d")
        limiter.acquire("api", "ann", 7)
        before = answer(nodes.addresses[0], "/v1/cluster")["incarnation"]
        with socket.create_connection(nodes.addresses[0].split(":"), timeout=60) as idle, nodes.fault(crash=[1]):
            with contextlib.suppress(ConnectionResetError):
                assert idle.recv(1) == b""
            with pytest.raises(ConnectionRefusedError):
                socket.create_connection(nodes.addresses[0].split(":"))
        assert answer(nodes.addresses[0], "/v1/cluster")["incarnation"] != before
        assert (limiter.acquire("api", "ann").remaining, nodes.now().date()) == (92, date(2030, 2, 2))
        nodes.fault(crash="leader", seconds=0.1).wait()
        nodes.skip_to("2030-03-01")
        assert limiter.acquire("api", "ann").remaining == 99


@pytest.mark.system
@pytest.mark.parametrize("kind", ["crash", "pause", "partition"])
def test_calls_and_skips_go_on_without_a_zone_which_then_catches_up(kind):
    with cluster(RULES, date="2030-01-31", nodes=3, zones={"a": [1]}) as nodes:
        limiter = nodes.client(exactly_once=True, timeout=90)
        with nodes.fault(**{kind: "a"}) as fault:
            assert (fault.nodes, limiter.acquire("api", "ann", 7).remaining) == ([1], 93)
            nodes.skip("2d")
        with nodes.fault(crash=2):
            assert limiter.acquire("api", "ann").remaining == 99
        clock = answer(nodes.addresses[0], "/v1/clock")
        assert abs(clock["nodeWallTimeMs"] - clock["timeMs"]) < 600_000


@pytest.mark.system
def test_a_paused_node_keeps_its_connections_and_answers_afterwards():
    with cluster(RULES) as nodes:
        connection = http.client.HTTPConnection(nodes.addresses[0], timeout=60)
        with nodes.fault(pause=[1]):
            connection.request("GET", "/v1/cluster")
            assert select.select([connection.sock], [], [], 0.5)[0] == []
        with contextlib.closing(connection):
            assert connection.getresponse().status == 200


@pytest.mark.system
def test_a_partitioned_leader_is_replaced_and_still_answers_callers():
    with cluster(RULES, nodes=3) as nodes:
        with nodes.fault(partition="leader") as fault:
            others = {1, 2, 3} - set(fault.nodes)
            eventually(lambda: leaders(nodes, others) <= others and leaders(nodes, fault.nodes) == {None})
        eventually(lambda: None not in leaders(nodes, fault.nodes))


@pytest.mark.system
@pytest.mark.parametrize(("fault", "at_least"), [({"slow_disk": 0.1}, 0.1), ({"delay": "20ms"}, 0.08)])
def test_a_write_to_the_log_waits_for_slow_disks_and_links(fault, at_least):
    with cluster(RULES, nodes=3) as nodes, nodes.fault(**fault):
        limiter = nodes.client(timeout=90, attempt_timeout=30)
        start = time.monotonic()
        limiter.acquire("api", "ann")
        assert time.monotonic() - start >= at_least


@pytest.mark.system
def test_a_wrong_fault_is_explained_and_the_next_one_works():
    with cluster(RULES, zones={"a": [1]}) as nodes:
        for wrong, message in [
            ({}, "exactly one"),
            ({"crash": 1, "pause": 1}, "exactly one"),
            ({"crash": [2]}, "'crash'.*2"),
            ({"pause": "b"}, r"a zone \(a\)"),
            ({"pause": {1}}, "a list of numbers"),
            ({"partition": 1}, "names all nodes"),
            ({"crash": 1, "on": 1}, "'on'"),
            ({"crash": 1, "seconds": -1}, "'seconds'"),
            ({"slow_disk": "long"}, "'slowDisk'"),
        ]:
            with pytest.raises(InvalidCall, match=message):
                nodes.fault(**wrong)
        fault = nodes.fault(pause=1)
        with pytest.raises(InvalidCall, match="never be over"):
            fault.wait()
    with pytest.raises(ConnectionRefusedError):
        socket.create_connection(nodes.addresses[0].split(":"))
    with pytest.raises(MillraceError, match="closed"):
        fault.end()


@pytest.mark.system
def test_even_frozen_nodes_end_if_their_test_is_killed(tmp_path):
    program = "from millrace_client.testing import cluster; nodes = cluster(); nodes.fault(pause=1); "
    program += "print(*nodes.addresses); input()"
    environment = {**os.environ, "PYTHONPATH": str(ROOT / "Sources/Client/Python"), "TMPDIR": str(tmp_path)}
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "text": True}
    with subprocess.Popen([sys.executable, "-uc", program], env=environment, **pipes) as test:
        port = int(test.stdout.readline().split(":")[1])
        test.kill()
    eventually(lambda: not list(tmp_path.glob("*/millrace-dev-*")))
    with pytest.raises(ConnectionRefusedError):
        socket.create_connection(("127.0.0.1", port))


def test_a_missing_program_is_explained(monkeypatch, tmp_path):
    monkeypatch.delenv("MILLRACE_BINARY")
    monkeypatch.setenv("PATH", str(tmp_path))
    with pytest.raises(MillraceError, match=r"'millrace' was not found.*\.ci/build.*MILLRACE_BINARY"):
        cluster(RULES)


def test_a_mock_of_the_async_client_works_as_the_guide_says():
    async def main():
        limiter = create_autospec(AsyncClient, instance=True)
        async with limiter.reserve("llm", "ann", 900) as reservation:
            await reservation.commit(5)
        reservation.commit.assert_awaited_once_with(5)
        limiter.reserve = AsyncMock(return_value="held")
        assert await limiter.reserve("llm", "ann", 900) == "held"

    asyncio.run(main())
