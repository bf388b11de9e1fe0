"""The `salesforce.watch` trigger: start an execution for each change of a record.

A cursor on `SystemModstamp` alone loses changes. Salesforce sets that field, in whole seconds, when
a transaction writes, and the record becomes visible only when the transaction commits. Every poll
therefore reads the last `lookback` again, and skips the versions that were already submitted.

Invariant: every change that is older than the committed position has been submitted.
"""

import hashlib
from collections.abc import Mapping
from typing import Any, Final

from molecule import sdk
from molecule.connectors.salesforce import soql
from molecule.connectors.salesforce.client import Salesforce
from molecule.connectors.salesforce.query import (
    INCLUDE_DELETED,
    next_page,
    page_of,
    plain_record,
    query_path,
)
from molecule.connectors.salesforce.records import OBJECT
from molecule.sdk.http import server_time_ms, standalone_call, unexpected_response
from molecule.sdk.programs import ProgressStore, record_to_dead_letters, submit_records
from molecule.sdk.sync import milliseconds

_DAY_MS: Final = 24 * 3_600_000
_RECYCLE_BIN_MS: Final = 15 * _DAY_MS
_STAMP: Final = "SystemModstamp"
_EMPTY_PAGES_MAX: Final = 100
_STORED_VERSIONS_MAX: Final = 500
"""Every voter stores the position. The cluster's `dedup_window` covers the versions left out."""

Record = Mapping[str, Any]


