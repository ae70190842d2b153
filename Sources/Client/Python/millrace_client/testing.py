"""A real cluster for the tests of an application.

with cluster(rules="rules.yaml", date="2027-01-31") as nodes:
    limiter = nodes.client()
    nodes.skip("2d")
    nodes.fault(crash=[1], seconds=5)
"""

import datetime as dt
import json
import os
import re
import shutil
import subprocess
import tempfile
import threading
import time
import weakref
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any, Self

from ._asyncio import AsyncClient
from ._blocking import Client
from ._encoding import duration_text, target, time_text
from ._errors import InvalidCall, MillraceError
from ._exchange import Call

__all__ = ["Cluster", "Fault", "cluster"]

_PATIENCE = 120
"""For how many seconds the program may take to start, or to answer. Many tests may share a small machine."""
_UNITS = {"ms": 0.001, "s": 1, "m": 60, "h": 3600, "d": 86400, "w": 604800}


_Nodes = int | Sequence[int] | str
"""A node's number, several of them, a zone's name, "leader" or "all"."""
_Duration = str | float | dt.timedelta


class _Program:
    """A process of `millrace dev`. It takes one fault on each line of its input, and prints lines of JSON."""

    def __init__(self, command: list[str], folder: Path) -> None:
        with open(folder / "output", "wb") as output, open(folder / "errors", "wb") as errors:
            # The pipe closes even if this process is killed, and then the program ends.
            self._process = subprocess.Popen(
                command, bufsize=0, stdin=subprocess.PIPE, stdout=output, stderr=errors, env=_environment(folder)
            )
        self.stop = weakref.finalize(self, _stop, self._process, folder, os.getpid())
        self._folder = folder
        self._faults = 0
        self._lock = threading.RLock()

    def addresses(self) -> list[str]:
        """Waits until the rules are in force."""
        deadline = time.monotonic() + _PATIENCE
        while not (lines := self._lines()):
            self._pause(deadline, "did not start")
        return [node["http"] for node in lines[0]["nodes"]]

    def begin(self, scenario: Mapping[str, Any]) -> int:
        """Asks for the one fault of `scenario`, and returns its number."""
        try:
            line = json.dumps(scenario)
        except TypeError as error:
            raise InvalidCall(f"nodes are a number, a list of numbers or a str: {error}") from None
        with self._lock:
            self.send(line)
            self._faults += 1
            return self._faults

    def send(self, line: str) -> None:
        assert self._process.stdin is not None
        with self._lock:
            if self._process.poll() is not None:
                raise self._failure("has ended")
            self._process.stdin.write(line.encode() + b"\n")

    def event(self, number: int, *names: str, after: float = 0) -> dict[str, Any]:
        """Waits for one of these events of a fault, which is due `after` so many seconds."""
        deadline = time.monotonic() + after + _PATIENCE
        while not (found := [line for line in self._lines() if line.get("fault") == number and line["event"] in names]):
            self._pause(deadline, "has ended, or does not answer")
        return found[0]

    def nodes_under_faults(self) -> set[int]:
        latest = {line["fault"]: line for line in self._lines() if "fault" in line}
        return {node for line in latest.values() if line["event"] == "began" for node in line["nodes"]}

    def _lines(self) -> list[dict[str, Any]]:
        return [json.loads(line) for line in re.findall(r"^\{.*\n", self._read("output"), re.MULTILINE)]

    def _read(self, name: str) -> str:
        if not self.stop.alive:
            raise MillraceError("the cluster is closed")
        return (self._folder / name).read_text(errors="replace")

    def _pause(self, deadline: float, problem: str) -> None:
        if self._process.poll() is not None or time.monotonic() > deadline:
            raise self._failure(problem)
        time.sleep(0.01)

    def _failure(self, problem: str) -> MillraceError:
        return MillraceError(f"'millrace dev' {problem}: {self._read('errors').strip() or 'it says nothing'}")


