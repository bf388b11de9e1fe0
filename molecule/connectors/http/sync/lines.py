"""Read and write one list of a record's children, which has its own requests."""

import re
from collections.abc import Sequence
from dataclasses import replace
from typing import Any, Final, Self

from molecule.component.config import Config
from molecule.component.spec import Field
from molecule.component.sync.sides import (
    LineWrite,
    Stale,
    StoredChildren,
    SyncPage,
    SyncRecord,
    SyncSide,
    SyncWrite,
    WriteResult,
)
from molecule.component.sync.stored_children import LINE_ORDER
from molecule.connectors.http.sync.description import Description, with_selected
from molecule.connectors.http.sync.endpoint import Endpoint, Response, is_outage
from molecule.connectors.http.sync.listing import ListEndpoint, Listing
from molecule.connectors.http.sync.locked_records import write_endpoint
from molecule.connectors.http.sync.records import is_id, record_of, value_at
from molecule.connectors.http.sync.settings import SETTINGS, address_of, with_params
from molecule.model.effect import ErrorClass
from molecule.model.errors import InvalidConfig, StepError
from molecule.model.sync.links import RecordId, WriteKind

_OF_RECORDS: Final = ("changes", "find", "changed", "overlap", "settle", "untracked", "read_lag")
CHILD_SETTINGS: Final = {
    **{name: one for name, one in SETTINGS.items() if name not in _OF_RECORDS},
    "list": replace(SETTINGS["list"], doc="Path or request that lists the lines of `${parent}`."),
    "parent": Field.text(
        "Field of a line that holds its parent's ID. Defaults to the query parameter of `list` "
        "whose value is `${parent}`.",
        required=False,
    ),
    "create_in": Field.text(
        "Field of the parent's create request that takes its first lines.", required=False
    ),
    "cascade": Field.boolean(
        "Whether deleting a record deletes its lines. This is assumed for lines without `parent`."
    ),
}
_USES_PARENT: Final = re.compile(r"\$\{[^}]*(?<![$\w.])parent\b")
_PARAMETER: Final = re.compile(r"&([^&=$]+)=\$\{parent\}(?:&|$)")


