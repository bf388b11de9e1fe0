"""Inject faults into a real cluster and check the recorded history.

    ./dev chaos smoke
    ./dev chaos run --minutes 10 --seed 7 --workload orders,lanes --faults kill,isolate --voters 5
    ./dev chaos run --begin-with-last-release --faults other_version,rolling_version,kill,isolate
    ./dev chaos rare --record

The exit code is 1 if there is a violation or a node did not recover, 3 if the run is inconclusive,
and 128 plus the signal number if it was interrupted.
"""

import argparse
import asyncio
import json
import os
import shutil
import signal
import sys
import tempfile
import time
from collections.abc import Callable, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any, Final

from chaos.checks import i8_deaths
from chaos.checks.i8_recovery import missed
from chaos.checks.i9_leaks import compared
from chaos.faults.kinds import KINDS, WITH_RELEASE, why_not
from chaos.history import History
from chaos.records import Word
from chaos.report import figures, record
from chaos.report.page import page
from chaos.runner import leftovers, release
from chaos.runner.recording import write
from chaos.runner.run import Order, Run, fresh_seed
from chaos.runner.site import Need
from chaos.verdict import Verdict, judge, without_turn
from chaos.workloads import all as workloads
from molecule.demo.interrupts import Interrupts

BROKEN: Final = 1
WRONG_USAGE: Final = 2
PROVES_NOTHING: Final = 3
_BY_SIGNAL: Final = 128
_CLUSTER: Final = "cluster"
"""The nodes' subdirectory of a run. It must be new, or an earlier run's data would be
checked too.
"""
SMOKE_STRIKES: Final = 39
"""One injection per kind, plus a few retries for unconfirmed faults."""
SMOKE_FAULTS_MIN: Final = 25
"""The number of faults that must take effect under load, however slow the machine is."""
RARE: Final = tuple(
    name for name, kind in KINDS.items() if kind.is_long and Need.RELEASE not in kind.needs
)
_RARE_VOTERS: Final = (3, 5)
_RARE_EACH: Final = 3
_RARE_SPARE: Final = 2
"""The number of extra injections per kind, to replace unconfirmed faults."""
_MINUTES_MIN: Final = 0.1
_MINUTES_MAX: Final = 10_000.0
_SMOKE_MINUTES_MAX: Final = 6.0
"""The rest of the ten minutes is for startup, the calm phase and the final reads."""
_SMOKE_SHOWS_MINUTES: Final = 2.0


def smoke(argv: Sequence[str]) -> int:
    """Run all workloads with every quick fault kind."""
    parser = argparse.ArgumentParser(
        prog="./dev chaos smoke",
        description="a short run with all workloads and all quick fault kinds",
    )
    parser.add_argument("--seed", type=int, help="random seed; default: a new one")
    parser.add_argument("--out", type=Path, help="keep history and logs in this folder")
    given = parser.parse_args(argv)
    order = _order(
        given.seed,
        minutes=_SMOKE_MINUTES_MAX,
        shows_minutes=_SMOKE_SHOWS_MINUTES,
        faults=tuple(name for name, kind in KINDS.items() if not kind.is_long),
        strikes_max=SMOKE_STRIKES,
        faults_min=SMOKE_FAULTS_MIN,
    )
    return _run(order, given.out)