class Fault:
    """A fault that has begun. Make it with `Cluster.fault`. At the end of a `with` block, it is ended."""

    def __init__(self, program: _Program, number: int, seconds: float | None) -> None:
        event = program.event(number, "began", "failed")
        if event["event"] == "failed":
            raise InvalidCall(event["why"])
        self._program = program
        self._number = number
        self._seconds = seconds
        self.nodes: list[int] = event["nodes"]
        """The numbers of the nodes that it has hit. Node 1 has the first of the cluster's addresses."""

    def wait(self) -> None:
        """Waits until its seconds are over, and crashed nodes are ready again.

        It does not wait for the nodes while another crash, pause or partition goes on.
        """
        if self._seconds is None:
            raise InvalidCall("this fault has no 'seconds', so it would never be over: call end()")
        self._program.event(self._number, "ended", after=self._seconds)

    def end(self) -> None:
        """Ends it now, unless it is over, and waits for the nodes as `wait` does."""
        self._program.send(f"end {self._number}")
        self._program.event(self._number, "ended")

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.end()


class Cluster:
    """A running `millrace dev`. Make it with `cluster`, and end it with `with` or `close`."""

    def __init__(self, command: list[str], folder: Path, zones: Mapping[str, Sequence[int]] | None = None) -> None:
        self._program = _Program(command, folder)
        self._zones = dict(zones or {})
        self._clients: list[Client] = []
        try:
            self.addresses: list[str] = self._program.addresses()
            """The nodes' HTTP addresses, for the settings of your application."""
        except BaseException:
            self._program.stop()
            raise

    def client(self, **settings: Any) -> Client:
        """A client of these nodes, with the arguments of `Client`. It is closed with the cluster."""
        self._clients.append(client := Client(self.addresses, **settings))
        return client

    def async_client(self, **settings: Any) -> AsyncClient:
        """An async client of these nodes. Close it in its event loop, as with `async with`."""
        return AsyncClient(self.addresses, **settings)

    def now(self) -> dt.datetime:
        """The time by the cluster's clock."""
        return self._clock("GET", target("clock"))

    def skip(self, duration: str | float | dt.timedelta) -> None:
        """Moves the clock forward by a text such as "2d" or "1h30m", by seconds, or by a timedelta.

        Windows, plans and blocks end on the way. Rates, reservations and slots go by real time.
        """
        text = duration_text("duration", duration)
        if not re.fullmatch(r"(\d+(\.\d+)?(ms|[smhdw]))+", text or ""):
            raise InvalidCall(f"'duration' is {duration!r}: use a text such as '2d', with ms, s, m, h, d or w")
        parts = re.findall(r"([\d.]+)([a-z]+)", text or "")
        self._move(self.now() + dt.timedelta(seconds=sum(float(count) * _UNITS[unit] for count, unit in parts)))

    def skip_to(self, time: str | dt.date) -> None:
        """Moves the clock forward to a time with a zone, or to the beginning of a date in UTC."""
        text = str(time_text("time", time))
        try:
            goal = dt.datetime.fromisoformat(text + "T00:00Z" if re.fullmatch(r"[\d-]{10}", text) else text)
            is_past = goal < self.now() - dt.timedelta(minutes=1)
        except (ValueError, TypeError):
            raise InvalidCall(f"'time' is {time!r}: use 2027-02-01, or 2027-02-01T09:30:00Z") from None
        if is_past:
            raise InvalidCall(f"it is {self.now().isoformat()} already, and the clock cannot go back")
        self._move(goal)

    def fault(
        self,
        *,
        crash: _Nodes | None = None,
        pause: _Nodes | None = None,
        partition: _Nodes | None = None,
        delay: _Duration | None = None,
        slow_disk: _Duration | None = None,
        on: _Nodes | None = None,
        seconds: float | None = None,
    ) -> Fault:
        """Begins one fault, and returns as soon as it is in force.

        Nodes are named by a number from 1, a list of numbers, a zone, "leader" or "all". A duration is a text such as
        "50ms", seconds, or a timedelta.

        Args:
            crash: Kills these nodes. They start again when the fault ends.
            pause: Freezes these nodes. Their connections stay open.
            partition: Cuts the links between these nodes and the others. Callers still reach all nodes.
            delay: Adds this time to each message between a node of `on` and another node.
            slow_disk: Adds this time to each sync of the disks of `on`.
            on: The nodes for `delay` and `slow_disk`. By default all.
            seconds: How long it lasts. By default it lasts until `Fault.end`.
        """
        if isinstance(seconds, str | dt.timedelta):
            raise InvalidCall(f"'seconds' is {seconds!r}: use a number")
        kinds = {"crash": crash, "pause": pause, "partition": partition}
        kinds |= {"delay": duration_text("delay", delay), "slowDisk": duration_text("slow_disk", slow_disk)}
        if sum(value is not None for value in kinds.values()) != 1:
            raise InvalidCall("name exactly one of 'crash', 'pause', 'partition', 'delay' and 'slow_disk'")
        fields = kinds | {"at": "0s", "for": duration_text("seconds", seconds), "on": on}
        fault = {name: value for name, value in fields.items() if value is not None}
        return Fault(self._program, self._program.begin({"zones": self._zones, "faults": [fault]}), seconds)

    def close(self) -> None:
        """Stops the nodes, and removes their data."""
        for client in self._clients:
            client.close()
        self._program.stop()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _move(self, goal: dt.datetime) -> None:
        # The clock is shown in milliseconds, and each call moves it by at most a day.
        text = (goal + dt.timedelta(microseconds=999)).astimezone(dt.UTC).isoformat(timespec="milliseconds")
        while self._clock("POST", target("clock", "skip", to=text.replace("+00:00", "Z"))) < goal:
            pass

    def _clock(self, method: str, path: str) -> dt.datetime:
        # A frozen node would keep the call waiting. Only a majority can answer it.
        hit = self._program.nodes_under_faults()
        spared = [address for node, address in enumerate(self.addresses, 1) if node not in hit]
        addresses = spared if len(spared) > len(hit) else self.addresses
        with Client(addresses, timeout=_PATIENCE, attempt_timeout=_PATIENCE) as own:
            answer = own._driver.run(own._calls._cluster.ask(Call(method, path, ("timeMs",))))
        return dt.datetime.fromtimestamp(answer.checked()["timeMs"] / 1000, dt.UTC)


