"""Runs `millrace-archive` in a fork of a process that has imported it. The imports cost more than most runs."""

import multiprocessing
import multiprocessing.forkserver
import os
import sys
import tempfile
from unittest.mock import patch

from millrace_client._archive.command import main

_forks = multiprocessing.get_context("forkserver")
# Each fork runs the imports of the main program again, which is usually pytest.
_forks.set_forkserver_preload(
    ["pytest", __name__, "millrace_client._archive.replayer", "millrace_client._archive.verifier"]
)


def run(arguments: list[str], environment: dict[str, str]) -> tuple[int | None, str]:
    """Returns the exit code, and all that the program has printed."""
    with patch.dict(os.environ, PYTHONPATH=os.pathsep.join(sys.path)):
        multiprocessing.forkserver.ensure_running()
    with tempfile.NamedTemporaryFile("r") as output:
        process = _forks.Process(target=_become_the_program, args=[arguments, environment, output.name])
        process.start()
        try:
            process.join(600)
            return process.exitcode, output.read()
        finally:
            process.kill()


def _become_the_program(arguments: list[str], environment: dict[str, str], path: str) -> None:
    with open(path, "a") as output:
        for stream in (sys.stdout, sys.stderr):
            os.dup2(output.fileno(), stream.fileno())
    sys.argv[1:] = arguments
    with patch.dict(os.environ, environment, clear=True):
        sys.exit(main())
