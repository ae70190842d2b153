#!/usr/bin/env python3
"""Makes the fixtures of a release with that release's program. README.md says what they hold.

usage: make-folders.py PROGRAM RELEASE FIRST_PORT [killed] [stopped] [snapshot] [backup] [accounts] [bills] [months]
                       [ledger] [rows] [upgraded=EARLIER_RELEASE]
"""

import http.client
import json
import os
import signal
import socket
import subprocess
import sys
import tempfile
import time
from datetime import datetime
from pathlib import Path

PROGRAM, RELEASE, FIRST_PORT, WANTED = sys.argv[1], sys.argv[2], int(sys.argv[3]), sys.argv[4:]
NODES = [1, 2, 3]
PEER, HTTP, RESP = FIRST_PORT, FIRST_PORT + 10, FIRST_PORT + 20
# Windows and blocks end by the wall clock, and must outlast the fixtures.
DAYS = 30 * 365


def eventually(condition):
    deadline = time.monotonic() + 120
    while time.monotonic() < deadline:
        try:
            if condition():
                return
        except OSError:
            pass
        time.sleep(0.2)
    sys.exit("the cluster did not answer as expected")


def send(method, path, body=None, call_id=None, id_field="Idempotency-Key"):
    connection = http.client.HTTPConnection("127.0.0.1", HTTP + 1, timeout=30)
    fields = {"Content-Type": "application/json", **({id_field: call_id} if call_id else {})}
    if call_id and id_field == "Idempotency-Key" and "ledger" in WANTED:
        fields["Millrace-Attempt"] = "first"
    connection.request(method, path, body and json.dumps(body), fields)
    return connection


def call(method, path, body=None, call_id=None):
    response = send(method, path, body, call_id).getresponse()
    return response.status, response.read()


def put(name, tokens=1, burst=5, **more):
    rule = {"name": name, "rate": {"tokens": tokens, "per": "1h"}, "burst": burst, **more}
    eventually(lambda: call("PUT", "/v1/rules", {"rules": [rule]})[0] == 200)


def delete(name):
    eventually(lambda: call("DELETE", f"/v1/rules/{name}")[0] in (200, 204))


def spend(command, most=1000):
    """Repeats a request until it is refused, or has been admitted `most` times."""
    with socket.create_connection(("127.0.0.1", RESP + 1), timeout=30) as connection:
        for admitted in range(most):
            connection.sendall(command.encode() + b"\r\n")
            reply = connection.recv(1024)
            if admitted > 0 and reply.startswith(b"*5\r\n:1\r\n"):
                return
            if not reply.startswith(b"*5\r\n:0\r\n"):
                sys.exit(f"{command}: {reply}")


def use(phase):
    for name in ["plain", "changed", "again", "deleted"]:
        put(f"{phase}-{name}")
    put(f"{phase}-part", burst=100)
    put(f"{phase}-exact", exact=True)
    put(f"{phase}-reserve", burst=10, reserveForCritical="20%")
    put(f"{phase}-override", overrides={"spent": {"rate": {"tokens": 2, "per": "1h"}, "burst": 9}})
    put(f"{phase}-options", onLimit={"delay": "2s"}, onIsolation="share", shadow=True)
    delete(f"{phase}-deleted")
    delete(f"{phase}-again")
    put(f"{phase}-again")
    for name in ["plain", "changed", "again", "exact", "override"]:
        spend(f"MR.ACQUIRE {phase}-{name} spent 1")
    spend(f"MR.ACQUIRE {phase}-reserve spent 1 CRITICAL")
    spend(f"MR.ACQUIRE {phase}-part spent 30", most=1)
    spend(f"CL.THROTTLE {phase} 4 1 3600 1")
    put(f"{phase}-changed", tokens=2)
    if "accounts" in WANTED:
        use_accounts(phase)
    if "bills" in WANTED:
        use_bills(phase)


