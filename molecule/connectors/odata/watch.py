"""The `odata.watch` trigger: start executions for the changed entities of an entity set.

Invariant: the position moves past a page only together with, or after, that page's submissions.
"""

from collections.abc import Sequence
from datetime import UTC, datetime
from typing import Any, Final

from molecule.component.capabilities import Capabilities
from molecule.component.config import Config
from molecule.component.contract import CallContext, Reply, Request, StepContext
from molecule.component.data_flow import READS_MANY, DataFlow, Extent
from molecule.component.registry import trigger
from molecule.component.spec import Example, Field, Spec
from molecule.component.triggering import (
    TRIGGER_PROPERTY,
    BadRecord,
    TriggerContext,
    TriggerSubmission,
)
from molecule.connectors.odata import urls
from molecule.connectors.odata.changes import (
    Change,
    ChangeSource,
    DeltaSource,
    TimestampSource,
    has_expired,
)
from molecule.connectors.odata.client import OData
from molecule.connectors.odata.values import decimal_types
from molecule.model.codec.payload import encode_value
from molecule.model.document import Document
from molecule.model.effect import Effect
from molecule.model.errors import InvalidConfig, StepError
from molecule.model.naming.ids import DocumentId
from molecule.triggers.messages import key_of, record_to_dead_letters, with_default_order
from molecule.triggers.polled_records import submit_records
from molecule.triggers.progress_store import ProgressStore

_MARGIN_MS: Final = 30_000
_SUBMISSIONS_PER_COMMIT: Final = 200


