"""Read all the waiting rows of a watched table at once, for a process that replaces rows."""

from collections.abc import Sequence
from typing import Final

from molecule.component.data_flow import Extent
from molecule.connectors.sql.polling.watched_rows import Row, RowSource
from molecule.model.codec.payload import encode_value
from molecule.triggers.batching import BYTES_MAX
from molecule.triggers.progress_store import ProgressStore

_HAS_MORE: Final = "has_more"
"""A note that is committed with the position, so that a successor recognises the last part."""


async def poll(
    source: RowSource, store: ProgressStore, now_ms: int, *, rows_max: int, per_batch: bool
) -> tuple[Sequence[Row], int, Extent]:
    """Return the next rows, the backlog, and the extent of each execution that gets the rows."""
    continues = store.notes.get(_HAS_MORE, False)
    limit = source.whole_rows_max if per_batch and not continues else rows_max
    source.rows_max = limit + 1
    found, waiting = await source.poll(now_ms)
    fits = len(found) <= limit and sum(len(encode_value(row.value)) for row in found) <= BYTES_MAX
    rows = found if fits else found[:rows_max]
    has_more = store.notes[_HAS_MORE] = len(rows) < len(found)
    if continues or has_more or (len(rows) > 1 and not per_batch):
        return rows, waiting, Extent.PART
    is_whole = bool(rows) and await source.has_only(len(rows))
    return rows, waiting, Extent.WHOLE if is_whole else Extent.CHANGES