def expect(status, method, path, body, call_id=None):
    answer = call(method, path, body, call_id)
    if answer[0] != status:
        sys.exit(f"{method} {path} {body}: {answer}")
    return json.loads(answer[1] or "null")


def use_accounts(phase):
    def quota(tokens):
        return {"tokens": tokens, "per": f"{DAYS}d"}

    def take(rule, key, cost, status=200):
        expect(status, "POST", "/v1/acquire", {"rule": f"{phase}-{rule}", "key": key, "cost": cost})

    plans = {
        "pro": {"quota": quota(100)},
        "paced": {"rate": "1/1h", "burst": 7},
        "office": {"unlimited": True, "addresses": ["203.0.113.0/24"]},
    }
    month = {"tokens": 10, "per": "month", "timeZone": "Asia/Tokyo", "startDay": 15}
    rules = [
        {"name": f"{phase}-quota", "quota": quota(10), "plans": plans},
        {"name": f"{phase}-login", "quota": quota(2), "blockFor": f"{DAYS}d"},
        {"name": f"{phase}-calendar", "quota": month},
    ]
    expect(200, "PUT", "/v1/rules", {"rules": rules})
    keys = f"/v1/rules/{phase}-quota/keys"
    for plan in ["pro", "paced"]:
        expect(200, "PUT", f"{keys}/{plan}", {"plan": plan})
    for key, cost in [("spent", 10), ("part", 3), ("pro", 40), ("paced", 5), ("granted", 10), ("reset", 10)]:
        take("quota", key, cost)
    expect(200, "POST", f"{keys}/granted/grant", {"tokens": 5})
    expect(200, "POST", f"{keys}/reset/reset", None)
    for rule in ["quota", "plain"]:
        expect(200, "PUT", f"/v1/rules/{phase}-{rule}/keys/blocked", {"blockFor": f"{DAYS}d"})
    take("login", "blocked", 2)
    take("login", "blocked", 1, status=429)
    take("calendar", "part", 3)
    with socket.create_connection(("127.0.0.1", RESP + 1), timeout=30) as connection:
        connection.sendall(f"INCREX {phase}-counter BYINT 3 UBOUND 5 EX {DAYS * 86400} ENX\r\n".encode())
        if (reply := connection.recv(1024)) != b"*2\r\n:3\r\n:3\r\n":
            sys.exit(f"INCREX: {reply}")


# The connections of calls that wait for their turn. Closing one would give its turn up.
waiting = []


def use_bills(phase):
    def quota(tokens, **more):
        return {"tokens": tokens, "per": f"{DAYS}d", **more}

    def ask(path, rule, key, cost, call_id=None, **more):
        expect(200, "POST", path, {"rule": f"{phase}-{rule}", "key": key, "cost": cost, **more}, call_id)

    rules = [
        {"name": f"{phase}-shop", "rate": "1/1d", "burst": 50, "quota": quota(20), "rememberIdsFor": "31d"},
        {"name": f"{phase}-sliding", "quota": quota(10, sliding=True)},
        {"name": f"{phase}-queue", "rate": "1/30m", "burst": 1, "quota": quota(20), "rememberIdsFor": "31d"},
    ]
    expect(200, "PUT", "/v1/rules", {"rules": rules})
    keys = f"/v1/rules/{phase}-shop/keys"
    ask("/v1/acquire", "shop", "paying", 7, "call-1")
    expect(200, "POST", f"{keys}/prepaid/grant", {"tokens": 30, "lasting": True}, "payment-1")
    ask("/v1/acquire", "shop", "prepaid", 25)
    expect(200, "PUT", f"{keys}/own", {"quota": f"40/{DAYS}d"})
    expect(200, "PUT", f"/v1/rules/{phase}-calendar/keys/own", {"startDay": 17, "timeZone": "America/Lima"})
    ask("/v1/acquire", "shop", "own", 33)
    ask("/v1/reserve", "shop", "reserving", 12, "reservation-1", ttlMs=3_600_000)
    ask("/v1/acquire", "sliding", "part", 4)
    ask("/v1/acquire", "sliding", "part", 2)

    ask("/v1/acquire", "queue", "waiting", 1)
    turn = {"rule": f"{phase}-queue", "key": "waiting", "waitMs": 3_600_000}
    waiting.append(send("POST", "/v1/acquire", turn, "turn-1"))
    eventually(lambda: json.loads(call("GET", f"/v1/rules/{phase}-queue/keys/waiting")[1])["limits"][-1]["used"] == 2)

    commands = [f"INCRBY {phase}-plain 41", f"SET {phase}-expiring 7 EX {DAYS * 86400}"]
    with socket.create_connection(("127.0.0.1", RESP + 1), timeout=30) as connection:
        for command in commands:
            connection.sendall(command.encode() + b"\r\n")
            if (reply := connection.recv(1024)) not in (b":41\r\n", b"+OK\r\n"):
                sys.exit(f"{command}: {reply}")


