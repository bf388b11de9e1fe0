"""The `mllp.listen` trigger: start an execution for each HL7 v2 message that a sender delivers.

Invariant: a message is acknowledged positively only after its execution is committed.
"""

import asyncio
import hashlib
from dataclasses import replace
from functools import partial
from itertools import islice
from typing import Final, cast

from molecule.component.capabilities import Capabilities
from molecule.component.config import Config
from molecule.component.data_flow import DataFlow, Extent
from molecule.component.keys import key_lists
from molecule.component.registry import trigger
from molecule.component.spec import Example, Field, Spec
from molecule.component.triggering import (
    TRIGGER_PROPERTY,
    SubmissionRefused,
    TriggerContext,
    TriggerSubmission,
)
from molecule.connectors.mllp.acknowledgements import (
    CONTROL_ID,
    Condition,
    Refusal,
    acknowledgement,
    read_header,
)
from molecule.connectors.mllp.send import FRAME_CHARSETS
from molecule.connectors.mllp.server import Server
from molecule.expression.names import Names
from molecule.formats.hl7.layout import Hl7Layout
from molecule.formats.hl7.original_formatting import record_frame, without_escapes
from molecule.formats.hl7.segments import Segment, text_at
from molecule.formats.layouts import read_layout
from molecule.formats.reading import read
from molecule.formats.records import BadRecord, ReadOptions, UnreadableInput
from molecule.model.codec.payload import encode_value
from molecule.model.document import Document
from molecule.model.errors import StepError
from molecule.model.naming.ids import DocumentId
from molecule.triggers import messages

_NAME: Final = "mllp.listen"
_INLINE_BYTES_MAX: Final = 16 * 1024
"""A larger message is parsed in a thread, so that the event loop can keep renewing the lease."""


