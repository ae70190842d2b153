"""Processes of `millrace serve`."""

import http.client
import json
import os
import shutil
import subprocess
import threading
from contextlib import closing
from pathlib import Path

from relay import Relay

from mock_nodes import eventually
from ports import free_ports

ROOT = Path(__file__).resolve().parents[3]
BINARY = os.path.abspath(os.environ.get("MILLRACE_BINARY") or ROOT / ".build/debug/millrace")
# The program reads these variables as settings, and refuses those that it does not know.
ENVIRONMENT = {name: value for name, value in os.environ.items() if not name.startswith("MILLRACE_")}

STEADY = ("--timescale", "300")
"""With these flags, a busy machine causes no elections, and no timeouts inside a node."""

# No window ends during a test, and no bucket refills by a whole token.
RULES = """
rules:
  - name: api
    quota: 100/720h
    plans:
      pro: {quota: 1000000/720h}
      metered: {quota: 200/720h, overage: 500}
  - {name: monthly, quota: [100/month, 1000/year]}
  - {name: bill, quota: 100000000/720h}
  - {name: noticed, quota: 100/720h, notifyAt: [80%, 100%]}
  - {name: kept, quota: 100/720h, keepWindows: 2, usageBy: day, plans: {pro: {quota: 1000/720h}}}
  - {name: three, rate: 3/1d}
  - {name: paced, rate: 1/3s}
  - {name: delayed, rate: 1/6s, onLimit: {delay: 30s}}
  - {name: job, concurrency: 1, lease: 6s}
"""
NO_RULES = "rules: []"


class RealNodes:
    def __init__(self, folder, count, *flags, tls=None, rules=RULES, key_memory="64MiB", has_relays=False):
        """With relays, the nodes are cut off from each other while `are_linked` is clear."""
        assert os.access(BINARY, os.X_OK), f"build {BINARY}, or set MILLRACE_BINARY"
        ports = free_ports((3 if has_relays else 2) * count)
        self.ports = ports[:count]
        self.addresses = [f"127.0.0.1:{port}" for port in self.ports]
        self.peers = [f"127.0.0.1:{port}" for port in ports[count : 2 * count]]
        self.are_linked = threading.Event()
        self.are_linked.set()
        self._listeners = ports[2 * count :]
        self._relays = [Relay(ports[count + i], port, self.are_linked) for i, port in enumerate(self._listeners)]
        self.processes = {}
        self._folder, self._tls = folder, tls
        self._ready_paths = ["/readyz"] if rules == NO_RULES else ["/readyz", "/v1/rules/api"]
        (folder / "rules.yaml").write_text(rules)
        members = ",".join(f"{i + 1}={peer}" for i, peer in enumerate(self.peers))
        self._flags = ["--cluster", members, "--rules", "rules.yaml", "--key-memory", key_memory, *flags]

    def start(self, node):
        own = ["--node", str(node + 1), "--data", f"data-{node}", "--http", self.addresses[node]]
        own += ["--listen", f"127.0.0.1:{self._listeners[node]}"] if self._listeners else []
        with open(self._folder / f"node-{node}.log", "a") as log:
            command = [BINARY, "serve", *own, *self._flags]
            self.processes[node] = subprocess.Popen(command, cwd=self._folder, env=ENVIRONMENT, stdout=log, stderr=log)

    def kill(self, node):
        process = self.processes.pop(node)
        process.kill()
        process.wait()

    def back_up(self, name):
        self._command("backup", name, "--http", self.addresses[0])

    def restore(self, name):
        """The only node loses its disk, and begins from this backup at its old address."""
        self.kill(0)
        shutil.rmtree(self._folder / "data-0")
        self._command("restore", name, "--node", "1", "--address", self.peers[0], "--data", "data-0")
        self.start(0)
        self.wait_until_ready()

    def _command(self, *arguments):
        subprocess.run([BINARY, *arguments], cwd=self._folder, env=ENVIRONMENT, check=True, timeout=120)

    def ask(self, node, method, path, body=None, headers=()):
        """One request, without the client under test."""
        address = self.addresses[node]
        if self._tls:
            connection = http.client.HTTPSConnection(address, timeout=30, context=self._tls)
        else:
            connection = http.client.HTTPConnection(address, timeout=30)
        with closing(connection):
            connection.request(method, path, body and json.dumps(body), dict(headers))
            response = connection.getresponse()
            return response.status, json.load(response)

    def leader(self):
        """Its index, once the first node knows one."""
        found = []
        eventually(lambda: found.append(self.ask(0, "GET", "/v1/cluster")[1].get("leader")) or found[-1])
        return found[-1] - 1

    def check(self, rule, headers):
        """Counts a visitor, as a reverse proxy does."""
        with closing(http.client.HTTPConnection(self.addresses[0], timeout=30)) as connection:
            connection.request("GET", f"/v1/check/{rule}", headers=headers)
            assert connection.getresponse().status in (200, 204)

    def metric(self, name):
        with closing(http.client.HTTPConnection(self.addresses[0], timeout=30)) as connection:
            connection.request("GET", "/metrics")
            lines = connection.getresponse().read().decode().splitlines()
        (value,) = (float(line.split()[1]) for line in lines if line.startswith(name + " "))
        return value

    def wait_until_ready(self, headers=()):
        def is_ready(node):
            assert self.processes[node].poll() is None, (self._folder / f"node-{node}.log").read_text()
            try:
                return all(self.ask(node, "GET", path, None, headers)[0] == 200 for path in self._ready_paths)
            except OSError:
                return False

        eventually(lambda: all(map(is_ready, self.processes)), within=120)

    def export(self, rule):
        """What each key has used, according to the command."""
        command = [BINARY, "usage", rule, "--json", "--http", self.addresses[0]]
        output = subprocess.run(command, env=ENVIRONMENT, check=True, stdout=subprocess.PIPE, timeout=120).stdout
        return {row["key"]: row["used"] for row in json.loads(output)["usage"]}

    def __enter__(self):
        for node in range(len(self.ports)):
            self.start(node)
        return self

    def __exit__(self, *_):
        for node in list(self.processes):
            self.kill(node)
        self.are_linked.set()
        for relay in self._relays:
            relay.close()
