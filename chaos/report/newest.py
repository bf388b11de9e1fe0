"""Which recorded figures speak of the software at hand: the newest commit with each kind of proof.

What git knows of a commit is written into the record when something is recorded, so that the page
is drawn alike everywhere. What must stay true: nothing is called newest but by its date in git.
"""

import re
import subprocess
from collections import Counter
from collections.abc import Collection, Iterable, Iterator, Mapping
from datetime import datetime
from pathlib import Path
from typing import Any, Final, NamedTuple

from chaos.commit import short

_ROOT: Final = Path(__file__).parents[2]
_VERSION: Final = re.compile(r'^__version__ = "(.+)"$', re.MULTILINE)


class Proof(NamedTuple):
    """One run, or what is recorded together."""

    kind: str
    commit: str
    came_to: str


def described(record: Mapping[str, Any]) -> dict[str, dict[str, str]]:
    """By commit of the record: `at`, an instant, and `version`, as far as git can tell."""
    known = record.get("commits", {})
    named = {proof.commit for proof in _proofs(record) if proof.commit}
    return {
        name: known[name] if known.get(name, {}).get("at") else _ask(name.partition("-")[0])
        for name in sorted(named)
    }


def _ask(commit: str) -> dict[str, str]:
    at = _git("show", "--no-patch", "--format=%cI", commit).strip()
    version = _VERSION.search(_git("show", f"{commit}:molecule/__init__.py"))
    return {"at": at, "version": version[1] if version else ""}


def _git(*arguments: str) -> str:
    """What git says; nothing where it knows nothing."""
    told = subprocess.run(
        ["git", *arguments], cwd=_ROOT, capture_output=True, text=True, check=False
    )
    return told.stdout


def table(record: Mapping[str, Any]) -> list[str]:
    """A line for each kind of proof."""
    commits = record.get("commits", {})
    newest: dict[str, Proof] = {}
    for proof in _proofs(record):
        known = newest.get(proof.kind)
        if known is None or _instant(commits, proof) >= _instant(commits, known):
            newest[proof.kind] = proof
    rows = [
        f"| {proof.kind} | {short(proof.commit)} | {_at(commits, proof)[:10] or 'unknown'} "
        f"| {commits.get(proof.commit, {}).get('version') or 'unknown'} | {proof.came_to} |"
        for proof in newest.values()
    ]
    head = "| newest run of | at commit | of | version | came to |"
    return [head, "|---|---|---|---|---|", *rows, ""]


def _at(commits: Mapping[str, Any], proof: Proof) -> str:
    return str(commits.get(proof.commit, {}).get("at", ""))


def _instant(commits: Mapping[str, Any], proof: Proof) -> float:
    """Comparable, whatever the time zones are; before all others when it is unknown."""
    at = _at(commits, proof)
    return datetime.fromisoformat(at).timestamp() if at else 0.0


def _proofs(record: Mapping[str, Any]) -> Iterator[Proof]:
    """All that is recorded, the older ones first where two are of one commit."""
    yield from _simulations(record.get("simulations", ()))
    points = record.get("crash_points")
    if points:
        broken = sum(len(one["violations"]) for one in points["scripts"])
        states = sum(one["judged"] for one in points["scripts"])
        yield Proof("crash points", points["commit"], f"{states:,} states, {broken} violations")
    yield from _museum(record.get("museum", {}).values())
    for one in record.get("runs", ()):
        verdict = "passed" if one["passed"] else "failed"
        told = f"{one['counts']['faults']} faults, {one['voters']} voters: {verdict}"
        yield Proof("real clusters", one["commit"], told)


def _simulations(campaigns: Iterable[Mapping[str, Any]]) -> Iterator[Proof]:
    """Those of one commit together: a later one that passed must not hide one that failed."""
    sums: dict[tuple[str, str], Counter[str]] = {}
    for one in campaigns:
        kind = "whole nodes, simulated" if one.get("whole_nodes") else "consensus, simulated"
        sum_ = sums.setdefault((kind, one["commit"]), Counter())
        sum_.update(faults=one["faults"], violations=one["violations"])
    for (kind, commit), sum_ in sums.items():
        yield Proof(kind, commit, f"{sum_['faults']:,} faults, {sum_['violations']} violations")


def _museum(guards: Collection[Mapping[str, Any]]) -> Iterator[Proof]:
    """Measured guard by guard, each at a commit of its own."""
    measured: dict[str, int] = {}
    for one in guards:
        if one.get("commit"):
            measured[one["commit"]] = measured.get(one["commit"], 0) + 1
    for commit, count in measured.items():
        yield Proof("guards taken away", commit, f"{count} of {len(guards)} guards measured")
