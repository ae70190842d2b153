"""One real node under callgrind."""

import socket
import subprocess
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import astuple, dataclass
from http.client import HTTPConnection
from pathlib import Path

import callgrind

# The longest wait for the node, in seconds.
PATIENCE: int = 120


@dataclass(frozen=True)
class Ports:
    peer: int
    resp: int
    http: int
    grpc: int

    @staticmethod
    def free() -> "Ports":
        with ExitStack() as stack:
            listeners = [stack.enter_context(socket.create_server(("127.0.0.1", 0))) for _ in range(4)]
            return Ports(*(listener.getsockname()[1] for listener in listeners))


class Node:
    def __init__(self, process: subprocess.Popen[bytes], ports: Ports, folder: Path) -> None:
        self.ports: Ports = ports
        self._process: subprocess.Popen[bytes] = process
        self._folder: Path = folder

    def take_count(self) -> int:
        """The instructions of the front ends' thread since the last time."""
        dump = ["vgdb", f"--pid={self._process.pid}", "--max-invoke-ms=0", "dump"]
        subprocess.run(dump, env=callgrind.ENVIRONMENT, capture_output=True, check=True, timeout=PATIENCE)
        # Each thread has a profile. counted-node starts that of its front ends first, so that has the number 2.
        (own,) = self._folder.glob("profile.*-02")
        count = callgrind.instructions(own)
        for profile in list(self._folder.glob("profile.*")):
            profile.unlink()
        return count

    def wait_until_ready(self) -> None:
        end = time.monotonic() + PATIENCE
        while not self._is_ready():
            if self._process.poll() is not None or time.monotonic() > end:
                raise callgrind.CountError(f"the node has not started: {(self._folder / 'log').read_text()}")
            time.sleep(0.2)

    def _is_ready(self) -> bool:
        connection = HTTPConnection("127.0.0.1", self.ports.http, timeout=PATIENCE)
        try:
            connection.request("GET", "/readyz")
            return connection.getresponse().status == 200
        except ConnectionError:
            return False
        finally:
            connection.close()


@contextmanager
def running(program: Path, rules: str, folder: Path) -> Iterator[Node]:
    ports = Ports.free()
    (folder / "rules.yaml").write_text(rules)
    serve = [str(word) for word in (program, folder / "data", folder / "rules.yaml", *astuple(ports))]
    by_thread = callgrind.command(folder / "profile", "--separate-threads=yes", "--fair-sched=yes")
    with (
        (folder / "log").open("wb") as log,
        subprocess.Popen(by_thread + serve, env=callgrind.ENVIRONMENT, stdout=log, stderr=log) as process,
    ):
        try:
            node = Node(process, ports, folder)
            node.wait_until_ready()
            yield node
        finally:
            process.kill()
