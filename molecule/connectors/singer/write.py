"""The `singer.write` operation, which passes records to a target."""

import asyncio
import re
from collections import defaultdict
from collections.abc import AsyncIterator, Iterable, Iterator
from typing import Any, Final

from molecule import sdk
from molecule.connectors.singer.connector import Singer
from molecule.connectors.singer.schemas import SchemaBuilder
from molecule.sdk import programs

_STREAM: Final = re.compile(r"\w[\w .-]{0,199}")
"""Targets put a stream's name into file paths and SQL statements."""
_CHUNK_BYTES: Final = 256 * 1024


@sdk.operation(
    "singer.write",
    sdk.Spec(
        title="Write to a target",
        search_terms=("load",),
        summary="Write all documents, each a record or a list of them, with one run of a target.",
        fields={
            "stream": sdk.Field.template("Name of the stream, which is usually the table or file."),
            "key_properties": sdk.Field.texts("Fields of the primary key.", required=False),
            "schema": sdk.Field.schema(
                "Name of a schema to which each record is converted, or a JSON Schema that is "
                "only passed on. By default, it follows from the fields' types and values. "
                "Untyped whole numbers are declared as `number`. A target may round a value to "
                "fit an existing column."
            ),
        },
        effect=None,
        connection=True,
        sends_many=True,
        errors=(
            "data: a record is not an object, or lacks its key. permanent: the target is not "
            "installed, or its output would be lost. "
            "transient.definite: no process could be started. transient.unknown: the "
            "target failed or timed out, and may have written some records."
        ),
        across_failover=(
            "An interrupted write is in doubt. If the target upserts by `key_properties`, set "
            "`effect: idempotent` to repeat it instead."
        ),
        example=sdk.Example(
            "{type: singer.write, connection: warehouse, stream: orders, key_properties: [id]}",
            given=([{"id": 7}],),
            gives=(("write orders", {"stream": "orders", "records": [{"id": 7}]}),),
        ),
    ),
)
class Write(programs.JointOperation, sdk.Capabilities, standard=True):
    """Succeeds only after the target has exited with status 0."""

    effect = sdk.Effect.ONCE
    default_output = "keep"
    writes_jointly = True

    def __init__(self, config: sdk.Config) -> None:
        self._stream = config.template("stream")
        self.has_fixed_target = self._stream.fixed
        self._keys = config.texts("key_properties")
        self.writes = sdk.Writes(sdk.WriteKind.UNKNOWN, hides_keys=bool(self._keys))
        self._schema = config.anything("schema")
        self._converts = self.fails_alone = bool(self._schema and self._schema.name)

    def prepare(self, document: sdk.Document, context: sdk.StepContext) -> sdk.Request:
        """Check the stream's name and the records."""
        stream = self._stream.text(document, context.names)
        if not _STREAM.fullmatch(stream):
            raise sdk.data_error(
                f"stream: {stream!r} must start with a letter or digit, and may also contain only "
                "spaces, `_`, `.` and `-`",
                field="stream",
            )
        records = document.value if isinstance(document.value, list) else [document.value]
        if self._converts:
            records = [self._schema.conform(record) for record in records]
        for number, record in enumerate(records, start=1):
            if not isinstance(record, dict):
                raise sdk.data_error(f"record {number} must be an object")
            if missing := [key for key in self._keys if record.get(key) is None]:
                raise sdk.data_error(f"record {number} has no value for its key {missing[0]}")
        try:
            programs.dumps(records)
        except TypeError:
            raise sdk.data_error("bytes cannot be sent; encode them as base64") from None
        body: dict[str, Any] = {"stream": stream, "records": records}
        trigger = document.properties.get(sdk.TRIGGER_PROPERTY)
        if isinstance(trigger, dict) and trigger.get("continues_sync"):
            body["is_partial"] = self.has_fixed_target or stream == trigger.get("stream")
        return sdk.Request(f"write {stream}", body, types=document.types)

    def values_for(self, request: sdk.Request) -> tuple[Any, ...]:
        """Output a document's number of records as `written`."""
        return ({"written": len(request.body["records"])},)

    async def perform(
        self, client: Singer, request: sdk.Request, call: sdk.CallContext
    ) -> sdk.Reply:
        """Read the records once for their schemas, and again while the target runs."""
        joint = call.joint or programs.JointRequests(lambda: (request,))
        schemas, count = await asyncio.to_thread(self._survey, joint.read())
        is_partial = joint.is_partial or request.body.get("is_partial")
        if count and is_partial and await client.replaces_output():
            raise sdk.refused(
                f"{client.name} replaces {request.body['stream']} in each run, and this run has "
                "only a part of the records. Write them all in one step, outside any loop, or give "
                "each part its own `stream`. If the target keeps earlier runs, set "
                "`each_run: adds` in its connection",
                "singer_stream",
            )
        if count:
            await client.write(_chunks(self._messages(schemas, joint.read()), call), call)
        streams = f"write {len(schemas)} streams" if len(schemas) > 1 else request.target
        return sdk.Reply(self.values_for(request), f"{streams}: {count} records")

    def _survey(self, requests: Iterable[sdk.Request]) -> tuple[dict[str, Any], int]:
        """Return the schema of each stream that has records, and the record count."""
        builders: dict[str, SchemaBuilder] = defaultdict(SchemaBuilder)
        count = 0
        for request in requests:
            for record in request.body["records"]:
                builder = builders[request.body["stream"]]
                count += 1
                if not self._schema:
                    builder.add_object(record, request.types)
        if self._schema:
            return dict.fromkeys(builders, self._schema.source), count
        return {name: one.schema() | {"type": "object"} for name, one in builders.items()}, count

    def _messages(self, schemas: dict[str, Any], requests: Iterable[sdk.Request]) -> Iterator[Any]:
        keys = self._keys
        for stream, schema in schemas.items():
            yield {"type": "SCHEMA", "stream": stream, "schema": schema, "key_properties": keys}
        for request in requests:
            for record in request.body["records"]:
                yield {"type": "RECORD", "stream": request.body["stream"], "record": record}


async def _chunks(messages: Iterator[Any], call: sdk.CallContext) -> AsyncIterator[bytes]:
    def encode_next() -> bytes:
        chunk = bytearray()
        while len(chunk) < _CHUNK_BYTES and (message := next(messages, None)):
            chunk += programs.dumps(message) + b"\n"
        return bytes(chunk)

    size_bytes = 0
    while chunk := await asyncio.to_thread(encode_next):
        size_bytes += len(chunk)
        yield chunk
    call.report_sent(size_bytes=size_bytes)