@sdk.trigger(
    "salesforce.watch",
    sdk.Spec(
        title="Changed record",
        search_terms=("poll",),
        summary="Start an execution for each new or changed Salesforce record.",
        fields={
            "object": OBJECT,
            "fields": sdk.Field.texts(f"Fields to read, besides `Id` and `{_STAMP}`."),
            "where": sdk.Field.text("SOQL condition that records must meet.", required=False),
            "from": sdk.Field.choice(
                "Whether the trigger's first run includes existing records (`beginning`) or skips "
                "them (`end`).",
                ("beginning", "end"),
                default="beginning",
            ),
            "include_deleted": INCLUDE_DELETED,
            "every": sdk.Field.duration(
                "Polling interval. Each poll uses at least one API request.", default="1m"
            ),
            "lookback": sdk.Field.duration(
                "How far back each poll looks for changes that committed late. It must exceed "
                "the org's longest transaction, and does not delay other changes.",
                default="15m",
            ),
            "records_max": sdk.Field.integer(
                "Maximum number of records per request.", default=500, minimum=1, maximum=1_000
            ),
        },
        connection=True,
        backpressure="submit",
        reads_outside=True,
        errors=(
            "A record that the process cannot accept is stored as a dead letter. The trigger is "
            "`failing`, and keeps retrying, while Salesforce is unavailable or over its API limit."
        ),
        across_failover=(
            "The next node resumes from the committed position, and skips the changes that were "
            "already submitted."
        ),
        api_category="watch",
        example=sdk.Example(
            config="{type: salesforce.watch, connection: crm, object: Account, fields: [Name]}"
        ),
    ),
)
class SalesforceWatch(sdk.Capabilities, standard=True):
    """Polls one object on one node."""

    can_start_at_end = True
    data_flow = sdk.DataFlow(sdk.Extent.CHANGES)
    delivers_rows_once = True

    def __init__(self, config: sdk.Config) -> None:
        self._object = soql.check_name(config.text("object"), "object")
        self._include_deleted = config.boolean("include_deleted")
        fields = [
            soql.check_name(name, "fields", soql.FIELD_PATH) for name in config.texts("fields")
        ]
        fields += ["Id", _STAMP, *(["IsDeleted"] if self._include_deleted else [])]
        self._fields = ", ".join({name.lower(): name for name in fields}.values())
        self._where = config.optional_text("where")
        self._from_end = config.text("from") == "end"
        self._every_s = config.duration_ms("every") / 1000
        self._lookback_ms = config.duration_ms("lookback")
        self._records_max = config.integer("records_max")
        if self._every_s <= 0:
            raise sdk.InvalidConfig("every: must be greater than 0")
        if self._lookback_ms < 1000:
            raise sdk.InvalidConfig("lookback: must be at least 1s, the precision of timestamps")

    async def run(self, context: sdk.TriggerContext) -> None:
        """Poll and submit until cancelled."""
        client: Salesforce = context.client
        group = f"{context.environment}/{context.process}/records"
        store = ProgressStore(context, group, self._object)
        position = await store.read()
        window = _Window(position)
        if position is None and store.starts_at_end(default=self._from_end):
            response = await client.request("GET", f"{client.root}/", standalone_call())
            window.advance(_server_time_ms(response.headers, context))
            await store.commit(window.position())
        while True:
            await self._poll(context, store, window)
            await context.wait(self._every_s)

    def row_reader(self) -> _RecordReader:
        """Return the operation that reads a record again."""
        query = f"SELECT {self._fields} FROM {self._object} WHERE "  # noqa: S608 - checked names
        query += f"({self._where}) AND " if self._where else ""
        return _RecordReader(query, include_deleted=self._include_deleted)

    async def _poll(
        self, context: sdk.TriggerContext, store: ProgressStore, window: _Window
    ) -> None:
        # Each page is a new query. A query locator would return current values in the original
        # order, so its timestamps could not serve as a position.
        client: Salesforce = context.client
        last: Record | None = None
        settled_ms: int | None = None
        while True:
            query = self._query(window.since_ms, last)
            path = query_path(client, query, include_deleted=self._include_deleted)
            response = await client.request("GET", path, standalone_call())
            page = await page_of(response)
            if settled_ms is None:
                settled_ms = _server_time_ms(response.headers, context) - self._lookback_ms
            page = await _first_with_records(client, page)
            records = [plain_record(record) for record in page["records"]]
            has_more = bool(records) and (not page["done"] or len(records) == self._records_max)
            changes = [record for record in records if window.add(record)]
            has_expired = window.advance(
                min(settled_ms, _stamp_ms(records[-1])) if has_more else settled_ms
            )
            is_new_day = self._include_deleted and self._record_poll(context, window, settled_ms)
            if changes or has_expired or is_new_day:
                await submit_records(
                    context,
                    store,
                    window.position(),
                    changes,
                    to_submission=self._submission,
                    to_dead_letters=self._dead_letters,
                )
            if not has_more:
                return
            last = records[-1]

    def _record_poll(self, context: sdk.TriggerContext, window: _Window, at_ms: int) -> bool:
        """Record one poll a day, and report a pause that outlasted the recycle bin."""
        if at_ms - window.polled_ms < _DAY_MS:
            return False
        purged_until_ms = at_ms + self._lookback_ms - _RECYCLE_BIN_MS
        if 0 < window.polled_ms < at_ms - _RECYCLE_BIN_MS:
            start, end = (
                soql.literal(ms, "datetime") for ms in (window.polled_ms, purged_until_ms)
            )
            context.report_gap(
                f"deletions of {self._object} from {start} to {end} may be missed, because "
                "Salesforce keeps deleted records for 15 days"
            )
        window.polled_ms = at_ms
        return True

    def _query(self, since_ms: int, last: Record | None) -> str:
        condition = f"{_STAMP} >= {soql.literal(since_ms, 'datetime')}"
        if last is not None:
            stamp, id_ = soql.literal(last[_STAMP], "datetime"), soql.literal(last["Id"])
            condition = f"{_STAMP} >= {stamp} AND ({_STAMP} > {stamp} OR Id > {id_})"
        if self._where:
            condition += f" AND ({self._where})"
        return (
            f"SELECT {self._fields} FROM {self._object} WHERE {condition} "  # noqa: S608 - escaped
            f"ORDER BY {_STAMP}, Id LIMIT {self._records_max}"
        )

    def _submission(self, context: sdk.TriggerContext, record: Record) -> sdk.TriggerSubmission:
        properties = {sdk.TRIGGER_PROPERTY: self._facts(record)}
        documents = (sdk.Document(sdk.DocumentId("0"), record, properties=properties),)
        stamp = context.stamper.stamp(documents, now_ms=context.now_ms())
        stamp = sdk.with_default_order(stamp, key=record["Id"])
        key = sdk.key_of(context, "record", sdk.encode_value(record))
        return sdk.TriggerSubmission(documents, key, stamp, content=key, names_event=True)

    def _facts(self, record: Record) -> dict[str, Any]:
        return {"name": "salesforce.watch", "object": self._object, "id": record["Id"]}

    def _dead_letters(self, record: Record, reason: str) -> list[sdk.BadRecord]:
        location, facts = f"{self._object} {record['Id']}", self._facts(record)
        return record_to_dead_letters(location, reason, record, facts)


