"""The `mail.send` operation, which sends one email per document.

The content is fixed before sending. The message ID is derived from the effect key, so recipients
can recognize a duplicate.
"""

import hashlib
from typing import Any, Final

from molecule import sdk
from molecule.connectors.mail import mime
from molecule.connectors.mail.connector import Envelope, Mail
from molecule.connectors.mail.mime import Attachment, OutgoingMail, check_addresses
from molecule.sdk.messaging import ADDRESSES, HTML_BODY, PLAIN, with_bytes, within

_RECIPIENTS_MAX: Final = 100
"""The number of recipients that RFC 5321 requires every server to accept."""
_BYTES_MAX: Final = 64 * 1024 * 1024
_ADDRESS_FIELDS: Final = ("to", "cc", "bcc", "reply_to")


@sdk.operation(
    "mail.send",
    sdk.Spec(
        title="Send an email",
        main_fields=("to", "cc", "text", "html", "attachments"),
        search_terms=("attachment",),
        summary="Send an email for each document.",
        fields={
            "from": sdk.Field.template(
                "Sender, as `shop@example.com` or `Shop <shop@example.com>`."
            ),
            "to": sdk.Field.template(
                "Recipients, as a list or separated by `,` or `;`.", default=[]
            ),
            "cc": sdk.Field.template(
                "Copy recipients, as a list or separated by `,` or `;`.", default=[]
            ),
            "bcc": sdk.Field.template(
                "Blind copy recipients, as a list or separated by `,` or `;`.", default=[]
            ),
            "reply_to": sdk.Field.template(
                "Reply addresses, as a list or separated by `,` or `;`.", default=[]
            ),
            "subject": sdk.Field.template("Subject line."),
            "text": sdk.Field.template("Plain text body.", required=False),
            "html": sdk.Field.template(
                "HTML body, sent alone or as an alternative to `text`. Substituted "
                "values are escaped, except in `${$raw(...)}`.",
                required=False,
            ),
            "attachments": sdk.Field.template(
                "List of `{from: FIELD, name: ..., media_type: ...}`. `FIELD` (default: "
                "the whole document) holds a string, bytes, or the attachments of a "
                "fetched email, which need no `name`.",
                default=[],
            ),
            "in_reply_to": sdk.Field.template(
                "Message `id` of the email that this one replies to.", default=""
            ),
            "recipients_max": sdk.Field.integer(
                "Fail if an email has more than this many recipients.",
                default=20,
                minimum=1,
                maximum=_RECIPIENTS_MAX,
            ),
        },
        effect=None,
        connection=True,
        errors=(
            "transient.definite: connection failure, or a temporary rejection (4xx). "
            "transient.unknown: no reply after the content was sent. permanent: "
            "credentials, recipient or content rejected (5xx). If one recipient is "
            "rejected, no recipient gets the email. data: invalid address. limit: too "
            "many recipients."
        ),
        across_failover=(
            "An email that may have been sent is not resent, because SMTP offers no way "
            "to check. The email's message ID stays the same across retries, so "
            "duplicates can be recognized."
        ),
        example=sdk.Example(
            config="""
                type: mail.send
                connection: post
                from: Shop <shop@example.com>
                to: ${customer}
                subject: Order ${number}
                text: It is on its way.
            """,
            given=({"customer": "ann@example.com", "number": 7},),
            gives=(
                (
                    "mail to ann@example.com",
                    {
                        "sender": "shop@example.com",
                        "recipients": ["ann@example.com"],
                        "content": (
                            b"From: Shop <shop@example.com>\r\nTo: ann@example.com\r\n"
                            b"Subject: Order 7\r\nDate: Thu, 01 Jan 1970 00:00:00 +0000\r\n"
                            b'Content-Type: text/plain; charset="utf-8"\r\n'
                            b"Content-Transfer-Encoding: 7bit\r\nMIME-Version: 1.0\r\n\r\n"
                            b"It is on its way.\r\n"
                        ),
                    },
                ),
            ),
        ),
    ),
)
class MailSend(sdk.Capabilities, sdk.NormalizesRequests, standard=True):
    """Sends an email. Its result is `{id}`, the message ID, if `output` requests it."""

    notifies_people = True
    writes = sdk.Writes(sdk.WriteKind.APPEND)
    effect = sdk.Effect.ONCE
    default_output = "keep"

    def __init__(self, config: sdk.Config) -> None:
        self._sender = within(config.template("from"), ADDRESSES)
        self._address_templates = {
            name: within(config.template(name), ADDRESSES) for name in _ADDRESS_FIELDS
        }
        self._subject = within(config.template("subject"), PLAIN)
        text = config.optional_template("text")
        self._text = text and within(text, PLAIN)
        html = config.optional_template("html")
        self._html = html and within(html, HTML_BODY)
        self._attachments = config.template("attachments")
        self._in_reply_to = config.template("in_reply_to")
        self._recipients_max = config.integer("recipients_max")
        if all(self._address_templates[name].shape == [] for name in ("to", "cc", "bcc")):
            raise sdk.InvalidConfig("to is missing: set at least one of to, cc and bcc")

    def prepare(self, document: sdk.Document, context: sdk.StepContext) -> sdk.Request:
        """Build the request from the sender, the recipients and the composed email."""
        names = context.names
        by_field = {
            name: check_addresses(each.value(document, names), name)
            for name, each in self._address_templates.items()
        }
        sender = check_addresses(self._sender.text(document, names), "from")
        if len(sender) != 1:
            raise sdk.data_error("from: must be exactly one address", field="from")
        outgoing = OutgoingMail(
            sender=sender[0],
            to=by_field["to"],
            cc=by_field["cc"],
            reply_to=by_field["reply_to"],
            subject=self._subject.text(document, names),
            at_ms=names.now_ms,
            text=self._text.text(document, names) if self._text else None,
            html=self._html.text(document, names) if self._html else None,
            in_reply_to=self._in_reply_to.text(document, names),
            attachments=_collect_attachments(self._attachments.value(document, names), document),
        )
        recipients = dict.fromkeys(
            address.addr_spec for name in _ADDRESS_FIELDS[:3] for address in by_field[name]
        )
        if not recipients:
            raise sdk.data_error("to: the email has no recipients", field="to")
        if len(recipients) > self._recipients_max:
            message = (
                f"{len(recipients)} recipients exceed the limit of {self._recipients_max} "
                "(recipients_max)"
            )
            raise _limit_error(message, "recipients_max")
        content = mime.compose(outgoing)
        if len(content) > _BYTES_MAX:
            raise _limit_error(f"the email is larger than {_BYTES_MAX} bytes", "mail_bytes")
        first, others = next(iter(recipients)), len(recipients) - 1
        body = {"sender": sender[0].addr_spec, "recipients": list(recipients), "content": content}
        return sdk.Request(f"mail to {first}" + (f" and {others} more" if others else ""), body)

    def normalize_request(self, request: sdk.Request) -> sdk.Request:
        """Leave out the time at which the email was composed."""
        content = mime.without_date(request.body["content"])
        return sdk.Request(request.target, {**request.body, "content": content})

    async def perform(self, client: Mail, request: sdk.Request, call: sdk.CallContext) -> sdk.Reply:
        """Send the email and wait until the server has accepted it for all recipients."""
        body = request.body
        domain = body["sender"].rpartition("@")[2]
        id_ = f"<{hashlib.sha256(call.effect_key.encode()).hexdigest()[:40]}@{domain}>"
        content = f"Message-ID: {id_}\r\n".encode() + body["content"]
        envelope = Envelope(body["sender"], body["recipients"])
        response = await client.send(envelope, content, call)
        return sdk.Reply(({"id": id_},), f"{request.target}: {response}")


