"""The interface through which a repeated write reads the rest of its list. Not in the SDK."""

from collections.abc import Awaitable, Callable, Sequence
from typing import Any, Protocol

from molecule.component.contract import LaterRows, RowKeys
from molecule.data.rows.row_batches import Rows

ListPart = Callable[[], Awaitable[tuple[Rows, RowKeys]]]
"""Returns the request bodies and the effect keys of consecutive documents."""


class LookAheadOperation(Protocol):
    """An operation with the capability `looks_ahead`."""

    async def find_later_rows(
        self, client: Any, parts: Sequence[ListPart], timeout_s: float
    ) -> LaterRows:
        """Return `CallContext.later_rows`, without writing. The timeout applies to each part."""
