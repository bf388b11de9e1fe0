"""Run a hub and two sites under load, inject faults, and check what a recording target saw.

    ./dev chaos hybrid
    ./dev chaos hybrid --seed 7 --faults reset,reset,clock_behind

The exit code is 1 if there is a violation, 3 if the run is inconclusive, and 128 plus the signal
number if it was interrupted.
"""

import argparse
import asyncio
import dataclasses
import json
import shutil
import signal
import tempfile
from collections.abc import Sequence
from pathlib import Path
from typing import Final

from chaos.checks.hybrid import Evidence, gaps, violations
from chaos.hybrid.faults import KINDS, SKEWS_MS
from chaos.hybrid.run import execute
from chaos.runner import clocks, killed_run_cleanup
from chaos.runner.main import BY_SIGNAL, INCONCLUSIVE, VIOLATED, name_list_parser, print_line
from chaos.runner.run import fresh_seed
from molecule.cli.local.interrupts import InterruptHandler

_VIOLATIONS_SHOWN: Final = 30


def main(argv: Sequence[str]) -> int:
    """Run the command and return its exit code."""
    parser = argparse.ArgumentParser(
        prog="./dev chaos hybrid",
        description=__doc__,
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    parser.add_argument("--seed", type=int, help="random seed; default: a new one")
    parser.add_argument(
        "--faults",
        type=name_list_parser(tuple(KINDS)),
        default=tuple(KINDS),
        help=f"comma-separated list of {', '.join(KINDS)}; names may repeat; default: each once",
    )
    args = parser.parse_args(argv)
    seed = fresh_seed() if args.seed is None else args.seed
    if SKEWS_MS.keys() & args.faults and (reason := clocks.unavailable_reason()):
        print_line(f"{reason}; leave out the clock faults with --faults")
        return INCONCLUSIVE
    print_line(f"seed {seed}; a hub and two sites; {len(args.faults)} faults")
    interrupts = InterruptHandler(lambda: print_line("stopping all started processes"))

    async def run(folder: Path) -> Evidence:
        for line in await killed_run_cleanup.sweep():
            print_line(line)
        with interrupts.cancelling(), killed_run_cleanup.registered(folder):
            return await execute(folder, seed, args.faults, print_line)

    with tempfile.TemporaryDirectory(prefix=killed_run_cleanup.TEMPORARY) as base:
        folder = Path(base) / "clusters"
        try:
            evidence = asyncio.run(run(folder))
        except (KeyboardInterrupt, asyncio.CancelledError):
            return BY_SIGNAL + (interrupts.first or signal.SIGINT)
        if code := _print_result(evidence):
            print_line(f"the evidence and the logs are in {_keep(evidence, folder)}")
    print_line(f"{'FAILED' if code else 'passed'}: seed {seed}")
    return code


def _print_result(evidence: Evidence) -> int:
    broken, missing = violations(evidence), gaps(evidence)
    for violation in broken[:_VIOLATIONS_SHOWN]:
        print_line(f"violation: {violation}")
    for gap in missing:
        print_line(f"inconclusive: {gap}")
    print_line(
        f"accepted {len(evidence.accepted)}, effects {len(evidence.effects)}, deployments "
        f"{evidence.deployments}, age samples {len(evidence.ages)}, violations {len(broken)}"
    )
    if broken:
        return VIOLATED
    return INCONCLUSIVE if missing else 0


def _keep(evidence: Evidence, folder: Path) -> Path:
    """Copy the evidence and the nodes' logs to a new folder, and return it."""
    kept = Path(tempfile.mkdtemp(prefix="molecule-chaos-failed-"))
    (kept / "evidence.json").write_text(json.dumps(dataclasses.asdict(evidence)), encoding="utf-8")
    for log in folder.rglob("log.jsonl"):
        cluster = log.relative_to(folder).parts[0]
        shutil.copy(log, kept / f"{cluster}-{log.parent.name}.log.jsonl")
    return kept
