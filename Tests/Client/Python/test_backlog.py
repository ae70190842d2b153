"""On a healthy cluster, no undo is lost, however many there are."""

import asyncio

import pytest

from millrace_client import AsyncClient, _backlog
from millrace_client._blocking_driver import Driver
from millrace_client._places import Bound
from millrace_client._steps import Sleep
from mock_nodes import PATIENT
from real_nodes import RealNodes


@pytest.mark.system
def test_calls_do_not_outrun_their_undos(monkeypatch, tmp_path):
    limits = {"MAXIMUM_ENTRIES": 500, "RELIEF_ENTRIES": 20, "RELIEF_SECONDS": 60, "MAXIMUM_THREADS": 1}
    for name, value in limits.items():
        monkeypatch.setattr(_backlog, name, value)

    async def fail(limiter):
        for _ in range(50):
            (await limiter.acquire("api", "ann")).undo()

    async def used(addresses):
        async with AsyncClient(addresses, **PATIENT) as limiter:
            await (await limiter.acquire("api", "ann")).undo()
            await asyncio.gather(*(fail(limiter) for _ in range(40)))
        async with AsyncClient(addresses, **PATIENT) as limiter:
            return (await limiter.key_state("api", "ann")).limits[0].used

    with RealNodes(tmp_path, 1, rules="rules: [{name: api, quota: 100000/720h}]") as nodes:
        nodes.wait_until_ready()
        assert asyncio.run(used(nodes.addresses)) == 0


def test_closing_waits_while_entries_are_confirmed(monkeypatch):
    monkeypatch.setattr(_backlog, "MAXIMUM_THREADS", 1)
    monkeypatch.setattr(_backlog, "ENTRIES_OF_A_THREAD", 1)
    monkeypatch.setattr(_backlog, "CLOSING_SECONDS", 3)

    def slow(timeout):
        yield Sleep(0.2)
        return "undone"

    backlog = _backlog.Backlog(None)
    results = [backlog.add("an undo", slow) for _ in range(20)]
    Driver(None, Bound(1, nodes=1)).run(backlog.close())
    assert [result.result(10) for result in results] == 20 * ["undone"]
