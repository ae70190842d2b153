"""Runs the commands of a guide as they are printed."""

import contextlib
import os
import re
import signal
import subprocess
import sys
from dataclasses import dataclass, field
from pathlib import Path

from ports import free_dev_offset, free_ports
from real_nodes import BINARY, ROOT


@dataclass
class Step:
    command: str
    output: list[str] = field(default_factory=list)
    """Lines in which `…` stands for anything."""


def steps_of(name):
    """Commands begin with `$ `, and may go on after a backslash, or have a document that ends with `END`."""
    steps = []
    for block in re.findall(r"```console\n(.*?)\n```", (ROOT / f"docs/guides/{name}.md").read_text(), re.DOTALL):
        is_in_document = False
        for line in block.split("\n"):
            if is_in_document:
                steps[-1].command += "\n" + line
                is_in_document = line != "END"
            elif steps and steps[-1].command.endswith("\\"):
                steps[-1].command += "\n" + line
            elif line.startswith("$ "):
                steps.append(Step(line[2:]))
                is_in_document = "<<'END'" in line
            else:
                steps[-1].output.append(line)
    return steps


def step_with(text, name):
    (step,) = (step for step in steps_of(name) if text in step.command)
    return step


def move_dev_cluster(steps):
    """Gives the guide's `millrace dev` free ports, and all the time that it needs to start. Returns its addresses."""
    offset = free_dev_offset()
    (start,) = (step for step in steps if step.command.startswith("millrace dev"))
    start.command = start.command.replace("millrace dev", f"millrace dev --port-offset {offset}")
    start.command += "\nuntil grep -qs 'Millrace is up' dev.log; do kill -0 $!; sleep 0.2; done"
    return [f"127.0.0.1:{8081 + offset + node}" for node in range(3)]


def follow(steps, addresses, folder, database=None):
    """Runs the steps in one shell, with these nodes in place of `millrace dev`. All must print what the page says."""
    script = "set -e\n" + "".join(f"printf '\\0'\n{step.command}\n" for step in steps)
    script = re.sub(r"127\.0\.0\.1:808([123])", lambda match: addresses[int(match[1]) - 1], script)
    script = re.sub(r"\b8000\b", str(free_ports(1)[0]), script)
    script = script.replace("postgresql:///billing", database or "no-database")
    # A minute lasts a day, so that a slow machine gets the same answers.
    script = script.replace("per: 1m", "per: 1d")
    script = script.replace("--max-time 2 ", "--max-time 60 ")
    # Otherwise curl doubles its pause while it waits for a server to start.
    script = script.replace("--retry 60 ", "--retry 120 --retry-delay 1 ")
    outputs = _run(script, addresses[0], folder).split("\0")[1:]
    for step, output in zip(steps, outputs, strict=True):
        pattern = ".*".join(map(re.escape, "\n".join(step.output).split("…")))
        assert not step.output or re.fullmatch(pattern, output.strip("\n")), f"{step}\nprinted\n{output}"


def _run(script, node, folder):
    folders = [Path(BINARY).parent, Path(sys.executable).parent, Path(__file__).parent / "bin", os.environ["PATH"]]
    environment = {
        "PATH": os.pathsep.join(map(str, folders)),
        "PYTHONPATH": str(ROOT / "Sources/Client/Python"),
        "PYTHONPYCACHEPREFIX": os.environ.get("PYTHONPYCACHEPREFIX") or str(folder / "pycache"),
        "MILLRACE_URL": node,
    }
    # A pipe would stay open as long as a server that the script has left behind.
    with open(folder / "output", "w+") as output:
        shell = subprocess.Popen(["bash", "-c", script], cwd=folder, env=environment, stdout=output, process_group=0)
        try:
            status = shell.wait(timeout=300)
        finally:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(shell.pid, signal.SIGKILL)
        output.seek(0)
        printed = output.read()
    assert status == 0, printed
    return printed
