"""Wait for an application whose reads show a write only after a while."""

import asyncio
from collections.abc import Awaitable, Callable
from typing import Final, NamedTuple

from molecule.component.sync.sides import SyncRecord, SyncWrite
from molecule.component.sync.values import same
from molecule.connectors.http.sync.records import value_at
from molecule.model.sync.links import WriteKind

_FIRST_PAUSE_S: Final = 0.1


class RecentWrite(NamedTuple):
    """An accepted write, which reads may lack until `shown_by_s` on the event loop's clock."""

    write: SyncWrite
    shown_by_s: float

    async def read(self, read: Callable[[], Awaitable[SyncRecord | None]]) -> SyncRecord | None:
        """Read the record until it shows the write, or until the lag has passed."""
        pause_s = _FIRST_PAUSE_S
        while True:
            left_s = self.shown_by_s - asyncio.get_running_loop().time()
            record = await read()
            if left_s <= 0 or not self._is_missing_from(record):
                return record
            await asyncio.sleep(min(pause_s, left_s))
            pause_s *= 2

    def _is_missing_from(self, record: SyncRecord | None) -> bool:
        if (before := self.write.current) is None:
            return record is None
        if record is None or self.write.kind is WriteKind.DELETE:
            return record is not None
        # The application may normalize a value, so only the former one shows a lag.
        return any(
            same(value_at(record.values, name), former) and not same(sent, former)
            for name, sent in self.write.values.items()
            for former in (value_at(before.values, name),)
        )
