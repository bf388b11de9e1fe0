"""An OData entity set as a side of a sync."""

import asyncio
import re
from collections.abc import Awaitable, Callable, Collection, Mapping, Sequence
from datetime import UTC, datetime
from functools import partial
from http import HTTPStatus
from typing import Any, ClassVar, Final, Self

from molecule.component.config import Config
from molecule.component.contract import CallContext
from molecule.component.spec import Field
from molecule.component.sync.field_rules import FieldTraits
from molecule.component.sync.sides import (
    SendRequest,
    SideFields,
    Stale,
    SyncPage,
    SyncRecord,
    SyncSide,
    SyncWrite,
    WriteResult,
    Written,
)
from molecule.connector_base.http.json_api import server_time_ms
from molecule.connector_base.http.messages import sanitize_path
from molecule.connector_base.http.paginate import relative_path
from molecule.connector_base.http.untracked_fields import is_any_read
from molecule.connector_base.support.target_errors import refused
from molecule.connectors.odata import csdl, urls
from molecule.connectors.odata.changes import has_expired, read_change
from molecule.connectors.odata.client import OData
from molecule.connectors.odata.responses import (
    is_stale,
    not_odata,
    read_page,
    without_advice,
    write_result,
)
from molecule.connectors.odata.sync_keys import EntityKeys
from molecule.connectors.odata.sync_lists import (
    EntityPage,
    KeyedList,
    ServerPagedList,
    count_entities,
)
from molecule.connectors.odata.sync_requests import EntityRequest, Outcome, send_each
from molecule.connectors.odata.values import ETAG, format_instant
from molecule.connectors.odata.writes import UPDATE_METHODS
from molecule.expression.expression import data_error
from molecule.expression.names import Names
from molecule.model.errors import InvalidConfig, StepError
from molecule.model.sync.links import RecordId, Values, WriteKind

_COMPARISONS_MAX: Final = 15
"""ASP.NET services accept a filter of 100 nodes by default."""
_SERVICE: Final = re.compile(r"\w[\w.;=-]*(?:/\w[\w.;=-]*)*", re.ASCII)