@trigger(
    "odata.watch",
    Spec(
        title="Changed entity",
        search_terms=("poll", "delta"),
        summary="Start an execution for each new, changed or deleted entity of an entity set.",
        fields={
            "entity_set": urls.ENTITY_SET,
            "filter": Field.text("Condition in OData syntax (`$filter`).", required=False),
            **urls.SHAPE_FIELDS,
            "timestamp": Field.text(
                "Property that holds the time of the last change, for a service without delta "
                "links. Deletions are then not detected.",
                required=False,
            ),
            "key_properties": Field.texts(
                "With `timestamp`: the properties that form the entity's key.", required=False
            ),
            "types": urls.TYPES,
            "margin": Field.duration(
                "With `timestamp`: delay before a change is read, so that changes with earlier "
                "timestamps can still commit. Default: 30s."
            ),
            "from": Field.choice(
                "Whether the trigger's first run includes existing entities (`beginning`) or "
                "skips them (`end`).",
                ("beginning", "end"),
                default="beginning",
            ),
            "page_size": Field.integer(
                "Page size to ask the service for.", default=200, minimum=1, maximum=5_000
            ),
            "every": Field.duration("Polling interval.", default="30s"),
        },
        connection=True,
        backpressure="submit",
        reads_outside=True,
        errors=(
            "An entity that the process cannot accept becomes a dead letter. The trigger is "
            "`failing`, and keeps retrying, while the service is unavailable. If the delta link "
            "has expired, the trigger warns and reads all entities again."
        ),
        across_failover=(
            "The next node resumes at the position that was committed with the last submissions."
        ),
        api_category="watch",
        example=Example("{type: odata.watch, connection: erp, entity_set: A_SalesOrder}"),
    ),
)
class ODataWatch(Capabilities, standard=True):
    """Polls an entity set on one node."""

    can_start_at_end = True
    data_flow = DataFlow(Extent.CHANGES)
    delivers_rows_once = True

    def __init__(self, config: Config) -> None:
        self._entity_set = urls.read_name(config, "entity_set")
        self._from_end = config.text("from") == "end"
        self._every_s = config.duration_ms("every") / 1000
        if self._every_s <= 0:
            raise InvalidConfig("every: must be greater than 0")
        options = urls.read_shape(config)
        if condition := config.optional_text("filter"):
            options["$filter"] = condition
        timestamp, keys = urls.read_name(config, "timestamp"), config.texts("key_properties")
        if bool(timestamp) != bool(keys):
            raise InvalidConfig("timestamp and key_properties: set both or neither")
        if config.has("margin") and not timestamp:
            raise InvalidConfig("margin: requires timestamp")
        self._keys = keys
        self._watched = encode_value([self._entity_set, options, timestamp, list(keys)]).decode()
        page_size = config.integer("page_size")
        self._types = types = urls.read_types(config)
        self._source: ChangeSource = DeltaSource(self._entity_set, options, page_size, types)
        if timestamp:
            self._source = TimestampSource(
                *(self._entity_set, options, page_size),
                order=(timestamp, *keys),
                types={timestamp: "DateTimeOffset", **types},
                margin_ms=config.duration_ms("margin") if config.has("margin") else _MARGIN_MS,
            )

    async def run(self, context: TriggerContext) -> None:
        """Poll and submit changes until cancelled."""
        group = f"{context.environment}/{context.process}/entities"
        store = ProgressStore(context, group, self._watched)
        position = await store.read()
        if position is None:
            position = self._source.start(
                _now(context), from_end=store.starts_at_end(default=self._from_end)
            )
            await store.commit(position)
        warning = ""
        while True:
            try:
                page = await self._source.read(context.client, position, _now(context))
            except StepError as error:
                if not has_expired(error) or "link" not in position:
                    raise
                context.report_gap(
                    f"the delta link of {self._entity_set} has expired; reading all entities "
                    "again, so deletions since the last poll are missed"
                )
                position = {}
                continue
            if page.changes or page.position != position:
                await submit_records(
                    context,
                    store,
                    page.position,
                    page.changes,
                    to_submission=self._submission,
                    to_dead_letters=self._dead_letters,
                    per_commit=_SUBMISSIONS_PER_COMMIT,
                )
            if page.warning and not warning:
                context.report_warning(page.warning)
            position, warning = page.position, page.warning
            await context.wait(0 if page.has_more else self._every_s)

    def row_reader(self) -> _EntityReader | None:
        """Return the operation that reads an entity again, if the watch knows its key."""
        source = self._source
        return _EntityReader(source) if isinstance(source, TimestampSource) else None

    def _submission(self, context: TriggerContext, change: Change) -> TriggerSubmission:
        properties = {TRIGGER_PROPERTY: self._facts(change)}
        types = decimal_types([change.entity], self._types)
        documents = (Document(DocumentId("0"), change.entity, properties=properties, types=types),)
        stamp = context.stamper.stamp(documents, now_ms=context.now_ms())
        # A delta response may identify a deletion and an update of one entity in different ways.
        entity_key = "/".join(str(change.entity.get(name)) for name in self._keys)
        stamp = with_default_order(stamp, key=entity_key, source=self._entity_set)
        key = key_of(context, "entity", encode_value([self._entity_set, change.identity]))
        return TriggerSubmission(documents, key, stamp, content=key, names_event=True)

    def _facts(self, change: Change) -> dict[str, Any]:
        return {
            "name": "odata.watch",
            "entity_set": self._entity_set,
            "id": change.id,
            "deleted": change.is_deleted,
        }

    def _dead_letters(self, change: Change, reason: str) -> Sequence[BadRecord]:
        location, facts = change.id or self._entity_set, self._facts(change)
        return record_to_dead_letters(location, reason, change.entity, facts)


class _EntityReader(Capabilities, standard=True):
    """Outputs the entity with the key of an input, if it still matches the watch's filter."""

    data_flow = READS_MANY
    effect = Effect.PURE
    default_output = "replace"

    def __init__(self, source: TimestampSource) -> None:
        self._source = source

    def prepare(self, document: Document, _context: StepContext) -> Request:
        key = {name: document.value.get(name) for name in self._source.order[1:]}
        return Request(f"query {self._source.entity_set}", key)

    async def perform(self, client: OData, request: Request, _call: CallContext) -> Reply:
        return Reply(tuple(await self._source.with_key(client, request.body)))


def _now(context: TriggerContext) -> datetime:
    return datetime.fromtimestamp(context.now_ms() // 1000, UTC)
