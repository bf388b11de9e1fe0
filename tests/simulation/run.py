"""Run the deterministic fault simulator: replay one seed, or run many seeds in parallel.

    ./dev simulate --seed 7 --voters 3
    ./dev simulate --seed 7 --guards-off 3 --trace
    ./dev simulate --total-faults 100000 --processes 2
    ./dev simulate --whole --seed 7

Each failure is printed with the command that replays it. The exit code is 1 if an invariant was
violated, and 0 otherwise.
"""

import argparse
import json
import secrets
import sys
from pathlib import Path

from chaos.git_commit import current_commit
from tests.simulation.campaign import (
    AnySetup,
    Totals,
    all_setups,
    explain,
    run_many,
    silence_logging,
    whole_setups,
)
from tests.simulation.setups import FINDINGS, Setup
from tests.simulation.whole.mutations import MUTATIONS
from tests.simulation.whole.scenarios import AIMS
from tests.simulation.whole.setups import WholeSetup

_FAULTS = 1_200
"""The default number of faults per run. It is high because the final recovery phase takes the same
time however many faults came before.
"""
_WHOLE_FAULTS = 4_800
"""The default number of faults per run with `--whole`, where most faults are small."""
_VOTERS = 3
_RAFT_OPTIONS = ("member", "guards_off", "aim", "changes")
_WHOLE_NODE_OPTIONS = ("guard_off", "control", "toward")
_SINGLE_RUN_OPTIONS = ("voters", "trace", *_RAFT_OPTIONS, *_WHOLE_NODE_OPTIONS)
_SERIES_OPTIONS = ("processes", "json")


def main(arguments: list[str] | None = None) -> int:
    """Run the requested simulation, and return 1 if an invariant was violated."""
    silence_logging()
    parser = _parser()
    options = parser.parse_args(arguments)
    _reject_unused_options(options, parser)
    _reject_invalid_values(options, parser)
    if options.faults is None:
        options.faults = _WHOLE_FAULTS if options.whole else _FAULTS
    if options.total_faults:
        return _run_series(options)
    options.voters = options.voters or _VOTERS
    return _run_one(options)


