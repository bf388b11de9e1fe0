"""Read a slot through SQL functions, where a replication connection is not available.

Each poll decodes the log again from the oldest open transaction, so this costs the server more.
"""

from collections.abc import AsyncGenerator
from typing import Final

from molecule.connectors.sql.cdc import pgoutput
from molecule.connectors.sql.cdc.position import Position
from molecule.connectors.sql.cdc.replication_protocol import Page
from molecule.connectors.sql.cdc.session import Session, quote
from molecule.connectors.sql.cdc.slot import Slot

_PEEK: Final = """
    SELECT data FROM pg_logical_slot_peek_binary_changes(
        $1, $2, $3, 'proto_version', '1', 'publication_names', $4
    )
"""
_MESSAGES_PER_POLL: Final = 50_000
"""The server stops at the first commit after this many messages.

The value exceeds the messages of the largest batch, which has three per single-row transaction.
"""


async def peek(
    session: Session,
    slot: Slot,
    publication: str,
    confirmed: Position,
    *,
    from_lsn: int,
    until_lsn: int,
) -> AsyncGenerator[Page]:
    """Yield the transactions from `from_lsn` on. The slot must have advanced to `confirmed`."""
    limit, new_messages = _MESSAGES_PER_POLL, 0
    while new_messages < _MESSAGES_PER_POLL:
        messages, is_new = 0, False
        async for rows in session.pages(_PEEK, slot.name, until_lsn, limit, quote(publication)):
            if not messages:  # The slot may have been replaced or moved just before it was read.
                await slot.verify(confirmed)
            messages += len(rows)
            page: Page = []
            for (data,) in rows:
                begin = next(iter(pgoutput.parse(data))) if data.startswith(b"B") else None
                if isinstance(begin, pgoutput.Begin) and begin.commit_lsn >= from_lsn:
                    is_new, from_lsn = True, begin.commit_lsn + 1
                new_messages += is_new
                if is_new or data.startswith(b"R"):  # Each relation is described only once.
                    page.append(data)
            if page:
                yield page
        if not messages:
            await slot.verify(confirmed)
        if messages < limit:
            yield [until_lsn]
            return
        limit = 2 * messages
