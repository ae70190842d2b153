"""`replay` gives a restored node each row as it was, and `verify` fails until it has."""

import random

import pytest

from archives import Archive
from millrace_client import Client, UsageMissing
from millrace_client._archive.tables import ROW_COLUMNS, checksum
from mock_nodes import eventually
from real_nodes import NO_RULES, RealNodes

pytestmark = pytest.mark.system


def rule(period, pro=1000):
    sold = {"pro": pro, "max": 2000}
    plans = {name: {"quota": f"{tokens}/{period}", "overage": "unlimited"} for name, tokens in sold.items()}
    plans |= {"trial": {"quota": f"1000/{period}"}, "staff": {"unlimited": True}}
    return {"quota": f"100/{period}", "journal": period, "plans": plans}


class Cluster:
    """One node with the rule `api`, and its archive."""

    def __init__(self, nodes, limiter, archive):
        self.nodes, self.limiter, self.archive = nodes, limiter, archive

    def put(self, name, body):
        assert self.nodes.ask(0, "PUT", f"/v1/rules/{name}", body)[0] in (200, 201)

    def change(self, key, **body):
        status, answer = self.nodes.ask(0, "PUT", f"/v1/rules/api/keys/{key}", body)
        assert status == 200, answer

    def use(self, key, tokens):
        self.limiter.charge("api", key, tokens)

    def rows(self):
        status, body = self.nodes.ask(0, "GET", "/v1/rules/api/usage?since=2020-01-01&per=all&partial=true")
        assert status == 200, body
        return sorted(body["usage"], key=lambda row: row["key"])

    def figures(self, key):
        return [(row["plan"], row["used"], row["limit"], row["overage"]) for row in self.rows() if row["key"] == key]

    def lose_and_repair(self):
        self.archive.copy()
        self.archive.verify()
        rows = self.rows()
        self.nodes.restore("backup")
        self.archive.copy()
        self.archive.verify(code=1)
        assert self.archive.replay().endswith("nothing is left\n")
        assert self.rows() == rows
        self.archive.verify()
        assert self.archive.replay() == "repaired 0 keys: nothing is left\n"


@pytest.fixture
def cluster(tmp_path, database):
    with (
        RealNodes(tmp_path, 1, rules=NO_RULES) as nodes,
        Client(nodes.addresses, timeout=90, exactly_once=True) as limiter,
    ):
        nodes.wait_until_ready()
        yield Cluster(nodes, limiter, Archive(database, nodes.addresses))


@pytest.mark.parametrize("period", ["720h", "year"])
def test_lost_windows_plans_grants_and_quotas_come_back_with_their_rows(cluster, period):
    cluster.put("api", rule(period))
    for key in ("upgraded", "granted", "shrunk", "raised", "reset"):
        cluster.change(key, plan="pro")
    cluster.use("upgraded", 1200)
    cluster.use("raised", 1500)
    cluster.nodes.back_up("backup")

    cluster.change("upgraded", plan="max", newWindow=True)
    cluster.use("upgraded", 1800)
    cluster.change("tried", plan="trial")
    cluster.use("tried", 800)
    cluster.change("tried", until="1s")
    cluster.limiter.grant("api", "granted", 500)
    cluster.use("granted", 1400)
    cluster.change("shrunk", quota=f"5000/{period}")
    cluster.use("shrunk", 4000)
    cluster.change("shrunk", quota=f"1000/{period}")
    cluster.change("raised", quota=f"1200/{period}")
    cluster.change("raised", plan="max")
    cluster.use("reset", 1100)
    assert cluster.nodes.ask(0, "POST", "/v1/rules/api/keys/reset/reset")[0] == 200
    for tokens in (1, 2, 3):
        cluster.use("hasty", tokens)
        cluster.change("hasty", newWindow=True)
    cluster.use("hasty", 4)
    eventually(lambda: cluster.limiter.key_state("api", "tried").plan is None)
    cluster.use("tried", 30)
    cluster.lose_and_repair()

    assert cluster.figures("upgraded") == [("pro", 1200, 1000, 200), ("max", 1800, 2000, 0)]
    assert cluster.figures("tried") == [("trial", 800, 1000, 0), (None, 30, 100, 0)]
    assert cluster.figures("granted") == [("pro", 1400, 1500, 0)]
    assert cluster.figures("shrunk") == [("pro", 4000, 1000, 0)]
    assert cluster.figures("raised") == [("pro", 1500, 1200, 300)]
    assert [used for _, used, _, _ in cluster.figures("hasty")] == [1, 2, 3, 4]
    # Windows within one second may have the same `start` in the export, and so the same `window_start`.
    sums = "SELECT key, plan, sum(tokens), sum(overage) FROM millrace_items GROUP BY key, window_start, plan"
    exported = [(row["key"], row["plan"] or "", row["used"], row["overage"]) for row in cluster.rows()]
    items = sorted(cluster.archive.sql(sums))
    assert [row for row in items if row[0] != "hasty"] == sorted(row for row in exported if row[0] != "hasty")
    assert sum(tokens for key, _, tokens, _ in items if key == "hasty") == 10


