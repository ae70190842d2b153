"""Measures how many lines a second `millrace-archive` copies from a node's outbox, and how many it verifies.

`.ci/python bench-archive [LINES]` runs it. The node, the copier and PostgreSQL share the machine.
"""

import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from archives import Archive, Postgres
from millrace_client import Client, Permit
from real_nodes import RealNodes

RULES = "rules: [{name: api, quota: 1000000000/year, journal: year}]"
CUSTOMERS, PERMITS = 10_000, 16


def fill(addresses, lines):
    """A call for several keys makes a line for each of them, each with its id and two labels."""

    def call(first):
        permits = [Permit("api", f"customer-{(first + i) % CUSTOMERS}", 30) for i in range(PERMITS)]
        assert limiter.acquire_all(permits, labels={"model": "large", "region": "eu-west"})

    with Client(addresses, timeout=120, attempt_timeout=40) as limiter, ThreadPoolExecutor(32) as pool:
        list(pool.map(call, range(0, lines, PERMITS)))


def main(lines):
    with (
        tempfile.TemporaryDirectory() as folder,
        RealNodes(Path(folder), 1, "--key-memory", "2GiB", rules=RULES) as nodes,
        Postgres() as postgres,
    ):
        nodes.wait_until_ready()
        fill(nodes.addresses, lines)
        archive = Archive(postgres.new_database(), nodes.addresses)
        for step in (archive.copy, archive.verify):
            began = time.monotonic()
            output = step().strip()
            seconds = time.monotonic() - began
            print(f"{step.__name__}: {archive.count() / seconds:,.0f} lines a second ({output})")
        assert archive.count() > lines
        ((size,),) = archive.sql("SELECT pg_total_relation_size('millrace_journal')")
        print(f"{size // archive.count()} bytes a line, with the indexes")


if __name__ == "__main__":
    main(int(sys.argv[1]) if len(sys.argv) > 1 else 500_000)
