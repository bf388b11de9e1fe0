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
from chaos.report import newest
from chaos.report.figures import COSTS

ROOT: Final = Path(__file__).parents[2]
RECORD: Final = ROOT / "docs" / "reference" / "reliability.json"
_OF_A_RUN: Final = ("passed", "seed", "commit", "voters", "workload", "lasted_ms", "counts")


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
        if run not in runs:
            runs = [*runs, run]
            fresh.append(report)
    record["runs"], record["kinds"] = runs, joined([*kinds, *_kinds(fresh)])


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
    counts: Counter[tuple[str, str]] = Counter()
    groups: dict[tuple[str, str], dict[str, list[int]]] = {}
    for report in reports:
        for fault in report["faults"]:
            if not fault["is_confirmed"]:
                continue
            counts[fault["kind"], fault["aim"]] += 1
            group = groups.setdefault((fault["kind"], fault["aim"]), {name: [] for name in COSTS})
            for name, values in group.items():
                if fault[name] is not None and fault["is_alone"]:
                    values.append(fault[name])
    return [
        {
            "kind": kind,
            "aim": aim,
            "count": counts[kind, aim],
            **{name: sorted(values) for name, values in group.items()},
        }
        for (kind, aim), group in sorted(groups.items())
    ]


def joined(kinds: Iterable[Mapping[str, Any]]) -> list[dict[str, Any]]:
    """Rows of the same kind and victim as one."""
    rows: dict[tuple[str, str], dict[str, Any]] = {}
    for kind in kinds:
        row = rows.setdefault(
            (kind["kind"], kind["aim"]),
            {"kind": kind["kind"], "aim": kind["aim"], "count": 0, **{name: [] for name in COSTS}},
        )
        row["count"] += kind["count"]
        for name in COSTS:
            row[name] = sorted([*row[name], *kind[name]])
    return [rows[key] for key in sorted(rows)]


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
    ]
    return "\n".join(parts)


def _sums(record: Mapping[str, Any]) -> list[str]:
    """Everything at a glance."""
    struck: Counter[str] = Counter()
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
        f"| {one['leader_changes']:,} | {one['violations']} |"
        for one in record.get("simulations", ())
    ]
    head = "| simulated at commit | of | first seed | runs | faults | leader changes | violations |"
    return [head, "|---|---|---|---|---|---|---|", *rows, ""]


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
    runs = [
        f"| {short(one['commit'])} | {one['seed']} | {one['voters']} | {one['counts']['faults']} "
        f"| {one['counts']['submissions']:,} | {one['counts']['moved_executions']} "
        f"| {one['counts']['late_words']} | {'passed' if one['passed'] else 'failed'} |"
        for one in record.get("runs", ())
    ]
    kinds = [
        f"| {one['kind'].replace('_', ' ')} | {one['aim']} | {one['count']} "
        f"| {_beside(one['outage_ms'], goals.of_outage(one['kind'], one['aim']))} "
        f"| {_spread(one['new_leader_ms'])} "
        f"| {_beside(one['moved_ms'], goals.of_work(one['kind'], one['aim']))} "
        f"| {_beside(one['placed_ms'], goals.of_known_work(one['kind'], one['aim']))} |"
        for one in record.get("kinds", ())
    ]
    return [
        ("| run at commit | seed | voters | faults | submissions | moved | late words | verdict |"),
        "|---|---|---|---|---|---|---|---|",
        *runs,
        "",
        "| fault | victim | faults | outage | new leader | work elsewhere | since it was taken |",
        "|---|---|---|---|---|---|---|",
        *kinds,
    ]


def _beside(values: Sequence[int], goal: goals.Goal | None) -> str:
    """Measured, and the goal where there is one."""
    if goal is None or not values:
        return _spread(values)
    return f"{_spread(values)} ({goal}{'' if goal.is_met(values) else ': missed'})"


def _spread(values: Sequence[int]) -> str:
    if not values:
        return ""
    return f"{round(statistics.median(values)):,} / {max(values):,} ms"
