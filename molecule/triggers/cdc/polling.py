"""Read a slot through SQL functions, where a replication connection is not available.

Each poll decodes the log again from the oldest open transaction, so this costs the server more.
"""

from collections.abc import AsyncGenerator
from typing import Final

from molecule.triggers.cdc.position import Position
from molecule.triggers.cdc.replication_protocol import Page
from molecule.triggers.cdc.session import Session, quote
from molecule.triggers.cdc.slot import Slot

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
    session: Session, slot: Slot, publication: str, position: Position, until_lsn: int
) -> AsyncGenerator[Page]:
    """Yield the messages after `position`, to which the slot must have been advanced."""
    messages = 0
    arguments = (slot.name, until_lsn, _MESSAGES_PER_POLL, quote(publication))
    async for rows in session.pages(_PEEK, *arguments):
        if not messages:  # The slot may have been replaced or moved just before it was read.
            await slot.verify(position)
        messages += len(rows)
        yield [data for (data,) in rows]
    if not messages:
        await slot.verify(position)
    if messages < _MESSAGES_PER_POLL:
        yield [until_lsn]
