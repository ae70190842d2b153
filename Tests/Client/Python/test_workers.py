"""With the guide's lines, workers that skip `atexit` still end their reservations."""

import os
import signal
import socket
import subprocess
import sys
from contextlib import suppress
from pathlib import Path

import pytest
import redis
from test_shutdowns import bill

from guide import step_with
from mock_nodes import PATIENT, eventually
from ports import free_ports
from real_nodes import ROOT

pytestmark = [pytest.mark.system, pytest.mark.long]

PROGRAMS = os.pathsep.join([str(Path(sys.executable).parent), os.environ["PATH"]])
MODULES = os.pathsep.join([".", str(ROOT / "Sources/Client/Python"), str(Path(__file__).parent)])
CELERY_APP = """
import celery, closing, worker_jobs
app = celery.Celery(broker={broker!r})
leave_open, stream_for = app.task(worker_jobs.leave_open), app.task(worker_jobs.stream_for)
"""


@pytest.fixture
def start(tmp_path, cluster):
    """Starts a program beside the guide's files."""
    processes = []

    def start(*words):
        environment = {**os.environ, "PATH": PROGRAMS, "PYTHONPATH": MODULES}
        processes.append(subprocess.Popen(words, cwd=tmp_path, env=environment, process_group=0))
        return processes[-1]

    limits = f"import millrace_client\nlimiter = millrace_client.Client({cluster.addresses}, **{PATIENT})"
    (tmp_path / "limits.py").write_text(limits)
    for file in ("worker.py", "closing.py", "uwsgi.ini"):
        assert start("sh", "-c", step_with(f"cat > {file}", "python").command).wait() == 0
    yield start
    for process in processes:
        with suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGKILL)
        process.wait()


@pytest.fixture
def broker(start):
    (port,) = free_ports(1)
    start("redis-server", "--bind", "127.0.0.1", "--port", str(port), "--save", "")
    connect_to(port).close()
    return f"redis://127.0.0.1:{port}"


@pytest.fixture
def billed(make_client, cluster, key):
    """Returns the key's used and reserved tokens."""
    return lambda: bill(make_client("blocking", cluster.addresses), "bill", key)


def connect_to(port):
    def listens():
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", port)) == 0

    eventually(listens)
    return socket.create_connection(("127.0.0.1", port))


@pytest.mark.parametrize(("job", "more"), [("leave_open", {}), ("stream_for", {"seconds": 600, "job_timeout": 5})])
def test_rq(start, broker, key, billed, job, more):
    import rq

    rq.Queue(connection=redis.from_url(broker)).enqueue(f"worker_jobs.{job}", key, **more)
    assert start("rq", "worker", "--worker-class", "worker.ClosingWorker", "--burst", "--url", broker).wait(120) == 0
    assert billed() == (3, 0)


@pytest.mark.parametrize(
    ("call", "how"),
    [("leave_open.delay({!r})", signal.SIGTERM), ("stream_for.delay({!r}, 600)", signal.SIGQUIT)],
    ids=["warm", "cold"],
)
def test_celery(start, broker, key, billed, tmp_path, call, how):
    (tmp_path / "tasks.py").write_text(CELERY_APP.format(broker=broker))
    assert start("python", "-c", f"import tasks; tasks.{call.format(key)}").wait(120) == 0
    worker = start("celery", "--app", "tasks", "worker", "--concurrency", "1", "--without-mingle")
    eventually((tmp_path / "begun").exists, within=120)
    worker.send_signal(how)
    worker.wait(120)
    assert billed() == (3, 0)


@pytest.mark.parametrize("threads", ["1", "2"])
@pytest.mark.parametrize("state", ["idle", "busy"])
def test_uwsgi(start, key, billed, tmp_path, state, threads):
    (port,) = free_ports(1)
    options = ["--http-socket", f"127.0.0.1:{port}", "--module", "worker_jobs", "--threads", threads]
    server = start("uwsgi", "--ini", "uwsgi.ini", *options)
    with connect_to(port) as visitor:
        visitor.sendall(f"GET /{key}?{state} HTTP/1.0\r\n\r\n".encode())
        eventually((tmp_path / "begun").exists)
        server.terminate()
        server.wait(120)
    assert billed() == (3, 0)
