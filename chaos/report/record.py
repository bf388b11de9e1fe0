"""`./dev chaos record`: store test results and generate the reliability page's figures.

Each option replaces the stored results of its test method, or extends them with --add. Results of
other methods are kept. Each run is stored once, with the commit that it tested.
"""

import argparse
import json
import statistics
import sys
from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from pathlib import Path
from typing import Any, Final

from chaos.report import latest_results
from chaos.report.report_data import COSTS, GOALS

ROOT: Final = Path(__file__).parents[2]
RECORD: Final = ROOT / "docs" / "reference" / "reliability.json"
_RUN_FIELDS: Final = ("passed", "seed", "commit", "workload", "lasted_ms", "counts")
# One row per recovery target of the contract: label, measured time, and an example fault and
# victim. A row pools all faults that have the same target as its example. The times after a kill
# are on the performance page.
_TARGETS: Final = (
    ("Leader frozen or partitioned, until a submission is accepted", "outage_ms", "deaf", "leader"),
    ("Follower frozen or partitioned, until its work moves", "moved_ms", "deaf", "busy follower"),
    ("Leader frozen or partitioned, until its work moves", "moved_ms", "deaf", "leader"),
)


def main(argv: Sequence[str]) -> int:
    """Merge the given result files into the record."""
    parser = argparse.ArgumentParser(
        prog="./dev chaos record",
        description=__doc__,
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    parser.add_argument(
        "--simulations", type=_json_file, nargs="+", help="output of ./dev simulate --json"
    )
    parser.add_argument(
        "--crash-points", type=_json_file, help="output of ./dev chaos crashpoints --json"
    )
    parser.add_argument(
        "--mutation-tests",
        type=_json_file,
        nargs="+",
        help="output of python -m tests.simulation.medians --json",
    )
    parser.add_argument("--runs", type=_json_file, nargs="+", help="report.json of chaos runs")
    parser.add_argument(
        "--company", type=_json_file, nargs="+", help="output of ./dev chaos company --json"
    )
    parser.add_argument("--add", action="store_true", help="keep the stored runs and simulations")
    options = parser.parse_args(argv)
    record = _read(RECORD) if RECORD.exists() else {}
    if options.simulations:
        stored = record.get("simulations", []) if options.add else []
        added = [campaign for campaign in options.simulations if campaign not in stored]
        record["simulations"] = [*stored, *added]
    if options.crash_points is not None:
        record["crash_points"] = options.crash_points
    for medians in options.mutation_tests or ():
        record["mutation_tests"] = {**record.get("mutation_tests", {}), **medians}
    if options.runs:
        _add_runs(record, options.runs, keep_stored=options.add)
    if options.company:
        stored = record.get("company_runs", []) if options.add else []
        added = [run for run in map(_company_run, options.company) if run not in stored]
        record["company_runs"] = [*stored, *added]
    record["commits"] = latest_results.describe_commits(record)
    RECORD.write_text(json.dumps(record, indent=1, sort_keys=True) + "\n", encoding="utf-8")
    sys.stdout.write(f"wrote {RECORD.relative_to(ROOT)}; run ./dev docs to update the page\n")
    return 0


def _company_run(report: Mapping[str, Any]) -> dict[str, Any]:
    """Return a report without its samples, and with counts instead of lists."""
    counts = {name: len(report[name]) for name in ("faults", "violations", "gaps")}
    return {name: value for name, value in report.items() if name != "usage"} | counts


def _add_runs(
    record: dict[str, Any], reports: Iterable[Mapping[str, Any]], *, keep_stored: bool
) -> None:
    """Add each run and its faults to the record, skipping runs that are already stored."""
    runs = record.get("runs", []) if keep_stored else []
    kinds = record.get("kinds", []) if keep_stored else []
    fresh = []
    for report in reports:
        run = {name: report[name] for name in _RUN_FIELDS} | {"voters": len(report["voters"])}
        if not any(run.items() <= stored.items() for stored in runs):
            runs = [*runs, {**run, **_optional_checks(report)}]
            fresh.append(report)
    record["runs"], record["kinds"] = runs, joined([*kinds, *_kinds(fresh)])


def _optional_checks(report: Mapping[str, Any]) -> dict[str, Any]:
    """Return the results of checks that a run may skip. Older reports lack some of them."""
    checks = {name: report[name] for name in ("words", "deaths") if name in report}
    if "leaks" in report:
        checks["leaks"] = {name: report["leaks"][name] for name in ("measured", "compared")}
    return checks


def _json_file(text: str) -> Any:
    """Read a JSON file named on the command line."""
    try:
        return _read(Path(text))
    except OSError as error:
        raise argparse.ArgumentTypeError(f"{text}: {error.strerror}") from None
    except ValueError as error:
        raise argparse.ArgumentTypeError(f"{text}: it is not JSON: {error}") from None


def _read(path: Path) -> Any:
    return json.loads(path.read_text(encoding="utf-8"))


def _kinds(reports: Iterable[Mapping[str, Any]]) -> list[dict[str, Any]]:
    """Group confirmed faults by kind and victim, with timings of those injected alone."""
    return joined(
        {
            "kind": fault["kind"],
            "aim": fault["aim"],
            "count": 1,
            "on_voters": {str(len(report["voters"])): 1},
            "in_pairs": int(not fault["is_alone"]),
            **{
                name: [fault[name]] if fault[name] is not None and fault["is_alone"] else []
                for name in COSTS
            },
        }
        for report in reports
        for fault in report["faults"]
        if fault["confirmed"]
    )


def joined(kinds: Iterable[Mapping[str, Any]]) -> list[dict[str, Any]]:
    """Merge rows that have the same fault kind and victim."""
    groups: dict[tuple[str, str], list[Mapping[str, Any]]] = {}
    for kind in kinds:
        groups.setdefault((kind["kind"], kind["aim"]), []).append(kind)
    return [{"kind": kind, "aim": aim, **_sum(groups[kind, aim])} for kind, aim in sorted(groups)]


def _sum(rows: Sequence[Mapping[str, Any]]) -> dict[str, Any]:
    """Add up rows. Older rows lack `on_voters` and `in_pairs` and add nothing to those."""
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
    """Return the generated section of docs/internals/reliability.md."""
    record = _read(RECORD)
    lines = [
        *latest_results.table(record),
        *_mutation_summary(record.get("mutation_tests", {})),
        *_chaos_summary(record.get("runs", ()), record.get("kinds", ())),
        *_recovery_table(record.get("kinds", ())),
    ]
    return "\n".join(lines)


def _mutation_summary(checks: Mapping[str, Mapping[str, Any]]) -> list[str]:
    if not checks:
        return []
    detected = sum(not check.get("not_found") for check in checks.values())
    summary = (
        f"Mutation tests, measured at several commits: the simulator detected {detected} of "
        f"{len(checks)} disabled safety checks in every trial. The hardest took a median of "
        f"{max(check['median'] for check in checks.values()):g} runs."
    )
    return [summary, ""]


def _chaos_summary(
    runs: Sequence[Mapping[str, Any]], kinds: Sequence[Mapping[str, Any]]
) -> list[str]:
    if not runs:
        return []
    faults: Counter[str] = Counter()
    for row in kinds:
        faults[row["kind"]] += row["count"]
    deaths = [run["deaths"] for run in runs if "deaths" in run]
    summary = (
        f"Over all commits, the record holds {len(runs)} chaos runs, of which "
        f"{sum(run['passed'] for run in runs)} passed. They made "
        f"{sum(run['counts']['submissions'] for run in runs):,} submissions under "
        f"{faults.total():,} confirmed faults of {len(faults)} kinds, each kind at least "
        f"{min(faults.values(), default=0)} times."
    )
    if deaths:
        summary += (
            f" Of {sum(run['verdicts'] for run in deaths):,} lease expiries, "
            f"{sum(len(run['false']) for run in deaths)} had no fault to explain them."
        )
    return [summary, ""]


def _recovery_table(kinds: Sequence[Mapping[str, Any]]) -> list[str]:
    lines = [
        "| Recovery time | Samples | Median / maximum | Target (median / p99) | Result |",
        "|---|---|---|---|---|",
    ]
    for label, cost, example_kind, example_victim in _TARGETS:
        goal = GOALS[cost](example_kind, example_victim)
        samples = [
            sample
            for row in kinds
            if GOALS[cost](row["kind"], row["aim"]) == goal
            for sample in row[cost]
        ]
        if goal is None or not samples:
            continue
        target = f"{goal}" if goal.median_ms is not None else f"none / {goal}"
        lines.append(
            f"| {label} | {len(samples)} "
            f"| {round(statistics.median(samples)):,} / {max(samples):,} ms "
            f"| {target} | {'met' if goal.is_met(samples) else 'missed'} |"
        )
    return lines
