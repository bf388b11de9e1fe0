"""Find the differences between two runs, and match them against the list of allowed ones."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from fnmatch import fnmatchcase
from itertools import zip_longest

from tests.upgrade.results.workloads import Outcome

Outcomes = Mapping[str, Outcome]
"""Outcomes by the job's name."""


@dataclass(frozen=True)
class Results:
    """The outcomes of a release's jobs on that release and on the current code."""

    released: Outcomes
    current: Outcomes


@dataclass(frozen=True)
class Correction:
    """A wrong result of a release, which later code does not repeat."""

    reason: str
    jobs: tuple[str, ...]
    """Patterns of the names of the jobs that may differ."""
    is_right: Callable[[Results, str], bool]
    """Checks a job's new outcome, so that the entry does not excuse any other change."""

    def covers(self, job: str) -> bool:
        return any(fnmatchcase(job, pattern) for pattern in self.jobs)


def problems(results: Results, corrections: Sequence[Correction]) -> list[str]:
    """Describe each difference that no correction explains, and each pattern that explains none."""
    found = []
    unused = [pattern for correction in corrections for pattern in correction.jobs]
    for job, released in results.released.items():
        if not (change := difference(released, results.current[job])):
            continue
        if any(each.covers(job) and each.is_right(results, job) for each in corrections):
            unused = [pattern for pattern in unused if not fnmatchcase(job, pattern)]
        else:
            found.append(f"{job}: {change}; error: {results.current[job].get('error')}")
    return found + [f"the correction for {pattern} explains no difference" for pattern in unused]


def difference(before: Outcome, after: Outcome) -> str:
    """Describe the first difference between two outcomes, or return an empty string."""
    return _first_difference(before | {"error": None}, after | {"error": None})


def _first_difference(before: object, after: object) -> str:
    if isinstance(before, dict) and isinstance(after, dict):
        pairs = [(key, (before.get(key, ...), after.get(key, ...))) for key in before | after]
    elif isinstance(before, list) and isinstance(after, list):
        pairs = list(enumerate(zip_longest(before, after, fillvalue=...)))
    else:
        is_same = type(before) is type(after) and before == after
        old, new = ("nothing" if each is ... else repr(each)[:400] for each in (before, after))
        return "" if is_same else f"{old} became {new}"
    return next((f"{key}: {text}" for key, pair in pairs if (text := _first_difference(*pair))), "")
