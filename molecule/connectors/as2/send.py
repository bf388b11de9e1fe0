"""The `as2.send` operation."""

import re
from typing import Any, Final

from molecule import sdk
from molecule.connectors.as2.connector import As2
from molecule.sdk import Config, Example, Field
from molecule.sdk.edi import (
    MORE_CONNECTIONS,
    ConnectionChoice,
    chosen_client,
    content_of,
)
from molecule.sdk.messaging import as_content

_MEDIA_TYPE: Final = re.compile(r"[\w.+-]+/[\w.+-]+( *;[ -~]*)?", re.ASCII)
_HEADER_LENGTH_MAX: Final = 255


@sdk.operation(
    "as2.send",
    sdk.Spec(
        title="Send an AS2 message",
        summary="Send each document to a trading partner, and wait for a verified receipt.",
        fields={
            "content": Field.template(
                "Content to send instead of the document. Bytes are sent unchanged, a string as "
                "UTF-8, and any other value as JSON.",
                required=False,
            ),
            "content_type": Field.text(
                "Media type, such as `application/edi-x12` or `application/edifact`.",
                default="application/octet-stream",
            ),
            "filename": Field.template("File name that the partner sees.", required=False),
            "subject": Field.template("Subject of the message.", default="AS2 message"),
            "more_connections": MORE_CONNECTIONS,
            "use_connection": Field.template(
                "With `more_connections`, the partner's connection. Default: the document's "
                "property `connection`, which is a partner file's `transport_connection`.",
                required=False,
            ),
        },
        connection=True,
        errors=(
            "permanent: `as2_rejected`, `as2_certificate` or a 4xx status. "
            "transient.definite: no connection. transient.unknown: `as2_no_receipt`, "
            "`as2_bad_receipt`, `as2_duplicate`, or a timeout or 5xx after sending."
        ),
        across_failover=(
            "A message that may have arrived is in doubt. With `effect: idempotent`, it is resent "
            "with the same Message-ID. A wait for an asynchronous receipt continues."
        ),
        example=Example(
            config="{type: as2.send, connection: retailer, content: '${text}', filename: a.csv}",
            given=({"text": "7,bolt"},),
            gives=(
                (
                    "send a.csv",
                    {
                        "content": b"7,bolt",
                        "content_type": "application/octet-stream",
                        "filename": "a.csv",
                        "subject": "AS2 message",
                    },
                ),
            ),
        ),
    ),
)
class As2Send(sdk.Capabilities, standard=True):
    """Sends at most once, because some AS2 servers process a repeated Message-ID again."""

    writes = sdk.Writes(sdk.WriteKind.SEND)
    effect = sdk.Effect.ONCE
    was_idempotent = True
    polls_outcome = True
    relies_on_effect_key = True
    refusal_codes = ("as2_rejected",)
    default_output = "keep"

    def __init__(self, config: Config) -> None:
        self._choice = ConnectionChoice(config)
        self._content_type = config.text("content_type")
        content = config.optional_template("content")
        self._content = content and as_content(content, self._content_type)
        self._headers = {name: config.optional_template(name) for name in ("filename", "subject")}
        if not _MEDIA_TYPE.fullmatch(self._content_type):
            raise sdk.InvalidConfig(
                "content_type: must be a media type, such as application/edi-x12"
            )

    def prepare(self, document: sdk.Document, context: sdk.StepContext) -> sdk.Request:
        """Evaluate the content and its headers."""
        content = content_of(self._content, document, context.names, takes_bytes=True)
        body: dict[str, Any] = {"content": _encoded(content), "content_type": self._content_type}
        for name, template in self._headers.items():
            text = body[name] = template.text(document, context.names) if template else ""
            if not text.isprintable() or len(text) > _HEADER_LENGTH_MAX:
                problem = f"must be one line of at most {_HEADER_LENGTH_MAX} printable characters"
                raise sdk.data_error(f"{name}: {problem}", field=name)
        body |= self._choice.body(document, context, document.properties.get("connection"))
        return sdk.Request(f"send {body['filename'] or 'a message'}", body)

    async def perform(
        self, client: As2 | dict[str, As2], request: sdk.Request, call: sdk.CallContext
    ) -> sdk.Reply:
        """Send the message, and raise `StepError` unless the partner confirms it."""
        from molecule.connectors.as2._sender import Sender

        return await Sender(chosen_client(client, request), request, call).perform()


def _encoded(content: Any) -> bytes | sdk.Stored:
    if content is None:
        raise sdk.data_error("content: there is nothing to send", field="content")
    if isinstance(content, bytes | sdk.Stored):
        return content
    try:
        return (
            sdk.with_xml_encoding(content).encode()
            if isinstance(content, str)
            else sdk.to_json(content)
        )
    except TypeError:
        message = "content: JSON cannot hold bytes; select the field that has them"
        raise sdk.data_error(message, field="content") from None
