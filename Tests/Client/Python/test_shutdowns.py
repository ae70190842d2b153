"""Real servers bill the words that their streams have delivered, however they are told to stop."""

import http.client
import os
import signal
import socket
import subprocess
import sys
import urllib.request
from contextlib import suppress
from pathlib import Path

import pytest

from guide import step_with
from millrace_client.testing import cluster as dev_cluster
from mock_nodes import PATIENT, eventually
from ports import free_ports
from real_nodes import BINARY, ROOT

pytestmark = pytest.mark.system


@pytest.fixture
def start(tmp_path):
    """Starts a server, and returns its process and a function that sends it a request."""
    processes = []

    def start(command, **variables):
        (port,) = free_ports(1)
        paths = os.pathsep.join([str(ROOT / "Sources/Client/Python"), str(Path(__file__).parent)])
        environment = {**os.environ, "PYTHONPATH": paths, "HOME": str(tmp_path), **variables}
        words = [sys.executable, "-m", *command.format(port=port).split()]
        processes.append(process := subprocess.Popen(words, cwd=tmp_path, env=environment, process_group=0))

        def listens():
            assert process.poll() is None
            with socket.socket() as probe:
                return probe.connect_ex(("127.0.0.1", port)) == 0

        def ask(method, path):
            request = urllib.request.Request(f"http://127.0.0.1:{port}{path}", method=method)
            return urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=60)

        eventually(listens, within=120)
        return process, ask

    yield start
    for process in processes:
        with suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGKILL)
        process.wait()


@pytest.fixture
def gunicorn(start, cluster, worker, tmp_path):
    if worker == "gthread":
        (tmp_path / "limits.py").write_text("from streaming_app import limiter")
        subprocess.run(["sh", "-c", step_with("cat > gunicorn.conf.py", "python").command], cwd=tmp_path, check=True)
    command = f"gunicorn streaming_app:app --preload -k {worker} --timeout=0 --bind=127.0.0.1:{{port}}"
    return start(command, NODES=",".join(cluster.addresses))


def words_until_the_end(response, process, how):
    """Stops the server after three words."""
    words = 0
    with response, suppress(http.client.IncompleteRead, ConnectionError):
        while words < 3:
            words += response.read(5) == b"word\n"
        process.send_signal(how)
        while response.read(5):
            words += 1
    process.wait(120)
    return words


def bill(limiter, rule, key):
    (quota,) = limiter.key_state(rule, key).limits
    return quota.used, quota.reserved


@pytest.mark.parametrize("how", [signal.SIGTERM, signal.SIGINT], ids=lambda how: how.name)
def test_the_tutorials_service_under_uvicorn(start, tmp_path, how):
    for file in ("rules.yaml", "accounts.py", "service.py"):
        subprocess.run(["sh", "-c", step_with(f"cat > {file}", "billing").command], cwd=tmp_path, check=True)
    with dev_cluster(tmp_path / "rules.yaml", date="2027-01-10", program=BINARY) as nodes:
        command = "uvicorn service:app --timeout-graceful-shutdown=1 --port={port}"
        process, ask = start(command, MILLRACE_URL=nodes.addresses[0])
        words = words_until_the_end(ask("POST", "/acme/ann/answer?words=500"), process, how)
        assert words < 500
        limiter = nodes.client(**PATIENT)
        assert bill(limiter, "teams", "acme") == bill(limiter, "members", "acme/ann") == (words, 0)


@pytest.mark.parametrize("worker", ["sync", "gevent", "gthread"])
@pytest.mark.parametrize(("how", "asked"), [(signal.SIGTERM, 8), (signal.SIGQUIT, 9999)], ids=["graceful", "quick"])
def test_a_stream_under_gunicorn(gunicorn, make_client, cluster, key, how, asked):
    process, ask = gunicorn
    words = words_until_the_end(ask("GET", f"/answer/{key}/{asked}"), process, how)
    assert (words == asked) == (how == signal.SIGTERM)
    assert bill(make_client("blocking", cluster.addresses), "bill", key) == (words, 0)


@pytest.mark.parametrize("worker", ["sync", "gevent"])
def test_a_stream_that_never_begins_holds_nothing_and_an_undo_holds_up_nobody(gunicorn, make_client, cluster, key):
    _, ask = gunicorn
    for _ in range(2):
        ask("HEAD", f"/answer/{key}/5").close()
        with ask("GET", f"/failure/{key}") as response:
            assert response.read() == b"undone"
    limiter = make_client("blocking", cluster.addresses)
    eventually(lambda: bill(limiter, "bill", key) == (0, 0))
