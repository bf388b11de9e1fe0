"""How many runs it takes until a guard that is taken away is missed, by series of fresh seeds.

    python -m tests.simulation.medians --series 20 --json museum.json grace lease_margin 9
    ./dev chaos record --mutation-tests museum.json

Limits of the tests that look for one guard come from that record, see `limits.py`. What must stay
true: a series is played as those tests do it, and one that finds nothing is told, never left out.
"""

import argparse
import json
import secrets
import statistics
import sys
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

from chaos.git_commit import current_commit
from tests.simulation.campaign import AnySetup, hush
from tests.simulation.setups import MISSED_BY, ROWS, Setup
from tests.simulation.whole.museum import GUARDS
from tests.simulation.whole.setups import WholeSetup

_RUNS_MAX = 200
_FAULTS = 60


def main() -> int:
    """Print a line for each guard as soon as it is known."""
    parser = argparse.ArgumentParser(prog="python -m tests.simulation.medians", description=__doc__)
    parser.add_argument("--series", type=int, default=20)
    parser.add_argument("--json", type=Path, help="write what was found to a file, too")
    parser.add_argument("guards", nargs="*", help="rows of the replica, or names of the contract")
    asked = parser.parse_args()
    hush()
    every = [*map(str, ROWS), *GUARDS]
    if unknown := [name for name in asked.guards if name not in every]:
        parser.error(f"no guard {unknown[0]}; there are {', '.join(every)}")
    sys.stdout.write("| guard | series | median of runs | most | not found | CPU s a run |\n")
    sys.stdout.write("|---|---|---|---|---|---|\n")
    measured: dict[str, dict[str, Any]] = {}
    for name in asked.guards or every:
        began_s = time.process_time()
        measured[name] = one = {**_measured(name, asked.series), "commit": current_commit()}
        spent_s = time.process_time() - began_s
        sys.stdout.write(
            f"| {name} | {one['series']} | {one['median']:g} | {one['most']} "
            f"| {one['not_found']} | {spent_s / one['runs']:.1f} |\n"
        )
        sys.stdout.flush()
        if asked.json is not None:
            asked.json.write_text(json.dumps(measured, indent=1) + "\n", encoding="utf-8")
    return 0


def _measured(name: str, series: int) -> dict[str, Any]:
    """A series that found nothing counts as one of all its runs."""
    found = [_runs_until_found(_setups(name)) for _ in range(series)]
    runs = [_RUNS_MAX if one is None else one for one in found]
    return {
        "series": series,
        "median": statistics.median(runs),
        "most": max(runs),
        "not_found": found.count(None),
        "runs": sum(runs),
    }


def _setups(name: str) -> Callable[[int], AnySetup]:
    """What the run of a number plays, as `test_guards.py` and `test_museum.py` have it."""
    if name in GUARDS:
        return lambda _: WholeSetup(guard_off=name)
    row = int(name)
    counts = MISSED_BY.get(row, (3, 5))
    return lambda number: Setup(
        voters=counts[number % len(counts)], faults=_FAULTS, guards_off=(row,)
    )


def _runs_until_found(setup: Callable[[int], AnySetup]) -> int | None:
    for number in range(_RUNS_MAX):
        if setup(number).run(secrets.randbits(40)).violation is not None:
            return number + 1
    return None


if __name__ == "__main__":
    sys.exit(main())
