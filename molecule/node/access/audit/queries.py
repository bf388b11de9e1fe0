"""List, verify and export this node's copy of the audit log."""

import asyncio
import contextlib
from collections.abc import Callable, Mapping
from dataclasses import asdict, dataclass
from fnmatch import fnmatchcase
from typing import Any, Final

from molecule.access import policy
from molecule.access.grants import Resource
from molecule.access.policy import Actor
from molecule.cluster.state.cluster_state import ClusterState
from molecule.model.encoding import audit_chain
from molecule.model.encoding.audit_chain import AuditChain, BrokenChain, ChainVerifier, Link
from molecule.model.errors import Conflict, Forbidden, InvalidInput, MoleculeError, Unavailable
from molecule.model.operations.access import audit
from molecule.node.access.audit.key_digests import KeyDigests, digests_in
from molecule.node.access.audit.writer import AuditWriter
from molecule.node.access.request_guard import current_caller
from molecule.node.operation_handlers import View, handles_read
from molecule.node.replication.read_barrier import ReadBarrier
from molecule.storage.state_store import StateStore

_CHUNK: Final = 200
"""The records that are decoded at a time, between turns of the event loop."""
_SCANNED_PER_REQUEST_MAX: Final = 10_000
_CATCH_UP_S: Final = 1.0
_DEFAULT_LIMIT: Final = 50


@dataclass(frozen=True, slots=True, kw_only=True)
class AuditQueries:
    """The read handlers of the audit log. Each request does a bounded amount of work."""

    node: str
    state: Callable[[], ClusterState]
    store: StateStore
    writer: AuditWriter
    digests: KeyDigests
    barrier: ReadBarrier
    on_broken: Callable[[], None]

    @handles_read(audit.LIST_AUDIT)
    async def page(self, _name: str, query: Mapping[str, str]) -> View:
        """Return matching records, newest first. A short page may still have a next page."""
        if query.get("outcome", "started") not in audit.OUTCOMES:
            raise InvalidInput(
                f"outcome must be one of {', '.join(audit.OUTCOMES)}", field="outcome"
            )
        chain, actor = await self._chain(query), current_caller()
        if "key" in query:
            query = {**query, "key": self.digests.digest(query["key"])}
        limit = int(query.get("limit", _DEFAULT_LIMIT))
        last = min(chain.last, _sequence(query, "cursor", chain.last))
        end = max(chain.expired, last - _SCANNED_PER_REQUEST_MAX)
        items: list[dict[str, Any]] = []
        while last > end and len(items) < limit:
            first = max(end + 1, last - _CHUNK + 1)
            records = await self.store.audit_records(first, last)
            last = first - 1
            for sequence in reversed(records):
                record = audit_chain.decode(records[sequence])
                if _matches(record, query) and _may_list(actor, record):
                    items.append(record)
                    if len(items) == limit:
                        last = sequence - 1
                        break
        return {"items": items, "next": str(last) if last > chain.expired else None}

    @handles_read(audit.VERIFY_AUDIT)
    async def verify(self, _name: str, query: Mapping[str, str]) -> View:
        """Verify the next part of the chain. The log is intact if no part has a `problem`."""
        chain = await self._chain(query)
        head, anchor = (
            Link.parse(query[name], field=name) if name in query else None
            for name in ("cursor", "anchor")
        )
        if head is not None and head.sequence < chain.expired:
            head = None
        view = {"node": self.node, "first": chain.expired + 1, "last": chain.last, "next": None}
        try:
            verifier = ChainVerifier(chain, head, anchor)
            start = verifier.head.sequence
            end = min(chain.last, start + _SCANNED_PER_REQUEST_MAX)
            for first in range(start + 1, end + 1, _CHUNK):
                for encoded in await self._read(chain, first, min(end, first + _CHUNK - 1)):
                    verifier.add(audit_chain.decode(encoded))
            if end == chain.last or verifier.head.sequence < end:
                verifier.finish()
        except BrokenChain as broken:
            self.on_broken()
            return {**view, "problem": str(broken), "sequence": broken.sequence}
        return {
            **view,
            "anchor": str(verifier.head),
            "next": str(verifier.head) if end < chain.last else None,
        }

    @handles_read(audit.EXPORT_AUDIT)
    async def export(self, _name: str, query: Mapping[str, str]) -> View:
        """Return the ends of the chain and the next records, oldest first."""
        chain = await self._chain(query)
        after = _sequence(query, "cursor", chain.expired)
        if after < chain.expired:
            raise Conflict(f"record {after + 1} expired during the export: start the export again")
        last = min(chain.last, after + int(query.get("limit", _CHUNK)))
        return {
            "chain": asdict(chain),
            "items": [audit_chain.decode(row) for row in await self._read(chain, after + 1, last)],
            "next": str(last) if last < chain.last else None,
        }

    @handles_read(audit.REPORT_CSRF_REFUSAL)
    async def deny_csrf(self, _name: str, _query: Mapping[str, str]) -> View:
        """Raise `Forbidden`, which the request guard records like any other denial."""
        raise Forbidden("the CSRF token is missing or wrong")

    async def _chain(self, query: Mapping[str, str]) -> AuditChain:
        """Return the ends of the chain, as current as a majority can confirm within a second."""
        with contextlib.suppress(MoleculeError, TimeoutError):
            async with asyncio.timeout(_CATCH_UP_S):
                if "cursor" not in query:
                    await self.writer.flush(with_counts=True)
                    await self.barrier.catch_up()
        return self.state().audit

    async def _read(self, chain: AuditChain, first: int, last: int) -> list[bytes]:
        records = await self.store.audit_records(first, last)
        if self.state().audit.expired > max(chain.expired, first - 1):
            raise Unavailable("audit records expired while they were being read: try again")
        return list(records.values())


def _sequence(query: Mapping[str, str], name: str, default: int) -> int:
    text = query.get(name, str(default))
    if not text.isdecimal() or len(text) > 18:
        raise InvalidInput(f"{name} must be the `next` value of the previous page", field=name)
    return int(text)


def _may_list(actor: Actor, record: Mapping[str, Any]) -> bool:
    return policy.allows(actor, audit.LIST_AUDIT.permission, Resource(record["environment"]))


def _deployed_processes(record: Mapping[str, Any]) -> list[str]:
    """Return the processes of a deployment or an approval, whose target is not a process."""
    return [each.partition("@")[0] for each in record["details"].get("processes", "").split()]


def _matches(record: Mapping[str, Any], query: Mapping[str, str]) -> bool:
    try:
        actors = (record["actor"], record["details"].get("owner", ""))
        values = {
            "actor": (*actors, *(actor.partition(":")[2] for actor in actors)),
            "action": (record["action"], record["operation"]),
            "environment": (record["environment"],),
            "target": (record["target"], *_deployed_processes(record)),
            "outcome": (record["outcome"],),
            "key": tuple(digests_in(record)) if "key" in query else (),
        }
        return all(
            any(fnmatchcase(value, query[name]) for value in values[name])
            for name in values
            if name in query
        ) and bool(int(query.get("since", 0)) <= record["at_ms"] < int(query.get("until", 2**63)))
    except KeyError, TypeError, AttributeError:
        return False  # The record is damaged, which verification reports.