def seconds(when):
    return datetime.fromisoformat(f"{when}+00:00").timestamp()


def use_months(cluster):
    """Lets three months pass, up to ten minutes before the time at which the tests' `FakeWallClock` starts."""

    def take(key, cost, rule="api", call_id=None):
        expect(200, "POST", "/v1/acquire", {"rule": rule, "key": key, "cost": cost}, call_id)

    def change(key, **fields):
        expect(200, "PUT", f"/v1/rules/api/keys/{key}", fields)

    def refund(key, cost):
        expect(200, "POST", "/v1/refund", {"rule": "api", "key": key, "cost": cost}, f"refund-{key}")

    def reserve(call_id, *permits):
        listed = [{"rule": rule, "key": key, "cost": cost} for rule, key, cost in permits]
        expect(200, "POST", "/v1/reserve", {"permits": listed, "ttlMs": 3_600_000}, call_id)

    plans = {"free": {"quota": "100/month"}, "pro": {"quota": "5000/month"}}
    kept = {"keepWindows": 12, "usageBy": "day", "notifyAt": ["80%", "100%"], "rememberIdsFor": "31d"}
    slow = {"rate": "1/30d", "burst": 10}
    rules = [
        {"name": "api", "quota": "1000/month", "plans": plans, **kept},
        {"name": "team", "rate": "1/1d", "burst": 500, "quota": "10000/month"},
        {"name": "chosen", "countedBy": "log", **slow},
        *({"name": name, **slow} for name in ["by-id", "by-reservation", "unmoved"]),
    ]
    expect(200, "PUT", "/v1/rules", {"rules": rules})
    take("ann", 300)
    change("bob", plan="pro", until="windowEnd", then="free")
    take("bob", 2000)
    take("erased", 900)
    cluster.go_to("2027-04-11T12:00")
    take("ann", 550)

    cluster.go_to("2027-05-20T12:00")
    take("ann", 1000)
    take("bob", 40)
    change("cid", plan="free")
    take("cid", 70)
    change("cid", plan="pro", startDay=20, newWindow=True)
    take("cid", 600)

    cluster.go_to("2027-06-15T11:50")
    expect(200, "DELETE", "/v1/rules/api/keys/erased", None)
    take("ann", 850)
    refund("ann", 100)
    change("dan", plan="free", credits=50)
    take("dan", 120)
    refund("dan", 5)
    change("eve", plan="pro", until="2027-06-16", then="free")
    change("fay", plan="pro", until="windowEnd")
    for rule in ["chosen", "by-id", "by-reservation", "unmoved"]:
        take("ann", 3, rule)
    take("ann", 1, "by-id", "call-1")
    reserve("reservation-1", ("api", "ida", 400), ("team", "blue", 120))
    change("joe", quota="0/month", credits=50)
    reserve("reservation-2", ("api", "joe", 30), ("by-reservation", "ann", 6))


