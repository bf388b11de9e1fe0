"""The `singer.tap` trigger, which runs a tap at an interval and resumes it from its state."""

import asyncio
from dataclasses import replace
from typing import Any, Final

from molecule import sdk
from molecule.connectors.singer import catalog
from molecule.connectors.singer.connector import Singer
from molecule.connectors.singer.sync import Bookmark, Position, Sync
from molecule.sdk import programs

_FULL: Final = "FULL_TABLE"
_BACKOFF_S: Final = (0, 15, 60, 300, 900)


@sdk.trigger(
    "singer.tap",
    sdk.Spec(
        title="Records from a tap",
        search_terms=("extract", "sync", "replicate"),
        summary="Run a tap at an interval, and start an execution for each batch of records.",
        fields={
            "streams": sdk.Field.texts(
                "Streams to read. `$trigger.stream` names a batch's stream."
            ),
            "replication_keys": sdk.Field.text_map(
                "For each stream, a field that grows with every change. Without it, a database tap "
                "reads the whole table in every sync."
            ),
            "metadata": sdk.Field.any(
                "Further catalog metadata for each stream, such as `replication-method`."
            ),
            "fields": sdk.Field.any(
                "For each stream, a map from field names to `false`, which leaves a field out, or "
                "`true`, which selects one that is off by default."
            ),
            "every": sdk.Field.duration("Time from the end of a sync to the next.", default="1h"),
            "batch": sdk.Field.integer(
                "Maximum number of records in an execution. For a large load, 10,000 is faster. "
                "The tap waits while 16 executions are unfinished.",
                default=1_000,
                minimum=1,
                maximum=10_000,
            ),
        },
        connection=True,
        reads_outside=True,
        errors=(
            "The records of a batch that the process cannot accept become dead letters. If the tap "
            "crashes, hangs or prints anything but Singer messages, the trigger is `failing` and "
            "resumes from the last state, after a delay that grows to 15 minutes."
        ),
        across_failover=(
            "The next node resumes from the last committed state. Records after that state repeat."
        ),
        example=sdk.Example("{type: singer.tap, connection: shop, streams: [public-orders]}"),
    ),
)
class Tap(sdk.Capabilities, standard=True):
    """Submits each record as a document, and the batches of a stream in order."""

    data_flow = sdk.DataFlow(sdk.Extent.PART)
    delivers_rows_once = True

    def __init__(self, config: sdk.Config) -> None:
        self._selection = _read_selection(config)
        self._fields = _read_fields(config)
        self._batch_size = config.integer("batch")
        self._whole: sdk.WholeLists | None = None
        self._every_s = config.duration_ms("every") / 1000
        if self._every_s <= 0:
            raise sdk.InvalidConfig("every: must be greater than 0")

    def deliver_whole_lists(self, needs: sdk.WholeLists) -> bool:
        """Start one execution per stream and sync. An incremental stream keeps its state."""
        methods = (one.get("replication-method", _FULL) for one in self._selection.values())
        if any(method != _FULL for method in methods):
            # A long first sync must not keep the short ones after it from running.
            needs = replace(needs, from_start=False, is_required=False)
        if needs.has_one_target and len(self._selection) > 1:
            needs = replace(needs, takes_empty=False)
        self._whole = needs
        return needs.from_start

    async def run(self, context: sdk.TriggerContext) -> None:
        """Sync until cancelled."""
        bookmark = Bookmark(context, context.client.name)
        await bookmark.read()
        while True:
            await self._wait_until_due(context, bookmark.position)
            await bookmark.commit(ended_ms=0)
            try:
                await self._sync(context, bookmark)
            except sdk.StepError:
                failures = bookmark.position.failures + 1
                await bookmark.commit(ended_ms=context.now_ms(), failures=failures)
                raise
            await bookmark.commit(ended_ms=context.now_ms(), failures=0)

    async def _wait_until_due(self, context: sdk.TriggerContext, position: Position) -> None:
        if position.ended_ms <= max(context.activated_at_ms, context.on_since_ms):
            return
        elapsed_s = (context.now_ms() - position.ended_ms) / 1000
        if position.failures:
            # `context.wait` would report the trigger as healthy.
            await asyncio.sleep(min(_BACKOFF_S[: position.failures][-1], self._every_s) - elapsed_s)
        else:
            await context.wait(max(self._every_s - elapsed_s, 0))

    async def _sync(self, context: sdk.TriggerContext, bookmark: Bookmark) -> None:
        client: Singer = context.client
        has_catalog = client.selection != "none"
        arguments: list[str | bytes] = []
        ids: dict[str, str | None] = {name: name for name in self._selection}
        if has_catalog:
            streams = await client.discover()
            catalog.select(streams, self._selection)
            for name, fields in self._fields.items():
                catalog.select_fields(catalog.find(streams, name), fields)
            ids = catalog.ids_by_name(streams)
            arguments += [f"--{client.selection}", programs.dumps({"streams": streams})]
        if not (self._whole and self._whole.from_start) and bookmark.position.state is not None:
            arguments += ["--state", programs.dumps(bookmark.position.state)]
        sync = Sync(context, bookmark, self._batch_size, self._fields, self._whole)
        async with client.run("tap", arguments) as output:
            await sync.consume(output, ids, others=has_catalog)
        if not sync.streams.intersection(name for name, id_ in ids.items() if id_):
            context.report_warning(
                f"{client.name} printed no schema or record for the selected streams; check their "
                "names, and set `selection: properties` in the connection of an older tap"
            )


def _read_fields(config: sdk.Config) -> dict[str, dict[str, bool]]:
    fields = config.anything("fields") or {}
    if not isinstance(fields, dict) or not all(
        isinstance(one, dict) and all(isinstance(value, bool) for value in one.values())
        for one in fields.values()
    ):
        raise sdk.InvalidConfig("fields: must map each stream to a map such as {salary: false}")
    if unknown := [name for name in fields if name not in config.texts("streams")]:
        raise sdk.InvalidConfig(f"fields: {unknown[0]} is not listed in `streams`")
    return fields


def _read_selection(config: sdk.Config) -> dict[str, dict[str, Any]]:
    """Return the catalog metadata to set for each selected stream."""
    streams, keys = config.texts("streams"), config.text_map("replication_keys")
    metadata = config.anything("metadata") or {}
    if not streams:
        raise sdk.InvalidConfig("streams: list at least one stream")
    if not isinstance(metadata, dict) or not all(
        isinstance(one, dict) for one in metadata.values()
    ):
        raise sdk.InvalidConfig("metadata: must map each stream's name to a map")
    for field, names in (("replication_keys", keys), ("metadata", metadata)):
        if unknown := [name for name in names if name not in streams]:
            raise sdk.InvalidConfig(f"{field}: {unknown[0]} is not listed in `streams`")
    incremental = {
        name: {"replication-method": "INCREMENTAL", "replication-key": key}
        for name, key in keys.items()
    }
    return {name: incremental.get(name, {}) | metadata.get(name, {}) for name in streams}
