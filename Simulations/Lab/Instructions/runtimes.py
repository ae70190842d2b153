"""The loads of runtime-bench. A count is that of all three nodes for one call."""

import re
import subprocess
from pathlib import Path

import callgrind

CALLS: int = 4_800
KEYS: int = 2_400
DEPTH: int = 48


def count(load: str, programs: Path, folder: Path) -> float:
    profile = folder / "profile"
    measured_part = callgrind.command(profile, "--collect-atstart=no", "--toggle-collect=*measuredPart*")
    bench = [str(programs / "millrace-runtime-bench"), load, str(CALLS), str(KEYS), str(DEPTH)]
    run = subprocess.run(measured_part + bench, env=callgrind.ENVIRONMENT, capture_output=True, text=True, timeout=900)
    # A refusal is cheaper than an admission.
    if run.returncode != 0 or not re.search(r" (\d+) of \1 allowed", run.stdout):
        raise callgrind.CountError(f"not all calls were admitted: {run.stdout}{run.stderr}")
    return callgrind.instructions(profile) / CALLS
