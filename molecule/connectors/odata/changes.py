"""Read the changes of an entity set page by page, by delta links or by a timestamp property."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import datetime, timedelta
from functools import partial
from http import HTTPStatus
from typing import Any, Final, Protocol
from urllib.parse import unquote

from molecule.connector_base.http.json_api import standalone_call
from molecule.connector_base.http.messages import sanitize_path
from molecule.connector_base.http.paginate import relative_path
from molecule.connector_base.support.null_watermarks import Found, NullWatermarks
from molecule.connectors.odata.client import OData
from molecule.connectors.odata.next_links import KeyedPages, LinkFollower
from molecule.connectors.odata.responses import read_page
from molecule.connectors.odata.urls import comparison, sorts_after, with_options
from molecule.connectors.odata.values import (
    ETAG,
    Types,
    format_instant,
    from_wire,
    parse_instant,
)
from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError

Position = dict[str, Any]
_DATAVERSE_LINK_EXPIRED: Final = "0x80044352"
_REFUSED: Final = (HTTPStatus.BAD_REQUEST, HTTPStatus.NOT_IMPLEMENTED)


@dataclass(frozen=True, slots=True)
class Change:
    """A new, changed or deleted entity."""

    entity: dict[str, Any]
    id: str
    """The entity's address, such as `A_Product('TG11')`, if the service reports it."""
    is_deleted: bool
    identity: Any
    """A value that is the same whenever this change is read again."""


@dataclass(frozen=True, slots=True)
class ChangePage:
    """Some changes, and the position after them."""

    changes: Sequence[Change]
    position: Position
    has_more: bool
    warning: str = ""


class ChangeSource(Protocol):
    """A way to find changes. A position is JSON, which the caller stores."""

    def start(self, now: datetime, /, *, from_end: bool) -> Position:
        """Return the position of a trigger that has never run."""
        ...

    async def read(self, client: OData, position: Position, now: datetime, /) -> ChangePage:
        """Return the next changes after `position`. Raises `StepError`."""
        ...


@dataclass(frozen=True, slots=True)
class DeltaSource:
    """Follows next links and delta links. The position holds the `link` to read next."""

    entity_set: str
    options: Mapping[str, str]
    page_size: int
    types: Types

    def start(self, _now: datetime, /, *, from_end: bool) -> Position:
        """Return a position before all entities. To skip them, they are read and dropped."""
        return {"skip": from_end}

    async def read(self, client: OData, position: Position, _now: datetime, /) -> ChangePage:
        """Read the page at the position's link."""
        first = with_options(sanitize_path(f"/{self.entity_set}"), self.options)
        path = position.get("link", first)
        prefer = {"Prefer": f"odata.track-changes,odata.maxpagesize={self.page_size}"}
        body, _ = await client.read(path, standalone_call(), prefer)
        page = read_page(body, client.version)
        if not page.next_link and not page.delta_link:
            raise StepError(
                f"{self.entity_set} returned no delta link; enable change tracking in the service, "
                "or set the trigger's `timestamp` and `key_properties`",
                error_class=ErrorClass.PERMANENT,
                error_code="no_delta_link",
            )
        following: Position = {
            "link": relative_path(client.base_url, path, page.next_link or page.delta_link)
        }
        if position.get("skip"):
            return ChangePage((), following | {"skip": bool(page.next_link)}, bool(page.next_link))
        changes = [read_change(entry, client.version, self.types, path) for entry in page.entities]
        await _complete(changes, client, self.types, path)
        return ChangePage(changes, following, bool(page.next_link))