class ODataSide(SyncSide):
    """The cursor is a delta link, or with `changed` a time by the service's clock."""

    settings: ClassVar[Mapping[str, Field]] = {
        "entity_set": urls.ENTITY_SET,
        "service": Field.text(
            "Path of the entity set's service below `base_url`, if the connection has several.",
            required=False,
        ),
        "key": Field.texts("The properties that form the entity's key."),
        "types": urls.TYPES,
        "delta": Field.boolean("List changes and deletions through the service's delta links."),
        "changed": Field.text(
            "Property that holds the time of the last change, for a service without delta links.",
            required=False,
        ),
        "untracked": Field.texts(
            "Properties that change without `changed`. A sync that reads one lists all entities.",
            required=False,
        ).added_in("0.9.0"),
        "overlap": Field.duration(
            "With `changed`: how far back each poll looks for changes that committed late.",
            default="5m",
        ),
        "settle": Field.duration("How late a write without a response can appear.", default="30s"),
        "batch": Field.boolean("Read and write several entities with `$batch`.", default=True),
        "page_size": Field.integer(
            "Page size to ask the service for.", default=500, minimum=1, maximum=5_000
        ),
        "paging": Field.choice(
            "Whether a list is paged by `key`, or by the service's own `next_link`.",
            ("key", "next_link"),
            default="key",
        ),
    }
    batch_size = 50

    def __init__(self, config: Config, fields: SideFields) -> None:
        super().__init__(config, fields)
        self._entity_set, key = urls.read_name(config, "entity_set"), config.texts("key")
        self._changed = urls.read_name(config, "changed")
        if not key or not all(map(str.isidentifier, key)):
            raise InvalidConfig("key: must list the names of the key properties")
        if self._changed and config.boolean("delta"):
            raise InvalidConfig("changed: cannot be combined with `delta`; remove one of them")
        self._types = urls.read_types(config)
        if self._changed:
            self._types.setdefault(self._changed, "DateTimeOffset")
        # All runs share this. The metadata's types stay out of `_types`, which spell stored IDs.
        self._written_types = dict(self._types)
        self._keys = EntityKeys(self._entity_set, key, self._types)
        self._path = sanitize_path(f"/{self._entity_set}")
        self._selected = {*key, *(fields.read or ()), *filter(None, [self._changed])}
        self._options = {} if fields.read is None else {"$select": ",".join(sorted(self._selected))}
        self._service = read_service(config)
        self.identity = f"{self._service}/{self._entity_set}({','.join(key)})".removeprefix("/")
        self.change_field = self._changed or ""
        self.settle_ms = config.duration_ms("settle")
        self.can_find = bool(fields.matched) and all(map(str.isidentifier, fields.matched))
        # Version 2 sends decimals as strings, which a mapping would compare as texts.
        decimals = (name for name, kind in self._types.items() if kind == "Decimal")
        self.field_traits = {
            **dict.fromkeys(decimals, FieldTraits(is_decimal=True)),
            **dict.fromkeys(key, FieldTraits(is_key=True)),
        }
        self.has_unique_match = set(key) <= set(fields.matched)
        self._is_short = False
        self._lists_changes = not is_any_read(config.anything("untracked") or (), fields)

    def for_run(self, send: SendRequest, names: Names) -> Self:
        """Return a copy whose requests go to the side's service."""

        async def send_to_service(
            perform: Callable[[OData, CallContext], Awaitable[Any]], *, is_write: bool = False
        ) -> Any:
            return await send(
                lambda client, call: perform(client.service(self._service), call), is_write=is_write
            )

        return super().for_run(send_to_service if self._service else send, names)

    async def field_names(self) -> Collection[str] | None:
        """Return the entity type's properties, if `$metadata` can be read and lists them all."""

        async def perform(client: OData, call: CallContext) -> bytes | None:
            response = await client.request(
                "GET", "/$metadata", call, headers={"Accept": "application/xml"}
            )
            return response.content if response.is_success else None

        content = await self.send(perform) or b""
        names, quoted = await asyncio.to_thread(csdl.entity_properties, content, self._entity_set)
        self._written_types.update(quoted | self._types)
        annotated = (one for one in self.fields.written if one.partition("@")[0] in names)
        return {*names, *(one.partition(".")[0] for one in annotated)} or None

    async def list_page(self, cursor: Any, position: Any) -> SyncPage:
        """List in order of key, because `$skip` would miss entities while others are deleted."""
        cursor = cursor if self._lists_changes else None
        if self.config.boolean("delta") and self._lists_changes:
            return await self._delta_page(cursor if isinstance(cursor, str) else "", position)
        if position is None and self.config.text("paging") == "next_link":
            prefer = {"Prefer": f"odata.maxpagesize={self.config.integer('page_size')}"}
            position = ServerPagedList(
                partial(self._read, headers=prefer), partial(self._list_path, cursor)
            )
        elif position is None:
            position = KeyedList(
                self._read,
                partial(self._list_path, cursor),
                self._entity_set,
                self._keys.names,
                self.config.integer("page_size"),
            )
            position.is_short = self._is_short or cursor is not None
        records = await position.read()
        self._is_short |= position.is_short and cursor is None
        if not position.is_done:
            return SyncPage(records, position)
        has_cursor = self._changed and self._lists_changes
        return SyncPage(records, None, position.start_ms if has_cursor else None)

    async def count(self) -> int | None:
        """Return the number of entities, if the service supports the option."""
        return await count_entities(self._read, partial(self._list_path, None))

    async def get(self, ids: Sequence[RecordId]) -> Sequence[SyncRecord | StepError | None]:
        """Read each entity at its own address, where a 403 differs from a 404."""
        builders = [partial(self._read_request, one) for one in ids]
        outcomes = await send_each(
            self.send, builders, self._types, in_batch=self.config.boolean("batch"), is_write=False
        )
        return [self._read_result(*pair) for pair in zip(ids, outcomes, strict=True)]

    async def find(self, matches: Sequence[Values]) -> Sequence[SyncRecord]:
        """Filter by the match values."""
        records: list[SyncRecord] = []
        size = max(1, _COMPARISONS_MAX // len(self.fields.matched))
        for start in range(0, len(matches), size):
            page = await self._read(partial(self._find_path, matches[start : start + size]))
            records += page.records
            while page.next_link:
                page = await self._read(page.next_link)
                records += page.records
        return records

    async def write(self, writes: Sequence[SyncWrite]) -> Sequence[WriteResult]:
        """Write each entity if it still has the ETag that was read."""
        builders = [partial(self._write_request, one) for one in writes]
        outcomes = await send_each(
            self.send,
            builders,
            self._written_types,
            in_batch=self.config.boolean("batch"),
            is_write=True,
        )
        return [self._write_result(*pair) for pair in zip(writes, outcomes, strict=True)]

    async def _delta_page(self, cursor: str, position: str | None) -> SyncPage:
        first = urls.with_options(self._path, self._options)
        prefer = {
            "Prefer": f"odata.track-changes,odata.maxpagesize={self.config.integer('page_size')}"
        }
        try:
            page = await self._read(position or cursor or first, prefer)
        except StepError as error:
            if position or not cursor or not has_expired(error):
                raise
            page = await self._read(first, prefer)
        if not page.next_link and not page.delta_link:
            raise refused(
                f"{self._entity_set} returned no delta link; enable change tracking in the "
                "service, or replace `delta` with `changed`",
                "no_delta_link",
            )
        return SyncPage(page.records, page.next_link or None, page.delta_link, page.removed)

    async def _read(
        self, path: str | Callable[[int], str], headers: Mapping[str, str] | None = None
    ) -> EntityPage:
        async def perform(client: OData, call: CallContext) -> EntityPage:
            url = path if isinstance(path, str) else path(client.version)
            body, response_headers = await client.read(url, call, headers)
            page = read_page(body, client.version)
            records, removed = [], []
            for entry in page.entities:
                change = read_change(entry, client.version, self._types, "")
                record_id = self._keys.id_of(change.entity)
                # The `id` of a deleted entity is its address, or in Dataverse its bare key.
                if change.is_deleted:
                    candidates = (self._keys.id_at(change.id), record_id, change.id)
                    removed.append(next(one for one in candidates if one is not None))
                    continue
                if record_id is None and (record_id := self._keys.id_at(change.id)) is None:
                    raise data_error(f"key: an entity of {self._entity_set} has no value in it")
                records.append(SyncRecord(record_id, change.entity))
            next_link, delta_link = (
                link and relative_path(client.base_url, url, link)
                for link in (page.next_link, page.delta_link)
            )
            if next_link == url:
                raise refused(f"a page of {self._entity_set} links to itself", "no_progress")
            time_ms = server_time_ms(response_headers)
            return EntityPage(records, removed, next_link, delta_link, time_ms, page.total)

        return await self.send(perform)

    def _list_path(
        self, cursor: Any, options: Mapping[str, str], after: list[Any], version: int
    ) -> str:
        key = self._keys.names
        conditions = [urls.sorts_after(key, after, self._types, version)] if after else []
        if self._changed and isinstance(cursor, int):
            since_s = (cursor - self.config.duration_ms("overlap")) // 1000
            since = format_instant(datetime.fromtimestamp(since_s, UTC))
            conditions.append(urls.comparison(self._changed, "ge", since, self._types, version))
        options = dict(options)
        if conditions:
            options["$filter"] = " and ".join(f"({one})" for one in conditions)
        return urls.with_options(self._path, self._options | options)

    def _find_path(self, matches: Sequence[Values], version: int) -> str:
        # Empty values are left out, because services store them as either null or ''.
        conditions = (
            " and ".join(
                urls.comparison(name, "eq", value, self._types, version)
                for name, value in match.items()
                if value not in (None, "")
            )
            for match in matches
        )
        condition = " or ".join(f"({one})" for one in conditions if one)
        return urls.with_options(self._path, self._options | {"$filter": condition})

    def _read_request(self, record_id: RecordId, version: int) -> EntityRequest:
        return EntityRequest(
            "GET", urls.with_options(self._keys.path(record_id, version), self._options), {}
        )

    def _read_result(self, record_id: RecordId, outcome: Outcome) -> SyncRecord | StepError | None:
        if isinstance(outcome, StepError):
            response: Any = outcome.facts.get("response") or {}
            is_from_service = "odata" in response or not response.get("body")
            return (
                None
                if outcome.facts.get("status") == HTTPStatus.NOT_FOUND and is_from_service
                else outcome
            )
        entity = write_result(*outcome, self._types)
        if (own_id := self._keys.id_of(entity)) is None:
            return not_odata(outcome.version)
        if str(own_id) != str(record_id):
            return data_error(f"the service spells the ID {record_id} as {own_id}; use that form")
        return SyncRecord(own_id, entity, entity.get(ETAG))

    def _write_request(self, write: SyncWrite, version: int) -> EntityRequest:
        headers = {"Prefer": "return=representation"} if version == 4 else {}
        if write.current is None:
            return EntityRequest("POST", self._path, headers, _nested(write.values))
        path, etag = self._keys.path(write.current.id, version), str(write.current.version or "*")
        if not etag.isprintable():
            raise not_odata(version)
        if write.kind is WriteKind.DELETE:
            return EntityRequest("DELETE", path, {"If-Match": etag})
        return EntityRequest(
            UPDATE_METHODS[version], path, headers | {"If-Match": etag}, _nested(write.values)
        )

    def _write_result(self, write: SyncWrite, outcome: Outcome) -> WriteResult:
        if isinstance(outcome, StepError):
            response: Any = outcome.facts.get("response") or {}
            has_changed = is_stale(outcome.facts.get("status"), response.get("body"))
            return Stale(without_advice(outcome)) if has_changed and write.current else outcome
        entity = write_result(*outcome, self._types)
        if (record_id := self._keys.id_of(entity)) is None:
            return Written(None if write.current else self._keys.id_at(entity.get("_id", "")))
        # Only v4 requires that the response shows the stored values, rather than the sent ones.
        if outcome.version == 4 and entity.keys() >= {ETAG, *self._selected}:
            return SyncRecord(record_id, entity, entity[ETAG])
        return Written(record_id)


def read_service(config: Config) -> str:
    """Return the `service` setting, or an empty string. Raises `InvalidConfig`."""
    service = config.optional_text("service") or ""
    if service and not _SERVICE.fullmatch(service):
        raise InvalidConfig(
            f"service: must be a path below `base_url`, such as API_PRODUCT_SRV, got {service!r}"
        )
    return service


def _nested(values: Values) -> dict[str, Any]:
    """Turn `Address.City` into a complex property, but keep a name such as `owner@odata.bind`."""
    entity: dict[str, Any] = {}
    for name, value in values.items():
        *parents, last = [name] if "@" in name else name.split(".")
        target = entity
        for parent in parents:
            target = target.setdefault(parent, {})
        target[last] = value
    return entity
