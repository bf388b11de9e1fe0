"""Remember which messages were committed in batches, to recognize them in any later batch.

The trigger's progress record holds one position per ordered sequence, and the latest digests of
other messages. Older digests move to numbered pages, which are deleted when they expire.

Invariant: the record changes atomically with its batch, and only if no other writer has changed it.
"""

import base64
import hashlib
from collections import deque
from collections.abc import Sequence
from typing import Final, NamedTuple

import orjson

from molecule.component.triggering import BadRecord, GroupRecord, TriggerContext, TriggerSubmission
from molecule.model.runtime.trigger_offsets import receipts_group
from molecule.triggers import batching

_PAGE_DIGESTS_MIN: Final = 128
_DIGESTS_MAX: Final = 200_000
_REDELIVERABLE_MAX: Final = 4 * batching.MESSAGES_MAX
"""An id that the broker assigned recurs only in the last, unacknowledged fetch."""
_REDELIVERY_MS: Final = 120_000
"""The time within which a broker returns the messages that a predecessor did not acknowledge."""
_SEQUENCES_MAX: Final = 1_000
_ROUNDING_MS: Final = 2


class Receipt(NamedTuple):
    """The identity of a message: a position in a sequence, a digest, or both."""

    sequence: str
    position: int
    came_at_ms: int
    digest: str
    window_ms: int
    """The time for which the digest marks a duplicate."""


def digest_of(identity: bytes) -> str:
    """Return 96 bits of a hash as a string."""
    return base64.b64encode(hashlib.blake2b(identity, digest_size=12).digest()).decode()


class Receipts:
    """A copy of one trigger's committed receipts. Load it again after an unknown outcome."""

    def __init__(self, context: TriggerContext) -> None:
        self.context = context
        self._group = receipts_group(context.environment, context.process)
        self._through = self._rejected = self._first_page = 0
        self._positions: dict[str, Sequence[int]] = {}
        """The last position and the latest arrival time of each sequence."""
        self._latest: dict[str, int] = {}
        self._pages: deque[dict[str, int]] = deque()
        self._expiry_ms: dict[str, int] = {}
        """The digests of `_pages` and `_latest`."""
        self._received = self._first_received_ms = 0

    @property
    def is_empty(self) -> bool:
        """Whether no message is known from a batch."""
        return not (self._positions or self._expiry_ms)

    def may_precede(self, count: int) -> bool:
        """Count new messages, and return whether an earlier run may have received them too."""
        now_ms, received = self.context.now_ms(), self._received
        self._first_received_ms = self._first_received_ms or now_ms
        self._received += count
        return received < _REDELIVERABLE_MAX and now_ms < self._first_received_ms + _REDELIVERY_MS

    async def load(self) -> None:
        """Read the progress record and its pages."""
        progress = await self.context.group(self._group)
        self._through, self._rejected = progress.through, progress.rejected
        if not progress.name:
            return
        stored = orjson.loads(progress.name)
        self._positions, self._latest = stored["positions"], _unpack(stored["digests"])
        self._first_page, end = stored["pages"]
        for number in range(self._first_page, end):
            name = (await self.context.group(f"{self._group}-{number}")).name
            self._pages.append(_unpack(orjson.loads(name or "[]")))
        for page in (*self._pages, self._latest):
            self._expiry_ms |= page

    def position(self, sequence: str) -> int:
        """Return the last committed position of a sequence, or 0."""
        return self._positions.get(sequence, (0, 0))[0]

    async def rewind(self, sequence: str) -> None:
        """Forget the position of a sequence."""
        if self._positions.pop(sequence, None):
            await self.commit((), (), ())

    def has(self, receipt: Receipt, now_ms: int) -> bool:
        """Return whether the message was committed before."""
        if receipt.sequence in self._positions:
            last, last_ms = self._positions[receipt.sequence]
            # A broker that has lost its latest messages gives their positions to newer ones.
            is_newer = 0 < last_ms < receipt.came_at_ms - _ROUNDING_MS
            if receipt.position <= last and not is_newer:
                return True
        return self._expiry_ms.get(receipt.digest, 0) > now_ms

    async def commit(
        self,
        receipts: Sequence[Receipt],
        parts: Sequence[TriggerSubmission],
        dead_letters: Sequence[BadRecord],
    ) -> None:
        """Commit the receipts, one execution for all `parts` and the dead letters, or nothing."""
        now_ms, positions = self.context.now_ms(), dict(self._positions)
        for one in receipts:
            if one.sequence:
                _, last_ms = positions.pop(one.sequence, (0, 0))
                positions[one.sequence] = (
                    one.position,
                    max(last_ms, one.came_at_ms) if one.came_at_ms else 0,
                )
        positions = dict(list(positions.items())[-_SEQUENCES_MAX:])
        added = {one.digest: now_ms + one.window_ms for one in receipts if one.digest}
        await self._close_page()
        stored = {
            "positions": positions,
            "digests": _pack(self._latest | added),
            "pages": (self._first_page, self._first_page + len(self._pages)),
        }
        name = orjson.dumps(stored)
        record = GroupRecord(
            self._group,
            name.decode(),
            self._through + 1,
            closed=False,
            rejected=self._rejected + len(dead_letters),
            bad_records=tuple(dead_letters),
            is_conditional=True,
        )
        key = f"{self._group}/{record.through}-{hashlib.sha256(name).hexdigest()[:24]}"
        await self.context.submit([batching.combine(parts, key)] if parts else (), record)
        self._through, self._rejected, self._positions = record.through, record.rejected, positions
        self._latest |= added
        self._expiry_ms |= added

    async def _close_page(self) -> None:
        if len(self._latest) < _PAGE_DIGESTS_MIN:
            return
        group = f"{self._group}-{self._first_page + len(self._pages)}"
        name = orjson.dumps(_pack(self._latest)).decode()
        await self.context.submit((), GroupRecord(group, name, self._through, closed=True))
        self._pages.append(self._latest)
        self._latest = {}

    async def prune(self, *, has_broker_ids: bool) -> None:
        """Delete the expired pages, and the oldest ones if there are too many digests."""
        kept_max = _REDELIVERABLE_MAX if has_broker_ids else _DIGESTS_MAX
        while self._pages and (
            len(self._expiry_ms) - len(self._pages[0]) >= kept_max
            or max(self._pages[0].values(), default=0) <= self.context.now_ms()
        ):
            await self.context.settle_group(f"{self._group}-{self._first_page}")
            self._first_page += 1
            for digest, expiry_ms in self._pages.popleft().items():
                if self._expiry_ms.get(digest) == expiry_ms:
                    del self._expiry_ms[digest]


def _pack(page: dict[str, int]) -> list[tuple[int, list[str]]]:
    by_expiry: dict[int, list[str]] = {}
    for digest, expiry_ms in page.items():
        by_expiry.setdefault(expiry_ms, []).append(digest)
    return list(by_expiry.items())


def _unpack(packed: list[tuple[int, list[str]]]) -> dict[str, int]:
    return {digest: expiry_ms for expiry_ms, digests in packed for digest in digests}
