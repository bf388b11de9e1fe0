"""Derive every row count that divides a list from the one setting `limits.batch_rows`."""

from dataclasses import dataclass
from typing import Final

_SHORT_LIST_MAX: Final = 1_000


@dataclass(frozen=True, slots=True)
class BatchSize:
    """The usual number of rows in a batch. Results never depend on it."""

    rows: int = 16_384

    @property
    def short_list_max(self) -> int:
        """The longest output of a step that is not held in batches."""
        return min(self.rows, _SHORT_LIST_MAX)

    @property
    def rows_min(self) -> int:
        """The number of rows that are stored as a batch without waiting for more."""
        return max(self.rows // 2, self.short_list_max)

    @property
    def rows_max(self) -> int:
        """The number of rows beyond which a batch is divided. Small sizes are exact."""
        return self.rows if self.rows <= _SHORT_LIST_MAX else 2 * self.rows


DEFAULT_BATCH_SIZE: Final = BatchSize()