class _RecordReader(sdk.Capabilities, standard=True):
    """Outputs the record with the ID of an input, if it still meets the watch's condition."""

    data_flow = sdk.DataFlow(sdk.Extent.WHOLE, sdk.Records.SPLITS)
    effect = sdk.Effect.PURE
    default_output = "replace"

    def __init__(self, query: str, *, include_deleted: bool) -> None:
        self._query, self._include_deleted = query, include_deleted

    def prepare(self, document: sdk.Document, _context: sdk.StepContext) -> sdk.Request:
        id_ = document.properties.get(sdk.TRIGGER_PROPERTY, {}).get("id")
        return sdk.Request("query", f"{self._query}Id = {soql.literal(id_)}")

    async def perform(
        self, client: Salesforce, request: sdk.Request, call: sdk.CallContext
    ) -> sdk.Reply:
        path = query_path(client, request.body, include_deleted=self._include_deleted)
        page = await page_of(await client.request("GET", path, call))
        page = await _first_with_records(client, page)
        return sdk.Reply(tuple(map(plain_record, page["records"])))


class _Window:
    """The time from which polls read, and the record versions submitted since that time."""

    def __init__(self, position: Mapping[str, Any] | None) -> None:
        self.since_ms: int = position["since_ms"] if position else 0
        self.polled_ms: int = position.get("polled_ms", 0) if position else 0
        self._versions: dict[str, int] = dict(position["versions"]) if position else {}

    def add(self, record: Record) -> bool:
        """Remember a version of a record, and return whether it is new.

        The values are part of the version, because two changes can share a timestamp.
        """
        version = hashlib.sha256(sdk.encode_value(record)).hexdigest()[:16]
        is_new = version not in self._versions
        self._versions[version] = _stamp_ms(record)
        return is_new

    def advance(self, to_ms: int) -> bool:
        """Move the start of the window forward, and return whether any version left it."""
        self.since_ms = max(self.since_ms, to_ms // 1000 * 1000)
        before = len(self._versions)
        self._versions = {key: at for key, at in self._versions.items() if at >= self.since_ms}
        return len(self._versions) < before

    def position(self) -> dict[str, Any]:
        """Return the position to commit."""
        newest = list(self._versions.items())[-_STORED_VERSIONS_MAX:]
        return {"since_ms": self.since_ms, "polled_ms": self.polled_ms, "versions": dict(newest)}


async def _first_with_records(client: Salesforce, page: dict[str, Any]) -> dict[str, Any]:
    """Skip empty pages that are not the last one. Taking one for the end would lose changes."""
    for _ in range(_EMPTY_PAGES_MAX):
        if page["records"] or page["done"]:
            return page
        page = await page_of(await client.request("GET", next_page(page), standalone_call()))
    raise unexpected_response()


def _stamp_ms(record: Record) -> int:
    return milliseconds(record[_STAMP]) or 0


def _server_time_ms(headers: Mapping[str, str], context: sdk.TriggerContext) -> int:
    """Return the time by Salesforce's clock, which also sets the timestamps."""
    return server_time_ms(headers) or context.now_ms()
