"""The `mllp.send` operation, which sends one HL7 v2 message and awaits its acknowledgement."""

import time
from contextlib import suppress
from typing import Final

from molecule.component.capabilities import Capabilities
from molecule.component.config import Config
from molecule.component.contract import CallContext, Reply, Request, StepContext
from molecule.component.registry import operation
from molecule.component.spec import Example, Field, Spec
from molecule.component.writes import SENDS
from molecule.connector_base.support.target_errors import no_answer
from molecule.connectors.mllp.acknowledgements import (
    CONTROL_ID,
    RequestedReplies,
    commit_acknowledgement,
    read_header,
    rejection,
)
from molecule.connectors.mllp.connector import Mllp
from molecule.connectors.mllp.framing import Exchange
from molecule.expression.expression import data_error
from molecule.formats.hl7.layout import Hl7Layout
from molecule.formats.hl7.segments import Segment, text_at
from molecule.formats.hl7.writing import header_of, hl7_frame_content
from molecule.formats.reading import read
from molecule.formats.records import (
    CHARSETS,
    TRANSCODED_CHARSETS,
    ReadOptions,
    Record,
    UnreadableInput,
)
from molecule.model.document import Document
from molecule.model.effect import Effect

FRAME_CHARSETS: Final = tuple(name for name in CHARSETS if name not in TRANSCODED_CHARSETS)
"""UTF-16 is excluded, because it can contain the frame bytes."""
_UNREQUESTED_WAIT_S: Final = 1.0
"""Many receivers answer although the header asks for no reply, and may report an error."""
_ACCEPTED: Final = frozenset({"AA", "CA"})
_REFUSED: Final = frozenset({"AE", "AR", "CE", "CR"})