def _parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(
        prog="./dev simulate",
        description=__doc__,
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    parser.add_argument(
        "--seed",
        type=int,
        help="the seed to replay, or the first seed with --total-faults (default: random)",
    )
    parser.add_argument(
        "--voters", type=int, choices=(1, 3, 5), help=f"number of voters (default: {_VOTERS})"
    )
    parser.add_argument(
        "--faults",
        type=int,
        help=f"faults to plan per run (default: {_FAULTS}, or {_WHOLE_FAULTS} with --whole)",
    )
    parser.add_argument(
        "--member",
        default="replica",
        choices=("replica", "library"),
        help="the Raft implementation: Molecule's replica (default) or unmodified PySyncObj",
    )
    parser.add_argument(
        "--guards-off",
        type=_parse_findings,
        default=(),
        help=(
            "mutation test: disable the Raft safety checks for these findings of "
            "pysyncobj_adapter.py, such as 3 or 3,5"
        ),
    )
    parser.add_argument(
        "--aim",
        type=int,
        choices=FINDINGS,
        help="favour the faults that this finding is about, with all safety checks enabled",
    )
    parser.add_argument("--changes", action="store_true", help="add, remove and replace members")
    parser.add_argument(
        "--disks-forget",
        action="store_true",
        help="simulate disks that never persist the data of a failed sync",
    )
    parser.add_argument(
        "--whole",
        action="store_true",
        help="simulate whole nodes with their workers, not only Raft",
    )
    parser.add_argument(
        "--guard-off",
        default="",
        choices=MUTATIONS,
        help="mutation test: disable this safety check (requires --whole)",
    )
    parser.add_argument(
        "--control",
        action="store_true",
        help="control run: use the conditions of --guard-off, but keep the safety check enabled",
    )
    parser.add_argument(
        "--toward",
        default="",
        choices=AIMS,
        help="favour the faults of this scenario (requires --whole)",
    )
    parser.add_argument("--trace", action="store_true", help="print the last events of the run")
    parser.add_argument(
        "--no-minimise",
        action="store_true",
        help="on failure, print all faults without searching for a smaller set",
    )
    parser.add_argument(
        "--total-faults",
        type=int,
        help="run consecutive seeds until this many faults have been injected",
    )
    parser.add_argument(
        "--processes", type=int, default=1, help="parallel processes (requires --total-faults)"
    )
    parser.add_argument(
        "--json", type=Path, help="write the totals to this JSON file (requires --total-faults)"
    )
    return parser


def _reject_unused_options(options: argparse.Namespace, parser: argparse.ArgumentParser) -> None:
    """Reject options that would have no effect, because the run would prove less than intended."""
    rules = (
        (
            options.total_faults,
            _SINGLE_RUN_OPTIONS,
            "applies to a single run: remove --total-faults",
        ),
        (
            not options.total_faults,
            _SERIES_OPTIONS,
            "applies to a series of runs: add --total-faults",
        ),
        (options.whole, _RAFT_OPTIONS, "applies only when simulating Raft alone: remove --whole"),
        (not options.guard_off, ("control",), "applies to a mutation test: add --guard-off"),
        (
            not options.whole,
            _WHOLE_NODE_OPTIONS,
            "applies only when simulating whole nodes: add --whole",
        ),
    )
    for applies, names, remedy in rules:
        for name in names:
            if applies and getattr(options, name) != parser.get_default(name):
                parser.error(f"--{name.replace('_', '-')} {remedy}")
    if options.total_faults and options.faults is not None and options.faults < 1:
        parser.error("--faults must be at least 1: runs without faults never reach --total-faults")


def _reject_invalid_values(options: argparse.Namespace, parser: argparse.ArgumentParser) -> None:
    """Reject invalid values before any run starts."""
    for name, least in (("faults", 0), ("total_faults", 1), ("processes", 1)):
        if (value := getattr(options, name)) is not None and value < least:
            parser.error(f"--{name.replace('_', '-')} must be at least {least}")
    if options.json is not None and (options.json.is_dir() or not options.json.parent.is_dir()):
        parser.error(f"--json must name a file in an existing folder, not {options.json}")


def _parse_findings(text: str) -> tuple[int, ...]:
    parts = text.split(",")
    if unknown := [word for word in parts if word not in map(str, FINDINGS)]:
        raise argparse.ArgumentTypeError(
            f"unknown finding {unknown[0]}; valid findings: {FINDINGS}"
        )
    return tuple(map(int, parts))


def _run_one(options: argparse.Namespace) -> int:
    setup: AnySetup = Setup(
        voters=options.voters,
        faults=options.faults,
        member=options.member,
        guards_off=options.guards_off,
        aim=options.aim,
        changes=options.changes,
        disks_forget=options.disks_forget,
    )
    if options.whole:
        setup = WholeSetup(
            voters=options.voters,
            faults=options.faults,
            guard_off=options.guard_off,
            toward=options.toward,
            is_control=options.control,
        )
    seed = secrets.randbits(32) if options.seed is None else options.seed
    report = setup.run(seed)
    if options.trace:
        _print(*report.trace)
    _print(
        f"seed {seed}: {report.injected} faults, {report.virtual_s:.1f} s simulated, "
        f"{report.rounds} rounds, {report.leader_changes} leader changes, "
        f"{report.member_changes} membership changes, trace {report.trace_hash:08x}, "
        f"{report.tally}",
    )
    if report.violation is None:
        _print("no invariant was violated")
        return 0
    _print(explain(report, setup, minimises=not options.no_minimise))
    return 1


def _run_series(options: argparse.Namespace) -> int:
    first_seed = secrets.randbits(32) if options.seed is None else options.seed
    _print(f"first seed {first_seed}")
    total = None
    reported = 0
    setups = whole_setups if options.whole else all_setups
    seeds = setups(first_seed, options.faults)
    minimises = not options.no_minimise
    for total in run_many(
        seeds, options.total_faults, processes=options.processes, minimises=minimises
    ):
        for failure in total.failures[reported:]:
            _print("", failure.text)
        reported = len(total.failures)
        sys.stderr.write(f"\r{total.faults} of {options.total_faults} faults")
        sys.stderr.flush()
        if options.json is not None:
            # Write after each batch, so that an interrupted series keeps its results.
            _write(options, total, first_seed=first_seed)
    _print("", str(total))
    return 1 if reported else 0


def _write(options: argparse.Namespace, total: Totals, *, first_seed: int) -> None:
    figures = {
        "commit": current_commit(),
        "whole_nodes": options.whole,
        "dense": options.whole and options.faults > _WHOLE_FAULTS,
        "planned_per_run": options.faults,
        "first_seed": first_seed,
        "runs": total.runs,
        "faults": total.faults,
        "leader_changes": total.leader_changes,
        "member_changes": total.member_changes,
        "undecided": total.undecided,
        "coverage": total.coverage,
        "cpu_s": round(total.cpu_s),
        "violations": len(total.failures),
    }
    options.json.write_text(json.dumps(figures, indent=1) + "\n", encoding="utf-8")


def _print(*lines: str) -> None:
    sys.stdout.write("\n".join(lines) + "\n")
    sys.stdout.flush()


if __name__ == "__main__":
    sys.exit(main())
