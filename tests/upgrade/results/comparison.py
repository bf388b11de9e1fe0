"""Find the differences between two runs, and match them against the list of allowed ones."""

import ast
import json
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from fnmatch import fnmatchcase
from itertools import zip_longest
from typing import Any

from tests.upgrade.results.workloads import Outcome

Outcomes = Mapping[str, Outcome]
"""Outcomes by the job's name."""


@dataclass(frozen=True)
class Results:
    """The outcomes of a release's jobs on that release and on the current code."""

    released: Outcomes
    current: Outcomes


@dataclass(frozen=True)
class Change:
    """One value that differs between two outcomes. An absent value is `...`."""

    path: tuple[str | int, ...]
    before: Any
    after: Any

    def __str__(self) -> str:
        old, new = (
            "nothing" if one is ... else repr(one)[:400] for one in (self.before, self.after)
        )
        return ": ".join((*map(str, self.path), f"{old} became {new}"))


@dataclass(frozen=True)
class Correction:
    """A wrong result of a release, which later code does not repeat."""

    reason: str
    jobs: tuple[str, ...]
    """Patterns of the names of the jobs that may differ."""
    is_right: Callable[[Change, Outcome], bool]
    """Checks one change of a job's new outcome, so that the entry does not excuse any other."""


def problems(results: Results, corrections: Sequence[Correction]) -> list[str]:
    """Describe each job's first unexplained change, and each pattern that explains none."""
    found = []
    unused = dict.fromkeys((each, pattern) for each in corrections for pattern in each.jobs)
    entries = list(unused)
    for job, released in results.released.items():
        current = results.current[job]
        covering = [(each, pattern) for each, pattern in entries if fnmatchcase(job, pattern)]
        unexplained = []
        for change in changes(released, current):
            used = [entry for entry in covering if entry[0].is_right(change, current)]
            for entry in used:
                unused.pop(entry, None)
            if not used:
                unexplained.append(change)
        if unexplained:
            found.append(f"{job}: {unexplained[0]}; error: {current.get('error')}")
    return found + [f"the correction for {each} explains no difference" for _, each in unused]


def changes(before: Outcome, after: Outcome) -> Iterator[Change]:
    """Yield the differences between two outcomes, apart from the order of JSON fields."""
    return _changes((), before | {"error": None}, after | {"error": None})


def _changes(path: tuple[str | int, ...], before: object, after: object) -> Iterator[Change]:
    if isinstance(before, dict) and isinstance(after, dict):
        for key in before | after:
            yield from _changes((*path, key), before.get(key, ...), after.get(key, ...))
    elif isinstance(before, list) and isinstance(after, list):
        for at, pair in enumerate(zip_longest(before, after, fillvalue=...)):
            yield from _changes((*path, at), *pair)
    elif type(before) is not type(after) or (before != after and not _is_reordered(before, after)):
        yield Change(path, before, after)


def _is_reordered(before: object, after: object) -> bool:
    """Return whether two JSON texts have the same values and characters."""
    if not (isinstance(before, str) and isinstance(after, str)):
        return False
    try:
        return parsed(before) == parsed(after) and sorted(before) == sorted(after)
    except ValueError:
        return False


def parsed(text: str) -> Any:
    """Read JSON, with each number as `{"number": DIGITS}`."""
    return json.loads(text, parse_int=_number, parse_float=_number)


def _number(digits: str) -> dict[str, str]:
    return {"number": digits}


def by_column_name(outcomes: Outcomes) -> Outcomes:
    """Return outcomes whose tables, sheets and Parquet files have no order of columns."""
    return {
        job: {aspect: _by_column_name(aspect, value) for aspect, value in outcome.items()}
        for job, outcome in outcomes.items()
    }


def _by_column_name(aspect: str, value: Any) -> Any:
    if aspect.startswith("table "):
        rows = sorted(value["rows"], key=lambda row: json.dumps(row, sort_keys=True))
        return {"columns": dict(value["columns"]), "rows": rows}
    if aspect.endswith(".parquet"):
        return {"columns": dict(value["columns"]), "rows": list(map(_cells, value["rows"]))}
    if aspect.endswith(".xlsx"):
        return {
            sheet: [_cells(row, ast.literal_eval(header)) for row in rows]
            for sheet, (header, *rows) in value.items()
        }
    return value


def _cells(row: str, names: Sequence[str] = ()) -> dict[str, str]:
    """Split the `repr` of a dictionary, or of a tuple with these names, into those of its cells."""
    match ast.parse(row, mode="eval").body:
        case ast.Dict(keys, cells):
            names = [ast.literal_eval(key) for key in keys if key]
        case ast.Tuple(cells):
            pass
        case _:
            raise ValueError(f"not a row: {row}")
    return dict(zip(names, map(ast.unparse, cells), strict=True))
