"""A real cluster for the tests of an application.

with cluster(rules="rules.yaml", date="2027-01-31") as nodes:
    limiter = nodes.client()
    nodes.skip("2d")
"""

import datetime as dt
import json
import os
import re
import shutil
import subprocess
import tempfile
import time
import weakref
from collections.abc import Mapping
from pathlib import Path
from typing import Any, Self

from ._asyncio import AsyncClient
from ._blocking import Client
from ._encoding import duration_text, target, time_text
from ._errors import InvalidCall, MillraceError
from ._exchange import Call

__all__ = ["Cluster", "cluster"]

_PATIENCE = 120
"""For how many seconds the program may take to start, or to move its clock. Many tests may share a small machine."""
_UNITS = {"ms": 0.001, "s": 1, "m": 60, "h": 3600, "d": 86400, "w": 604800}


class Cluster:
    """A running `millrace dev`. Make it with `cluster`, and end it with `with` or `close`."""

    def __init__(self, command: list[str], folder: Path) -> None:
        with open(folder / "output", "wb") as output, open(folder / "errors", "wb") as errors:
            # The pipe closes even if this process is killed, and then the program ends.
            process = subprocess.Popen(
                command, stdin=subprocess.PIPE, stdout=output, stderr=errors, env=_environment(folder)
            )
        self._stop = weakref.finalize(self, _stop, process, folder, os.getpid())
        self._clients: list[Client] = []
        try:
            self.addresses: list[str] = _addresses(process, folder)
            """The nodes' HTTP addresses, for the settings of your application."""
        except BaseException:
            self._stop()
            raise
        self._own = self.client(timeout=_PATIENCE, attempt_timeout=_PATIENCE)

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

    def close(self) -> None:
        """Stops the nodes, and removes their data."""
        for client in self._clients:
            client.close()
        self._stop()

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
        answer = self._own._driver.run(self._own._calls._cluster.ask(Call(method, path, ("timeMs",))))
        return dt.datetime.fromtimestamp(answer.checked()["timeMs"] / 1000, dt.UTC)


def cluster(
    rules: str | os.PathLike[str] | Mapping[str, Any] | None = None,
    *,
    date: str | dt.date | None = None,
    nodes: int = 1,
    program: str | os.PathLike[str] | None = None,
) -> Cluster:
    """Starts `millrace dev` on free ports, and returns once its rules are in force.

    Args:
        rules: The path of a file of rules, or what it would contain, such as {"rules": [{"name": "api", …}]}.
        date: The date or time at which the cluster's clock begins, from 2026 to 2099. By default it is now.
        nodes: 1, 3 or 5.
        program: The path of `millrace`. By default it is in the variable MILLRACE_BINARY, or on the PATH.
    """
    start = time_text("date", dt.datetime.now(dt.UTC).replace(microsecond=0) if date is None else date)
    command = [_found(program), "dev", "--free-ports", "--end-with-input", f"--nodes={nodes}", f"--date={start}"]
    content = json.dumps(dict(rules), ensure_ascii=False) if isinstance(rules, Mapping) else None
    folder = Path(tempfile.mkdtemp(prefix="millrace-test-"))
    try:
        if content is not None:
            (folder / "rules.yaml").write_text(content, encoding="utf-8")
        if rules is not None:
            command += ["--rules", os.path.abspath(folder / "rules.yaml" if isinstance(rules, Mapping) else rules)]
        return Cluster(command, folder)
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


def _addresses(process: subprocess.Popen[bytes], folder: Path) -> list[str]:
    deadline = time.monotonic() + _PATIENCE
    while not (line := re.search(rb"^\{.*\n", (folder / "output").read_bytes(), re.MULTILINE)):
        if process.poll() is not None or time.monotonic() > deadline:
            errors = (folder / "errors").read_text(errors="replace").strip()
            raise MillraceError(f"'millrace dev' did not start: {errors or 'it says nothing'}")
        time.sleep(0.01)
    return [node["http"] for node in json.loads(line[0])["nodes"]]


def _stop(process: subprocess.Popen[bytes], folder: Path, owner: int) -> None:
    if os.getpid() == owner:  # A forked worker that exits must leave the nodes running.
        with process:
            process.kill()  # Their data is in the folder, so nothing needs a clean stop.
        shutil.rmtree(folder, ignore_errors=True)
