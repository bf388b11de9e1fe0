"""The `redis.publish` operation, which adds a stream entry or publishes to a channel.

With `exactly_once`, one atomic script stores the effect key together with the entry. A retry finds
the key and adds nothing.
"""

from typing import Any, Final

from molecule import sdk
from molecule.connectors.redis.connector import Redis
from molecule.sdk.messaging import ForwardedValues

_LENGTH_MAX: Final = 1_000_000_000
_ADD_ONCE: Final = """
    local known = redis.call('GET', KEYS[2])
    if known then return {known, 1} end
    local id = redis.call('XADD', KEYS[1], unpack(ARGV, 2))
    redis.call('SET', KEYS[2], id, 'PX', ARGV[1])
    return {id, 0}
"""


@sdk.operation(
    "redis.publish",
    sdk.Spec(
        title="Publish a message",
        search_terms=("send",),
        summary="Add each document to a stream, or publish it to a channel.",
        fields={
            "stream": sdk.Field.template(
                "Key of the stream. Set either this or `channel`.", required=False
            ),
            "channel": sdk.Field.template(
                "Pub/sub channel, which reaches only current subscribers. Set either "
                "this or `stream`.",
                required=False,
            ),
            **sdk.CONTENT,
            "field": sdk.Field.text(
                "Field of the stream entry that holds the content.", default="content"
            ),
            "headers": sdk.Field.template(
                "Additional fields of the stream entry, as a map of names to strings.", default={}
            ),
            "length_max": sdk.Field.integer(
                "Trim the stream to about this many entries, oldest first. 0 disables trimming.",
                default=0,
                maximum=_LENGTH_MAX,
            ),
            "exactly_once": sdk.Field.boolean(
                "Store the message's idempotency key (the effect key) in Redis, so that "
                "a retry adds no second stream entry. Requires `stream`."
            ),
            "dedup_ttl": sdk.Field.duration(
                "How long Redis keeps each message's idempotency key (the effect key) "
                "when `exactly_once` is set.",
                default="7d",
            ),
        },
        effect=None,
        connection=True,
        errors=(
            "transient.definite: connection failure, or the server is out of memory, "
            "loading or a replica. transient.unknown: timeout or reset after sending. "
            "permanent: credentials rejected, access denied, or a key that is not a "
            "stream. data: a value that the format cannot represent."
        ),
        across_failover=(
            "A stream entry is resent only with `exactly_once`, which prevents a "
            "duplicate. If Redis loses recent writes, it loses the entry and the stored "
            "effect key together."
        ),
        messaging_system="redis",
        example=sdk.Example(
            config="""
                type: redis.publish
                connection: orders
                stream: late-flights
                headers: {carrier: "${carrier}"}
            """,
            given=({"flight": "UA15", "carrier": "UA"},),
            gives=(
                (
                    "publish to late-flights",
                    {
                        "stream": "late-flights",
                        "fields": {
                            "content": b'{"flight":"UA15","carrier":"UA"}',
                            "carrier": "UA",
                        },
                    },
                ),
            ),
        ),
    ),
)
class RedisPublish(sdk.Capabilities, standard=True):
    """Publishes a message and outputs the stream and entry ID, or the subscriber count."""

    writes = sdk.Writes(sdk.WriteKind.SEND, is_queued=True)
    default_output = "keep"

    def __init__(self, config: sdk.Config) -> None:
        self._stream = config.optional_template("stream")
        self._channel = config.optional_template("channel")
        self._content = sdk.Content(config)
        self.fails_alone = self._content.has_schema
        self._field = config.text("field")
        self._headers = config.template("headers")
        self._length_max = config.integer("length_max")
        self._is_exactly_once = config.boolean("exactly_once")
        self._dedup_ttl_ms = config.duration_ms("dedup_ttl")
        if (self._stream is None) == (self._channel is None):
            raise sdk.InvalidConfig("stream: set exactly one of stream and channel")
        if self._channel is not None and self._is_exactly_once:
            raise sdk.InvalidConfig(
                "exactly_once: requires a stream, because a channel stores nothing"
            )
        if self._channel is not None and (self._length_max or self._headers.shape != {}):
            raise sdk.InvalidConfig("channel: cannot be combined with headers or length_max")
        if self._dedup_ttl_ms <= 0:
            raise sdk.InvalidConfig("dedup_ttl: must be greater than 0")
        self.effect = sdk.Effect.IDEMPOTENT if self._is_exactly_once else sdk.Effect.ONCE

    def prepare(self, document: sdk.Document, context: sdk.StepContext) -> sdk.Request:
        """Build the request from the destination and the entry's fields."""
        content = self._content.write(document, context.names)
        if self._channel is not None:
            channel = self._channel.text(document, context.names)
            return sdk.Request(
                f"publish to the channel {channel}", {"channel": channel, "content": content}
            )
        forwarded = ForwardedValues(context.names)
        headers = forwarded.restore(self._headers.texts(document, context.names))
        reserved = {self._field, sdk.MESSAGE_ID} & headers.keys()
        if reserved:
            name = min(reserved)
            raise sdk.data_error(
                f"headers.{name}: this field is reserved for the content or the effect key",
                field="headers",
            )
        stream = "" if self._stream is None else self._stream.text(document, context.names)
        if not stream:
            raise sdk.data_error("stream: must not be empty", field="stream")
        return sdk.Request(
            f"publish to {stream}", {"stream": stream, "fields": {self._field: content, **headers}}
        )

    async def perform(
        self, client: Redis, request: sdk.Request, call: sdk.CallContext
    ) -> sdk.Reply:
        """Send the message and return the entry ID or the subscriber count."""
        if "channel" in request.body:
            channel = request.body["channel"]
            subscribers = await client.execute(("PUBLISH", channel, request.body["content"]), call)
            detail = f"{channel}: {subscribers} subscribers"
            return sdk.Reply(({"channel": channel, "listeners": subscribers},), detail)
        stream = request.body["stream"]
        entry = self._xadd_arguments(request.body["fields"], call)
        if self._is_exactly_once:
            keys = (stream, f"molecule:effect:{call.effect_key}")
            command = ("EVAL", _ADD_ONCE, 2, *keys, self._dedup_ttl_ms, *entry)
            id_, is_duplicate = await client.execute(command, call)
        else:
            id_, is_duplicate = await client.execute(("XADD", stream, *entry), call), 0
        result = {"stream": stream, "id": id_.decode()}
        detail = f"{stream}: {result['id']}{' (duplicate)' if is_duplicate else ''}"
        return sdk.Reply((result,), detail)

    def _xadd_arguments(
        self, fields: dict[str, Any], call: sdk.CallContext
    ) -> list[str | bytes | int]:
        """Return the XADD arguments that follow the stream key."""
        trimming = ("MAXLEN", "~", self._length_max) if self._length_max else ()
        all_fields = {**call.trace, **fields, sdk.MESSAGE_ID: call.effect_key}
        return [*trimming, "*", *(part for pair in all_fields.items() for part in pair)]