def use_ledger():
    """Writes a journal with an undo, leaves a stream open, and spends credits past a level of notices."""

    def ask(path, key, cost, call_id, **more):
        return expect(200, "POST", path, {"rule": "llm", "key": key, "cost": cost, **more}, call_id)

    rule = {"name": "llm", "quota": "1000/month", "journal": "month", "notifyAtCredits": [100, 0]}
    expect(200, "PUT", "/v1/rules", {"rules": [{**rule, "rememberIdsFor": "31d"}]})
    ask("/v1/acquire", "ann", 1, "acknowledged")
    read = json.loads(call("GET", "/v1/journal")[1])
    expect(200, "POST", "/v1/journal/acknowledge", {"through": read["next"]})
    ask("/v1/acquire", "ann", 30, "kept", labels={"model": "large"})
    ask("/v1/acquire", "ann", 200, "undone")
    ask("/v1/undo", "ann", 200, "undone")
    ask("/v1/acquire", "ann", 7, "to-undo")
    stream = ask("/v1/reserve", "bob", 400, "stream", ttlMs=3_600_000, onExpiry="progress")
    expect(200, "POST", f"/v1/reserve/{stream['id']}/progress", {"used": 70})
    expect(200, "PUT", "/v1/rules/llm/keys/cid", {"quota": "0/month", "credits": 150})
    ask("/v1/acquire", "cid", 60, "low")


def use_rows(cluster):
    """Bills two months by plan and with overage, also under secret keys, and gives the journal two readers."""

    def take(key, cost, rule="pay"):
        expect(200, "POST", "/v1/acquire", {"rule": rule, "key": key, "cost": cost})

    def change(key, **fields):
        expect(200, "PUT", f"/v1/key?rule=pay&key={key}", fields)

    def reserve(key, cost, ttl_ms, **more):
        body = {"rule": "pay", "key": key, "cost": cost, "ttlMs": ttl_ms, **more}
        return "/v1/reserve/" + expect(200, "POST", "/v1/reserve", body, f"job-{key}")["id"]

    def move_up(key):
        for plan, cost in [("pro", 1200), ("max", 300)]:
            change(key, plan=plan)
            take(key, cost)

    plans = {
        "pro": {"quota": "1000/month", "overage": 500},
        "max": {"quota": "2000/month"},
        "metered": {"quota": "0/month", "overage": "unlimited"},
        "open": {"unlimited": True},
    }
    rules = [
        {"name": "pay", "quota": "1000/month", "plans": plans, "journal": "month"},
        {"name": "year", "quota": "5000/year", "lend": True},
        {"name": "secret", "quota": "100/month", "key": {"header": "X-Api-Key"}},
        {"name": "renamed", "quota": "100/month"},
    ]
    expect(200, "PUT", "/v1/rules", {"rules": rules})
    for reader in ["archive", "audit"]:
        expect(200, "PUT", f"/v1/journal/readers/{reader}", None)
    expect(200, "PUT", "/v1/journal/settings", {"whenFull": "drop"})
    move_up("lea")
    change("kim", plan="max", until="2027-06-10")

    cluster.go_to("2027-06-15T11:50")
    may = expect(200, "GET", "/v1/journal?reader=archive", None)
    expect(200, "POST", "/v1/journal/acknowledge", {"through": may["next"], "reader": "archive"})
    move_up("ann")
    change("bob", plan="pro", cap=100, credits=50)
    take("bob", 1100)
    change("cid", plan="open")
    take("cid", 77)
    expect(200, "POST", reserve("dan", 400, 5000) + "/progress", {"used": 30})
    eventually(lambda: expect(200, "GET", "/v1/key?rule=pay&key=dan", None)["limits"][0]["used"] == 30)
    change("eve", quota="0/month", credits=100)
    reserve("eve", 80, 3_600_000)
    expect(200, "POST", "/v1/key/grant?rule=pay&key=eve", {"tokens": -100, "lasting": True})
    automatic = send("POST", "/v1/acquire", {"rule": "pay", "key": "fay", "cost": 9}, "call-fay", "Millrace-Call")
    if not json.loads(automatic.getresponse().read()).get("remembered"):
        sys.exit("the automatic id was not used")
    lost = {"window": "2027-05-01T00:00:00Z", "plan": "pro", "tokens": 40, "credits": 0, "id": "lost-1"}
    expect(200, "POST", "/v1/journal/replay", {"rule": "pay", "key": "gus", "lines": [lost]}, "replay-1")
    job = reserve("hal", 50, 60_000, labels={"model": "auto"})
    expect(200, "POST", f"{job}/commit", {"actual": 20, "labels": {"model": "large"}})
    take("ida", 200)
    expect(200, "POST", "/v1/key/reset?rule=pay&key=ida", None)
    joint = [{"rule": "pay", "key": "joe", "plan": "metered"}, {"rule": "year", "key": "joe", "startMonth": 9}]
    expect(200, "POST", "/v1/changes", {"changes": joint})
    take("joe", 3000)
    take("joe", 10, "year")
    take("sk_live_1", 60, "secret")
    take("sk_live_1", 25, "renamed")
    expect(200, "PUT", "/v1/rules/renamed", {"quota": "100/month", "key": {"secret": True}})


