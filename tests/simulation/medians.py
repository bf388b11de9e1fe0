"""Measure how many random seeds a mutation test needs to detect a disabled safety check.

    python -m tests.simulation.medians --series 20 --json mutations.json grace lease_margin 9
    ./dev chaos record --mutation-tests mutations.json

The recorded medians limit how many seeds each mutation test may try (see `limits.py`). Each series
runs as those tests do. A series that detects nothing is reported, never left out.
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
from tests.simulation.campaign import AnySetup, silence_logging
from tests.simulation.setups import FINDINGS, VOTERS_BY_FINDING, Setup
from tests.simulation.whole.mutations import MUTATIONS
from tests.simulation.whole.setups import WholeSetup

_RUNS_MAX = 200
_FAULTS = 60


def main() -> int:
    """Measure each safety check and print its row as soon as it is done."""
    parser = argparse.ArgumentParser(prog="python -m tests.simulation.medians", description=__doc__)
    parser.add_argument("--series", type=int, default=20)
    parser.add_argument("--json", type=Path, help="also write the results to this JSON file")
    parser.add_argument(
        "guards",
        nargs="*",
        help="Raft findings by number, or whole-node safety checks by name (default: all)",
    )
    options = parser.parse_args()
    silence_logging()
    every = [*map(str, FINDINGS), *MUTATIONS]
    if unknown := [name for name in options.guards if name not in every]:
        parser.error(f"unknown safety check {unknown[0]}; valid checks: {', '.join(every)}")
    sys.stdout.write(
        "| safety check | series | median runs | max runs | undetected | CPU s per run |\n"
    )
    sys.stdout.write("|---|---|---|---|---|---|\n")
    measured: dict[str, dict[str, Any]] = {}
    for name in options.guards or every:
        started_s = time.process_time()
        measured[name] = one = {**_measure(name, options.series), "commit": current_commit()}
        spent_s = time.process_time() - started_s
        sys.stdout.write(
            f"| {name} | {one['series']} | {one['median']:g} | {one['most']} "
            f"| {one['not_found']} | {spent_s / one['runs']:.1f} |\n"
        )
        sys.stdout.flush()
        if options.json is not None:
            options.json.write_text(json.dumps(measured, indent=1) + "\n", encoding="utf-8")
    return 0


def _measure(name: str, series: int) -> dict[str, Any]:
    """Measure one safety check. A series that detects nothing counts as `_RUNS_MAX` runs."""
    found = [_runs_until_detected(_setups(name)) for _ in range(series)]
    runs = [_RUNS_MAX if one is None else one for one in found]
    return {
        "series": series,
        "median": statistics.median(runs),
        "most": max(runs),
        "not_found": found.count(None),
        "runs": sum(runs),
    }


def _setups(name: str) -> Callable[[int], AnySetup]:
    """Return a function from run number to setup that matches the mutation tests."""
    if name in MUTATIONS:
        return lambda _: WholeSetup(guard_off=name)
    row = int(name)
    counts = VOTERS_BY_FINDING.get(row, (3, 5))
    return lambda number: Setup(
        voters=counts[number % len(counts)], faults=_FAULTS, guards_off=(row,)
    )


def _runs_until_detected(setup: Callable[[int], AnySetup]) -> int | None:
    for number in range(_RUNS_MAX):
        if setup(number).run(secrets.randbits(40)).violation is not None:
            return number + 1
    return None


if __name__ == "__main__":
    sys.exit(main())
