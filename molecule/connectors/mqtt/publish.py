"""The `mqtt.publish` operation, which sends one acknowledged message per document."""

import math
from typing import Any, Final

from molecule import sdk
from molecule.connectors.mqtt.connector import Mqtt, OutgoingMessage
from molecule.sdk.messaging import ForwardedValues, header_pairs

_TOPIC_BYTES_MAX: Final = 65_535


@sdk.operation(
    "mqtt.publish",
    sdk.Spec(
        title="Publish a message",
        search_terms=("send",),
        summary="Publish each document and wait for the broker's acknowledgement.",
        fields={
            "topic": sdk.Field.template("Topic to publish to, without wildcards."),
            **sdk.CONTENT,
            "headers": sdk.Field.template(
                "User properties, as a map of names to strings (MQTT 5 only).", default={}
            ),
            "qos": sdk.Field.choice(
                "Quality of service: 1 is at least once; 2 is exactly once for QoS 2 "
                "subscribers. Neither level prevents a duplicate message when the step "
                "is retried.",
                ("1", "2"),
                default="1",
            ),
            "retain": sdk.Field.boolean(
                "Have the broker retain the message for future subscribers."
            ),
            "expires": sdk.Field.duration(
                "How long the broker keeps the message if it is not delivered (MQTT 5 only)."
            ),
        },
        effect=None,
        connection=True,
        errors=(
            "transient.definite: connection failure, or quota exceeded. "
            "transient.unknown: no acknowledgement. permanent: access denied, or topic "
            "rejected. limit: message larger than the broker allows. An MQTT 3.1.1 "
            "broker drops the messages that it does not accept, without reporting an "
            "error."
        ),
        across_failover=(
            "A message that may have been published is not resent. The `message-id` user "
            "property is the effect key, which stays the same across retries. If "
            "subscribers deduplicate by that property, set `effect_key` and "
            "`target_honours_key` to allow a retry."
        ),
        messaging_system="mqtt",
        example=sdk.Example(
            config="{type: mqtt.publish, connection: broker, topic: 'gates/${gate}/open'}",
            given=({"gate": 7},),
            gives=(
                (
                    "publish to gates/7/open",
                    {
                        "topic": "gates/7/open",
                        "content": b'{"gate":7}',
                        "content_type": "application/json",
                    },
                ),
            ),
        ),
    ),
)
class MqttPublish(sdk.Capabilities, standard=True):
    """Publishes a message. Its effect is `once`, because the broker does not deduplicate."""

    writes = sdk.Writes(sdk.WriteKind.SEND, is_queued=True)
    effect = sdk.Effect.ONCE
    default_output = "keep"

    def __init__(self, config: sdk.Config) -> None:
        self._topic = config.template("topic")
        self._content = sdk.Content(config)
        self.fails_alone = self._content.has_schema
        self._headers = config.template("headers")
        self._qos = int(config.text("qos"))
        self._retain = config.boolean("retain")
        self._expires_s = (
            math.ceil(config.duration_ms("expires") / 1000) if config.has("expires") else None
        )

    def prepare(self, document: sdk.Document, context: sdk.StepContext) -> sdk.Request:
        """Build the request from the topic and body."""
        topic = self._topic.text(document, context.names)
        is_name = topic and not set(topic) & {"+", "#", "\0"}
        if not is_name or len(topic.encode()) > _TOPIC_BYTES_MAX:
            raise sdk.data_error(f"topic: {topic[:100]!r} is not a valid topic name", field="topic")
        content, media_type = self._content.encode(document, context.names)
        body: dict[str, Any] = {
            "topic": topic,
            "content": content,
            "content_type": media_type,
        }
        forwarded = ForwardedValues(context.names)
        if headers := forwarded.repeatable_headers(self._headers.value(document, context.names)):
            body["headers"] = headers
        if sdk.MESSAGE_ID in headers:
            message = f"headers.{sdk.MESSAGE_ID}: is reserved for the effect key"
            raise sdk.data_error(message, field="headers")
        return sdk.Request(f"publish to {topic}", body)

    async def perform(self, client: Mqtt, request: sdk.Request, call: sdk.CallContext) -> sdk.Reply:
        """Publish the message and wait for the broker's acknowledgement."""
        body = request.body
        if "headers" in body and not client.has_properties:
            raise sdk.data_error(
                "headers: requires a connection with `version: 5`", field="headers"
            )
        key = sdk.short_id(call.effect_key, bytes_max=_TOPIC_BYTES_MAX)
        headers = {sdk.MESSAGE_ID: key, **call.trace, **body.get("headers", {})}
        properties: dict[str, Any] = {
            "ContentType": body["content_type"],
            "UserProperty": [(name, value or "") for name, value in header_pairs(headers)],
        }
        if self._expires_s is not None:
            properties["MessageExpiryInterval"] = self._expires_s
        message = OutgoingMessage(
            body["topic"], body["content"], self._qos, self._retain, properties
        )
        await client.publish(message, call)
        return sdk.Reply(detail=f"{request.target}: {len(body['content'])} bytes")
