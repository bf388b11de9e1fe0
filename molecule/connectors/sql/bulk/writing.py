"""Insert or upsert rows in an open transaction."""

from collections.abc import Sequence
from typing import Final, NamedTuple

from molecule.component.batches.contract import refuse_rows, refused_rows
from molecule.component.contract import Receipt
from molecule.connectors.sql.bulk.fitting import TableWrite
from molecule.connectors.sql.bulk.table_writer import Refusals
from molecule.connectors.sql.stored_results import TypedResult
from molecule.data.lists.list_builder import BATCH_ROWS
from molecule.data.rows.row_batches import Rows
from molecule.model.errors import StepError

_PART_ROWS: Final = 2 * BATCH_ROWS
"""A longer list is converted and written in parts. The engine's batches are never longer."""


class Written(NamedTuple):
    """The outcome of a committed request."""

    receipt: Receipt | None
    changed: int = 0
    """The rows that a single document has deleted, or changed with a statement."""
    updated: int = 0
    """The stored rows that the upsert of a single row has matched."""
    notes: str = ""
    is_repeat: bool = False
    """Whether the effect ledger had the keys of all documents, or of rows that replace them."""
    results: Sequence[TypedResult] = ()
    """The `returning` columns of each document."""

    def detail(self, summary: str = "") -> str:
        """Return the text for the step's timeline."""
        return "; ".join(filter(None, (summary, self.notes)))


async def write_list(write: TableWrite, rows: Rows, match: Sequence[str] = ()) -> None:
    """Upsert or insert rows in order. A caller that has locked the table may give `match`."""
    for start in range(0, len(rows), _PART_ROWS):
        try:
            fitted = await write.fit(rows.slice(start, start + _PART_ROWS))
            if not start:
                await write.lock(rows)
            await write.writer.write(fitted, match or write.match)
        except StepError as error:
            if refused := refused_rows(error):
                raise refuse_rows({start + at: one for at, one in refused.items()}) from None
            raise


async def find_refused(write: TableWrite, rows: Rows, cause: StepError) -> Refusals | None:
    """Return the rows for which `write_list` fails."""
    fitted = await write.fit(rows)
    await write.lock(rows)
    return await write.writer.find_refused_writes(fitted, write.match, cause)
