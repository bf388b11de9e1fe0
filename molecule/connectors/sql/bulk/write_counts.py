"""Turn the row counts that a database reports into the receipt of a write."""

import re
from collections.abc import Sequence
from dataclasses import dataclass, field
from itertools import compress, takewhile
from typing import TYPE_CHECKING, Final

from molecule.component.contract import Receipt
from molecule.connectors.sql.dialects.interception import Interception
from molecule.support.sql_tokens import SqlText

if TYPE_CHECKING:
    from molecule.connectors.sql.dialects.first_rows import Result

_WRITE: Final = re.compile(
    r"\s*(?:INSERT|UPDATE|DELETE|MERGE|REPLACE)\s+"
    r"(?:(?:OR\s+\w+|IGNORE|INTO|FROM|ONLY)\s+)*([\w.\"]*)",
    re.IGNORECASE,
)
_CONDITIONS: Final = frozenset({"SELECT", "CONFLICT", "IGNORE", "DUPLICATE", "TABLE"})


@dataclass(slots=True)
class WriteCounts:
    """The records of one transaction for which the database has counted no row."""

    uncounted: int = 0
    is_known: bool = True
    already_written: int = 0
    """The records whose effect keys the database already had."""
    uncounted_at: list[int] = field(default_factory=list)
    """The known indexes of uncounted records, among those that needed a statement."""
    is_new: Sequence[bool] = ()
    """Whether each record of a batch needed a statement. Empty if all did."""
    changed: int = 0
    """The sum of the row counts that `add` has received."""
    updated: int = 0
    """The stored rows that upserts of single rows have matched."""
    kept: int = 0
    """The uncounted deletions whose rows are still there, without a known reason."""
    returned: tuple[str, ...] = ()
    """The columns of the result that a process's own statement has returned."""
    result: "Result | None" = None
    """That result, if the statement has run for a single row."""
    _sent: int = 0

    def add(self, sent: int, count: int) -> None:
        """Record the row count of a statement for `sent` records. It is negative if unknown."""
        self.changed += max(count, 0)
        if count < 0:
            self.is_known = False
        elif count < sent:
            self.uncounted += sent - count
            if not count:
                self.uncounted_at += range(self._sent, self._sent + sent)
        self._sent += sent

    def add_each(self, counts: list[int]) -> None:
        """Record the row counts of statements for one record each."""
        self.is_known &= -1 not in counts
        missed = [at for at, count in enumerate(counts) if not count] if 0 in counts else []
        self.add_missed(len(counts), missed)

    def add_missed(self, sent: int, indexes: Sequence[int]) -> None:
        """Record which of `sent` records have affected no row."""
        self.uncounted += len(indexes)
        self.uncounted_at += (self._sent + index for index in indexes)
        self._sent += sent

    def receipt(
        self, sent: int, table: Interception, *, may_skip: bool, is_versioned: bool = False
    ) -> Receipt | None:
        """Return the receipt for all records, including those that needed no statement.

        `may_skip` means that a record need not change a row, as in a delete. An upsert that
        `is_versioned` need not either, but cannot say which records those were.
        """
        if not self.is_known or (self.uncounted and table.hides_counts):
            return None
        is_explained = may_skip or is_versioned or table.ignores_duplicates
        skipped = max(self.uncounted - self.kept, 0) if is_explained else 0
        # Other writes may reorder their rows, or leave out repeated ones.
        is_located = may_skip and len(self.uncounted_at) == skipped
        indexes = tuple(self.uncounted_at) if is_located else ()
        if self.is_new:
            new = list(compress(range(sent), self.is_new)) if indexes else []
            indexes = tuple(new[index] for index in indexes)
        return Receipt(
            sent, sent - self.uncounted, skipped, self.already_written, skipped_at=indexes
        )


def written_table(text: SqlText) -> str | None:
    """Return a statement's table, "" if it is unclear, or None if its count means nothing."""
    match = _WRITE.match(text.code)
    if match is None:
        return None
    parts = match[1].split(".")[-2:]
    return ".".join(part.strip('"') if '"' in part else part.lower() for part in parts)


def always_inserts(text: SqlText) -> bool:
    """Return whether a statement is an INSERT without any condition."""
    if text.first_keyword != "INSERT":
        return False
    conditions = _CONDITIONS.intersection(text.keywords())
    if conditions == {"SELECT"}:
        # A subquery among the values is no condition.
        first = set(takewhile("SELECT".__ne__, text.keywords()))
        return "VALUES" in first and "WITH" not in first
    return not conditions
