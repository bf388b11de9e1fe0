"""A load of many batches with bad rows, and the check of what it wrote to the target.

Invariant: when a load completes, each row was either inserted or became exactly one dead letter.
All written rows have the right value and come from the same read of the source.
"""

import json
from collections import defaultdict
from collections.abc import Callable

from molecule.cluster.state.entry_changes import DeadLetterRow
from molecule.model.effect import ErrorClass
from tests.simulation.whole.target import Sent

NAME = "long-load"
ROWS = 40
BATCH_ROWS = 4
_BAD_ROWS = {"price": [0, 13, 14], "stage": [5, 20, 21, 22, 23], "insert": [9, 30, 39]}
"""The rows that fail in each step. They include the first row, the last one and a whole batch."""
_WRITE = "connection: desk, timeout: 1s, on_error: dead_letter, retry: {max: 4, first: 100ms}"
STEPS = f"""\
  - {{id: read, type: target.export, connection: desk, of: '[0..{ROWS - 1}]'}}
  - id: price
    type: map
    on_error: dead_letter
    to:
      n: n
      read: read
      cents: "100 * $number(n in {_BAD_ROWS["price"]} ? 'unknown' : n)"
      refused: "n in {_BAD_ROWS["stage"]}"
  - {{id: stage, type: target.upsert, {_WRITE}}}
  - {{id: order, type: sort, by: [{{by: n, order: descending}}]}}
  - {{id: mark, type: map, merge: true, to: {{refused: "n in {_BAD_ROWS["insert"]}"}}}}
  - {{id: insert, type: target.insert, accept_warnings: [missing_once_per], {_WRITE}}}
"""
_FAILS_AT = {row: step for step, rows in _BAD_ROWS.items() for row in rows}
_ACCOUNTED = "every row is written or becomes one dead letter"


class LongLoads:
    """Compares the rows at the target with the dead letters in the log."""

    def __init__(self, missed: Callable[[str, str], None], arrived: Callable[[str], int]) -> None:
        self._missed = missed
        self._arrived = arrived
        self._reads: dict[str, int] = {}
        self._dead_letters: dict[tuple[str, str], list[DeadLetterRow]] = defaultdict(list)
        self.completed = 0

    def add_dead_letter(self, row: DeadLetterRow) -> None:
        """Record a committed dead letter."""
        self._dead_letters[row.execution, row.document].append(row)

    def check_row(self, sent: Sent) -> None:
        """Check the value of a row that has reached the target."""
        execution, _, document = sent.key.split("/")
        value, number = json.loads(sent.body), int(document.removeprefix("0."))
        read = self._reads.setdefault(execution, value.get("read"))
        expected = {"n": number, "read": read, "cents": 100 * number, "refused": False}
        if value != expected:
            self._missed("a load writes what it read", f"{sent.key} is {value}, not {expected}")

    def check_completed(self, execution: str) -> None:
        """Account for every row of a load that has completed."""
        self.completed += 1
        for number in range(ROWS):
            document = f"0.{number}"
            written = [
                s for s in ("stage", "insert") if self._arrived(f"{execution}/{s}/{document}")
            ]
            failed = [
                (row.step, row.error_class) for row in self._dead_letters[execution, document]
            ]
            if not _is_accounted_for(_FAILS_AT.get(number), written, failed):
                self._missed(
                    _ACCOUNTED, f"row {number} of {execution} reached {written} and failed {failed}"
                )


def _is_accounted_for(
    bad_at: str | None, written: list[str], failed: list[tuple[str, str]]
) -> bool:
    if not failed:
        return bad_at is None and written == ["stage", "insert"]
    (step, error_class), *repeats = failed
    earlier = ["stage"] if step == "insert" else []
    if error_class == ErrorClass.DATA:
        return not repeats and step == bad_at and written == earlier
    # A good row fails if its retries run out, or if the operator abandons an unanswered write.
    return not repeats and step != "price" and written in (earlier, [*earlier, step])