class LineSide(SyncSide):
    """The lines of one parent, as a side of their own. `of` selects the parent."""

    def __init__(self, child: StoredChildren, parent_kinds: frozenset[WriteKind]) -> None:
        read = {*(child.fields.read or ()), child.config.optional_text("parent") or ""} - {""}
        config, self.name = with_selected(child.config, read), child.name
        super().__init__(config, child.fields)
        self.description = Description.of(config)
        self._list = ListEndpoint(config, "list")
        self._get = Endpoint(config, "get") if config.has("item") or config.has("get") else None
        kinds = child.fields.kinds | (parent_kinds & {WriteKind.DELETE})
        # Without `item`, lines can only be added, as the comments of many applications.
        self._writes = {
            kind: write_endpoint(config, kind.value, self._get or self._list)
            for kind in filter(kinds.__contains__, LINE_ORDER)
            if kind is WriteKind.CREATE or config.has("item") or config.has(kind.value)
        }
        self.identity = with_params(config, address_of(self._list.config))
        self._parent_field = self._checked_parent_field(config)
        self._parent: RecordId = ""
        self.create_in = config.optional_text("create_in")
        self.outlives_parent = bool(self._parent_field) and not config.boolean("cascade")

    def _checked_parent_field(self, config: Config) -> str:
        address = address_of(self._list.config)
        if not _USES_PARENT.search(address):
            raise InvalidConfig("list: names no parent; use ${parent} in the path, query or body")
        name, parameter = config.optional_text("parent"), _PARAMETER.search(address)
        if name is None:
            name = parameter[1] if parameter else ""
        create = self._writes.get(WriteKind.CREATE)
        if create and not name and not _USES_PARENT.search(address_of(create.config)):
            raise InvalidConfig(
                "create: names no parent; use ${parent} in its path or body, or set `parent` to "
                "the field of a line that holds the parent's ID"
            )
        if name in self.fields.written:
            raise InvalidConfig(f"parent: the sync fills `{name}`, so do not map it")
        return name

    def of(self, side: SyncSide, parent: RecordId) -> Self:
        """Return a copy for the lines of one record of a side that can send requests."""
        lines = self.for_run(side.send, side.names)
        lines._select(parent)  # noqa: SLF001
        return lines

    def _select(self, parent: RecordId) -> None:
        inputs = {"parent": parent}
        self._parent, self._list = parent, self._list.with_inputs(inputs)
        self._get = self._get and self._get.with_inputs(inputs)
        self.description = self.description and self.description.with_inputs(inputs)
        self._writes = {kind: one.with_inputs(inputs) for kind, one in self._writes.items()}

    async def list_page(self, cursor: Any, position: Any) -> SyncPage:
        """Return all lines at once. Raises `StepError` unless the list is complete."""
        del cursor, position
        listing, lines = Listing(self, self._list, {}), list[SyncRecord]()
        while True:
            page, response = await listing.read()
            lines += (one for one in page if self._is_own(one, response))
            if listing.is_done:
                break
        return SyncPage(await self._typed(lines))

    async def _typed(self, lines: list[SyncRecord]) -> list[SyncRecord]:
        return await self.description.converted(self, lines) if self.description else lines

    def _is_own(self, line: SyncRecord, response: Response) -> bool:
        """Check a line's parent, because a server that ignores the filter lists all lines."""
        if not (name := self._parent_field):
            return True
        owner = value_at(line.values, name)
        if is_id(owner) or (owner is None and name in line.values):
            return str(owner) == str(self._parent)
        raise response.unexpected(
            f"a line has no parent's ID in `{name}`; set `parent` to its field"
        )

    async def get(self, ids: Sequence[RecordId]) -> Sequence[SyncRecord | None]:
        """Read lines one by one, or else take them from the list."""
        if (endpoint := self._get) is None:
            listed = {one.id: one for one in (await self.list_page(None, None)).records}
            return list(map(listed.get, ids))
        lines = [(await endpoint.read(self, [one]))[0].get(str(one)) for one in ids]
        return [one and (await self._typed([one]))[0] for one in lines]

    async def write(self, writes: Sequence[SyncWrite]) -> Sequence[WriteResult]:
        """Send writes of one kind in order, and stop after an outage."""
        if (endpoint := self._writes.get(kind := writes[0].kind)) is None:
            message = f"a line cannot be {kind.value}d, because neither `item` nor `{kind}` is set"
            return [StepError(message, error_class=ErrorClass.PERMANENT)] * len(writes)
        results: list[WriteResult] = []
        while batch := writes[len(results) :][: endpoint.batch or 1]:
            try:
                whole = await self._whole(batch) if endpoint.replaces else batch
            except StepError as error:
                if error.error_class is ErrorClass.TRANSIENT_UNKNOWN:
                    error.error_class = ErrorClass.TRANSIENT_DEFINITE  # It was only a read.
                results += [error] * len(batch)
            else:
                results += await endpoint.write(self, whole) if whole else [Stale()] * len(batch)
            if isinstance(last := results[-1], StepError) and is_outage(last):
                break
        return results

    async def _whole(self, writes: Sequence[SyncWrite]) -> Sequence[SyncWrite]:
        """Read the lines that writes replace, because a list may show only some of their fields.

        Returns no writes if a line has changed since it was listed.
        """
        if self._get is None:
            return writes
        listed = [one.current for one in writes if one.current]
        lines = await self.get([one.id for one in listed])
        for before, now in zip(listed, lines, strict=True):
            names = self.fields.read if self.fields.read is not None else before.values
            if now is None or any(now.values.get(k) != before.values.get(k) for k in names):
                return []
        return [one._replace(current=now) for one, now in zip(writes, lines, strict=True)]

    def request(self, line: LineWrite) -> SyncWrite:
        """Return the write of a line as that of a record of this side."""
        if line.current is not None:
            return SyncWrite(line.kind, line.values, record_of(line.current, self._list.id_field))
        parent = {self._parent_field: self._parent} if self._parent_field else {}
        return SyncWrite(line.kind, {**line.values, **parent})