def _limit_error(message: str, code: str) -> sdk.StepError:
    return sdk.StepError(message, error_class=sdk.ErrorClass.LIMIT, error_code=code)


def _collect_attachments(entries: Any, document: sdk.Document) -> list[Attachment]:
    """Collect the attachments from the document. Strings are encoded as UTF-8."""
    if not isinstance(entries, list) or not all(isinstance(entry, dict) for entry in entries):
        raise sdk.data_error("attachments: must be a list of {from, name}", field="attachments")
    attachments: list[Attachment] = []
    whole = with_bytes(document.value, document.declared)
    for entry in entries:
        name, value = entry.get("from"), whole
        if name is not None:
            value = value.get(name) if isinstance(value, dict) else None
        if isinstance(value, list):
            attachments += [
                _to_attachment(item, item.get("content"))
                for item in value
                if isinstance(item, dict)
            ]
        else:
            attachments.append(_to_attachment({"name": name or "", **entry}, value))
    return attachments


def _to_attachment(entry: dict[str, Any], content: Any) -> Attachment:
    charset = str(entry.get("charset") or "") if isinstance(content, bytes) else ""
    if isinstance(content, str):
        content = sdk.with_xml_encoding(content).encode("utf-8", "replace")
    if not isinstance(content, bytes):
        problem = f"{entry.get('from') or entry.get('name')}: must be a string or bytes"
        raise sdk.data_error(f"attachments: {problem}", field="attachments")
    media_type = str(entry.get("media_type") or "application/octet-stream")
    return Attachment(str(entry.get("name") or "attachment"), content, media_type, charset)
