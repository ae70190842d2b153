"""How programs run under valgrind's callgrind, which counts their instructions outside the kernel."""

import os
import re
from pathlib import Path

# Swift would give its hash tables a new seed in each run.
ENVIRONMENT: dict[str, str] = {**os.environ, "SWIFT_DETERMINISTIC_HASHING": "1"}


class CountError(Exception):
    """A load did not run as it should, so its count would mean nothing."""


def command(profile: Path, *options: str) -> list[str]:
    """The words before a program's command. The names of the profiles will begin with `profile`."""
    return ["valgrind", "--quiet", "--tool=callgrind", f"--callgrind-out-file={profile}", *options]


def instructions(profile: Path) -> int:
    found = re.search(r"^totals: (\d+)", profile.read_text(errors="replace"), re.MULTILINE)
    if found is None:
        raise CountError(f"callgrind has written no total into {profile}")
    return int(found[1])
