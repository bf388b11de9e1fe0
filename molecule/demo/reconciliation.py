"""Compare the demo's external systems with the results expected from the flight data.

Only the records of the target system and the table are counted; Molecule is not consulted. This
module does no I/O.
"""

from collections import Counter
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from typing import Any, Final, NamedTuple

LATE_AFTER_MINUTES: Final = 15
MISSING: Final = "NA"


class LateFlight(NamedTuple):
    """A late departure as sent to the table and the airline, identified by `flight` and `at`."""

    flight: str
    airline: str
    minutes: int
    at: str

    @property
    def name(self) -> tuple[str, str]:
        """The key that uniquely identifies this flight."""
        return self.flight, self.at


@dataclass(frozen=True, slots=True)
class Counts:
    """The result of the comparison.

    In a correct run, all fields except `rows_expected`, `rows_found` and `questions` are zero.
    """

    rows_expected: int
    rows_found: int
    duplicates_table: int
    duplicates_target: int
    missing: int
    """Late flights that are absent or incorrect in the table or the target system."""
    unexpected: int
    """Rows and calls for flights that were not late, or that have wrong values."""
    questions: int
    """Flights whose in-doubt call was checked against the target system by `verify`."""


def expected(rows: Iterable[Mapping[str, str]], airlines: Mapping[str, str]) -> list[LateFlight]:
    """Compute the late departures from the input rows, independently of Molecule."""
    return [
        LateFlight(
            row["carrier"] + row["flight"],
            airlines[row["carrier"]],
            int(row["dep_delay"]),
            row["time_hour"],
        )
        for row in rows
        if is_late(row)
    ]


def is_late(row: Mapping[str, str]) -> bool:
    """Return whether the airline must be notified of a flight."""
    return row["dep_delay"] != MISSING and int(row["dep_delay"]) > LATE_AFTER_MINUTES


def compare(
    expected_flights: Iterable[LateFlight],
    table: Iterable[LateFlight],
    target: Iterable[Mapping[str, Any]],
) -> Counts:
    """Count duplicate, missing and wrong records. `target` is the target system's ledger."""
    expected_by_name = {flight.name: flight for flight in expected_flights}
    rows = list(table)
    calls = [line for line in target if line["kind"] == "told"]
    keys = Counter(line["key"] for line in calls)
    notified = Counter((line["flight"], line["at"]) for line in calls)
    stored = Counter(row.name for row in rows)
    correct = {row.name for row in rows if expected_by_name.get(row.name) == row}
    return Counts(
        rows_expected=len(expected_by_name),
        rows_found=len(rows),
        duplicates_table=len(rows) - len(stored),
        # One effect sent under two keys is a duplicate, just like one key sent twice.
        duplicates_target=len(calls) - min(len(keys), len(notified)),
        missing=sum(name not in correct or name not in notified for name in expected_by_name),
        unexpected=len(stored.keys() - correct) + len(notified.keys() - expected_by_name.keys()),
        questions=len({(each["flight"], each["at"]) for each in target if each["kind"] == "asked"}),
    )
