"""The middleware by address, in uvicorn and gunicorn, behind nginx, in a browser and in a flood."""

import http.client
import json
import math
import os
import re
import shutil
import signal
import socket
import subprocess
import sys
from contextlib import closing, suppress
from pathlib import Path

import pytest

from mock_nodes import PATIENT, eventually
from ports import free_ports
from real_nodes import ROOT, STEADY, RealNodes

pytestmark = pytest.mark.system

RULES = """
rules:
  - {name: api, quota: 100000000/720h}
  - {name: paced, rate: 1/1m}
  - {name: billed, rate: 1/1m, quota: 100/720h}
""" + "".join(f"  - {{name: three-{i}, quota: 3/720h}}\n" for i in range(20))

NGINX = """
daemon off; master_process off; pid nginx.pid; error_log stderr;
events {}
http {
    access_log off;
    server {
        listen 127.0.0.1:%d;
        location / {
            proxy_pass http://%s;
            %s
        }
    }
}
"""
FORWARD = "proxy_set_header X-Forwarded-For $proxy_add_x_forwarded_for;"


@pytest.fixture(scope="module")
def nodes(tmp_path_factory):
    with RealNodes(tmp_path_factory.mktemp("nodes"), 3, *STEADY, rules=RULES) as nodes:
        nodes.wait_until_ready()
        yield nodes


@pytest.fixture
def rule(_numbers=iter(range(20))):  # noqa: B008
    """A quota of 3 that no other test uses."""
    return f"three-{next(_numbers)}"


def listens(address):
    with socket.socket(socket.AF_UNIX if isinstance(address, str) else socket.AF_INET) as probe:
        return probe.connect_ex(address) == 0


class Servers:
    def __init__(self, nodes, folder):
        self.nodes, self.folder, self.processes = nodes, folder, []

    @property
    def log(self):
        return (self.folder / "log").read_text()

    @property
    def served(self):
        return (self.folder / "served").stat().st_size

    def start(self, command, address, must_run=True, **variables):
        paths = os.pathsep.join([str(ROOT / "Sources/Client/Python"), str(Path(__file__).parent)])
        environment = {**os.environ, "PYTHONPATH": paths, **variables}
        with open(self.folder / "log", "a") as log:
            process = subprocess.Popen(
                command, cwd=self.folder, env=environment, stdout=log, stderr=log, process_group=0
            )
        self.processes.append(process)
        eventually(lambda: process.poll() is not None or listens(address), within=120)
        assert (process.poll() is None) == must_run, self.log

    def application(self, server, *, app=None, unix=False, must_run=True, settings=None, **options):
        """Returns its port, or with `unix` that of nginx in front of it."""
        (port,) = free_ports(1)
        path = str(self.folder / "app.sock")
        if server == "uvicorn":
            bind = f"--uds={path}" if unix else f"--port={port}"
            arguments = [f"served_apps:{app or 'asgi'}", "--no-access-log", bind]
        else:
            bind = f"unix:{path}" if unix else f"127.0.0.1:{port}"
            arguments = [f"served_apps:{app or 'wsgi'}()", "--preload", "--workers=2", f"--bind={bind}"]
        settings = PATIENT | (settings or {})
        limit = json.dumps({"nodes": self.nodes.addresses, "settings": settings, "proxies": 0, **options})
        command = [sys.executable, "-m", server, *arguments]
        self.start(command, path if unix else ("127.0.0.1", port), must_run, LIMIT=limit, HOME=str(self.folder))
        return self.nginx(f"unix:{path}", FORWARD) if unix else port

    def nginx(self, upstream, directive):
        (port,) = free_ports(1)
        (self.folder / "nginx.conf").write_text(NGINX % (port, upstream, directive))
        nginx = shutil.which("nginx") or "/usr/sbin/nginx"
        self.start([nginx, "-e", "stderr", "-p", self.folder, "-c", "nginx.conf"], ("127.0.0.1", port))
        return port


@pytest.fixture
def servers(nodes, tmp_path_factory):
    servers = Servers(nodes, tmp_path_factory.mktemp("s"))  # The path of a Unix socket must be short.
    yield servers
    for process in servers.processes:
        with suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGKILL)
        process.wait()


def visit(port, address, path="/", **headers):
    with closing(http.client.HTTPConnection("127.0.0.1", port, timeout=120, source_address=(address, 0))) as connection:
        connection.request("GET", path, headers=headers)
        return connection.getresponse().status


@pytest.mark.parametrize("server", ["uvicorn", "gunicorn"])
@pytest.mark.parametrize("options", [{}, {"unix": True, "proxies": 1}], ids=["direct", "nginx"])
def test_each_visitor_has_a_limit_and_cannot_invent_another_address(servers, nodes, rule, server, options):
    port = servers.application(server, rule=rule, **options)
    assert [visit(port, "127.0.0.2", **{"X-Forwarded-For": f"192.0.2.{i}"}) for i in range(4)] == [200, 200, 200, 429]
    assert visit(port, "127.0.0.3") == 200
    assert nodes.export(rule) == {"127.0.0.2": 3, "127.0.0.3": 1}


@pytest.mark.parametrize("server", ["uvicorn", "gunicorn"])
def test_without_a_key_or_proxies_the_server_does_not_start(servers, server):
    servers.application(server, rule="api", proxies=None, must_run=False)
    assert servers.processes[0].returncode != 0
    assert "write proxies=0" in servers.log


