"""Run a generated company on three nodes through faults, and check every result at its target.

    ./dev chaos company --minutes 90 --processes 2000 --json company.json
    ./dev chaos company --minutes 2 --processes 50 --faults kill_leader,deploy

The faults repeat in turn, about one every three minutes. The exit code is 1 if there is a
violation, 3 if the run is inconclusive, and 128 plus the signal number if it was interrupted.
"""

import dataclasses
import json
import math
import time
from collections.abc import Sequence
from pathlib import Path

from chaos.checks import resource_growth
from chaos.company.faults import KINDS
from chaos.company.run import Report, execute
from chaos.git_commit import current_commit
from chaos.runner import scenario_command
from chaos.runner.main import INCONCLUSIVE, print_line
from tests.company import processes, systems


def main(argv: Sequence[str]) -> int:
    """Run the command and return its exit code."""
    parser = scenario_command.parser("company", __doc__, tuple(KINDS))
    parser.add_argument("--minutes", type=float, default=90, help="default: %(default)s")
    parser.add_argument(
        "--processes", type=int, default=processes.DEFAULT_SIZE, help="default: %(default)s"
    )
    parser.add_argument("--json", type=Path, help="write the report for ./dev chaos record")
    args = parser.parse_args(argv)
    if args.processes < processes.SIZE_MIN:
        parser.error(f"--processes must be at least {processes.SIZE_MIN}, to include every kind")
    if not 1 <= args.minutes < math.inf:
        parser.error("--minutes must be at least 1, so that the schedules fire")
    if args.json and (args.json.is_dir() or not args.json.parent.is_dir()):
        parser.error("--json must name a file in a folder that exists")
    if reason := systems.unavailable_reason():
        print_line(reason)
        return INCONCLUSIVE
    print_line(f"seed {args.seed}; {args.processes:,} processes; {args.minutes:g} min")
    report = Report(current_commit(), args.seed, args.processes, args.minutes)
    return scenario_command.run(
        args.seed,
        lambda folder: execute(folder, report, args.faults, _log),
        lambda finished: _print_result(finished, args.json),
    )


def _log(line: str) -> None:
    print_line(f"{time.strftime('%H:%M:%S')} {line}")


def _print_result(report: Report, path: Path | None) -> int:
    if path is not None:
        path.write_text(json.dumps(dataclasses.asdict(report), indent=1) + "\n", encoding="utf-8")
    if not report.is_growth_checked:
        print_line(f"growth was not checked, which takes {resource_growth.MINUTES_MIN} minutes")
    results = ", ".join(f"{kind} {count:,}" for kind, count in sorted(report.correct.items()))
    return scenario_command.print_result(
        report.violations,
        report.gaps,
        f"correct results: {results}; faults {len(report.faults)}, payments verified "
        f"{report.payments_verified}, deaths during faults {report.deaths_during_faults}, "
        f"most database sessions {report.database_sessions_max}",
    )
