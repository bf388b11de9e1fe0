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
    Sum,
    all_setups,
    explain,
    hush,
    run_many,
    whole_setups,
)
from tests.simulation.setups import ROWS, Setup
from tests.simulation.whole.aims import AIMS
from tests.simulation.whole.museum import GUARDS
from tests.simulation.whole.setups import WholeSetup

_FAULTS = 1_200
"""The default number of faults per run. It is high because the final recovery phase takes the same
time however many faults came before.
"""
_WHOLE_FAULTS = 4_800
"""The default number of faults per run with `--whole`, where most faults are small."""
_VOTERS = 3
_OF_CONSENSUS = ("member", "guards_off", "aim", "changes")
_OF_WHOLE_NODES = ("guard_off", "control", "toward")
_OF_ONE_RUN = ("voters", "trace", *_OF_CONSENSUS, *_OF_WHOLE_NODES)
_OF_MANY_RUNS = ("processes", "json")


def main(arguments: list[str] | None = None) -> int:
    """Run the requested simulation, and return 1 if an invariant was violated."""
    hush()
    parser = _parser()
    asked = parser.parse_args(arguments)
    _refuse_idle(asked, parser)
    _refuse_impossible(asked, parser)
    if asked.faults is None:
        asked.faults = _WHOLE_FAULTS if asked.whole else _FAULTS
    if asked.total_faults:
        return _many(asked)
    asked.voters = asked.voters or _VOTERS
    return _one(asked)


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
        type=_rows,
        default=(),
        help=(
            "mutation test: disable the Raft safety checks for these findings of "
            "docs/consensus.md, such as 3 or 3,5"
        ),
    )
    parser.add_argument(
        "--aim",
        type=int,
        choices=ROWS,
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
        choices=GUARDS,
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


def _refuse_idle(asked: argparse.Namespace, parser: argparse.ArgumentParser) -> None:
    """Reject options that would have no effect, because the run would prove less than intended."""
    rules = (
        (asked.total_faults, _OF_ONE_RUN, "applies to a single run: remove --total-faults"),
        (not asked.total_faults, _OF_MANY_RUNS, "applies to a series of runs: add --total-faults"),
        (asked.whole, _OF_CONSENSUS, "applies only when simulating Raft alone: remove --whole"),
        (not asked.guard_off, ("control",), "applies to a mutation test: add --guard-off"),
        (not asked.whole, _OF_WHOLE_NODES, "applies only when simulating whole nodes: add --whole"),
    )
    for applies, names, remedy in rules:
        for name in names:
            if applies and getattr(asked, name) != parser.get_default(name):
                parser.error(f"--{name.replace('_', '-')} {remedy}")
    if asked.total_faults and asked.faults is not None and asked.faults < 1:
        parser.error("--faults must be at least 1: runs without faults never reach --total-faults")


def _refuse_impossible(asked: argparse.Namespace, parser: argparse.ArgumentParser) -> None:
    """Reject invalid values before any run starts."""
    for name, least in (("faults", 0), ("total_faults", 1), ("processes", 1)):
        if (given := getattr(asked, name)) is not None and given < least:
            parser.error(f"--{name.replace('_', '-')} must be at least {least}")
    if asked.json is not None and (asked.json.is_dir() or not asked.json.parent.is_dir()):
        parser.error(f"--json must name a file in an existing folder, not {asked.json}")


def _rows(text: str) -> tuple[int, ...]:
    words = text.split(",")
    if unknown := [word for word in words if word not in map(str, ROWS)]:
        raise argparse.ArgumentTypeError(f"unknown finding {unknown[0]}; valid findings: {ROWS}")
    return tuple(map(int, words))


def _one(asked: argparse.Namespace) -> int:
    setup: AnySetup = Setup(
        voters=asked.voters,
        faults=asked.faults,
        member=asked.member,
        guards_off=asked.guards_off,
        aim=asked.aim,
        changes=asked.changes,
        disks_forget=asked.disks_forget,
    )
    if asked.whole:
        setup = WholeSetup(
            voters=asked.voters,
            faults=asked.faults,
            guard_off=asked.guard_off,
            toward=asked.toward,
            is_control=asked.control,
        )
    seed = secrets.randbits(32) if asked.seed is None else asked.seed
    report = setup.run(seed)
    if asked.trace:
        _say(*report.trace)
    _say(
        f"seed {seed}: {report.struck} faults, {report.virtual_s:.1f} s simulated, "
        f"{report.rounds} rounds, {report.leader_changes} leader changes, "
        f"{report.member_changes} membership changes, trace {report.trace_hash:08x}, "
        f"{report.tally}",
    )
    if report.violation is None:
        _say("no invariant was violated")
        return 0
    _say(explain(report, setup, minimises=not asked.no_minimise))
    return 1


def _many(asked: argparse.Namespace) -> int:
    first_seed = secrets.randbits(32) if asked.seed is None else asked.seed
    _say(f"first seed {first_seed}")
    total = None
    told = 0
    setups = whole_setups if asked.whole else all_setups
    seeds = setups(first_seed, asked.faults)
    minimises = not asked.no_minimise
    for total in run_many(
        seeds, asked.total_faults, processes=asked.processes, minimises=minimises
    ):
        for failure in total.failures[told:]:
            _say("", failure.text)
        told = len(total.failures)
        sys.stderr.write(f"\r{total.faults} of {asked.total_faults} faults")
        sys.stderr.flush()
        if asked.json is not None:
            # Write after each batch, so that an interrupted series keeps its results.
            _write(asked.json, total, first_seed=first_seed, whole_nodes=asked.whole)
    _say("", str(total))
    return 1 if told else 0


def _write(path: Path, total: Sum, *, first_seed: int, whole_nodes: bool) -> None:
    figures = {
        "commit": current_commit(),
        "whole_nodes": whole_nodes,
        "first_seed": first_seed,
        "runs": total.runs,
        "faults": total.faults,
        "leader_changes": total.leader_changes,
        "member_changes": total.member_changes,
        "undecided": total.undecided,
        "cpu_s": round(total.cpu_s),
        "violations": len(total.failures),
    }
    path.write_text(json.dumps(figures, indent=1) + "\n", encoding="utf-8")


def _say(*lines: str) -> None:
    sys.stdout.write("\n".join(lines) + "\n")
    sys.stdout.flush()


if __name__ == "__main__":
    sys.exit(main())