def test_what_uvicorn_believes_of_a_plain_proxy_never_counts(servers, nodes, rule):
    port = servers.nginx(f"127.0.0.1:{servers.application('uvicorn', rule=rule)}", "")
    invented = ["192.0.2.1", "192.0.2.2:80", "[2001:db8::3]:+8_0", "192.0.2.4, 127.0.0.1", "testclient", "a.test"]
    assert [visit(port, "127.0.0.2", **{"X-Forwarded-For": text}) for text in invented] == 3 * [200] + 3 * [429]
    assert nodes.export(rule) == {"127.0.0.1": 3}


@pytest.mark.parametrize("server", ["uvicorn", "gunicorn"])
@pytest.mark.parametrize(("directive", "proxies"), [("", 1), (FORWARD, 2)], ids=["silent", "too few"])
def test_a_proxy_that_is_not_as_declared_gives_an_error_that_names_the_setting(servers, server, directive, proxies):
    port = servers.application(server, rule="api", proxies=proxies, fail_open=True)
    assert visit(servers.nginx(f"127.0.0.1:{port}", directive), "127.0.0.2") == 500
    eventually(lambda: f"'proxies' is {proxies}" in servers.log)


@pytest.mark.parametrize("server", ["uvicorn", "gunicorn"])
def test_on_a_unix_socket_the_error_names_the_setting(servers, server):
    assert visit(servers.application(server, unix=True, rule="api", fail_open=True), "127.0.0.2") == 500
    eventually(lambda: "'proxies' must be 1 or more" in servers.log)


def test_websocket_handshakes_are_counted(servers, nodes, rule):
    port = servers.application("uvicorn", rule=rule)
    upgrade = {"Connection": "Upgrade", "Upgrade": "websocket"}
    upgrade |= {"Sec-WebSocket-Version": "13", "Sec-WebSocket-Key": "A" * 22 + "=="}
    assert [visit(port, "127.0.0.2", **upgrade) for _ in range(4)] == [101, 101, 101, 429]
    assert nodes.export(rule) == {"127.0.0.2": 3}


def test_a_stream_that_gunicorn_answers_with_500_is_not_billed(servers, nodes, rule):
    port = servers.application("gunicorn", app="wsgi_by_status", rule=rule)
    assert [visit(port, "127.0.0.2", path) for path in ("/broken", "/")] == [500, 200]
    eventually(lambda: nodes.export(rule) == {"127.0.0.2": 1})


def test_a_browsers_preflights_are_not_billed_if_cors_middleware_answers_them(servers, nodes, rule, mock):
    port = servers.application("uvicorn", app="with_cors", rule=rule)
    page = f"""<body><script type="module">
        const statuses = [];
        for (let i = 0; i < 4; i++) {{
            const call = fetch("http://127.0.0.1:{port}/?" + i, {{ headers: {{ "X-Api-Key": "ann" }} }});
            statuses.push(await call.then((response) => response.status, () => "unreadable"));
        }}
        await fetch("/result/" + statuses.join("-"));
    </script>"""
    mock.answers = [(200, page.encode(), {"Content-Type": "text/html"})]
    flags = "--headless --no-sandbox --disable-gpu --disable-background-networking --disable-component-update"
    only_loopback = "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"
    command = ["chromium", *flags.split(), only_loopback, "--user-data-dir=profile", f"http://{mock.addresses[0]}/"]
    servers.start(command, ("127.0.0.1", port), HOME=str(servers.folder))
    eventually(lambda: any(path.startswith("/result/") for path in mock.paths), within=120)
    assert "/result/200-200-200-429" in mock.paths
    assert nodes.export(rule) == {"127.0.0.1": 3}


@pytest.mark.parametrize("rule", ["paced", "billed"])
def test_a_visitor_who_hangs_up_gives_the_turn_back(servers, nodes, make_client, rule):
    port = servers.application("uvicorn", settings={"exactly_once": rule == "billed"}, rule=rule, wait=100)
    limiter = make_client("blocking", nodes.addresses)

    def minutes_until_a_turn():
        return math.ceil(limiter.acquire(rule, "127.0.0.1").retry_after / 60)

    assert visit(port, "127.0.0.1") == 200
    with socket.create_connection(("127.0.0.1", port)) as visitor:
        visitor.sendall(b"GET / HTTP/1.1\r\nHost: app\r\n\r\n")
        eventually(lambda: minutes_until_a_turn() == 2)
    eventually(lambda: minutes_until_a_turn() == 1)
    assert (servers.served, "Traceback" in servers.log) == (1, False)
    assert rule == "paced" or nodes.export(rule) == {"127.0.0.1": 1}


def test_in_a_flood_the_bill_equals_the_requests_served(servers, nodes):
    port = servers.application("uvicorn", settings={"exactly_once": True}, rule="api", fail_open=True)
    command = f"wrk --threads 1 --connections 1000 --duration 300s --timeout 120s http://127.0.0.1:{port}/"
    with subprocess.Popen(command.split(), stdout=subprocess.PIPE, text=True) as flood:
        try:
            eventually(lambda: servers.served >= 3000, within=240)
        finally:
            flood.send_signal(signal.SIGINT)
        report = flood.communicate(timeout=120)[0]
    servers.processes[0].terminate()  # It finishes the requests that are under way.
    servers.processes[0].wait(120)
    assert servers.served >= int(re.search(r"(\d+) requests in", report)[1]), report
    assert nodes.export("api") == {"127.0.0.1": servers.served}
