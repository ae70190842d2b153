"""Measures how many lines a second `millrace-archive` copies from a node's outbox, verifies, and replays.

`.ci/python bench-archive [LINES [CUSTOMERS]]` runs it. The node, the copier and PostgreSQL share the machine.
"""

import subprocess
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from archives import Archive, Postgres
from millrace_client import Client, Permit
from real_nodes import RealNodes

RULES = "rules: [{name: api, quota: 1000000000/year, journal: year}]"
PERMITS = 16


def fill(addresses, lines, customers):
    """A call for several keys makes a line for each of them, each with its id and two labels."""

    def call(first):
        permits = [Permit("api", f"customer-{(first + i) % customers}", 30) for i in range(PERMITS)]
        assert limiter.acquire_all(permits, labels={"model": "large", "region": "eu-west"})

    with Client(addresses, timeout=120, attempt_timeout=40) as limiter, ThreadPoolExecutor(32) as pool:
        list(pool.map(call, range(0, lines, PERMITS)))


def measure(archive, lines, step, *options):
    began = time.monotonic()
    with archive.running(step, *options, stdout=subprocess.PIPE, text=True) as process:
        output = process.communicate()[0].strip().rpartition("\n")[2]
    assert process.returncode == 0, output
    print(f"{step}: {lines / (time.monotonic() - began):,.0f} lines a second ({output})")


def main(lines=500_000, customers=10_000):
    with (
        tempfile.TemporaryDirectory() as folder,
        RealNodes(Path(folder), 1, rules=RULES, key_memory="2GiB") as nodes,
        Postgres(settings=()) as postgres,
    ):
        nodes.wait_until_ready()
        nodes.back_up("empty")
        fill(nodes.addresses, lines, customers)
        archive = Archive(postgres.new_database(), nodes.addresses)
        measure(archive, lines, "copy", "--once")
        measure(archive, lines, "verify")
        assert archive.count() > lines
        ((size,),) = archive.sql("SELECT pg_total_relation_size('millrace_journal')")
        print(f"{size // archive.count()} bytes a line, with the indexes")
        nodes.restore("empty")
        measure(archive, lines, "replay")


if __name__ == "__main__":
    main(*map(int, sys.argv[1:]))
