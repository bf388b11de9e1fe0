"""Connect an operation that reads a long list to its attempt: batches, progress and secrets."""

import asyncio
import time
from collections.abc import Callable, Sequence
from typing import Final

from molecule.data.lists.list_builder import ListBuilder
from molecule.data.rows.columns import Kind
from molecule.data.rows.row_batches import Rows
from molecule.model.document import Batch
from molecule.support.call_timeouts import RollingTimeouts
from molecule.worker.security.redaction import Redactor
from molecule.worker.spilling.batch_store import BatchStore

_REPORT_EVERY_S: Final = 2.0


class ListReading:
    """The list builder of one call, and the secrets that its batches quote."""

    def __init__(
        self,
        store: BatchStore,
        redactors: Sequence[Redactor],
        report: Callable[[int, float], None],
        timeouts: RollingTimeouts | None = None,
    ) -> None:
        """Create the builder. `report` is called on the event loop, every few seconds."""
        loop, reported_s = asyncio.get_running_loop(), time.monotonic()
        self.timeouts = timeouts
        self.quoted: dict[str, str] = {}
        quoted = self.quoted

        def keep(rows: Rows) -> Batch:
            batch = store.store(rows)
            for redactor in redactors:
                if redactor.has_secrets:
                    quoted.update(_quotes(redactor, rows))
            return batch

        def on_progress(count: int, share: float) -> None:
            nonlocal reported_s
            if timeouts is not None:
                loop.call_soon_threadsafe(timeouts.restart)
            if time.monotonic() - reported_s > _REPORT_EVERY_S:
                reported_s = time.monotonic()
                loop.call_soon_threadsafe(report, count, share)

        self.builder = ListBuilder(keep, on_progress, spill=store.spill.put, size=store.size)


def _quotes(redactor: Redactor, rows: Rows) -> dict[str, str]:
    found = redactor.quotes(dict.fromkeys(rows.names or ()))
    for _, _, column in rows.stored_columns():
        if column.kind is Kind.INTEGER:
            continue
        # Bytes are stored as base64, in which the search would miss a secret.
        content = column.characters
        has_bytes = column.kind is Kind.ANY and b'"$bytes"' in content
        if redactor.may_occur_in(column.values) if has_bytes else redactor.may_be_in(content):
            found |= redactor.quotes(column.values)
    return found
