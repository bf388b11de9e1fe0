"""Turn the row counts that a database reports into the receipt of a write."""

import re
from dataclasses import dataclass
from functools import lru_cache
from typing import Final

from molecule.component.contract import Receipt
from molecule.connectors.sql.dialects import keyword_checks
from molecule.connectors.sql.dialects.interception import Interception

_WRITE: Final = re.compile(
    r"(?:\s|--[^\n]*\n|/\*.*?\*/)*+(?:INSERT|UPDATE|DELETE|MERGE|REPLACE)\s+"
    r"(?:(?:OR\s+\w+|IGNORE|INTO|FROM|ONLY)\s+)*([\w.\"]*)",
    re.IGNORECASE | re.DOTALL,
)
_CONDITIONS: Final = frozenset({"SELECT", "CONFLICT", "IGNORE", "DUPLICATE", "TABLE"})


@dataclass(slots=True)
class WriteCounts:
    """The records of one transaction for which the database has counted no row."""

    uncounted: int = 0
    is_known: bool = True
    already_written: int = 0
    """The records whose effect keys the database already had."""

    def add(self, sent: int, count: int) -> None:
        """Record the row count of a statement for `sent` records. It is negative if unknown."""
        if count < 0:
            self.is_known = False
        elif count < sent:
            self.uncounted += sent - count

    def add_each(self, counts: list[int]) -> None:
        """Record the row counts of statements for one record each."""
        self.add(len(counts), -1 if -1 in counts else len(counts) - counts.count(0))

    def receipt(self, sent: int, table: Interception, *, may_skip: bool) -> Receipt | None:
        """Return the receipt for all records, including those that needed no statement.

        `may_skip` means that a record need not change a row, as in a delete.
        """
        if not self.is_known or (self.uncounted and table.hides_counts):
            return None
        is_explained = may_skip or table.ignores_duplicates
        skipped = self.uncounted if is_explained else 0
        return Receipt(sent, sent - self.uncounted, skipped, self.already_written)


@lru_cache(maxsize=256)
def written_table(sql: str) -> str | None:
    """Return a statement's table, "" if it is unclear, or None if its count means nothing."""
    match = _WRITE.match(sql)
    if match is None:
        return None
    parts = match[1].split(".")[-2:]
    return ".".join(part.strip('"') if '"' in part else part.lower() for part in parts)


def always_inserts(sql: str) -> bool:
    """Return whether a statement is an INSERT without any condition."""
    words = keyword_checks.keywords(sql)
    return words[:1] == ["INSERT"] and _CONDITIONS.isdisjoint(words)
