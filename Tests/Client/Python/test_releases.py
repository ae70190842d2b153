"""Programs that were written for a release keep working.

A folder in `releases` has a typical program, and the output of `declarations.py` at that commit. They change only by
a step that the changelog asks of users.
"""

import os
import subprocess
import sys
from pathlib import Path

import pytest

from declarations import declarations
from real_nodes import BINARY, ROOT

RELEASES = pytest.mark.parametrize("release", sorted(Path(__file__).parent.glob("releases/*")), ids=lambda r: r.name)


@RELEASES
def test_no_declaration_is_gone_and_no_argument_has_become_required(release):
    then, today = set((release / "declarations.txt").read_text().splitlines()), declarations()
    # Named arguments may take the place of `**fields`.
    assert [line for line in sorted(then - today) if " requires " not in line and "variadic" not in line] == []
    assert [line for line in sorted(today - then) if " requires " in line and line.split()[0] in then] == []


@RELEASES
@pytest.mark.system
def test_its_program_runs_without_a_warning(release):
    command = [sys.executable, "-W", "error", release / "program.py"]
    environment = {**os.environ, "PYTHONPATH": str(ROOT / "Sources/Client/Python"), "MILLRACE_BINARY": BINARY}
    result = subprocess.run(command, env=environment, capture_output=True, text=True, timeout=300)
    # The program ends a client whose charge has reached no node.
    unconfirmed = "the client ends, and no node has confirmed 1 calls, so the bill may differ: the charge 'late'\n"
    assert (result.stderr, result.stdout) == (unconfirmed, "done\n")
