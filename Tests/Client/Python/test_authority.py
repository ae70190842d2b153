"""A cluster serves throughout the steps that docs/operating/security.md gives for replacing its authority."""

import os
import re
import signal
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from millrace_client import Client
from mock_nodes import PATIENT, eventually
from ports import free_ports
from real_nodes import BINARY, ENVIRONMENT, ROOT

pytestmark = [pytest.mark.system, pytest.mark.long]

NODES = (1, 2, 3)
JAVASCRIPT = f"""
import {{ Client }} from "{(ROOT / "Sources/Client/JavaScript/src/index.js").as_uri()}";
const [, address, token, ca] = process.argv;
await new Client(address, {{ token, ca: new URL(ca), timeoutMs: 90_000 }}).acquire("web", "looks", {{ cost: 0 }});
"""


class Secured:
    """The page's cluster, on loopback and in one folder."""

    def __init__(self, folder):
        peers, http = free_ports(2)
        page = (ROOT / "docs/operating/security.md").read_text()
        page = page.replace("10.0.0.", "127.0.0.").replace(":7100", f":{peers}").replace(":8080", f":{http}")
        self.steps = re.findall(r"```sh\n(.*?)```", page, re.DOTALL)
        self.addresses = [f"127.0.0.{n}:{http}" for n in NODES]
        self.folder, self.processes = folder, {}
        path = os.pathsep.join([str(Path(BINARY).parent), ENVIRONMENT["PATH"]])
        self._options = {"cwd": folder, "env": ENVIRONMENT | {"PATH": path, "no_proxy": "*"}}

    def run(self, script, check=True):
        return subprocess.run(["bash", "-ec", script], check=check, capture_output=True, text=True, **self._options)

    def start(self, n):
        self.processes[n] = subprocess.Popen(["bash", "-ec", f"n={n}; exec {self.steps[1]}"], **self._options)

    def is_ready(self, n, authority="authority.pem"):
        """It opens a new connection."""
        return not self.run(f"curl -f --cacert {authority} https://{self.addresses[n - 1]}/readyz", False).returncode

    def restart(self, n):
        """Open connections would hide that two nodes refuse each other."""
        self.processes[n].terminate()
        self.processes[n].wait(120)
        self.start(n)
        eventually(lambda: all(map(self.is_ready, NODES)), within=120)

    def reload(self):
        for process in self.processes.values():
            process.send_signal(signal.SIGHUP)


@pytest.fixture
def nodes(tmp_path):
    nodes = Secured(tmp_path)
    yield nodes
    for process in nodes.processes.values():
        process.kill()
        process.wait()


def test_no_call_fails_while_the_authority_is_replaced(nodes, tmp_path):
    def keep_asking():
        admitted = 0
        while not is_over.wait(0.2):
            admitted += limiter.acquire("web", "ann").allowed
            limiter.close()  # The next call checks a certificate again.
        return admitted

    admin, web = re.findall(r"millrace-token-[\w-]+", nodes.run(nodes.steps[0]).stderr)
    for n in NODES:
        nodes.start(n)
    eventually(lambda: all(map(nodes.is_ready, NODES)), within=120)
    (tmp_path / "web.yaml").write_text("rules: [{name: web, quota: 1000000/720h}]")
    nodes.run(f"ADMIN={admin} WEB={web}\n{nodes.steps[2]}")
    nodes.run("cp authority.pem old.pem")
    trust_both, renew, trust_new = (step for step in nodes.steps if "new-authority" in step)

    ca, is_over = tmp_path / "authority.pem", threading.Event()
    with Client(nodes.addresses, token=web, ca=ca, **PATIENT) as limiter, ThreadPoolExecutor() as threads:
        asking = threads.submit(keep_asking)
        try:
            nodes.run(trust_both)
            nodes.reload()
            for n in NODES:
                nodes.run(f"n={n}\n{renew}")
                eventually(lambda n=n: nodes.is_ready(n, "new-authority.pem"))
                if n == 1:  # It must now meet two nodes of the old authority, which have not restarted.
                    nodes.restart(1)
                    for address in nodes.addresses[:2]:
                        words = ["node", "--input-type=module", "--eval", JAVASCRIPT, address, web, ca.as_uri()]
                        subprocess.run(words, check=True, timeout=120)
            nodes.run(trust_new)
            nodes.reload()
            nodes.restart(2)
        finally:
            is_over.set()
        assert 0 < asking.result() == limiter.key_state("web", "ann").limits[0].used
    assert not any(nodes.is_ready(n, "old.pem") for n in NODES)
    assert ca.read_text().count("BEGIN CERTIFICATE") == 1
