"""A REST resource as one side of a sync."""

import asyncio
import contextlib
from collections.abc import Collection, Mapping, Sequence
from functools import partial
from http import HTTPStatus
from typing import Any, Final

from molecule.component.config import Config
from molecule.component.sync.field_rules import FieldTraits, declared_traits
from molecule.component.sync.sides import (
    PartlyWritten,
    SideFields,
    SyncPage,
    SyncRecord,
    SyncSide,
    SyncWrite,
    WriteResult,
    Written,
)
from molecule.component.sync.stored_children import own_fields
from molecule.connector_base.http.responses.body_errors import evaluate
from molecule.connector_base.http.untracked_fields import is_any_read
from molecule.connectors.http.sync.children import Children
from molecule.connectors.http.sync.cursors import ChangeCursor
from molecule.connectors.http.sync.description import Description, Fields, with_selected
from molecule.connectors.http.sync.endpoint import Endpoint, Response, is_outage
from molecule.connectors.http.sync.identities import identities
from molecule.connectors.http.sync.late_writes import RecentWrite
from molecule.connectors.http.sync.lines import CHILD_SETTINGS
from molecule.connectors.http.sync.listing import ListEndpoint, Listing
from molecule.connectors.http.sync.locked_records import lock_traits, write_endpoint
from molecule.connectors.http.sync.records import as_list, is_id, record_of, with_values
from molecule.connectors.http.sync.settings import SETTINGS, address_of, filters_of
from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError
from molecule.model.sync.links import RecordId, Values, WriteKind

_SINGLE_WRITES_MAX: Final = 10
_SAMPLES: Final = 3
_ReadResult = SyncRecord | StepError | None


