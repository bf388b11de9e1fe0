"""Store drafts in the replicated records, compressed and split into chunks that fit a record.

Invariant: a draft and its chunks change in one command, on condition that the draft's record is the
one that was read. An unchanged chunk is not written again.
"""

import asyncio
import base64
import itertools
import zlib
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass
from typing import Any, Final

from molecule.access.policy import Actor
from molecule.cluster.state.cluster_state import ClusterState
from molecule.migrations import process_files
from molecule.model.codec import lossless_json
from molecule.model.errors import Conflict, InvalidInput
from molecule.node.access.records import saved_tests
from molecule.node.access.records.draft_records import DRAFTS, Draft
from molecule.node.access.records.record_store import RecordKind, RecordStore
from molecule.wire.v1 import commands_pb2 as c

PART_BYTES_MAX: Final = 1024 * 1024
"""The size of a draft's files, and of its sample data, as JSON."""
DRAFTS_MAX: Final = 500
STORED_BYTES_MAX: Final = 32 * 1024 * 1024
"""The compressed size of all drafts, which every voter holds in memory."""

_CHUNKS: Final = RecordKind("draft_chunk", str)
_CHUNK_LENGTH: Final = 60_000
_PARTS: Final = ("files", "sample_data", "base_files")


@dataclass(frozen=True, slots=True)
class StoredDraft:
    """A draft as of one moment. `version` is that of its record, and 0 for a new draft."""

    draft: Draft
    version: int
    chunks: Mapping[str, list[str]]

    async def part(self, name: str) -> dict[str, Any]:
        """Return `files`, `sample_data` or `base_files`."""
        content = await unpack(self.chunks[name]) if self.chunks[name] else {}
        if name == "sample_data":
            return content
        return await asyncio.to_thread(process_files.migrate_all, content)


class DraftStore:
    """Reads drafts from this node's replica, and commits changes to them."""

    def __init__(self, records: RecordStore, state: Callable[[], ClusterState]) -> None:
        self._records, self._state = records, state

    def all(self) -> list[Draft]:
        """Return all drafts, most recently saved first."""
        drafts = self._records.all(DRAFTS).values()
        return sorted(drafts, key=lambda draft: draft.saved_at_ms, reverse=True)

    def get(self, id_: str) -> StoredDraft | None:
        """Return a draft, or None if it does not exist."""
        draft = self._records.get(DRAFTS, id_)
        if draft is None:
            return None
        chunks = {part: list(self._chunks(id_, part)) for part in _PARTS}
        return StoredDraft(draft, self._records.version(DRAFTS, id_), chunks)

    def deployed_tests(self, draft: Draft) -> dict[str, str]:
        """Return the test files that are saved with the draft's deployed process."""
        return saved_tests.read(self._state(), draft.environment, draft.process).files

    async def write(
        self,
        actor: Actor,
        draft: Draft,
        chunks: Mapping[str, list[str]],
        before: StoredDraft | None,
        *,
        within_s: float,
    ) -> None:
        """Store a draft in place of `before`. Raises `Conflict` if that is outdated."""
        old = _by_name(draft.id, before.chunks if before else {})
        new = _by_name(draft.id, chunks)
        growth = sum(map(len, new.values())) - sum(map(len, old.values()))
        self._require_room(growth, is_new=before is None)
        await self._records.commit(actor, changes_to(draft, chunks, before), within_s=within_s)

    async def delete(self, actor: Actor, stored: StoredDraft, *, within_s: float) -> None:
        """Delete a draft. Raises `Conflict` if it has changed since it was read."""
        changes: list[c.AccessChange] = [DRAFTS.delete(stored.draft.id, expected=stored.version)]
        changes += map(_CHUNKS.delete, _by_name(stored.draft.id, stored.chunks))
        await self._records.commit(actor, changes, within_s=within_s)

    def _chunks(self, id_: str, part: str) -> Iterator[str]:
        for number in itertools.count():
            chunk = self._records.get(_CHUNKS, f"{id_}/{part}/{number}")
            if chunk is None:
                return
            yield chunk

    def _require_room(self, growth: int, *, is_new: bool) -> None:
        advice = "delete the drafts that are no longer needed"
        if is_new and len(self._records.all(DRAFTS)) >= DRAFTS_MAX:
            raise Conflict(f"the cluster holds the maximum of {DRAFTS_MAX} drafts: {advice}")
        records = self._state().access.kinds.get(_CHUNKS.name, {}).values()
        if growth > 0 and growth + sum(len(each.value) for each in records) > STORED_BYTES_MAX:
            raise Conflict(f"all drafts together may hold {STORED_BYTES_MAX} bytes: {advice}")


def changes_to(
    draft: Draft, chunks: Mapping[str, list[str]], before: StoredDraft | None
) -> list[c.AccessChange]:
    """Return the changes that store a draft, on condition that `before` is still current."""
    old, new = _by_name(draft.id, before.chunks if before else {}), _by_name(draft.id, chunks)
    changes = [DRAFTS.put(draft.id, draft, expected=before.version if before else 0)]
    changes += (_CHUNKS.put(name, text) for name, text in new.items() if old.get(name) != text)
    changes += (_CHUNKS.delete(name) for name in old if name not in new)
    return changes


async def pack(part: str, content: Mapping[str, Any]) -> list[str]:
    """Return the chunks of a part of a draft. Raises `InvalidInput` if it is too large."""
    encoded = lossless_json.dumps(content)
    if len(encoded) > PART_BYTES_MAX:
        raise InvalidInput(
            f"{part}: {len(encoded)} bytes exceed a draft's limit of {PART_BYTES_MAX}; use smaller "
            "samples, and deploy large tables from files",
            field=part,
        )
    text = base64.b64encode(await asyncio.to_thread(zlib.compress, encoded)).decode()
    return [text[start : start + _CHUNK_LENGTH] for start in range(0, len(text), _CHUNK_LENGTH)]


async def unpack(chunks: list[str]) -> dict[str, Any]:
    """Return the content that `pack` was given."""
    return await asyncio.to_thread(_unpack, chunks)


def _unpack(chunks: list[str]) -> dict[str, Any]:
    content: dict[str, Any] = lossless_json.loads_stored(
        zlib.decompress(base64.b64decode("".join(chunks)))
    )
    return content


def _by_name(id_: str, chunks: Mapping[str, list[str]]) -> dict[str, str]:
    return {
        f"{id_}/{part}/{number}": text
        for part, texts in chunks.items()
        for number, text in enumerate(texts)
    }
