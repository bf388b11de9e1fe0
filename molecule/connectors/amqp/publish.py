"""The `amqp.publish` operation, which sends one confirmed message per document."""

from collections.abc import Mapping
from typing import Any, Final

from molecule import sdk
from molecule.connectors.amqp.connector import Amqp, Route
from molecule.sdk.messaging import ForwardedValues

_SAFE_INTEGER_MAX: Final = 2**53 - 1
_SHORT_BYTES_MAX: Final = 255
"""The AMQP short string limit, which applies to routing keys and most properties."""
_PRIORITY_MAX: Final = 255
_STRING_PROPERTIES: Final = {
    "message_type": "type",
    "correlation_id": "correlation_id",
    "reply_to": "reply_to",
}
"""Maps each field to the AMQP property that it sets."""


@sdk.operation(
    "amqp.publish",
    sdk.Spec(
        title="Publish a message",
        search_terms=("send",),
        summary="Publish each document and wait for the broker's confirmation.",
        fields={
            "exchange": sdk.Field.template(
                "Exchange to publish to. If empty, `routing_key` is a queue name.", default=""
            ),
            "routing_key": sdk.Field.template("Routing key of the message.", default=""),
            **sdk.CONTENT,
            "headers": sdk.Field.template(
                "Message headers, as a map of names to strings, numbers or booleans.", default={}
            ),
            "message_type": sdk.Field.template(
                "The `type` property of the message.", required=False
            ),
            "correlation_id": sdk.Field.template(
                "ID that links this message to another message, such as the request that "
                "it answers.",
                required=False,
            ),
            "reply_to": sdk.Field.template("Queue that replies should be sent to.", required=False),
            "priority": sdk.Field.integer(
                "Message priority. Priority queues deliver higher values first.",
                default=0,
                maximum=_PRIORITY_MAX,
            ),
            "expires": sdk.Field.duration(
                "How long the broker keeps the message if it is not consumed."
            ),
            "persistent": sdk.Field.boolean(
                "Keep the message across broker restarts.", default=True
            ),
            "mandatory": sdk.Field.boolean("Fail if no queue receives the message.", default=True),
        },
        effect=None,
        connection=True,
        errors=(
            "transient.definite: connection failure, or the broker is out of memory or "
            "disk. transient.unknown: no confirmation, or a queue rejected the message "
            "(the queue is full, or it lost its broker node and may have stored the "
            "message). permanent: unroutable message, exchange not found, or access "
            "denied."
        ),
        across_failover=(
            "A message that may have been published is not resent. The message ID is the "
            "effect key, which stays the same across retries. If consumers deduplicate "
            "by ID, set `effect_key` and `target_honours_key` to allow a retry."
        ),
        messaging_system="rabbitmq",
        example=sdk.Example(
            config="""
                type: amqp.publish
                connection: broker
                exchange: orders
                routing_key: new.${country}
                headers: {source: shop}
            """,
            given=({"country": "at"},),
            gives=(
                (
                    "publish to orders: new.at",
                    {
                        "exchange": "orders",
                        "routing_key": "new.at",
                        "content": b'{"country":"at"}',
                        "headers": {"source": "shop"},
                        "properties": {"content_type": "application/json"},
                    },
                ),
            ),
        ),
    ),
)
class AmqpPublish(sdk.Capabilities, standard=True):
    """Publishes a message. Its effect is `once`, because the broker does not deduplicate."""

    writes = sdk.Writes(sdk.WriteKind.SEND, is_queued=True)
    effect = sdk.Effect.ONCE
    default_output = "keep"

    def __init__(self, config: sdk.Config) -> None:
        self._exchange = config.template("exchange")
        self._key = config.template("routing_key")
        self._content = sdk.Content(config)
        self.fails_alone = self._content.has_schema
        self._headers = config.template("headers")
        self._property_templates = {
            name: config.optional_template(name) for name in _STRING_PROPERTIES
        }
        self._priority = config.integer("priority")
        self._expires_s = config.duration_ms("expires") / 1000 if config.has("expires") else None
        self._persistent = config.boolean("persistent")
        self._mandatory = config.boolean("mandatory")

    def prepare(self, document: sdk.Document, context: sdk.StepContext) -> sdk.Request:
        """Build the request from the exchange, routing key, body, headers and properties."""
        names = context.names
        exchange = _check_short_string("exchange", self._exchange.text(document, names))
        key = _check_short_string("routing_key", self._key.text(document, names))
        content, media_type = self._content.encode(document, names)
        properties = {"content_type": media_type}
        for name, template in self._property_templates.items():
            if template is not None:
                properties[_STRING_PROPERTIES[name]] = _check_short_string(
                    name, template.text(document, names)
                )
        return sdk.Request(
            f"publish to {exchange}: {key}" if exchange else f"publish to the queue {key}",
            {
                "exchange": exchange,
                "routing_key": key,
                "content": content,
                "headers": self._render_headers(document, names),
                "properties": properties,
            },
        )

    async def perform(self, client: Amqp, request: sdk.Request, call: sdk.CallContext) -> sdk.Reply:
        """Publish and await confirmation. A persistent message in a durable queue is on disk."""
        from aio_pika import DeliveryMode, Message

        body = request.body
        message = Message(
            body["content"],
            headers={**call.trace, **_as_field_value(body["headers"])},
            message_id=sdk.short_id(call.effect_key, bytes_max=_SHORT_BYTES_MAX),
            priority=self._priority,
            expiration=self._expires_s,
            delivery_mode=DeliveryMode(1 + self._persistent),
            **body["properties"],
        )
        route = Route(body["exchange"], body["routing_key"], self._mandatory)
        await client.publish(message, route, call)
        return sdk.Reply(detail=f"{request.target}: {len(body['content'])} bytes")

    def _render_headers(self, document: sdk.Document, names: sdk.Names) -> Mapping[str, Any]:
        headers = self._headers.value(document, names)
        if not isinstance(headers, dict):
            raise sdk.data_error("headers: must be a map of names to values", field="headers")
        forwarded = ForwardedValues(names)
        copied = {name for name, value in headers.items() if forwarded.has_header(name, value)}
        for name, value in headers.items():
            if name not in copied and not isinstance(value, str | int | float):
                message = f"headers.{name}: must be a string, a number or a boolean"
                raise sdk.data_error(message, field="headers")
            _check_short_string("headers", str(name))
        # AMQP integers are signed, and clients that use floats would round the large ones.
        return {
            name: str(value)
            if name not in copied and isinstance(value, int) and abs(value) > _SAFE_INTEGER_MAX
            else forwarded.restore(value)
            for name, value in headers.items()
        }


def _as_field_value(value: Any) -> Any:
    """Convert bytes to `bytearray`, the only binary type that the library encodes."""
    if isinstance(value, dict):
        return {name: _as_field_value(item) for name, item in value.items()}
    if isinstance(value, list):
        return [_as_field_value(item) for item in value]
    return bytearray(value) if isinstance(value, bytes) else value


def _check_short_string(field: str, text: str) -> str:
    if len(text.encode()) > _SHORT_BYTES_MAX:
        raise sdk.data_error(f"{field}: longer than {_SHORT_BYTES_MAX} bytes", field=field)
    return text