class Cluster:
    def __enter__(self):
        self.temporary = tempfile.TemporaryDirectory()
        self.folder = Path(self.temporary.name)
        self.processes = {}
        self.environment = dict(os.environ)
        return self

    def __exit__(self, *_):
        self.end(signal.SIGKILL, NODES)
        self.temporary.cleanup()

    def start(self):
        members = ",".join(f"{n}=127.0.0.1:{PEER + n}" for n in NODES)
        for n in NODES:
            command = [PROGRAM, "serve", "--node", str(n), "--cluster", members, "--data", self.folder / f"data-{n}"]
            command += ["--http", f"127.0.0.1:{HTTP + n}", "--resp", f"127.0.0.1:{RESP + n}"]
            self.processes[n] = subprocess.Popen(command, env=self.environment)
        self.wait_for_owners(NODES)

    def wait_for_owners(self, nodes):
        def is_whole():
            ranges = json.loads(call("GET", "/v1/cluster")[1]).get("ranges", [])
            return {r.get("owner") for r in ranges} == set(nodes) and call("GET", "/readyz")[0] == 200

        eventually(is_whole)

    def end(self, how, nodes):
        processes = [self.processes.pop(n) for n in nodes if n in self.processes]
        for process in processes:
            process.send_signal(how)
        for process in processes:
            process.wait()

    def set_wall_clock(self, when):
        """From the next start on, the nodes' wall clocks follow this call."""
        offset = int(seconds(when) - time.time())
        (self.folder / "new-offset").write_text(f"{offset:+}\n")
        (self.folder / "new-offset").rename(self.folder / "offset")
        self.environment |= {
            "LD_PRELOAD": str(next(Path("/usr/lib").glob("*/faketime/libfaketimeMT.so.1"))),
            "FAKETIME_TIMESTAMP_FILE": str(self.folder / "offset"),
            "FAKETIME_NO_CACHE": "1",
            "FAKETIME_DONT_FAKE_MONOTONIC": "1",
            "FAKETIME_FORCE_MONOTONIC_FIX": "0",
            "NO_FAKE_STAT": "1",
            # The library misplaces the timer that would end this delay.
            "MILLRACE_STOP_DELAY": "0s",
        }

    def go_to(self, when):
        def has_arrived():
            call("POST", "/v1/clock/sync")
            return json.loads(call("GET", "/v1/clock")[1]).get("timeMs", 0) >= seconds(when) * 1000 - 2000

        self.set_wall_clock(when)
        eventually(has_arrived)
        # The nodes give their ranges up when their clocks jump.
        time.sleep(3)
        self.wait_for_owners(NODES)

    def fill_log(self):
        """Makes large entries that compress well, until nodes 1 and 2 have taken a new snapshot."""
        limit = {"rate": {"tokens": 1, "per": "1h"}}
        overrides = {f"{i}{'x' * 4000}": limit for i in range(100)}
        old = set(self.folder.glob("data-*/snapshot-*"))
        while not all(set(self.folder.glob(f"data-{n}/snapshot-*")) - old for n in [1, 2]):
            put("filler", overrides=overrides)
        delete("filler")

    def pack(self, name):
        folders = [f"data-{n}" for n in NODES]
        subprocess.run(["tar", "-czf", f"{RELEASE}-{name}.tar.gz", "-C", self.folder, *folders], check=True)

    def save_in_each_way(self, story, listing):
        """Saves a backup, the answer to `GET /v1/LISTING`, the folders with only a log, and those with a snapshot."""
        subprocess.run([PROGRAM, "backup", f"{RELEASE}-{story}.backup", "--http", f"127.0.0.1:{HTTP + 1}"], check=True)
        Path(f"{RELEASE}-{story}-{listing}.json").write_bytes(call("GET", f"/v1/{listing}")[1])
        self.end(signal.SIGKILL, NODES)
        self.pack(f"{story}-killed")
        self.start()
        self.fill_log()
        self.end(signal.SIGTERM, NODES)
        self.pack(f"{story}-snapshot-stopped")