class RestSide(SyncSide):
    """Reads and writes records with the requests that the user has declared."""

    settings = SETTINGS
    child_settings = CHILD_SETTINGS
    has_whole_records = True

    def __init__(self, config: Config, fields: SideFields) -> None:
        own = own_fields(fields)
        config = with_selected(config, own.read)
        super().__init__(config, own)
        self._description = Description.of(config)
        self._children = Children(fields)
        self._lists = {
            name: ListEndpoint(config, name)
            for name in ("list", "changes", "find")
            if config.has(name)
        }
        self._get = Endpoint(config, "get")
        kinds: set[WriteKind] = {
            WriteKind.UPDATE if one is WriteKind.MARK else one for one in fields.kinds
        }
        self._writes = {one: write_endpoint(config, one.value, self._get) for one in sorted(kinds)}
        self.identity, self.stable_identity, self.former_identities = identities(
            config, self._get.config
        )
        self.field_traits = lock_traits(config) | {config.text("id"): FieldTraits(is_key=True)}
        create = self._writes.get(WriteKind.CREATE)
        self.create_batch_size = (create.batch if create else None) or 1
        self.can_find = config.has("find") and _can_search(self._lists["find"], fields.matched)
        find = self._lists.get("find")
        self.finds_partly = find is not None and bool(find.config.anything("partial"))
        self.finds_like_get = find is not None and _finds_like_get(config, find, self._get)
        self._filters = filters_of(self._lists["list"].config)
        # A search with other filters than the list may find further records, such as closed ones.
        is_alike = self.can_find and filters_of(self._lists["find"].config) == self._filters
        # A list costs further requests for the lines of its records.
        self.may_skip_find = is_alike and not (fields.children or self.finds_partly)
        self.change_field = config.optional_text("changed") or config.optional_text("version") or ""
        self.can_hide = self._get.config.has("missing_if")
        self.settle_ms = config.duration_ms("settle")
        # A batch is read and then written, so each further request widens the time in which an
        # unconditional write can overwrite an edit.
        self.batch_size = max(one.batch or 1 for one in (self._get, *self._writes.values()))
        update = self._writes.get(WriteKind.UPDATE)
        if update and not config.has("version"):
            limit = min(one.batch or _SINGLE_WRITES_MAX for one in (self._get, update))
            self.batch_size = min(self.batch_size, limit)
        elif not self._writes:
            self.batch_size = self._get.batch or _SINGLE_WRITES_MAX
        self._replaces = update is not None and update.replaces
        # Each run has its own copy of these.
        self._is_get_proven = False
        self._recent_writes: Mapping[str, RecentWrite] = {}
        self._listed_ids: tuple[RecordId, ...] = ()
        self._absent_fields: frozenset[str] = frozenset()

    @classmethod
    def names_fields(cls, settings: Collection[str]) -> bool:
        """Return whether the application describes its fields, and is asked for each by name."""
        return "describe" in settings and "fields_in" in settings

    async def field_names(self) -> Collection[str] | None:
        """Learn the fields' types. Return their names if each read asks for those that it needs."""
        described = await self._described()
        traits = declared_traits(described) | await self._children.traits(self)
        self.field_traits = {**traits, **self.field_traits}
        sides = [(self.config, self.fields), *((x.config, x.fields) for x in self.fields.children)]
        if not all(config.has("fields_in") and one.read is not None for config, one in sides):
            return None
        return {*described, *(one.name for one in self.fields.children)} if described else None

    async def _described(self) -> Fields:
        if self._description is None:
            return {}
        return await self._description.fields(self, self.fields.read or ())

    async def _typed(self, records: list[SyncRecord]) -> list[SyncRecord]:
        return await self._description.converted(self, records) if self._description else records

    async def _lists_changes(self) -> bool:
        """Return whether `changes` shows an edit of any field that the sync reads."""
        if "changes" not in self._lists:
            return False
        untracked = set(self.config.anything("untracked") or ())
        if self._description is not None:
            untracked |= await self._description.untracked(self, self.fields.read or ())
        return not is_any_read(untracked, self.fields)

    async def list_page(self, cursor: Any, position: Any) -> SyncPage:
        """Return a page of `changes` if there is a cursor, and otherwise of `list`."""
        lists_changes = await self._lists_changes()
        cursor = cursor if lists_changes else None
        listing, following = position or (
            Listing(self, self._lists["changes" if cursor else "list"], cursor or {}),
            ChangeCursor(self.config, cursor),
        )
        try:
            records, response = await listing.read()
        except StepError as error:
            if cursor and not position and error.facts.get("status") == HTTPStatus.GONE:
                return await self.list_page(None, None)  # The token has expired.
            raise
        records = await self._typed(records)
        following.observe(response, records)
        removed = []
        if listing.endpoint.name == "changes":
            expression = listing.endpoint.config.optional_expression("removed")
            removed = list(filter(is_id, as_list(evaluate(expression, response.body))))
        else:
            if position is None:
                self._listed_ids = tuple(one.id for one in records[:_SAMPLES])
            records = await self._with_match_fields(records)
        is_sample = not (cursor or position)
        records = await self._children.listed(self, records, self._get_own, is_sample=is_sample)
        if not listing.is_done:
            return SyncPage(records, (listing, following), None, removed, total=listing.total)
        return SyncPage(
            records,
            cursor=following.value if lists_changes else None,
            removed=removed,
            warning="" if self.can_find else listing.warning,
            total=listing.total,
            may_be_capped=listing.may_be_capped,
            may_be_filtered=listing.may_be_filtered(has_filter=bool(self._filters)),
            is_assumed_whole=listing.is_assumed_whole,
        )

    async def find(self, matches: Sequence[Values]) -> Sequence[SyncRecord]:
        """Read every page of each search, because a server may ignore the filter."""
        records: dict[RecordId, SyncRecord] = {}
        for given in matches:
            match = await self._description.written(self, given) if self._description else given
            inputs = {"match": with_values({}, match), "value": next(iter(match.values()))}
            listing = Listing(self, self._lists["find"], inputs)
            while not listing.is_done:
                page = await self._typed((await listing.read())[0])
                records |= {one.id: one for one in await self._with_match_fields(page)}
        return await self._children.listed(self, list(records.values()), self._get_own)

    async def _with_match_fields(self, records: list[SyncRecord]) -> list[SyncRecord]:
        """Read each record by its ID if a list has only summaries, which would match nothing."""
        read = self.fields.read or frozenset()
        matched = frozenset(name.partition(".")[0] for name in self.fields.matched)
        needed = matched if matched and matched <= (read or matched) else read
        lacking = needed.difference(self._absent_fields, *(one.values for one in records))
        if not (records and lacking):
            return records
        results: list[_ReadResult] = []
        for record in records:
            results.append(sample := await self._get_one(record.id))
            if isinstance(sample, SyncRecord):
                if lacking.isdisjoint(sample.values):
                    self._absent_fields |= lacking  # The application leaves out empty fields.
                    return records
                break
        results += await self._get_own([one.id for one in records[len(results) :]])
        for result in results:
            if isinstance(result, StepError):
                raise result
        return [one for one in results if isinstance(one, SyncRecord)]

    async def get(self, ids: Sequence[RecordId]) -> Sequence[_ReadResult]:
        """Read records with their lines."""
        return await self._children.get(self, ids, self._get_own)

    async def _get_own(self, ids: Sequence[RecordId]) -> Sequence[_ReadResult]:
        """Read records. An ID that a batch leaves out is requested alone before it is missing."""
        records: dict[str, SyncRecord] = {}
        size = self._get.batch or 1
        for start in range(0, len(ids), size):
            batch = [x for x in ids[start : start + size] if str(x) not in self._recent_writes]
            if len(batch) > 1:
                try:
                    records |= (await self._read(batch))[0]
                except StepError as error:
                    if is_outage(error):
                        raise
        return [records.get(str(one)) or await self._get_one(one) for one in ids]

    async def hidden(self, ids: Sequence[RecordId]) -> Collection[RecordId]:
        """Return the IDs for which the application sends a record that meets `missing_if`."""
        hidden, endpoint = [], self._get
        for record_id in ids:
            _, response = await self._read([record_id])
            if response.is_missing and response.status == HTTPStatus.OK:
                with contextlib.suppress(StepError):
                    items = as_list(endpoint.result(response))
                    if any(record_of(one, endpoint.id_field) for one in items):
                        hidden.append(record_id)
        return hidden

    async def _get_one(self, record_id: RecordId) -> _ReadResult:
        recent, read = self._recent_writes.get(str(record_id)), partial(self._read_one, record_id)
        try:
            return await (recent.read(read) if recent else read())
        except StepError as error:
            if is_outage(error):
                raise
            return error

    async def _read_one(self, record_id: RecordId) -> SyncRecord | None:
        records, response = await self._read([record_id])
        is_flagged = response.is_missing and response.status == HTTPStatus.OK
        if not (records or is_flagged or self._is_get_proven):
            await self._prove_get(response)
        return records.get(str(record_id))

    async def _read(self, ids: Sequence[RecordId]) -> tuple[dict[str, SyncRecord], Response]:
        records, response = await self._get.read(self, ids)
        self._is_get_proven |= bool(records)
        return dict(zip(records, await self._typed([*records.values()]), strict=True)), response

    async def _prove_get(self, missing: Response) -> None:
        """Raise unless a listed record can be read, because a wrong path also answers 404."""
        if self._listed_ids and (await self._read(self._listed_ids[:1]))[0]:
            return
        listed, _ = await Listing(self, self._lists["list"], {}).read()
        for record in listed[:_SAMPLES]:
            if (await self._read([record.id]))[0]:
                return
        if listed:
            raise missing.unexpected("listed records are not found either; check `item` or `get`")
        self._is_get_proven = True

    async def write(self, writes: Sequence[SyncWrite]) -> Sequence[WriteResult]:
        """Write records and their lines."""
        if self.fields.children:
            return await self._children.write(self, writes, self._write_own, self._get_own)
        return await self._write_own(writes)

    async def finish_deletion(self, record_id: RecordId) -> Written | PartlyWritten:
        """Delete the lines that a query still selects for a deleted record."""
        return await self._children.delete_lines(self, record_id, None) or Written()

    async def _write_own(self, writes: Sequence[SyncWrite]) -> Sequence[WriteResult]:
        """Send the writes in order, and stop at an error that the others would also get."""
        results: list[WriteResult] = []
        while remaining := writes[len(results) :]:
            endpoint = self._writes[remaining[0].kind]
            results += await endpoint.write(self, remaining[: endpoint.batch or 1])
            last = results[-1].error if isinstance(results[-1], PartlyWritten) else results[-1]
            if isinstance(last, StepError) and is_outage(last):
                unsent = StepError(last.message, error_class=ErrorClass.TRANSIENT_DEFINITE)
                results += [unsent.blaming(last.blame)] * (len(writes) - len(results))
        if self.config.has("read_lag"):
            self._note_writes(writes, results)
        # A response may lack unmapped fields, which a replacement that builds on it would blank.
        return [
            Written(one.id) if self._replaces and isinstance(one, SyncRecord) else one
            for one in results
        ]

    def _note_writes(self, writes: Sequence[SyncWrite], results: Sequence[WriteResult]) -> None:
        now_s = asyncio.get_running_loop().time()
        shown_by_s = now_s + self.config.duration_ms("read_lag") / 1_000
        recent = {key: one for key, one in self._recent_writes.items() if one.shown_by_s > now_s}
        for write, result in zip(writes, results, strict=True):
            if isinstance(result, SyncRecord | Written):
                record_id = write.current.id if write.current else result.id
                recent[str(record_id)] = RecentWrite(write, shown_by_s)
        self._recent_writes = recent


def _finds_like_get(side: Config, find: Endpoint, get: Endpoint) -> bool:
    """Return whether a search asks the resource of `get` for the same fields, and has no ETag."""
    paths = {address_of(one.config).partition("&")[0] for one in (find, get)}
    is_same = len(paths) == 1 and find.method == get.method == "POST"
    return is_same and side.has("fields_in") and not get.config.has("missing_if")


def _can_search(find: Endpoint, matched: Collection[str]) -> bool:
    """Return whether a search can use one of the match fields."""
    return any(name in (find.config.anything("fields") or matched) for name in matched)
