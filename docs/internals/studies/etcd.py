#!/usr/bin/env python3
"""Compares Raft in Millrace with etcd 3.4: proposals per second, and the time without a leader after `kill -9`.

    apt-get install etcd-server wrk
    swift build -c release --product millrace
    docs/internals/studies/etcd.py .build/release/millrace

Both clusters have three nodes on this machine and the same timeouts: heartbeats every 50 ms, and an election after 250 to
500 ms without one. A proposal is a small write over HTTP to the leader: a key in etcd, a rule in Millrace.
"""
import http.client
import json
import re
import statistics
import subprocess
import sys
import tempfile
import time

NODES = (1, 2, 3)


class Cluster:
    def __init__(self, folder):
        self.folder = folder
        self.processes = {}
        for node in NODES:
            self.start(node)
        self.wait()

    def start(self, node):
        self.processes[node] = subprocess.Popen(
            self.command(node), stdout=subprocess.DEVNULL, stderr=open(f"{self.folder}/{self.name}-{node}.log", "a"))

    def write(self, node, timeout=1.0):
        method, path, body = self.proposal
        return self.ask(node, method, path, body, timeout) is not None

    def ask(self, node, method, path, body=None, timeout=1.0):
        connection = http.client.HTTPConnection("127.0.0.1", self.port(node), timeout=timeout)
        try:
            connection.request(method, path, body, {"Content-Type": "application/json"})
            answer = connection.getresponse()
            return answer.read() if answer.status < 300 else None
        except (OSError, http.client.HTTPException):
            return None
        finally:
            connection.close()

    def wait(self):
        end = time.monotonic() + 30
        while not all(self.write(node) for node in NODES):
            if time.monotonic() > end:
                sys.exit(f"{self.name} does not start: see {self.folder}")
            time.sleep(0.1)

    def throughput(self):
        method, path, body = self.proposal
        script = f"{self.folder}/{self.name}.lua"
        with open(script, "w") as file:
            file.write(f"""wrk.method, wrk.body = "{method}", '{body}'\nwrk.headers["Content-Type"] = "application/json"\n""")
        url = f"http://127.0.0.1:{self.port(self.leader())}{path}"
        text = subprocess.run(["wrk", "-t1", "-c64", "-d3", "-s", script, url], capture_output=True, text=True).stdout
        if "Non-2xx" in text:
            sys.exit(f"{self.name} refused proposals:\n{text}")
        return float(re.search(r"Requests/sec:\s+([\d.]+)", text)[1])

    def failover(self):
        """Milliseconds from the leader's death until another node accepts a write."""
        leader = self.leader()
        other = next(node for node in NODES if node != leader)
        begin = time.monotonic()
        self.processes[leader].kill()
        self.processes[leader].wait()
        while not self.write(other, timeout=0.03):
            pass
        gap = (time.monotonic() - begin) * 1000
        self.start(leader)
        self.wait()
        time.sleep(0.5)
        return gap


class Etcd(Cluster):
    name = "etcd"
    proposal = ("POST", "/v3/kv/put", '{"key":"azE=","value":"djE="}')

    def port(self, node):
        return 23000 + node

    def command(self, node):
        peer, client = f"http://127.0.0.1:{24000 + node}", f"http://127.0.0.1:{self.port(node)}"
        members = ",".join(f"n{other}=http://127.0.0.1:{24000 + other}" for other in NODES)
        return [
            "etcd", "--name", f"n{node}", "--data-dir", f"{self.folder}/etcd-{node}", "--initial-cluster", members,
            "--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer, "--listen-client-urls", client,
            "--advertise-client-urls", client, "--heartbeat-interval", "50", "--election-timeout", "250"]

    def leader(self):
        for node in NODES:
            answer = self.ask(node, "POST", "/v3/maintenance/status", "{}")
            status = json.loads(answer) if answer else {}
            if answer and status.get("leader") == status["header"]["member_id"]:
                return node
        sys.exit("etcd has no leader")


class Millrace(Cluster):
    name = "millrace"
    proposal = ("PUT", "/v1/rules/bench", '{"rate":{"tokens":10,"per":"1s"},"burst":10}')

    def port(self, node):
        return 26000 + node

    def command(self, node):
        members = ",".join(f"{other}=127.0.0.1:{25000 + other}" for other in NODES)
        return [
            sys.argv[1], "serve", "--node", str(node), "--cluster", members, "--data", f"{self.folder}/millrace-{node}",
            "--http", f"127.0.0.1:{self.port(node)}"]

    def leader(self):
        return json.loads(self.ask(1, "GET", "/v1/cluster") or self.ask(2, "GET", "/v1/cluster"))["leader"]


def main():
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    clusters = []
    with tempfile.TemporaryDirectory() as folder:
        try:
            for kind in (Etcd, Millrace):
                clusters.append(kind(folder))
            rates = [[cluster.throughput() for cluster in clusters] for _ in range(3)]
            gaps = [[cluster.failover() for cluster in clusters] for _ in range(16)]
        finally:
            for cluster in clusters:
                for process in cluster.processes.values():
                    process.kill()
                    process.wait()
    for i, cluster in enumerate(clusters):
        rate, gap = [row[i] for row in rates], [row[i] for row in gaps]
        print(f"{cluster.name}: {statistics.median(rate):.0f} proposals/s; "
              f"without a leader for {statistics.median(gap):.0f} ms, at most {max(gap):.0f} ms")


if __name__ == "__main__":
    main()