@dataclass(frozen=True, slots=True)
class TimestampSource:
    """Reads the entities that changed in a time window, in pages by key.

    `$skip` would miss entities while others change. Timestamps cannot mark a page's end either,
    because services return them less exactly than they store them.

    The position's `after` holds the window's start, as the first values of `order`.
    Between pages, it also holds the window's end (`until`), the last `key`, and the `latest`
    timestamp that was read.
    """

    entity_set: str
    options: Mapping[str, str]
    page_size: int
    order: tuple[str, ...]
    """The timestamp property and then the key properties."""
    types: Types
    margin_ms: int

    def start(self, now: datetime, /, *, from_end: bool) -> Position:
        """Return a position before all entities, or at the current time."""
        return {"after": [format_instant(now)], "skip": True} if from_end else {"after": []}

    async def read(self, client: OData, position: Position, now: datetime, /) -> ChangePage:
        """Read the next page of changes. The last includes the entities without a timestamp."""
        nulls, read = NullWatermarks(position), partial(self._without_timestamp, client)
        if position.get("skip"):
            await nulls.skip_existing(read)
        own = {name: one for name, one in position.items() if name not in ("nulls", "skip")}
        page = await self._read_window(client, own, now)
        found = [] if page.has_more else await nulls.poll(read, self.page_size)
        changes = [replace(change, identity=name) for change, name in found]
        await _complete(changes, client, self.types, sanitize_path(f"/{self.entity_set}"))
        return ChangePage(
            [*page.changes, *changes],
            {**page.position, **nulls.position_after(name for _, name in found)},
            page.has_more or len(found) == self.page_size,
            nulls.warning(self.order[0]),
        )

    async def with_key(self, client: OData, key: Mapping[str, Any]) -> list[dict[str, Any]]:
        """Return the entity with these values of the key properties, if it matches the filter."""
        equal = (comparison(x, "eq", value, self.types, client.version) for x, value in key.items())
        changes, _, path = await self._read_page(client, *equal)
        await _complete(changes, client, self.types, path)
        return [change.entity for change in changes]

    async def _without_timestamp(self, client: OData, key: Any, limit: int) -> list[Found[Change]]:
        timestamp, *keys = self.order
        found: list[Found[Change]] = []
        while len(found) < limit:
            after = sorts_after(keys, key or (), self.types, client.version)
            try:
                changes, has_more, _ = await self._read_page(client, f"{timestamp} eq null", after)
            except StepError as error:
                # A service may refuse to compare a property with null if it is never null.
                if key is None and error.facts.get("status") in _REFUSED:
                    break
                raise
            changes = [one for one in changes if one.entity.get(timestamp) is None]
            found += (Found(self._values(one)[1:], one.entity, one) for one in changes)
            if not (has_more and changes):
                break
            if key == found[-1].key:
                raise self._no_progress()
            key = found[-1].key
        return found[:limit]

    async def _read_page(self, client: OData, *conditions: str) -> tuple[list[Change], bool, str]:
        """Return the first matching entities by key, whether more follow, and the page's path."""
        path, search = self._path(conditions), KeyedPages(self.page_size)
        while True:
            body, _ = await client.read(path, standalone_call())
            page = read_page(body, client.version)
            if not search.passes(len(page.entities), page.next_link):
                break
            path = relative_path(client.base_url, path, page.next_link)
        changes = [read_change(entry, client.version, self.types, "") for entry in page.entities]
        return changes, search.has_more(len(changes), page.next_link, page.total), path

    async def _read_window(self, client: OData, position: Position, now: datetime) -> ChangePage:
        """Read the next page of the changes after the position that are older than the margin."""
        until = position.get("until") or format_instant(
            now - timedelta(milliseconds=self.margin_ms)
        )
        timestamp, *keys = self.order
        changes, has_more, path = await self._read_page(
            client,
            comparison(timestamp, "le", until, self.types, client.version),
            sorts_after(self.order, position["after"], self.types, client.version),
            sorts_after(keys, position.get("key", ()), self.types, client.version),
        )
        if not changes and "latest" not in position:
            return ChangePage((), position, has_more=False)
        if any(None in self._values(change) for change in changes):
            raise self._no_progress()
        seen = [*map(self._timestamp, changes)]
        if "latest" in position:
            seen.append(parse_instant(position["latest"], self.order[0]))
        if has_more:
            key, latest = self._values(changes[-1])[1:], format_instant(max(seen))
            following = {"after": position["after"], "until": until, "key": key, "latest": latest}
        else:
            # Not simply `until`, which is in the service's future if its clock is behind ours.
            end = max(seen).replace(microsecond=0) + timedelta(seconds=1)
            following = {"after": [format_instant(min(end, parse_instant(until, "until")))]}
        if following == position:
            raise self._no_progress()
        changes = [change for change in changes if self._values(change) != position["after"]]
        await _complete(changes, client, self.types, path)
        return ChangePage(sorted(changes, key=self._timestamp), following, has_more)

    def _path(self, conditions: Sequence[str]) -> str:
        conditions = [self.options.get("$filter", ""), *conditions]
        options = {
            **self.options,
            "$filter": " and ".join(f"({condition})" for condition in conditions if condition),
            "$orderby": ",".join(self.order[1:]),
            "$top": str(self.page_size),
        }
        if "$select" in options:
            selected = (*options["$select"].split(","), *self.order)
            options["$select"] = ",".join(dict.fromkeys(selected))
        return with_options(sanitize_path(f"/{self.entity_set}"), options)

    def _values(self, change: Change) -> list[Any]:
        return [change.entity.get(name) for name in self.order]

    def _timestamp(self, change: Change) -> datetime:
        return parse_instant(change.entity[self.order[0]], self.order[0])

    def _no_progress(self) -> StepError:
        return StepError(
            f"{self.entity_set} cannot be paged by {', '.join(self.order)}; check that the "
            "service returns, filters and sorts these properties",
            error_class=ErrorClass.PERMANENT,
            error_code="no_progress",
        )


async def _complete(changes: Sequence[Change], client: OData, types: Types, path: str) -> None:
    follower = LinkFollower(client, standalone_call(), {}, types)
    await follower.complete([change.entity for change in changes], path)


def read_change(entry: Mapping[str, Any], version: int, types: Types, link: str) -> Change:
    """Convert an entry of the page at `link`."""
    metadata = entry.get("__metadata") or {}
    context = entry.get("@odata.context") or entry.get("@context") or ""
    is_4_0_deletion = context.endswith("$deletedEntity")
    is_deleted = is_4_0_deletion or bool(
        metadata.get("deleted") or entry.keys() & {"@removed", "@odata.removed"}
    )
    address = metadata.get("uri") or entry.get("@odata.id") or entry.get("@id") or ""
    if is_4_0_deletion:
        address = address or entry.get("id", "")
    entity = from_wire(entry, version, types)
    for name in ("@removed", "@odata.removed", "@id", "@odata.id"):
        entity.pop(name, None)
    id_ = unquote(str(address).rpartition("/")[2])
    # Without an ETag, only the link distinguishes a change back to earlier values.
    identity = [id_, entity, is_deleted, "" if ETAG in entity and not is_deleted else link]
    return Change(entity, id_, is_deleted, identity)


def has_expired(error: StepError) -> bool:
    """Return whether an error means that a delta link is too old."""
    response: Any = error.facts.get("response") or {}
    code = response.get("odata", {}).get("code")
    return error.facts.get("status") == HTTPStatus.GONE or code == _DATAVERSE_LINK_EXPIRED