def cluster(
    rules: str | os.PathLike[str] | Mapping[str, Any] | None = None,
    *,
    date: str | dt.date | None = None,
    nodes: int = 1,
    zones: Mapping[str, Sequence[int]] | None = None,
    program: str | os.PathLike[str] | None = None,
) -> Cluster:
    """Starts `millrace dev` on free ports, and returns once its rules are in force.

    Args:
        rules: The path of a file of rules, or what it would contain, such as {"rules": [{"name": "api", …}]}.
        date: The date or time at which the cluster's clock begins, from 2026 to 2099. By default it is now.
        nodes: 1, 3 or 5.
        zones: Names for groups of nodes, which `Cluster.fault` then takes, such as {"a": [1, 2], "b": [3]}.
        program: The path of `millrace`. By default it is in the variable MILLRACE_BINARY, or on the PATH.
    """
    start = time_text("date", dt.datetime.now(dt.UTC).replace(microsecond=0) if date is None else date)
    command = [_found(program), "dev", "--free-ports", "--faults-from-input", f"--nodes={nodes}", f"--date={start}"]
    content = json.dumps(dict(rules), ensure_ascii=False) if isinstance(rules, Mapping) else None
    folder = Path(tempfile.mkdtemp(prefix="millrace-test-"))
    try:
        if content is not None:
            (folder / "rules.yaml").write_text(content, encoding="utf-8")
        if rules is not None:
            command += ["--rules", os.path.abspath(folder / "rules.yaml" if isinstance(rules, Mapping) else rules)]
        return Cluster(command, folder, zones)
    except BaseException:
        shutil.rmtree(folder, ignore_errors=True)
        raise


def _found(program: str | os.PathLike[str] | None) -> str:
    name = os.fspath(program or os.environ.get("MILLRACE_BINARY") or "millrace")
    if (path := shutil.which(name)) is None:
        raise MillraceError(
            f"the program {name!r} was not found. In a clone of Millrace's repository, run '.ci/build', which makes "
            ".build/release/millrace. Put that on the PATH, or name it in the variable MILLRACE_BINARY"
        )
    return path


def _environment(folder: Path) -> dict[str, str]:
    """The program would read the application's variables, such as MILLRACE_TOKEN, as its own settings."""
    others = {name: value for name, value in os.environ.items() if not name.startswith("MILLRACE_")}
    return others | {"TMPDIR": str(folder)}


def _stop(process: subprocess.Popen[bytes], folder: Path, owner: int) -> None:
    if os.getpid() == owner:  # A forked worker that exits must leave the nodes running.
        with process:
            process.terminate()  # It kills its nodes, and waits until they are gone.
            try:
                process.wait(_PATIENCE)
            except subprocess.TimeoutExpired:
                process.kill()
        shutil.rmtree(folder, ignore_errors=True)