if "killed" in WANTED:
    with Cluster() as cluster:
        cluster.start()
        use("early")
        cluster.end(signal.SIGKILL, [3])
        cluster.wait_for_owners([1, 2])
        use("late")
        cluster.end(signal.SIGKILL, NODES)
        cluster.pack("killed")

if "stopped" in WANTED:
    with Cluster() as cluster:
        cluster.start()
        use("early")
        use("late")
        if "backup" in WANTED:
            subprocess.run([PROGRAM, "backup", f"{RELEASE}.backup", "--http", f"127.0.0.1:{HTTP + 1}"], check=True)
        cluster.end(signal.SIGTERM, NODES)
        cluster.pack("stopped")

if "snapshot" in WANTED:
    with Cluster() as cluster:
        cluster.start()
        use("early")
        cluster.end(signal.SIGTERM, [3])
        cluster.wait_for_owners([1, 2])
        cluster.fill_log()
        use("late")
        cluster.end(signal.SIGKILL, NODES)
        cluster.pack("snapshot-killed")
        cluster.start()
        cluster.end(signal.SIGTERM, NODES)
        cluster.pack("snapshot-stopped")

if "months" in WANTED:
    with Cluster() as cluster:
        cluster.set_wall_clock("2027-04-10T12:00")
        cluster.start()
        use_months(cluster)
        cluster.save_in_each_way("months", "notices")

if "ledger" in WANTED:
    with Cluster() as cluster:
        cluster.set_wall_clock("2027-06-15T11:50")
        cluster.start()
        use_ledger()
        cluster.save_in_each_way("ledger", "journal")

if "rows" in WANTED:
    with Cluster() as cluster:
        cluster.set_wall_clock("2027-05-20T12:00")
        cluster.start()
        use_rows(cluster)
        cluster.save_in_each_way("rows", "journal")

for earlier in [word.removeprefix("upgraded=") for word in WANTED if word.startswith("upgraded=")]:
    with Cluster() as cluster:
        subprocess.run(["tar", "-xzf", f"{earlier}-months-snapshot-stopped.tar.gz", "-C", cluster.folder], check=True)
        cluster.set_wall_clock("2027-06-15T11:57")
        cluster.start()
        cluster.fill_log()
        cluster.end(signal.SIGTERM, NODES)
        cluster.pack("months-upgraded")
