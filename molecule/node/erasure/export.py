"""Read the data that a search found, one page at a time."""

import asyncio
from typing import Any, Final

from molecule.cluster.rules.executions import dead_letter_resolution
from molecule.model.codec import lossless_json, payload
from molecule.model.errors import NotFound
from molecule.model.naming import part_ids
from molecule.model.naming.ids import LetterId
from molecule.model.operations.executions import GET_EXECUTION, GET_TIMELINE
from molecule.model.responses.erasure import ExportedRecord, ExportPage
from molecule.node.erasure.content.removal import is_documents
from molecule.node.erasure.findings import NOT_OWNED, Finding, Kind, groups
from molecule.node.erasure.search import Search
from molecule.node.erasure.sources import Sources
from molecule.node.erasure.subject import Subject
from molecule.node.operation_handlers import Read

_READ_ON_DEMAND: Final = (Kind.EXECUTION, Kind.DEAD_LETTER)
_SLOTS: Final = ("input", "result", "signal/", "sample/")
_PART_SLOTS: Final = ("sample/",)
"""Checkpoints, and the input and result of a part, are left out because they can hold secrets."""
FIRST_PAGE: Final = "/"
"""A cursor that is not empty, and sorts before every record."""
_PAGE_BYTES: Final = 4 * 1024 * 1024


class Exporter:
    """Reads the content of findings."""

    def __init__(self, sources: Sources, read: Read) -> None:
        self._sources, self._read = sources, read
        self._dead_letters = sources.dead_letters()

    async def page(self, search: Search, findings: list[Finding], cursor: str) -> ExportPage:
        """Return the person's own records that follow `cursor`."""
        own, omitted = {}, []
        environment = search.subject.environment
        for each in findings:
            if (each.content or each.kind in _READ_ON_DEMAND) and each.obstacle not in NOT_OWNED:
                own[f"{each.kind}/{each.id}"] = each
            elif each.obstacle and each.kind is not Kind.TRACKED_KEY:
                omitted.append(each)
        not_searched, size_bytes = search.coverage.not_searched(), 0
        page = ExportPage(items=[], omitted=groups(omitted), not_searched=not_searched, next=None)
        for position in sorted(position for position in own if position > cursor):
            finding = own[position]
            data = await self._data(finding, search)
            size_bytes += len(await asyncio.to_thread(lossless_json.dumps, data))
            if page["items"] and size_bytes > _PAGE_BYTES:
                page["next"] = cursor
                break
            cursor, kind = position, finding.kind.value
            page["items"].append(
                ExportedRecord(
                    environment=environment, kind=kind, location=finding.location, data=data
                )
            )
        return page

    async def _data(self, finding: Finding, search: Search) -> dict[str, Any]:
        if finding.kind is Kind.EXECUTION:
            return await self._execution(finding.id)
        if finding.kind is Kind.DEAD_LETTER:
            data = await self._dead_letter(finding.id)
            if finding.execution not in search.known:
                for documents in (data.get("document"), data.get("edited")):
                    _drop_shared_properties(documents, search.subject)
            return data
        if "records" in finding.content:
            encoded = await asyncio.to_thread(payload.encode_value, finding.content, in_order=True)
            return dict(await asyncio.to_thread(lossless_json.loads_stored, encoded))
        return {**finding.content, "value": _parsed(finding.content["value"])}

    async def _execution(self, name: str) -> dict[str, Any]:
        data: dict[str, Any] = {"id": name, "timeline": [], "documents": {}}
        for slot in sorted(await self._sources.store.erasure.slots(name)):
            if slot.startswith(_PART_SLOTS if part_ids.parent_of(name) else _SLOTS):
                data["documents"][slot] = await self._payload(name, slot)
        try:
            data |= await self._read(GET_EXECUTION, name, {})
            cursor = ""
            while cursor is not None:
                events = await self._read(GET_TIMELINE, name, {"cursor": cursor})
                data["timeline"] += events["items"]
                cursor = events["next"]
        except NotFound:
            data["purged"] = True
        return data

    async def _dead_letter(self, name: str) -> dict[str, Any]:
        row = await self._dead_letters.one(*map(int, name.split(".")))
        if row is None:
            return {"id": name, "purged": True}
        owner = dead_letter_resolution.payload_owner(LetterId(name))
        return {
            "id": name,
            "execution": row.execution,
            "at_ms": row.at_ms,
            "error": row.error,
            "document": await asyncio.to_thread(_parsed, await self._sources.letter_content(row)),
            "edited": await self._payload(owner, dead_letter_resolution.EDIT),
        }

    async def _payload(self, owner: str, slot: str) -> Any:
        payloads, row = self._sources.payloads, await self._sources.store.payload(owner, slot)
        if row is None:
            return None
        content = await payloads.read_row(row)
        if slot in ("input", "result"):
            content = await payloads.expand(content)
        return await asyncio.to_thread(_parsed, content.decode(errors="replace"))


def _drop_shared_properties(documents: Any, subject: Subject) -> None:
    """Remove `$parent` and the execution's variables, unless they are the person's own."""
    for document in documents if isinstance(documents, list) else ():
        document["properties"] = {
            name: value
            for name, value in document["properties"].items()
            if not name.startswith("$") or subject.owns(value)
        }


def _parsed(content: str) -> Any:
    encoded = content.encode()
    try:
        return lossless_json.loads_stored(
            payload.without_types(encoded) if is_documents(encoded) else encoded
        )
    except ValueError:
        return content
