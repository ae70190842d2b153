"""`millrace-archive` and its guide, with real nodes. FourMonthsTests.swift kills nodes, the copier and the database."""

import os
import random
import subprocess
import threading

import pytest

from archives import Archive
from guide import follow, step_with, steps_of
from millrace_client import testing
from mock_nodes import eventually
from real_nodes import BINARY

pytestmark = pytest.mark.system


def dev(*rules):
    return testing.cluster({"rules": list(rules)} if rules else None, date="2027-01-14", program=BINARY)


def ask(archive, text):
    """The rows of the guide's query that has this text."""
    return archive.sql(step_with(text, "journal").command.partition("\n")[2].removesuffix("END"))


def test_the_guide_prints_what_it_shows(database, tmp_path):
    install, start, *steps = steps_of("journal")
    assert "[postgres]" in install.command
    assert start.command.startswith("millrace dev --date 2027-01-14")
    with dev() as nodes:
        follow(steps, nodes.addresses, tmp_path, database)


def test_the_guide_bills_a_job_with_its_further_charges_in_its_own_window(database):
    with dev({"name": "llm", "quota": "10000/month", "journal": "month"}) as nodes:
        limiter, archive = nodes.client(timeout=90), Archive(database, nodes.addresses)
        archive.copy()
        limiter.reserve("llm", "ann", 600, idempotency_key="job:restore", labels={"model": "large"}).commit(1200)
        slow = limiter.reserve("llm", "ann", 100, idempotency_key="slow", ttl=1)
        eventually(lambda: not limiter.key_state("llm", "ann").limits[0].reserved)
        slow.commit(130)
        limiter.set_key("llm", "ann", time_zone="Asia/Tokyo", new_window=True)
        nodes.skip("18d")
        limiter.acquire("llm", "ann", 7, idempotency_key="february")
        assert "lines have waited for" in archive.verify(code=1)
        archive.copy()
    assert [row[1:3] for row in ask(archive, "from_credits")] == [("job:restore", 1200), ("slow", 130)]
    assert ask(archive, "AS model") == [("", "large", 1200), ("", None, 130)]
    assert ask(archive, "AS billed") == [("ann", "slow", 130)]


def test_every_kind_of_change_adds_up_while_calls_go_on(database):
    quotas = {"quota": ["300/day", "400/month"], "plans": {"pro": {"quota": "2000/month"}}}
    rules = [
        {"name": "month", "journal": "month", **quotas},
        {"name": "day", "journal": "day", **quotas},
        {"name": "hour", "journal": "1h", "quota": "400/1h", "plans": {"pro": {"quota": "2000/1h"}}},
        {
            "name": "plain",
            "journal": "month",
            "quota": "300/month",
            "plans": {"pro": {"quota": "600/month", "overage": 300}},
        },
        {"name": "open", "journal": "month", "quota": "300/month", "plans": {"pro": {"unlimited": True}}},
        {"name": "busy", "journal": "month", "quota": "1000000000/month"},
    ]
    chance, stop, held = random.Random(os.environ.get("SEED", "1")), threading.Event(), []

    def change():
        rule, key = chance.choice(["month", "day", "hour", "plain", "open"]), chance.choice(["ann", "bob", "cy"])
        cost, per = chance.randrange(1, 200), {"hour": "1h", "plain": "month", "open": "month"}.get(rule, rule)
        rare = [
            lambda: limiter.reset(rule, key),
            lambda: limiter.delete_key(rule, key),
            lambda: limiter.set_key(rule, key, new_window=True),
            lambda: limiter.grant(rule, key, -5 * cost, lasting=True),
            lambda: limiter.set_key(rule, key, credits=7, used={per: 9}, plan=None),
            lambda: held and held.pop().cancel(),
        ]
        usual = [
            lambda: limiter.acquire(rule, key, cost),
            lambda: limiter.acquire(rule, key, cost).undo(),
            lambda: limiter.charge(rule, key, cost),
            lambda: held.extend(filter(None, [limiter.reserve(rule, key, cost, ttl=3600)])),
            lambda: len(held) > 5 and held.pop(chance.randrange(len(held))).commit(cost),
            lambda: limiter.refund(rule, key, cost),
            lambda: limiter.set_key(rule, key, plan=chance.choice(["pro", None])),
            lambda: limiter.grant(rule, key, cost, lasting=True),
        ]
        chance.choice([*usual, chance.choice(rare)])()

    def call_on():
        while not stop.wait(0.005):
            limiter.acquire("busy", "dan", exactly_once=False)

    def verify(*options):
        """A break of the clock would excuse a wrong sum."""
        assert [
            line for line in archive.verify(*options).splitlines() if "key '" in line and "one second" not in line
        ] == []

    with dev(*rules) as nodes:
        limiter, archive = nodes.client(exactly_once=True, timeout=90), Archive(database, nodes.addresses)
        (caller := threading.Thread(target=call_on)).start()
        try:
            archive.copy()
            with archive.running("copy"):
                for skip in ("2h", "1d", "17d", "1m"):
                    for _ in range(150):
                        change()
                    verify()
                    nodes.skip(skip)
        finally:
            stop.set()
            caller.join()
        for reservation in held:
            reservation.cancel()
        archive.copy()
        verify("--since", "2027-02-01")
    kinds = {"call", "charge", "reserve", "commit", "cancel", "undo", "refund", "credits", "set", "erase", "terms"}
    assert kinds <= set(archive.select("kind"))


def test_credits_that_come_back_after_the_usage_was_set_are_no_difference(database):
    with dev({"name": "api", "quota": "100/month", "journal": "month"}) as nodes:
        limiter, archive = nodes.client(timeout=90), Archive(database, nodes.addresses)
        limiter.grant("api", "ann", 500, lasting=True)
        with limiter.reserve("api", "ann", 300, ttl=3600) as reservation:
            limiter.set_key("api", "ann", used=250)
            reservation.commit(120)
        archive.copy()
        assert archive.select("tokens, credits", "kind = 'commit'") == [(0, 180)]
        assert archive.verify() == "checked 5 lines and 1 row of the export: no difference\n"
        archive.sql("UPDATE millrace_journal SET from_credits = 140 WHERE kind = 'commit'")
        assert "the export has 0 from credits, and the lines have 140" in archive.verify(code=1)


def test_odd_bytes_stay_text(database):
    with dev({"name": "api", "quota": "100/month", "journal": "month"}) as nodes:
        limiter, archive = nodes.client(timeout=90), Archive(database, nodes.addresses)
        limiter.acquire("api", "a\0\x1b[2J'\"\\x41", labels={"\0\n": "\x1b'\\"}, idempotency_key="it's \\x41")
        change = ["curl", "-sSf", f"{nodes.addresses[0]}/v1/rules/api/keys/b%FF%00", "-XPUT", "-d", '{"used":5}']
        subprocess.run(change, check=True, capture_output=True, timeout=120)
        archive.copy()
        assert archive.select("key, id, labels", "key IS NOT NULL") == [
            ("a\\x00\\x1b[2J'\"\\x5cx41", "it's \\x5cx41", {"\\x00\\x0a": "\\x1b'\\"}),
            ("b\\xff\\x00", None, None),
        ]
        assert archive.verify() == "checked 3 lines and 2 rows of the export: no difference\n"
