"""Select the most recent recorded result of each test method.

Commit dates and versions are copied from git into the record when a result is added, so the page
can be generated without the git history. "Most recent" always refers to the commit date.
"""

import re
import subprocess
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping
from datetime import datetime
from pathlib import Path
from typing import Any, Final, NamedTuple

from chaos.git_commit import abbreviate

_ROOT: Final = Path(__file__).parents[2]
_VERSION: Final = re.compile(r'^__version__ = "(.+)"$', re.MULTILINE)
_COVERAGE: Final = {
    "long_loads": "long loads",
    "reroutes": "changes of a connection's route",
    "switchovers": "switchovers",
    "promotions": "promotions",
}


class Result(NamedTuple):
    """The combined result of one test method at one commit."""

    method: str
    commit: str
    summary: str


def describe_commits(record: Mapping[str, Any]) -> dict[str, dict[str, str]]:
    """Return the date (`at`) and `version` of each recorded commit; empty if git lacks it."""
    cached = record.get("commits", {})
    commits = {result.commit for result in _results(record) if result.commit}
    return {
        name: cached[name] if cached.get(name, {}).get("at") else _describe(name.partition("-")[0])
        for name in sorted(commits)
    }


def _describe(commit: str) -> dict[str, str]:
    at = _git("show", "--no-patch", "--format=%cI", commit).strip()
    version = _VERSION.search(_git("show", f"{commit}:molecule/__init__.py"))
    return {"at": at, "version": version[1] if version else ""}


def _git(*arguments: str) -> str:
    """Return the output of git, which is empty if the command fails."""
    completed = subprocess.run(
        ["git", *arguments], cwd=_ROOT, capture_output=True, text=True, check=False
    )
    return completed.stdout


def table(record: Mapping[str, Any]) -> list[str]:
    """Return a Markdown table with the latest result of each test method."""
    commits = record.get("commits", {})
    latest: dict[str, Result] = {}
    for result in _results(record):
        previous = latest.get(result.method)
        if previous is None or _timestamp(commits, result) >= _timestamp(commits, previous):
            latest[result.method] = result
    rows = [
        f"| {result.method} | {abbreviate(result.commit)} "
        f"| {_date(commits, result)[:10] or 'unknown'} "
        f"| {commits.get(result.commit, {}).get('version') or 'unknown'} | {result.summary} |"
        for result in latest.values()
    ]
    return ["| Method | Commit | Date | Version | Result |", "|---|---|---|---|---|", *rows, ""]


def _date(commits: Mapping[str, Any], result: Result) -> str:
    return str(commits.get(result.commit, {}).get("at", ""))


def _timestamp(commits: Mapping[str, Any], result: Result) -> float:
    """Return the commit date in epoch seconds, or 0 if it is unknown."""
    date = _date(commits, result)
    return datetime.fromisoformat(date).timestamp() if date else 0.0


def _results(record: Mapping[str, Any]) -> Iterator[Result]:
    """Sum results by commit, so that a run that passed cannot hide one that failed."""
    yield from _simulations(record.get("simulations", ()))
    points = record.get("crash_points")
    if points:
        violations = sum(len(script["violations"]) for script in points["scripts"])
        states = sum(script["judged"] for script in points["scripts"])
        yield Result(
            "Crash points", points["commit"], f"{states:,} states, {violations} violations"
        )
    yield from _chaos_runs(record.get("runs", ()))
    yield from _company_runs(record.get("company_runs", ()))


def _company_runs(runs: Iterable[Mapping[str, Any]]) -> Iterator[Result]:
    summaries: dict[str, list[str]] = {}
    for run in runs:
        summaries.setdefault(run["commit"], []).append(
            f"{run['processes']:,} processes for {run['minutes']:g} minutes, {run['faults']} "
            f"faults and changes, {sum(run['correct'].values()):,} correct results, "
            f"{run['violations']} violations"
            + (", inconclusive" if run["gaps"] else "")
            + ("" if run["is_growth_checked"] else ", not checked for leaks")
        )
    for commit, parts in summaries.items():
        yield Result("Company soak test", commit, "; ".join(parts))


def _simulations(campaigns: Iterable[Mapping[str, Any]]) -> Iterator[Result]:
    totals: dict[tuple[str, str], Counter[str]] = {}
    for campaign in campaigns:
        method = "Whole-node simulation" if campaign.get("whole_nodes") else "Consensus simulation"
        totals.setdefault((method, campaign["commit"]), Counter()).update(
            runs=campaign.get("runs", 0),
            faults=campaign["faults"],
            violations=campaign["violations"],
            undecided=campaign.get("undecided", 0),
            dense=campaign["faults"] if campaign.get("dense") else 0,
            **campaign.get("coverage", {}),
        )
    for (method, commit), total in totals.items():
        kind = " in dense runs" if total["dense"] == total["faults"] else ""
        summary = f"{total['faults']:,} faults{kind}, {total['violations']} violations"
        if 0 < total["dense"] < total["faults"]:
            summary += f"; {total['dense']:,} of the faults were in dense runs"
        if total["undecided"]:
            summary += f"; {total['undecided']:,} of {total['runs']:,} runs checked for safety only"
        if covered := [f"{total[key]:,} {noun}" for key, noun in _COVERAGE.items() if total[key]]:
            summary += f"; the runs included {', '.join(covered)}"
        yield Result(method, commit, summary)


def _chaos_runs(runs: Iterable[Mapping[str, Any]]) -> Iterator[Result]:
    totals: dict[str, Counter[str]] = {}
    for run in runs:
        totals.setdefault(run["commit"], Counter()).update(runs=1, passed=int(run["passed"]))
    for commit, total in totals.items():
        summary = f"{total['passed']} of {total['runs']} runs passed"
        yield Result("Chaos runs", commit, summary)
