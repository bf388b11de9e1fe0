"""`./dev chaos record`: the figures of the last full runs, as the reliability page draws them.

Each kind of proof is replaced by what is given of it, or added to, and kept otherwise. What must
stay true: only what came out of a run is written, once, with the commit that it was a run of.
"""

import argparse
import json
import statistics
import sys
from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from pathlib import Path
from typing import Any, Final

from chaos import goals
from chaos.commit import short
from chaos.faults.kinds import KINDS
from chaos.report import newest
from chaos.report.figures import COSTS, GOALS

ROOT: Final = Path(__file__).parents[2]
RECORD: Final = ROOT / "docs" / "reference" / "reliability.json"
_OF_A_RUN: Final = ("passed", "seed", "commit", "voters", "workload", "lasted_ms", "counts")
_COUNTED: Final = ("faults", "submissions", "moved_executions", "late_words")
_VICTIMS: Final = ("leader", "follower", "others")


def main(argv: Sequence[str]) -> int:
    """Write the record; see the module."""
    parser = argparse.ArgumentParser(
        prog="./dev chaos record",
        description=__doc__,
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    parser.add_argument("--simulations", type=_given, nargs="+", help="of ./dev simulate --json")
    parser.add_argument("--crash-points", type=_given, help="of ./dev chaos crashpoints --json")
    parser.add_argument(
        "--museum", type=_given, nargs="+", help="of tests.simulation.medians --json"
    )
    parser.add_argument("--runs", type=_given, nargs="+", help="report.json of runs")
    parser.add_argument("--add", action="store_true", help="to what is recorded of their kind")
    given = parser.parse_args(argv)
    record = _read(RECORD) if RECORD.exists() else {}
    if given.simulations:
        known = record.get("simulations", []) if given.add else []
        record["simulations"] = [*known, *(one for one in given.simulations if one not in known)]
    if given.crash_points is not None:
        record["crash_points"] = given.crash_points
    for told in given.museum or ():
        record["museum"] = {**record.get("museum", {}), **told}
    if given.runs:
        _add_runs(record, given.runs, to_known=given.add)
    record["commits"] = newest.described(record)
    RECORD.write_text(json.dumps(record, indent=1, sort_keys=True) + "\n", encoding="utf-8")
    sys.stdout.write(f"written: {RECORD.relative_to(ROOT)}; draw it with ./dev docs\n")
    return 0


def _add_runs(
    record: dict[str, Any], reports: Iterable[Mapping[str, Any]], *, to_known: bool
) -> None:
    """With the faults of each run, once: whoever records it again adds nothing."""
    runs = record.get("runs", []) if to_known else []
    kinds = record.get("kinds", []) if to_known else []
    fresh = []
    for report in reports:
        run = {name: report[name] for name in _OF_A_RUN}
        if not any(run.items() <= known.items() for known in runs):
            runs = [*runs, {**run, **_judged(report)}]
            fresh.append(report)
    record["runs"], record["kinds"] = runs, joined([*kinds, *_kinds(fresh)])


def _judged(report: Mapping[str, Any]) -> dict[str, Any]:
    """What a run may pass without: leaks, verdicts of death, words. Older reports tell less."""
    found = {name: report[name] for name in ("words", "deaths") if name in report}
    if "leaks" in report:
        found["leaks"] = {name: report["leaks"][name] for name in ("measured", "compared")}
    return found


def _given(text: str) -> Any:
    """What a file holds that the command line names."""
    try:
        return _read(Path(text))
    except OSError as error:
        raise argparse.ArgumentTypeError(f"{text}: {error.strerror}") from None
    except ValueError as error:
        raise argparse.ArgumentTypeError(f"{text}: it is not JSON: {error}") from None


def _read(path: Path) -> Any:
    return json.loads(path.read_text(encoding="utf-8"))


def _kinds(reports: Iterable[Mapping[str, Any]]) -> list[dict[str, Any]]:
    """All faults of all runs by kind and victim; what they cost where they were alone."""
    return joined(
        {
            "kind": fault["kind"],
            "aim": fault["aim"],
            "count": 1,
            "on_voters": {str(report["voters"]): 1},
            "in_pairs": int(not fault["is_alone"]),
            **{
                name: [fault[name]] if fault[name] is not None and fault["is_alone"] else []
                for name in COSTS
            },
        }
        for report in reports
        for fault in report["faults"]
        if fault["is_confirmed"]
    )


def joined(kinds: Iterable[Mapping[str, Any]]) -> list[dict[str, Any]]:
    """Rows of the same kind and victim as one."""
    groups: dict[tuple[str, str], list[Mapping[str, Any]]] = {}
    for kind in kinds:
        groups.setdefault((kind["kind"], kind["aim"]), []).append(kind)
    return [{"kind": kind, "aim": aim, **_sum(groups[kind, aim])} for kind, aim in sorted(groups)]


def _sum(rows: Sequence[Mapping[str, Any]]) -> dict[str, Any]:
    """Older rows tell neither voters nor pairs: their faults count in `count` alone."""
    on_voters: Counter[str] = Counter()
    for row in rows:
        on_voters.update(row.get("on_voters", {}))
    return {
        "count": sum(row["count"] for row in rows),
        "on_voters": dict(on_voters),
        "in_pairs": sum(row.get("in_pairs", 0) for row in rows),
        **{name: sorted(value for row in rows for value in row[name]) for name in COSTS},
    }


def reliability() -> str:
    """The record as tables, in Markdown."""
    record = _read(RECORD)
    parts = [
        *newest.table(record),
        *_sums(record),
        *_simulations(record),
        *_museum(record),
        *_crash_points(record),
        *_runs(record),
        *_each_kind(record.get("kinds", ())),
        *_beside_goals(record.get("kinds", ())),
    ]
    return "\n".join(parts)


def _sums(record: Mapping[str, Any]) -> list[str]:
    """Everything at a glance."""
    struck = Counter(dict.fromkeys(KINDS, 0))
    for one in record.get("kinds", ()):
        struck[one["kind"]] += one["count"]
    runs, simulations = record.get("runs", ()), record.get("simulations", ())
    submissions = sum(one["counts"]["submissions"] for one in runs)
    states = sum(one["judged"] for one in record.get("crash_points", {"scripts": ()})["scripts"])
    return [
        "| in all | |",
        "|---|---|",
        f"| confirmed faults of real clusters | {struck.total():,} in {len(runs)} runs |",
        f"| kinds of them | {len(struck)}, each at least {min(struck.values(), default=0)} times |",
        f"| submissions meanwhile | {submissions:,} |",
        f"| simulated faults | {sum(one['faults'] for one in simulations):,} |",
        f"| crash states | {states:,} |",
        "",
    ]


def _simulations(record: Mapping[str, Any]) -> list[str]:
    rows = [
        f"| {short(one['commit'])} | {'whole nodes' if one.get('whole_nodes') else 'consensus'} "
        f"| {one['first_seed']} | {one['runs']:,} | {one['faults']:,} "
        f"| {one['leader_changes']:,} | {one.get('undecided', '')} | {one['violations']} |"
        for one in record.get("simulations", ())
    ]
    heads = ("simulated at commit", "of", "first seed", "runs", "faults", "leader changes")
    return [*_head(*heads, "ends not judged", "violations"), *rows, ""]


def _head(*names: str) -> list[str]:
    return [_row(*names), "|" + "---|" * len(names)]


def _row(*cells: object) -> str:
    return f"| {' | '.join(str(cell) for cell in cells)} |"


def _museum(record: Mapping[str, Any]) -> list[str]:
    rows = [
        f"| {f'row {name}' if name.isdecimal() else name.replace('_', ' ')} | {one['series']} "
        f"| {one['median']:g} | {one['most']} |"
        for name, one in record.get("museum", {}).items()
    ]
    head = "| guard taken away | series | runs until it is missed: median | most |"
    return [head, "|---|---|---|---|", *rows, ""]


def _crash_points(record: Mapping[str, Any]) -> list[str]:
    told = record.get("crash_points", {"commit": "", "scripts": ()})
    rows = [
        f"| {one['script']} | {one['points']} | {one['judged']} | {len(one['violations'])} |"
        for one in told["scripts"]
    ]
    head = f"| crash points at commit {short(told['commit'])} | points | states | violations |"
    return [head, "|---|---|---|---|", *rows, ""]


def _runs(record: Mapping[str, Any]) -> list[str]:
    rows = [
        _row(
            short(one["commit"]),
            one["seed"],
            one["voters"],
            *(f"{one['counts'][name]:,}" for name in _COUNTED),
            f"{one['words']:,}" if "words" in one else "",
            _deaths(one["deaths"]) if "deaths" in one else "",
            "{compared} of {measured}".format(**one["leaks"]) if "leaks" in one else "",
            "passed" if one["passed"] else "failed",
        )
        for one in record.get("runs", ())
    ]
    heads = ("run at commit", "seed", "voters", "faults", "submissions", "moved", "late words")
    judged = ("words read", "false verdicts of death", "processes judged for leaks")
    return [*_head(*heads, *judged, "verdict"), *rows, ""]


def _deaths(told: Mapping[str, Any]) -> str:
    counted = f"{len(told['false'])} of {told['verdicts']}"
    return counted if told["is_judged"] or not told["false"] else f"{counted}, on a busy machine"


def _each_kind(kinds: Sequence[Mapping[str, Any]]) -> list[str]:
    """One line for a kind, whoever its victims were."""
    lines = _head(
        *("fault", "faults", "on 3 / 5 voters", "in pairs"),
        *(f"outage: {victim}" for victim in _VICTIMS),
        *("new leader", "work elsewhere"),
    )
    for kind in sorted({one["kind"] for one in kinds}):
        rows = [one for one in kinds if one["kind"] == kind]
        whole = _sum(rows)
        on_voters = whole["on_voters"]
        outages = (
            _sum([one for one in rows if _victim(one["aim"]) == victim])["outage_ms"]
            for victim in _VICTIMS
        )
        lines.append(
            _row(
                kind.replace("_", " "),
                whole["count"],
                f"{on_voters.get('3', 0)} / {on_voters.get('5', 0)}" if on_voters else "",
                whole["in_pairs"] if on_voters else "",
                *(_spread(values) for values in outages),
                _spread(whole["new_leader_ms"]),
                _spread(whole["moved_ms"]),
            )
        )
    return [*lines, ""]


def _victim(aim: str) -> str:
    return next((victim for victim in _VICTIMS if aim.endswith(victim)), _VICTIMS[-1])


def _beside_goals(kinds: Sequence[Mapping[str, Any]]) -> list[str]:
    """Victim by victim, where the contract has a goal."""
    lines = _head(
        "fault with a goal", "victim", "faults", "outage", "work elsewhere", "since it was taken"
    )
    for one in kinds:
        wanted = {name: of(one["kind"], one["aim"]) for name, of in GOALS.items()}
        if any(wanted.values()):
            cells = (_beside(one[name], goal) for name, goal in wanted.items())
            lines.append(_row(one["kind"].replace("_", " "), one["aim"], one["count"], *cells))
    return lines


def _beside(values: Sequence[int], goal: goals.Goal | None) -> str:
    """Measured, and the goal where there is one."""
    if goal is None or not values:
        return _spread(values)
    return f"{_spread(values)} ({goal}{'' if goal.is_met(values) else ': missed'})"


def _spread(values: Sequence[int]) -> str:
    if not values:
        return ""
    return f"{round(statistics.median(values)):,} / {max(values):,} ms"
