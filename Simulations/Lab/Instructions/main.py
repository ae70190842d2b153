"""The program behind .ci/instructions. Its arguments are the folder of the optimised programs, and names of loads."""

import math
import shutil
import sys
import tempfile
import tomllib
from collections.abc import Iterator
from pathlib import Path

import callers
import front_ends
import node
import runtimes
from callgrind import CountError

BUDGETS: Path = Path(__file__).with_name("budgets.toml")
# A new budget is so much above its count.
HEADROOM: float = 1.03
# A budget that is further above its count would hide a later rise.
MOST_HEADROOM: float = 1.07


def counts(loads: list[str], programs: Path, folder: Path) -> Iterator[tuple[str, float]]:
    for load in loads:
        if load not in callers.LOADS:
            yield load, runtimes.count(load, programs, folder)
    if of_front_ends := [load for load in loads if load in callers.LOADS]:
        with node.running(programs / "millrace-counted-node", callers.RULES, folder) as running:
            for load in of_front_ends:
                yield load, front_ends.count(callers.LOADS[load], running)


def fault(count: float, budget: int) -> str | None:
    if count <= budget <= count * MOST_HEADROOM:
        return None
    fitting = 10 * math.ceil(count * HEADROOM / 10)
    return f"{'OVER BUDGET' if count > budget else 'TOO LOOSE'}: this count needs a budget of {fitting:_}"


def main(programs: Path, chosen: list[str]) -> None:
    budgets: dict[str, int] = tomllib.loads(BUDGETS.read_text())
    if not set(chosen) <= set(budgets):
        sys.exit(f"error: the loads are: {' '.join(budgets)}")
    if shutil.which("valgrind") is None:
        sys.exit("error: valgrind is not installed: run .ci/tools --long")
    failed: list[str] = []
    print(f"{'load':<14}{'a call':>9}{'budget':>9}")
    with tempfile.TemporaryDirectory(prefix="millrace-instructions-") as folder:
        for load, count in counts(chosen or list(budgets), programs, Path(folder)):
            verdict = fault(count, budgets[load])
            print(f"{load:<14}{count:>9,.0f}{budgets[load]:>9,}  {verdict or ''}".rstrip(), flush=True)
            if verdict is not None:
                failed.append(load)
    if failed:
        sys.exit(f"error: {BUDGETS} does not fit {', '.join(failed)}")


try:
    main(Path(sys.argv[1]), sys.argv[2:])
except CountError as error:
    sys.exit(f"error: {error}")