@trigger(
    _NAME,
    Spec(
        title="New HL7 message",
        summary="Start an execution for each HL7 v2 message received over MLLP.",
        fields={
            "types": Field.texts(
                "Message types to accept, such as `ADT` or `ORU^R01`. Default: all.", required=False
            ),
            "charset": Field.choice(
                "Character encoding of a message whose MSH-18 is empty.",
                FRAME_CHARSETS,
                default="utf-8",
            ),
            "layout": Field.layout(),
            "dedup": Field.expression(
                "Expression for a deduplication key, for a sender that reuses control IDs. "
                "Default: the sender (MSH-3 and MSH-4) and the control ID (MSH-10).",
                required=False,
            ).as_key(),
            "ack_mode": Field.choice(
                "`auto` follows MSH-15 and MSH-16. `original` always answers AA, AE or AR.",
                ("auto", "original"),
                default="auto",
            ),
            "connections_max": Field.integer(
                "Maximum number of open connections.", default=50, minimum=1, maximum=500
            ),
            "idle_timeout": Field.duration(
                "Time after which a connection without messages is closed.", default="1h"
            ),
        },
        connection=True,
        reads_outside=True,
        errors=(
            "A malformed or refused message gets a negative acknowledgement. If its header is "
            "readable, it is also stored as a dead letter. While the cluster has no capacity, "
            "the acknowledgement is delayed."
        ),
        across_failover=(
            "Another node opens the port, and senders resend unacknowledged messages to it. A "
            "message that was already committed does not run again within `dedup_window`."
        ),
        api_category="mllp",
        example=Example(config="{type: mllp.listen, connection: admissions, types: [ADT]}"),
    ),
)
class MllpListen(Capabilities, standard=True):
    """Listens on one node.

    All messages share one concurrency key, unless the process defines its own. A key per TCP
    connection would let a message overtake earlier ones after its sender reconnects.
    """

    consumes_input = True
    data_flow = DataFlow(Extent.WHOLE)
    overlap_hazard = "runs messages in order"

    def __init__(self, config: Config) -> None:
        self._types = frozenset(config.texts("types"))
        self._charset = config.text("charset")
        layout = cast("Hl7Layout", read_layout("hl7", config.anything("layout")))
        self._layout = replace(layout, line_end="")
        self._dedup = config.optional_expression("dedup")
        self._is_original = config.text("ack_mode") == "original"
        self._connections_max = config.integer("connections_max")
        self._idle_s = config.duration_ms("idle_timeout") / 1000

    def admit(self, document: Document, names: Names) -> str:
        """Return the document's idempotency key from the `dedup` expression, or "" if unset."""
        return key_lists.text(self._dedup, document, names) if self._dedup is not None else ""

    async def run(self, context: TriggerContext) -> None:
        """Receive, commit and acknowledge messages until cancelled."""
        answer = partial(self._answer, context, asyncio.Lock())
        await Server(context, answer, self._connections_max, self._idle_s).run()

    async def _answer(
        self, context: TriggerContext, dead_letter_lock: asyncio.Lock, content: bytes, host: str
    ) -> bytes | None:
        header = read_header(content)
        facts = {"name": _NAME, "message": {"id": text_at(header, CONTROL_ID), "address": host}}
        refusal = self._header_refusal(header)
        if refusal is None:
            parse = partial(self._parse, content, context.client.message_bytes_max)
            message = (
                await asyncio.to_thread(parse) if len(content) > _INLINE_BYTES_MAX else parse()
            )
            if isinstance(message, Refusal):
                refusal = message
            else:
                document = Document(DocumentId("0"), message, properties={TRIGGER_PROPERTY: facts})
                refusal = await _submit(context, document)
        if refusal is not None:
            context.report_warning(f"refused a message from {host}: {refusal.reason}")
        if refusal is not None and header:
            letters = messages.to_dead_letters(f"{_NAME} {host}", refusal.reason, content, facts)
            async with dead_letter_lock:
                await messages.write_dead_letters(context, letters)
        return acknowledgement(
            header, refusal, now_ms=context.now_ms(), is_original=self._is_original
        )

    def _header_refusal(self, header: Segment) -> Refusal | None:
        code = text_at(header, 9)
        type_ = f"{code}^{text_at(header, 9, 2)}"
        if not header:
            reason = "the frame must hold one message that starts with a valid MSH segment"
            return Refusal(Condition.SEGMENT_SEQUENCE_ERROR, reason, is_reject=True)
        if not code or not (text_at(header, CONTROL_ID) or self._dedup):
            reason = "MSH-9 (message type) and MSH-10 (control ID) are required"
            return Refusal(Condition.REQUIRED_FIELD_MISSING, reason, is_reject=True)
        if self._types and not self._types & {code, type_}:
            reason = f"the message type {type_[:20]} is not accepted"
            return Refusal(Condition.UNSUPPORTED_MESSAGE_TYPE, reason, is_reject=True)
        return None

    def _parse(self, content: bytes, bytes_max: int) -> Segment | Refusal:
        if len(content) > bytes_max:
            reason = f"the message is larger than {bytes_max} bytes (message_bytes_max)"
            return Refusal(Condition.APPLICATION_INTERNAL_ERROR, reason)
        options = ReadOptions("hl7", self._charset, record_bytes_max=bytes_max, layout=self._layout)
        try:
            first, *others = islice(read((content,), options), 2)
        except UnreadableInput as error:
            return Refusal(Condition.DATA_TYPE_ERROR, str(error))
        if isinstance(first, BadRecord):
            return Refusal(Condition.DATA_TYPE_ERROR, first.reason)
        if others:
            return Refusal(Condition.SEGMENT_SEQUENCE_ERROR, "send one message per frame")
        record_frame(first.value["MSH"][0], content)
        return dict(first.value)


async def _submit(context: TriggerContext, document: Document) -> Refusal | None:
    try:
        stamp = context.stamper.stamp((document,), now_ms=context.now_ms())
    except StepError as error:
        return Refusal(Condition.DATA_TYPE_ERROR, error.message)
    header = document.value["MSH"][0]
    identity = stamp.idempotency_key or [header.get(name) for name in ("f3", "f4", "f10")]
    key = messages.key_of(context, "hl7", encode_value(without_escapes(identity)))
    # A resend may have a new time in its header. Any other difference means that the sender reused
    # the control ID, and dropping that message as a duplicate would lose it.
    compared = encode_value(without_escapes({**document.value, "MSH": header["f9"]}))
    content = key if stamp.idempotency_key else hashlib.sha256(compared).hexdigest()
    stamp = messages.with_ordering_key(stamp, _NAME)
    try:
        await context.submit([TriggerSubmission((document,), key, stamp, content=content)])
    except SubmissionRefused as error:
        if error.reason_code == "key_conflict":
            reason = "the control ID (MSH-10) was already used for a different message"
            return Refusal(Condition.DUPLICATE_KEY_IDENTIFIER, reason)
        if error.reason_code not in messages.PERMANENT_REJECTIONS:
            raise
        return Refusal(Condition.APPLICATION_INTERNAL_ERROR, error.message)
    return None