@operation(
    "mllp.send",
    Spec(
        title="Send an HL7 message",
        summary="Send each document as an HL7 v2 message, and wait for its acknowledgement.",
        fields={
            "message": Field.template(
                "Message to send instead of the document. MSH-10 must hold a unique control ID.",
                required=False,
            ),
            "charset": Field.choice(
                "Character encoding of a message whose MSH-18 is empty. Default: the one in which "
                "`mllp.listen` received it, or else UTF-8.",
                FRAME_CHARSETS,
                required=False,
            ),
            "ack_mode": Field.choice(
                "`auto` follows MSH-15 and MSH-16. `strict` also fails if an application "
                "acknowledgement that they request does not arrive. `original` always waits for "
                "one reply, and takes it as final.",
                ("auto", "strict", "original"),
                default="auto",
            ),
            "ack_wait": Field.duration(
                "Time to wait for a reply that may never come: one that follows a CA, or one "
                "that is requested only for errors. If none comes, the step succeeds, unless "
                "`ack_mode: strict` expects one.",
                default="5s",
            ),
            "receiver_deduplicates": Field.boolean(
                "Declare that the receiver ignores a repeated control ID, as `mllp.listen` does. "
                "The step is then idempotent."
            ),
        },
        effect=None,
        connection=True,
        errors=(
            "data: the document is not a message. permanent: AE, AR, CE or CR, with codes such as "
            "`hl7_ae` and the details in `$error.errors`. transient.definite: no connection, or AR "
            "or CE with error 206 or 207. transient.unknown: no valid acknowledgement."
        ),
        across_failover=(
            "With `receiver_deduplicates`, the same message is sent again. Otherwise it is resent "
            "only if `verify` or an operator finds that it did not arrive."
        ),
        example=Example(
            config="""
                type: mllp.send
                connection: lab
                message:
                  MSH: {f9: {c1: ADT, c2: A08}, f10: '${event}', f11: P, f12: "2.5"}
                  PID: {f5: '${name}'}
            """,
            given=({"event": "7", "name": "A&B"},),
            gives=(
                (
                    "ADT^A08 7",
                    {
                        "control_id": "7",
                        "content": b"MSH|^~\\&|||||||ADT^A08|7|P|2.5\rPID|||||A\\T\\B\r",
                    },
                ),
            ),
        ),
    ),
)
class MllpSend(Capabilities, standard=True):
    """Returns the acknowledgement as an HL7 message, which may also be a query's response."""

    writes = SENDS
    default_output = "keep"

    def __init__(self, config: Config) -> None:
        self._message = config.optional_template("message")
        self._charset = config.optional_text("charset")
        self._ack_mode = config.text("ack_mode")
        self._ack_wait_s = config.duration_ms("ack_wait") / 1000
        self.effect = Effect.IDEMPOTENT if config.boolean("receiver_deduplicates") else Effect.ONCE

    def prepare(self, document: Document, context: StepContext) -> Request:
        """Encode the message, without the batch headers of the file that it came from."""
        message = self._message.value(document, context.names) if self._message else document.value
        header = header_of(message)
        control_id = text_at(header, CONTROL_ID)
        if not control_id:
            raise data_error("MSH.f10: the message needs a unique control ID", field="message")
        return Request(
            f"{text_at(header, 9)}^{text_at(header, 9, 2)} {control_id}",
            {"control_id": control_id, "content": hl7_frame_content(message, self._charset)},
        )

    async def perform(self, client: Mllp, request: Request, call: CallContext) -> Reply:
        """Send the message, and raise `StepError` unless the receiver accepts it."""
        content, bytes_max = request.body["content"], client.message_bytes_max
        is_original = self._ack_mode == "original"
        requested = RequestedReplies() if is_original else RequestedReplies.of(read_header(content))
        reply: Segment | None = None
        code = "no reply"
        async with client.exchange(content, call) as exchange:
            received = await self._first_reply(exchange, requested)
            while received is not None:
                reply = self._parse(received, bytes_max)
                if not is_original and requested.after_commit:
                    _confirm(exchange, reply, received)
                code = self._accepted_code(reply, request)
                if code == "AA" or not requested.after_commit:
                    break
                try:
                    received = await exchange.optional_reply(self._ack_wait_s)
                except ConnectionError:  # The CA stands.
                    break
        if code != "AA" and requested.confirms_processing:
            code += ", but no application acknowledgement arrived within ack_wait"
            if self._ack_mode == "strict":
                raise no_answer(f"{request.target} -> {code}", "invalid_ack", sent=True)
        return Reply((reply,), f"{request.target} -> {code}")

    async def _first_reply(self, exchange: Exchange, requested: RequestedReplies) -> bytes | None:
        if requested.on_success:
            return await exchange.reply()
        await exchange.flush(is_final=not requested.on_failure)
        wait_s = self._ack_wait_s
        return await exchange.optional_reply(
            wait_s if requested.on_failure else min(wait_s, _UNREQUESTED_WAIT_S)
        )

    def _accepted_code(self, reply: Segment, request: Request) -> str:
        """Return AA or CA. Raises `StepError` for any other reply."""
        status = reply.get("MSA", [{}])[0]
        code, answered = text_at(status, 1).upper(), text_at(status, 2)
        is_ours = answered == request.body["control_id"]
        if code in _ACCEPTED and is_ours:
            return code
        # A receiver that cannot parse a message does not know its control ID.
        if code in _REFUSED and (is_ours or not answered):
            raise rejection(reply)
        problem = (
            f"has MSA-1 {code[:8]!r} for the control ID {answered[:40]!r}"
            if code
            else "is not an HL7 acknowledgement, or exceeds message_bytes_max"
        )
        raise no_answer(f"{request.target}: the reply {problem}", "invalid_ack", sent=True)

    def _parse(self, content: bytes, bytes_max: int) -> Segment:
        # A wrongly encoded error text must not put the message in doubt.
        for charset in (self._charset or "utf-8", "iso-8859-1"):
            options = ReadOptions("hl7", charset, record_bytes_max=bytes_max, layout=Hl7Layout())
            with suppress(UnreadableInput):
                if isinstance(record := next(read((content,), options), None), Record):
                    return dict(record.value)
        return {}


def _confirm(exchange: Exchange, reply: Segment, content: bytes) -> None:
    """Send the CA that an application acknowledgement asks for."""
    is_application = text_at(reply.get("MSA", [{}])[0], 1).upper().startswith("A")
    if is_application and (
        answer := commit_acknowledgement(content, now_ms=int(time.time() * 1000))
    ):
        exchange.send(answer)
