"""Read the payloads and the effects of the executions in a replaced primary's data."""

import hashlib
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, Final

import orjson

from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.entry_changes import TimelineRow
from molecule.model.codec import payload
from molecule.model.errors import NotFound
from molecule.model.naming import part_ids
from molecule.model.naming.ids import Digest
from molecule.repair.past_effects import PastEffects, summarise
from molecule.storage.documents.store import DocumentStore
from molecule.storage.state_store import StateStore
from molecule.wire.v1 import commands_pb2 as c

View = Mapping[str, Any]

_PAGE: Final = 100
_KEYS_MAX: Final = 1_000
"""A step with more `once` requests counts as one request with an unknown outcome."""


@dataclass(frozen=True)
class OldPrimary:
    """A replica's stores, and the rows of the journal entries that they do not include."""

    state: ClusterState
    rows: StateStore
    documents: DocumentStore
    unflushed_payloads: Mapping[tuple[str, str], c.Payload | None] = field(default_factory=dict)
    unflushed_events: Mapping[str, Sequence[TimelineRow]] = field(default_factory=dict)

    async def content(self, execution: str, slot: str) -> bytes:
        """Return an execution's input or result, which is empty if it was purged."""
        if (execution, slot) in self.unflushed_payloads:
            recent = self.unflushed_payloads[execution, slot] or c.Payload()
            inline, digest = recent.inline, recent.stored.digest
        else:
            row = await self.rows.payload(execution, slot)
            inline, digest = (row.inline or b"", row.digest or "") if row else (b"", "")
        content = await self.document(digest) if digest in self.state.documents else inline
        parts = payload.stored_parts(content)
        return content if all(part.digest in self.state.documents for part in parts) else b""

    async def document(self, digest: str) -> bytes:
        """Return a stored document. Raises `NotFound`."""
        content = await self.documents.get(Digest(digest))
        if content is None:
            raise NotFound("this node lacks a part of the input: import from another old replica")
        return content

    async def effects(self, origin: View, repairs: Sequence[View]) -> PastEffects:
        """Return what an execution and its repairs have performed, without quoting any data."""
        past = await self._effects_of(origin)
        for view in repairs:
            later = await self._effects_of(view)
            # A repair may have had edited documents, so its keys need not fit the original input.
            later.once = {step: {"": False} for step in later.once}
            past.merge(later)
        for step, keys in past.once.items():
            prefix = f"{origin['id']}/{step}/"
            past.once[step] = {
                key if key.startswith(prefix) else hashlib.sha256(key.encode()).hexdigest(): is_done
                for key, is_done in (keys if len(keys) <= _KEYS_MAX else {"": False}).items()
            }
        return past

    async def _effects_of(self, view: View) -> PastEffects:
        parts = (part_ids.make_part_id(view["id"], n + 1) for n in range(view["parts_begun"]))
        timelines = [await self._timeline(name) for name in (view["id"], *parts)]
        past = summarise(event for timeline in timelines for event in timeline)
        past.is_complete &= all(each and each[0]["kind"] == "accepted" for each in timelines)
        return past

    async def _timeline(self, execution: str) -> list[View]:
        rows = list(page := await self.rows.timeline(execution, limit=_PAGE))
        while len(page) == _PAGE:
            page = await self.rows.timeline(execution, after=page[-1][1:3], limit=_PAGE)
            rows += page
        events = [(row.event, orjson.loads(row.body)["facts"]) for row in rows]
        events += ((row.kind, row.facts) for row in self.unflushed_events.get(execution, ()))
        return [{"kind": kind, "facts": facts} for kind, facts in events]
