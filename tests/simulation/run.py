"""The command line of the simulator: replay one seed, or run many on several processes.

    ./dev simulate --seed 7 --voters 3
    ./dev simulate --seed 7 --guards-off 3 --trace
    ./dev simulate --total-faults 100000 --processes 2
    ./dev simulate --whole --seed 7

The runs themselves are `setups.py` and `campaign.py`. What must stay true: every failure is
printed with the command that replays it, and the exit code says whether there was one.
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
"""Many: the calm end of a run takes as long whatever their number."""
_WHOLE_FAULTS = 4_800
"""Of whole nodes: most of them are small."""
_VOTERS = 3
_OF_CONSENSUS = ("member", "guards_off", "aim", "changes")
_OF_WHOLE_NODES = ("guard_off", "control", "toward")
_OF_ONE_RUN = ("voters", "trace", *_OF_CONSENSUS, *_OF_WHOLE_NODES)
_OF_MANY_RUNS = ("processes", "json")


def main(arguments: list[str] | None = None) -> int:
    """Run what the arguments ask for; 1 when an invariant broke."""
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
    parser.add_argument("--seed", type=int, help="replay this seed (default: a fresh one)")
    parser.add_argument("--voters", type=int, choices=(1, 3, 5), help=f"default: {_VOTERS}")
    parser.add_argument(
        "--faults",
        type=int,
        help=f"planned faults of one run (default: {_FAULTS}, of whole nodes {_WHOLE_FAULTS})",
    )
    parser.add_argument("--member", default="replica", choices=("replica", "library"))
    parser.add_argument(
        "--guards-off", type=_rows, default=(), help="`GUARDS` of setups.py, as 3 or 3,5"
    )
    parser.add_argument("--aim", type=int, choices=ROWS, help="make what this guard is for likely")
    parser.add_argument("--changes", action="store_true", help="members join and leave")
    parser.add_argument("--disks-forget", action="store_true", help="failed syncs lose for good")
    parser.add_argument("--whole", action="store_true", help="whole nodes, not consensus alone")
    parser.add_argument("--guard-off", default="", choices=GUARDS, help="with --whole")
    parser.add_argument("--control", action="store_true", help="as --guard-off, with the guard on")
    parser.add_argument("--toward", default="", choices=AIMS, help="with --whole")
    parser.add_argument("--trace", action="store_true", help="print the last events of the run")
    parser.add_argument("--no-minimise", action="store_true", help="keep the whole fault list")
    parser.add_argument("--total-faults", type=int, help="run fresh seeds until so many struck")
    parser.add_argument("--processes", type=int, default=1)
    parser.add_argument("--json", type=Path, help="write what the fresh seeds came to to a file")
    return parser


def _refuse_idle(asked: argparse.Namespace, parser: argparse.ArgumentParser) -> None:
    """Leave where an option would do nothing: the run would pass, and prove less than was asked."""
    rules = (
        (asked.total_faults, _OF_ONE_RUN, "is for one run: leave --total-faults out"),
        (not asked.total_faults, _OF_MANY_RUNS, "is for many runs: add --total-faults"),
        (asked.whole, _OF_CONSENSUS, "is for consensus alone: leave --whole out"),
        (not asked.guard_off, ("control",), "is for a guard: add --guard-off"),
        (not asked.whole, _OF_WHOLE_NODES, "is for whole nodes: add --whole"),
    )
    for applies, names, remedy in rules:
        for name in names:
            if applies and getattr(asked, name) != parser.get_default(name):
                parser.error(f"--{name.replace('_', '-')} {remedy}")
    if asked.total_faults and asked.faults is not None and asked.faults < 1:
        parser.error("--faults has to be 1 or more: runs without faults never come to a total")


def _refuse_impossible(asked: argparse.Namespace, parser: argparse.ArgumentParser) -> None:
    """Leave before anything has run."""
    for name, least in (("faults", 0), ("total_faults", 1), ("processes", 1)):
        if (given := getattr(asked, name)) is not None and given < least:
            parser.error(f"--{name.replace('_', '-')} has to be {least} or more")
    if asked.json is not None and (asked.json.is_dir() or not asked.json.parent.is_dir()):
        parser.error(f"--json has to name a file in a folder that is there, not {asked.json}")


def _rows(text: str) -> tuple[int, ...]:
    words = text.split(",")
    if unknown := [word for word in words if word not in map(str, ROWS)]:
        raise argparse.ArgumentTypeError(f"no guard of row {unknown[0]}; there are {ROWS}")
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
        f"seed {seed}: {report.struck} faults, {report.virtual_s:.1f} virtual s, "
        f"{report.rounds} rounds, {report.leader_changes} leader changes, "
        f"{report.member_changes} changes of members, "
        f"trace {report.trace_hash:08x}, {report.tally}",
    )
    if report.violation is None:
        _say("no invariant broke")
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
            # After each batch: one that is ended early did what it did.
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