def run(argv: Sequence[str]) -> int:
    """Run the chosen workloads and faults for the chosen duration."""
    parser = argparse.ArgumentParser(
        prog="./dev chaos run",
        description=__doc__,
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    parser.add_argument(
        "--minutes", type=_minutes, default=10.0, help="duration of fault injection; default: 10"
    )
    parser.add_argument("--seed", type=int, help="random seed; default: a new one")
    parser.add_argument(
        "--workload",
        type=_names((*workloads.NAMES, workloads.MEMBERS)),
        default=workloads.NAMES,
        help=(
            f"comma-separated list of {', '.join(workloads.NAMES)}, {workloads.MEMBERS}; "
            "default: all but the last"
        ),
    )
    parser.add_argument(
        "--faults",
        type=_names(tuple(KINDS)),
        default=(),
        help=(
            f"comma-separated list of {', '.join(KINDS)}; the run continues until each has "
            "been injected; default: all that this machine supports, as time allows"
        ),
    )
    parser.add_argument("--voters", type=int, choices=(3, 5), default=3)
    parser.add_argument(
        release.OPTION,
        action="store_true",
        help=f"start the nodes on {release.LAST}; the run ends by finalizing the upgrade",
    )
    parser.add_argument("--out", type=Path, help="keep history and logs in this folder")
    given = parser.parse_args(argv)
    order = _order(
        given.seed,
        minutes=given.minutes,
        shows_minutes=given.minutes,
        workloads=given.workload,
        faults=given.faults or tuple(KINDS),
        named=given.faults,
        voters=given.voters,
        begins_with_release=given.begin_with_last_release,
    )
    if order.begins_with_release and (why := release.why_not()):
        _say(f"cannot start a run on the last release: {why}")
        return PROVES_NOTHING
    return _run(order, given.out)


def rare(argv: Sequence[str]) -> int:
    """Run only the slow fault kinds, each a few times on three and on five voters."""
    parser = argparse.ArgumentParser(prog="./dev chaos rare", description=rare.__doc__)
    parser.add_argument(
        "--each", type=_times, default=_RARE_EACH, help="injections per fault kind on each cluster"
    )
    parser.add_argument("--out", type=Path, help="keep histories and reports in this folder")
    parser.add_argument(
        "--record", action="store_true", help="add the results to the reliability record"
    )
    given = parser.parse_args(argv)
    folder = given.out or Path(tempfile.mkdtemp(prefix="molecule-chaos-rare-"))
    codes, reports = [], []
    for name in RARE:
        if why := why_not(name):
            _say(f"skipped: {name}: {why}")
    kinds = tuple(name for name in RARE if not why_not(name))
    for voters in _RARE_VOTERS:
        out = folder / f"{voters}-voters"
        order = _order(
            None,
            minutes=0.0,
            shows_minutes=_SMOKE_SHOWS_MINUTES,
            faults=kinds,
            named=kinds,
            voters=voters,
            strikes_max=(given.each + _RARE_SPARE) * len(kinds),
            faults_min=given.each * len(kinds),
        )
        codes.append(_run(order, out))
        if codes[-1] >= _BY_SIGNAL or codes[-1] == WRONG_USAGE:
            return codes[-1]
        reports.append(str(out / "report.json"))
    if given.record:
        record.main(["--add", "--runs", *reports])
    return next((code for code in codes if code), 0)


def _order(seed: int | None, **wanted: Any) -> Order:
    """Build run options that default to a new seed, all workloads and three voters."""
    seed = fresh_seed() if seed is None else seed
    return Order(**{"seed": seed, "workloads": workloads.NAMES, "voters": 3, **wanted})


def _minutes(text: str) -> float:
    try:
        minutes = float(text)
    except ValueError:
        minutes = 0.0
    if not _MINUTES_MIN <= minutes <= _MINUTES_MAX:
        raise argparse.ArgumentTypeError(
            f"{text} is not a number of minutes between {_MINUTES_MIN} and {_MINUTES_MAX}"
        )
    return minutes


def _times(text: str) -> int:
    if not text.isdecimal() or not int(text):
        raise argparse.ArgumentTypeError(f"{text} is not a positive integer")
    return int(text)


def _names(known: tuple[str, ...]) -> Callable[[str], tuple[str, ...]]:
    def read(text: str) -> tuple[str, ...]:
        names = tuple(text.split(","))
        if unknown := [name for name in names if name not in known]:
            raise argparse.ArgumentTypeError(
                f"unknown name {unknown[0]}; choose from {', '.join(known)}"
            )
        return names

    return read


def _run(order: Order, out: Path | None) -> int:
    order = _possible(order)
    faults = order.faults
    names = ", ".join(order.workloads)
    _say(f"seed {order.seed}; {order.voters} voters; {names}; {', '.join(faults)}")
    if not faults:
        _say("none of the selected fault kinds can be injected on this machine")
        return PROVES_NOTHING
    if out is not None and (refusal := _why_not_in(out)):
        _say(f"{out} {refusal}: choose another folder with --out")
        return WRONG_USAGE
    for line in asyncio.run(leftovers.sweep()):
        _say(line)
    is_fair = _has_room(order.voters)
    if not is_fair:
        _say(
            "this machine lacks a free CPU for each node: timing goals are reported but not "
            "enforced"
        )
    with tempfile.TemporaryDirectory(prefix=leftovers.TEMPORARY) as base:
        folder = Path(base) if out is None else out
        place = folder.resolve() / _CLUSTER
        order = replace(order, folder=place, is_fair=is_fair)
        began_s = time.monotonic()
        playing = Run(order, _say)
        interrupts = Interrupts(lambda: _say("stopping; shutting down all started processes first"))
        try:
            history = asyncio.run(_play(playing, interrupts))
        except (KeyboardInterrupt, asyncio.CancelledError):
            return _BY_SIGNAL + (interrupts.first or signal.SIGINT)
        _say(f"the run took {time.monotonic() - began_s:.0f} s; checking the history")
        verdict = judge(history)
        tell(history, verdict)
        passed = verdict.has_passed
        if out is None and not passed:
            out = Path(tempfile.mkdtemp(prefix="molecule-chaos-failed-"))
            for log in place.rglob("log.jsonl"):
                shutil.copy(log, out / f"{log.parent.name}.log.jsonl")
        if out is not None:
            write(history, out / "history.jsonl")
            found = figures.of(history, verdict)
            (out / "report.json").write_text(json.dumps(found, indent=1) + "\n", encoding="utf-8")
            (out / "report.html").write_text(page(found), encoding="utf-8")
            _say(f"history and report are in {out}")
        return exit_code(verdict)


def exit_code(verdict: Verdict) -> int:
    """Return the exit code for a check result."""
    if verdict.has_passed:
        return 0
    return BROKEN if verdict.violations or verdict.trouble else PROVES_NOTHING


def _why_not_in(out: Path) -> str:
    """Create the output directory; return why it is unusable, or an empty string."""
    try:
        out.mkdir(parents=True, exist_ok=True)
    except OSError as error:
        return f"cannot be created ({error.strerror})"
    if (out / _CLUSTER).exists():
        return "contains the cluster of an earlier run"
    return "contains the history of an earlier run" if (out / "history.jsonl").exists() else ""


def _possible(order: Order) -> Order:
    """Remove the workloads and fault kinds that cannot run here, and print why."""
    left_out = {name: why for name in order.workloads if (why := workloads.why_not(name))}
    left_out |= _not_with_its_version(order)
    names = tuple(name for name in order.workloads if name not in left_out)
    has_servers = bool(workloads.servers_of(workloads.made(names)))
    for name in order.faults:
        why = why_not(name)
        if not has_servers and Need.SERVERS in KINDS[name].needs:
            why = f"it needs {Need.SERVERS}"
        if why:
            left_out[name] = why
    for name, why in left_out.items():
        _say(f"skipped: {name}: {why}")
    faults = tuple(name for name in order.faults if name not in left_out)
    return replace(order, workloads=names, faults=faults)


def _not_with_its_version(order: Order) -> dict[str, str]:
    """Return the workloads and kinds that the starting version rules out, with reasons."""
    if not order.begins_with_release:
        why = f"it needs {Need.RELEASE}: {release.OPTION}"
        return {name: why for name in order.faults if Need.RELEASE in KINDS[name].needs}
    unfit = [name for name in order.workloads if name not in release.WORKLOADS]
    unfit += [name for name in order.faults if name not in WITH_RELEASE]
    why = f"{release.LAST} is not known to support it: run it without {release.OPTION}"
    return dict.fromkeys(unfit, why)


def _has_room(voters: int) -> bool:
    """Return whether the machine has one CPU per node and is mostly idle."""
    count = len(os.sched_getaffinity(0))
    return count >= voters and os.getloadavg()[0] < count / 2


async def _play(playing: Run, interrupts: Interrupts) -> History:
    with interrupts.cancelling(), leftovers.told(playing.order.folder):
        return await playing.play()


def tell(history: History, verdict: Verdict) -> None:
    """Print the result of a run."""
    for violation in verdict.violations:
        _say(f"violation: {violation}")
    for lack in verdict.lacks:
        _say(str(lack))
    for text in verdict.trouble:
        _say(f"run error: {text}")
    for _, told in missed(history, 2):
        _say(f"slow: {told}")
    false = i8_deaths.false(history)
    if history.header.bounds.goals_times is None:
        for death in false:
            _say(f"not enforced on this machine: {death}")
    _say(f"nodes declared lost: {len(i8_deaths.verdicts(history))}, falsely: {len(false)}")
    _say(f"worker commands with a fencing token read from the log: {len(history.each(Word))}")
    if kinds := without_turn(history):
        _say(f"never injected: {', '.join(kinds)}")
    times = sorted(one.after_ms for one in verdict.recoveries if one.after_ms is not None)
    if times:
        _say(
            "time to accept submissions after a fault ended: median "
            f"{times[len(times) // 2]} ms, largest {times[-1]} ms, {len(times)} faults"
        )
    _say(str(compared(history)))
    _say(", ".join(f"{name} {count}" for name, count in verdict.counts.items()))
    _say(f"{'passed' if verdict.has_passed else 'FAILED'}: seed {history.header.seed}")


def _say(line: str) -> None:
    sys.stdout.write(line + "\n")
    sys.stdout.flush()
