"""The `nats.publish` operation, which publishes to a JetStream stream.

The effect key is sent as `Nats-Msg-Id`, so the stream drops repeats within its duplicate window.
"""

import re
from typing import Final

from molecule import sdk
from molecule.connectors.nats.connector import Nats

_SUBJECT: Final = re.compile(r"[^\s.*>]+(\.[^\s.*>]+)*")
_HEADER: Final = re.compile(r"[A-Za-z0-9!#$%&'*+.^_`|~-]+")
_ID: Final = "Nats-Msg-Id"


@sdk.operation(
    "nats.publish",
    sdk.Spec(
        title="Publish a message",
        search_terms=("send",),
        summary="Publish each document to a JetStream subject.",
        fields={
            "subject": sdk.Field.template(
                "Subject to publish to. A JetStream stream must capture the subject."
            ),
            **sdk.CONTENT,
            "headers": sdk.Field.template(
                "Message headers, as a map of names to strings.", default={}
            ),
        },
        effect=None,
        connection=True,
        errors=(
            "transient.definite: connection failure, no stream for the subject, or a "
            "full stream. transient.unknown: timeout or reset after sending. permanent: "
            "credentials rejected, or access denied. limit: message too large. data: a "
            "value that the format cannot represent."
        ),
        across_failover=(
            "The message is not resent, unless `effect: idempotent` is set. Set `effect: "
            "idempotent` if the stream's duplicate window is longer than any outage."
        ),
        messaging_system="nats",
        example=sdk.Example(
            config="""
                type: nats.publish
                connection: orders
                subject: flights.late.${carrier}
                headers: {Carrier: "${carrier}"}
            """,
            given=({"flight": "UA15", "carrier": "UA"},),
            gives=(
                (
                    "publish to flights.late.UA",
                    {
                        "subject": "flights.late.UA",
                        "headers": {"Carrier": "UA"},
                        "content": b'{"flight":"UA15","carrier":"UA"}',
                    },
                ),
            ),
        ),
    ),
)
class NatsPublish(sdk.Capabilities, standard=True):
    """Publishes a message and outputs its stream and sequence number."""

    writes = sdk.Writes(sdk.WriteKind.SEND, is_queued=True)
    effect = sdk.Effect.ONCE
    default_output = "keep"

    def __init__(self, config: sdk.Config) -> None:
        self._subject = config.template("subject")
        self._content = sdk.Content(config)
        self.fails_alone = self._content.has_schema
        self._headers = config.template("headers")

    def prepare(self, document: sdk.Document, context: sdk.StepContext) -> sdk.Request:
        """Build the request from the subject, headers and body."""
        subject = self._subject.text(document, context.names)
        if not _SUBJECT.fullmatch(subject):
            message = (
                "subject: must be dot-separated tokens without spaces or wildcards, got "
                f"{subject[:80]!r}"
            )
            raise sdk.data_error(message, field="subject")
        headers = self._headers.texts(document, context.names)
        for name, value in headers.items():
            if not _HEADER.fullmatch(name) or "\r" in value or "\n" in value:
                raise sdk.data_error(
                    f"headers: {name!r} has an invalid name or value", field="headers"
                )
            if name.lower() == _ID.lower():
                raise sdk.data_error(
                    f"headers.{name}: is reserved for the effect key", field="headers"
                )
        content = self._content.write(document, context.names)
        body = {"subject": subject, "headers": headers, "content": content}
        return sdk.Request(f"publish to {subject}", body)

    async def perform(self, client: Nats, request: sdk.Request, call: sdk.CallContext) -> sdk.Reply:
        """Publish the message and wait until the stream has stored it."""
        body = request.body
        headers = {**call.trace, **body["headers"], _ID: call.effect_key}
        ack = await client.publish(body["subject"], body["content"], headers, call)
        detail = f"{ack.stream}: {ack.seq}{' (duplicate)' if ack.duplicate else ''}"
        return sdk.Reply(({"stream": ack.stream, "sequence": ack.seq},), detail)