@pytest.mark.parametrize("period", ["720h", "year"])
def test_random_stories_come_back_row_by_row(cluster, period):
    def step(key, chance):
        tokens = chance.choice([5, 90, 400, 1100])
        match chance.randrange(14):
            case 0 | 1:
                cluster.change(key, plan=chance.choice([None, "pro", "max", "trial", "staff"]))
            case 2:
                cluster.change(key, plan=chance.choice(["pro", "max"]), newWindow=True)
            case 3:
                cluster.change(key, quota=chance.choice([None, f"500/{period}", f"3000/{period}"]))
            case 4:
                cluster.nodes.ask(0, "POST", f"/v1/rules/api/keys/{key}/grant", {"tokens": tokens})
            case 5:
                cluster.limiter.grant("api", key, tokens, lasting=True)
            case 6:
                cluster.limiter.refund("api", key, tokens)
            case 7:
                if reservation := cluster.limiter.reserve("api", key, tokens):
                    cluster.use(key, 200)
                    reservation.commit(tokens // 3)
            case _:
                cluster.use(key, tokens)

    cluster.put("api", rule(period))
    chances = {f"key-{seed}": random.Random(seed) for seed in range(30)}
    for steps in (4, 12):
        for key, chance in chances.items():
            for _ in range(steps):
                step(key, chance)
        if steps == 4:
            cluster.nodes.back_up("backup")
    cluster.lose_and_repair()


@pytest.mark.parametrize("lost", ["seats", "grant"])
def test_a_second_replay_leaves_the_overage_that_has_arisen_since(cluster, lost):
    cluster.put("api", rule("year"))
    cluster.change("ann", plan="pro")
    cluster.use("ann", 1500)
    cluster.change("ann", quota="5000/year")
    cluster.nodes.back_up("backup")
    if lost == "seats":
        cluster.change("ann", quota=None)
        cluster.change("ann", quota="5000/year")
    else:
        cluster.limiter.grant("api", "ann", 300)
    cluster.archive.copy()
    cluster.nodes.restore("backup")
    cluster.archive.replay()
    cluster.change("ann", quota=None)
    cluster.archive.copy()
    cluster.archive.verify()
    cluster.archive.replay()
    assert cluster.figures("ann") == [("pro", 1500, 1000, 500) if lost == "seats" else ("pro", 1500, 1300, 200)]


def test_a_lower_limit_brings_back_only_the_overage_that_lost_refunds_and_grants_have_left(cluster):
    cluster.put("api", rule("year"))
    for key in ("refunded", "granted"):
        cluster.change(key, plan="pro")
        cluster.use(key, 1500)
        cluster.change(key, quota="5000/year")
    cluster.nodes.back_up("backup")
    cluster.limiter.refund("api", "refunded", 300)
    cluster.use("refunded", 300)
    cluster.limiter.grant("api", "granted", 100)
    cluster.use("granted", 300)
    cluster.lose_and_repair()
    for key in ("refunded", "granted"):
        cluster.change(key, quota=None)
    assert cluster.figures("refunded") == [("pro", 1500, 1000, 200)]
    assert cluster.figures("granted") == [("pro", 1800, 1100, 400)]


def test_a_trial_that_the_restored_node_ends_again_gives_way_to_the_lost_upgrade(cluster):
    cluster.put("api", rule("720h"))
    cluster.change("ann", plan="trial")
    cluster.use("ann", 900)
    cluster.change("ann", until="8s")
    cluster.nodes.back_up("backup")
    cluster.change("ann", plan="pro")
    cluster.use("ann", 1100)
    cluster.archive.copy()
    rows = cluster.rows()
    cluster.nodes.restore("backup")
    eventually(lambda: cluster.limiter.key_state("api", "ann").plan is None)
    cluster.archive.replay()
    assert (cluster.rows(), cluster.limiter.key_state("api", "ann").plan) == (rows, "pro")


def test_lines_of_release_0_6_0_are_replayed_and_verified_without_their_overage(cluster):
    cluster.put("api", rule("720h"))
    cluster.change("ann", plan="pro")
    cluster.limiter.grant("api", "ann", 100, lasting=True)
    cluster.use("ann", 500)
    cluster.nodes.back_up("backup")
    cluster.use("ann", 900)
    cluster.archive.copy()
    blank = dict.fromkeys(ROW_COLUMNS, "NULL::bigint")
    columns = ", ".join(f"{name} = NULL" for name in blank)
    cluster.archive.sql(f"UPDATE millrace_journal SET {columns}, checksum = {checksum(**blank)}")
    cluster.lose_and_repair()
    assert cluster.figures("ann") == [("pro", 1400, 1000, 300)]


def test_a_lost_change_of_the_rule_is_a_difference_until_it_is_applied(cluster):
    cluster.put("api", rule("720h"))
    cluster.change("ann", plan="pro")
    cluster.nodes.back_up("backup")
    cluster.put("api", rule("720h", pro=3000))
    cluster.use("ann", 2500)
    cluster.archive.copy()
    cluster.nodes.restore("backup")
    assert "has a limit of 1,000 tokens, and had a limit of 3,000 tokens" in cluster.archive.replay(code=1)
    cluster.put("api", rule("720h", pro=3000))
    cluster.archive.replay()
    assert cluster.figures("ann") == [("pro", 2500, 3000, 0)]


def test_exports_fail_until_a_replay_or_an_operator_has_closed_the_restore(cluster):
    def works(name):
        try:
            return [row.used for row in cluster.limiter.usage(name)]
        except UsageMissing as error:
            return "'millrace close-restore'" in str(error) and None

    cluster.put("api", rule("720h"))
    cluster.put("plain", {"quota": "2000/720h"})
    for tokens in (500, 900):
        for name in ("api", "plain"):
            cluster.limiter.charge(name, "ann", tokens)
        if tokens == 500:
            cluster.nodes.back_up("backup")
    cluster.archive.copy()
    cluster.nodes.restore("backup")
    assert (works("api"), works("plain")) == (None, None)
    assert [row.used for row in cluster.limiter.usage("api", partial=True)] == [500]
    assert "rules without a journal, such as plain, still fail" in cluster.archive.replay()
    assert (works("api"), works("plain")) == ([1400], None)
    assert cluster.nodes.ask(0, "POST", "/v1/restore/close") == (200, {"closed": True})
    assert works("plain") == [500]


def test_the_calls_of_the_longest_key_are_sent_in_several_requests(cluster):
    cluster.put("api", rule("720h"))
    cluster.nodes.back_up("backup")
    labels = {f"label-{number}": 55 * "x" for number in range(8)}
    for number in range(200):
        cluster.limiter.charge("api", 4096 * "k", 1, labels=labels, idempotency_key=f"{number:0200}")
    cluster.lose_and_repair()
