"""Turn broker messages into committed executions, for all message broker triggers.

A trigger receives a batch, passes it to `Intake.take`, and acknowledges it when that call returns.
Only then does it receive the next batch. Consumption therefore stops while the cluster has no
capacity, and a redelivered message is recognized by its idempotency key or its receipt.

Invariant: when `take` returns, each message is committed as an execution or as a dead letter.
"""

import asyncio
import base64
import hashlib
import time
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from datetime import datetime
from functools import cached_property
from itertools import compress
from typing import Any, Final, Literal

from molecule.component.config import Config
from molecule.component.keys import key_lists
from molecule.component.spec import Field
from molecule.component.triggering import (
    PER_MESSAGE,
    TRIGGER_PROPERTY,
    BadRecord,
    GroupRecord,
    KnowsSubmissions,
    Stamp,
    SubmissionRefused,
    TriggerContext,
    TriggerSubmission,
)
from molecule.expression.names import Names
from molecule.formats import records
from molecule.formats.binary.layout import BINARY_FORMATS
from molecule.formats.binary.messages import BinaryMessages
from molecule.formats.codecs.codec import Decode
from molecule.formats.codecs.errors import Misfit, Undecodable
from molecule.formats.compression.decompression import decompress
from molecule.formats.compression.zip_archives import MEMBERS, members_pattern
from molecule.formats.http.declared_charsets import as_declared
from molecule.formats.layouts import read_layout
from molecule.formats.reading import parse_json, read_all
from molecule.formats.schema_field import SCHEMA, schema_of
from molecule.model.codec.payload import encode_value
from molecule.model.document import Document
from molecule.model.encoding.trace_context import HEADER
from molecule.model.errors import StepError
from molecule.model.naming.ids import DocumentId
from molecule.triggers import batching
from molecule.triggers.message_encodings import Encoding, declared_encoding
from molecule.triggers.receipts import Receipt, Receipts, digest_of

FIELDS: Final = {
    "per": PER_MESSAGE,
    "format": Field.choice(
        "Format of the message body.", records.READ_FORMATS, default="json"
    ).added_in("0.9.0", values=records.READ_ONLY_FORMATS),
    "charset": Field.choice(
        "Character encoding of the message body. If omitted, a charset that the message declares "
        "applies. Ignored for JSON.",
        records.CHARSETS,
        default="utf-8",
    ).added_in("0.9.0", values=["cp932"]),
    "compression": Field.choice(
        "Compression of the message body. With `none`, the `content_encoding` of an AMQP message "
        "applies, unless the format is `bytes`.",
        records.COMPRESSIONS,
        default="none",
    ),
    "members": MEMBERS,
    "layout": Field.layout(),
    "schema": SCHEMA,
    "dedup": Field.expression(
        "Expression for a deduplication key; messages with the same key share one "
        "execution. Default: the broker's message id plus the body.",
        required=False,
    ).as_key(),
}
"""The fields that all broker triggers share."""

ERRORS: Final = (
    "A message that the process cannot accept is stored in full as a dead letter, and "
    "then acknowledged."
)
"""The `errors` of a trigger that uses `Intake`."""
ACROSS_FAILOVER: Final = (
    "Unacknowledged messages are redelivered to the next node. A message that was "
    "already submitted does not run again within the process's `dedup_window`."
)
"""The `across_failover` of a trigger that uses `Intake`."""

_DECOMPRESSED_BYTES_MAX: Final = 64 * 1024 * 1024
"""Maximum size of a decompressed message."""
DEAD_LETTERS_PER_ENTRY: Final = 50
"""Maximum number of dead letters in one log entry."""
PART_BYTES: Final = 8 * 1024 * 1024
"""Size of the parts into which a message that is too large for one dead letter is split."""
_SMALL_BYTES: Final = 256 * 1024
"""A JSON message below this size cannot exceed a memory limit."""
_KEY_LENGTH_MAX: Final = 100
PERMANENT_REJECTIONS: Final = frozenset({"limit_exceeded", "invalid_input"})
"""Reason codes of rejections caused by the message itself, which no retry can fix."""
_TIME_SLICE_S: Final = 0.02
_REMEMBERED_MAX: Final = 1_000
_REMEMBERED_S: Final = 3_600
"""How many recent dead letters are recognized when their messages are redelivered, and how long."""


@dataclass(frozen=True, slots=True)
class Message:
    """A message as delivered by a broker.

    `id` is unique among all messages that the trigger can ever receive (`orders/3/1067`), and stays
    the same on redelivery. `facts` is JSON-shaped metadata that expressions see as
    `$trigger.message`. Messages with the same `ordering_key` run one at a time, unless the process
    defines its own concurrency key.
    """

    id: str
    content: bytes
    facts: Mapping[str, Any] = field(default_factory=dict)
    ordering_key: str = ""
    came_at_ms: int = 0
    """When the message arrived at the broker, by the broker's clock; 0 if unknown."""
    has_place: bool = True
    """True if `id` is a position assigned by the broker. False if the sender chose it and may reuse
    it.
    """
    is_tombstone: bool = field(default=False, kw_only=True)
    """True if the message has no body, as opposed to an empty one. Its document is null."""
    decoded_as: Literal["text", "json"] | None = field(default=None, kw_only=True)
    """Set if the protocol delivered a string or a structured value, which `content` holds as UTF-8.
    The trigger's `charset` and `compression` then do not apply, nor does its `format` to `json`.
    """
    problem: str = field(default="", kw_only=True)
    """The reason why the message could not be decoded, which makes it a dead letter."""
    key: str = field(default="", kw_only=True)
    """The key of the record that the message updates, for `with_default_order`."""
    source: str = field(default="", kw_only=True)
    """The ordered queue, topic or stream of the message, for `with_default_order`."""
    sequence: str = field(default="", kw_only=True)
    position: int = field(default=0, kw_only=True)
    """The message's number in `sequence`. With `per: batch`, only the last number is stored, so set
    both only if no message can be taken before an earlier one of its sequence.
    """
    prefix_bytes: int = field(default=0, kw_only=True)
    """The size of the schema ID at the start of `content`."""
    decode: Decode | None = field(default=None, kw_only=True)
    """Reads the content after the prefix, if a schema registry has provided the writer's schema."""


_Entry = tuple[Message, TriggerSubmission | str]
"""A message with its submission, or with the reason why it is a dead letter."""


class Intake:
    """Parses and submits messages. It is built from the values of `FIELDS`."""

    is_batched = False
    """True with `per: batch`, which the parser also sets if `per: auto` finds no obstacle."""
    _is_plain_json = False
    _receipts: Receipts | None = None

    def __init__(self, config: Config, trigger: str, *, may_use_registry: bool = False) -> None:
        """Read the settings for the trigger type `trigger`. Raises `InvalidConfig`."""
        self._trigger = trigger
        self.is_batched = "per" in config and config.text("per") == "batch"
        self._fetch_size = 0
        self._compression = config.text("compression")
        self._has_charset = not config.is_omitted("charset")
        self._dedup = config.optional_expression("dedup")
        format_, layout, schema = (
            config.text("format"),
            config.anything("layout"),
            schema_of(config),
        )
        self._binary = (
            BinaryMessages(format_, layout, schema) if format_ in BINARY_FORMATS else None
        )
        if self._binary and not may_use_registry:
            self._binary.check_schema()
        self._declared = records.ReadOptions(
            format_,
            config.text("charset"),
            record_bytes_max=_DECOMPRESSED_BYTES_MAX,
            layout=self._binary.layout if self._binary else read_layout(format_, layout, schema),
            schema=schema,
            # An extension may declare its own fields, without `members`.
            members=members_pattern(config) if "members" in config else "",
        )
        self._is_plain_json = (format_, self._compression) == ("json", "none") and (
            self._declared.layout is None and schema is None
        )

    @cached_property
    def _warnings(self) -> records.ReadReport:
        """The warnings about all messages, so that a repeated one is logged once."""
        return records.ReadReport()

    def admit(self, document: Document, names: Names) -> str:
        """Return the document's idempotency key from the `dedup` expression, or "" if unset.

        A trigger's own `admit` delegates to this method.
        """
        return key_lists.text(self._dedup, document, names) if self._dedup is not None else ""

    def fetch_size(self, usual: int) -> int:
        """Return how many messages to fetch next: `usual`, or more to fill a batch."""
        return max(usual, self._fetch_size)

    async def position(self, context: TriggerContext, sequence: str) -> int:
        """Return the last position of `sequence` that a batch has committed, or 0."""
        return (await self._load_receipts(context)).position(sequence) if self.is_batched else 0

    async def rewind(self, context: TriggerContext, sequence: str) -> None:
        """Accept the messages of `sequence` again, because an operator has rewound the source."""
        if self.is_batched or isinstance(context, KnowsSubmissions):
            receipts, self._receipts = await self._load_receipts(context), None
            await receipts.rewind(sequence)
            self._receipts = receipts

    async def _load_receipts(self, context: TriggerContext) -> Receipts:
        if self._receipts is None or self._receipts.context is not context:
            receipts = Receipts(context)
            await receipts.load()
            self._receipts = receipts
        return self._receipts

    async def take(self, context: TriggerContext, messages: Sequence[Message]) -> None:
        """Commit each message as an execution or a dead letter, waiting while the cluster is full.

        Acknowledge the messages after this call returns.
        """
        parsed = await asyncio.to_thread(self._documents, messages) if messages else []
        log_warnings(context, self._warnings, self._trigger)
        entries: list[_Entry] = []
        time_slicer = TimeSlicer()
        for message, documents in zip(messages, parsed, strict=True):
            await time_slicer.give()
            prepared = (
                documents
                if isinstance(documents, str)
                else _submission(context, message, documents, is_batched=self.is_batched)
            )
            entries.append((message, prepared))
        await (self._take_batches if self.is_batched else self._take_each)(context, entries)

    async def _take_each(self, context: TriggerContext, entries: Sequence[_Entry]) -> None:
        dead_letters: list[BadRecord] = []
        pending: list[_PendingSubmission] = []
        if entries and isinstance(context, KnowsSubmissions):
            # An earlier version may have committed these messages in a batch.
            receipts = await self._load_receipts(context)
            entries = entries if receipts.is_empty else _without_duplicates(receipts, entries)
        for message, prepared in entries:
            if isinstance(prepared, str):
                dead_letters += self._dead_letters(message, prepared)
            else:
                pending.append(_PendingSubmission(message, prepared))
        if isinstance(context, KnowsSubmissions) and _runs(pending):
            pending = await self._take_runs(context, context, pending)
            self._grow_fetch(entries)
        refused = await submit_each(context, [entry.submission for entry in pending])
        for index, reason in refused.items():
            dead_letters += self._dead_letters(pending[index].message, reason)
        await write_dead_letters(context, dead_letters, may_be_redelivered=True)

    async def _take_runs(
        self,
        context: TriggerContext,
        earlier: KnowsSubmissions,
        pending: Sequence[_PendingSubmission],
    ) -> list[_PendingSubmission]:
        """Commit the messages in runs, or return those that should have their own executions."""
        receipts, self._receipts = await self._load_receipts(context), None
        # An earlier delivery of a message may have started an execution of its own.
        known = await earlier.submitted_keys([one.submission.idempotency_key for one in pending])
        new: dict[str, _PendingSubmission] = {}
        for one in pending:
            key = one.submission.idempotency_key
            if key in known or new.setdefault(key, one) is not one:
                context.report_duplicate(f"the message {one.message.id}")
        pending = list(new.values())
        runs = _runs(pending)
        for run in runs:
            entries = [(pending[at].message, pending[at].submission) for at in run]
            await self._commit_batch(receipts, entries)
        await receipts.prune(has_broker_ids=False)
        self._receipts = receipts
        return [] if runs else pending

    async def _take_batches(self, context: TriggerContext, entries: Sequence[_Entry]) -> None:
        # After an exception, the last commit's outcome is unknown and the receipts are read again.
        receipts, self._receipts = await self._load_receipts(context), None
        new = _without_duplicates(receipts, entries)
        if new and isinstance(context, KnowsSubmissions) and receipts.may_precede(len(new)):
            # An earlier version may have started an execution for each of these messages.
            keys = [_key(context, message, _stamp_of(prepared)) for message, prepared in new]
            known = await context.submitted_keys(keys)
            for message, _ in compress(new, (key in known for key in keys)):
                context.report_duplicate(f"the message {message.id}")
            new = list(compress(new, (key not in known for key in keys)))
        for batch in _batches(new):
            await self._commit_batch(receipts, batch)
        has_places = bool(entries) and all(message.has_place for message, _ in entries)
        await receipts.prune(has_broker_ids=has_places and self._dedup is None)
        self._receipts = receipts
        self._grow_fetch(entries)

    def _grow_fetch(self, entries: Sequence[_Entry]) -> None:
        if size_bytes := sum(len(message.content) for message, _ in entries):
            fitting = batching.BYTES_MAX * len(entries) // size_bytes
            self._fetch_size = min(fitting, batching.MESSAGES_MAX)

    async def _commit_batch(self, receipts: Receipts, batch: Sequence[_Entry]) -> None:
        parts = [part for _, part in batch if not isinstance(part, str)]
        dead_letters = [
            dead_letter
            for message, reason in batch
            if isinstance(reason, str)
            for dead_letter in self._dead_letters(message, reason)
        ]
        try:
            await receipts.commit([_receipt(*entry) for entry in batch], parts, dead_letters)
        except SubmissionRefused as error:
            if error.reason_code not in PERMANENT_REJECTIONS or not parts:
                raise
            if half := len(batch) // 2:
                await self._commit_batch(receipts, batch[:half])
                await self._commit_batch(receipts, batch[half:])
            else:
                await self._commit_batch(receipts, [(batch[0][0], error.message)])

    def _documents(self, messages: Sequence[Message]) -> list[list[Document] | str]:
        """Return, for each message, its documents or the reason why it cannot be parsed."""
        return [self._read(message) for message in messages]

    def _read(self, message: Message) -> list[Document] | str:
        if message.problem:
            return message.problem
        if message.is_tombstone:
            return [self._document(message, 0, None)]
        if (
            self._is_plain_json
            and not (message.decode or message.prefix_bytes)
            and len(message.content) < _SMALL_BYTES
        ):
            # The general reader handles other charsets, and describes errors.
            with suppress(ValueError):
                return [self._document(message, 0, parse_json(message.content))]
        # A process that takes bytes gets those that were sent, so it can pass them on.
        is_raw = message.decoded_as or self._declared.format == "bytes"
        encoding = Encoding() if is_raw else declared_encoding(message.facts)
        parsed = self._parse(message, encoding)
        if isinstance(parsed, str) and encoding.unknown:
            return f"the content_encoding {encoding.unknown} is not supported; {parsed}"
        return parsed

    def _parse(self, message: Message, encoding: Encoding) -> list[Document] | str:
        documents: list[Document] = []
        try:
            compression = "none" if message.decoded_as else self._compression
            compression = encoding.compression if compression == "none" else compression
            plain = _decompress(message.content[message.prefix_bytes :], compression)
            if decode := self._value_decoder(message, plain):
                value, types = decode(plain)
                return [self._document(message, 0, value).with_value(value, types)]
            declared = replace(self._declared, report=records.ReadReport())
            if message.decoded_as == "json":
                declared = records.ReadOptions(
                    "json", record_bytes_max=_DECOMPRESSED_BYTES_MAX, schema=declared.schema
                )
            elif message.decoded_as == "text":
                declared = replace(declared, charset="utf-8", is_text=True)
            if compression == "zip":
                # The total size is within the limit. Each member is read as a file of its own.
                plain, declared = message.content, replace(declared, compression="zip")
            if encoding.charset and not self._has_charset:
                plain, declared = as_declared(plain, encoding.charset, declared)
            for record in read_all((plain,), declared):
                if isinstance(record, records.BadRecord):
                    return f"{record.location}: {record.reason}"
                document = self._document(message, len(documents), record.value)
                documents.append(document.with_value(record.value, record.types))
            for warning in declared.report.warnings:
                self._warnings.warn(warning)
        except (records.UnreadableInput, Misfit, Undecodable) as error:
            return str(error)
        return documents or "the message contains no records"

    def _value_decoder(self, message: Message, plain: bytes) -> Decode | None:
        """Return the decoder if the body is one Avro or Protobuf value, as opposed to a file."""
        if message.decode or self._binary is None or message.decoded_as == "json":
            return message.decode
        return None if self._binary.is_file(plain) else self._binary.read

    def _document(self, message: Message, at: int, value: Any) -> Document:
        media_type = "application/json"
        if isinstance(value, bytes):
            media_type = "application/octet-stream"
        properties = {TRIGGER_PROPERTY: self._facts(message)}
        return Document(DocumentId(str(at)), value, media_type, properties)

    def _facts(self, message: Message) -> dict[str, Any]:
        return {"name": self._trigger, "message": {**message.facts, "id": message.id}}

    def _dead_letters(self, message: Message, reason: str) -> list[BadRecord]:
        place = f"{self._trigger} {message.id}"
        return to_dead_letters(place, reason, message.content, self._facts(message))


class TimeSlicer:
    """Yields to the event loop periodically while a trigger prepares many submissions.

    Expressions can be slow, and other tasks share the worker. A worker that blocks for seconds is
    considered stuck, and its replacement would block in the same way.
    """

    def __init__(self) -> None:
        self._started_s = time.perf_counter()

    async def give(self) -> None:
        """Yield to other tasks if the current time slice is used up."""
        if time.perf_counter() - self._started_s > _TIME_SLICE_S:
            await asyncio.sleep(0)
            self._started_s = time.perf_counter()


def log_warnings(context: TriggerContext, report: records.ReadReport, source: str) -> None:
    """Log the reader's new warnings about `source`, and show them in the trigger's status.

    If no record of the input matched, the failure routes are notified too.
    """
    for warning in report.take_warnings():
        context.report_warning(f"{source}: {warning}")
        if warning in report.unmatched:
            context.report_refusal(f"{source}: {warning}")


def to_dead_letters(
    place: str, reason: str, content: bytes, facts: Mapping[str, Any]
) -> list[BadRecord]:
    """Split `content` into dead letters that fit the size limit.

    All of the content is stored, because no other copy exists once it is acknowledged.
    """
    starts = range(0, len(content) or 1, PART_BYTES)
    return [
        BadRecord(
            DocumentId(str(number)),
            place if len(starts) == 1 else f"{place}, part {number + 1} of {len(starts)}",
            reason,
            content[start : start + PART_BYTES],
            facts=facts,
        )
        for number, start in enumerate(starts)
    ]


def record_to_dead_letters(
    location: str, reason: str, record: Any, facts: Mapping[str, Any]
) -> list[BadRecord]:
    """Return one dead letter with the record, or several with its JSON if it is too large."""
    content = encode_value(record, in_order=True)
    if len(content) > PART_BYTES:
        return to_dead_letters(location, reason, content, facts)
    return [BadRecord(DocumentId("0"), location, reason, record, facts=facts)]


async def submit_each(
    context: TriggerContext,
    submissions: Sequence[TriggerSubmission],
    group: GroupRecord | None = None,
    in_vain: list[str] | None = None,
) -> dict[int, str]:
    """Commit all submissions except those that the cluster rejects permanently.

    Returns the reason for each rejection, by index. `group` names the submission group (such as one
    file) that they belong to, and must not record any progress. If `in_vain` is given, the ids of
    earlier executions with the same idempotency keys that failed or were cancelled are appended to
    it.
    """
    if not submissions:
        return {}
    try:
        earlier = await context.submit(submissions, group)
    except SubmissionRefused as error:
        if error.reason_code not in PERMANENT_REJECTIONS:
            raise
        if len(submissions) == 1:
            return {0: error.message}
        # The rejection does not identify the submission, so bisect the batch.
        half = len(submissions) // 2
        refused = await submit_each(context, submissions[:half], group, in_vain)
        second_half = await submit_each(context, submissions[half:], group, in_vain)
        return refused | {half + index: reason for index, reason in second_half.items()}
    if in_vain is not None:
        in_vain += earlier
    return {}


def key_of(context: TriggerContext, kind: str, name: bytes) -> str:
    """Return the idempotency key for the event that its source identifies as `name`."""
    return f"{context.environment}/{context.process}/{kind}/{hashlib.sha256(name).hexdigest()}"


def with_ordering_key(stamp: Stamp, key: str) -> Stamp:
    """Return `stamp` with the ordering key as its concurrency key, unless it already has one."""
    if not key or stamp.concurrency_key:
        return stamp
    # Hash long keys, because every voter stores the key until the execution finishes.
    if len(key) > _KEY_LENGTH_MAX:
        key = hashlib.sha256(key.encode()).hexdigest()
    # `replace` takes several times as long, for every message.
    return Stamp(
        key,
        stamp.track,
        stamp.idempotency_key,
        stamp.default_order,
        stamp.may_reorder,
        stamp.dedup_window_ms,
        stamp.sharing,
    )


def with_default_order(stamp: Stamp, *, key: str = "", source: str = "") -> Stamp:
    """Return `stamp` with the source's order, unless the process configures its own.

    `key` identifies the record that the event updates. If there is none, `source` names the ordered
    sequence, such as a stream, whose events then run one at a time if the process allows it.
    """
    if key and stamp.default_order != "none":
        # The key is data that the process did not choose to show as a business key.
        return with_ordering_key(stamp, hashlib.blake2b(key.encode(), digest_size=8).hexdigest())
    return with_ordering_key(stamp, source) if stamp.default_order == "source" else stamp


def binary_facts(*values: Any) -> dict[str, list[str]]:
    """Return the fact `binary`, with each of a message's keys and headers that became base64."""
    encoded = list(_base64_strings(values))
    return {"binary": encoded} if encoded else {}


def _base64_strings(values: Iterable[Any]) -> Iterator[str]:
    for value in values:
        if isinstance(value, bytes | bytearray):
            if (text := header_to_json(value)).encode() != value:
                yield text
        elif isinstance(value, dict | list | tuple):
            yield from _base64_strings(value.values() if isinstance(value, dict) else value)


def header_facts(headers: Iterable[tuple[str, Any]]) -> dict[str, Any]:
    """Return `headers` with the last value of each name, and any `repeated_headers` with all."""
    values: dict[str, list[Any]] = {}
    for name, value in headers:
        values.setdefault(name, []).append(header_to_json(value))
    facts: dict[str, Any] = {"headers": {name: each[-1] for name, each in values.items()}}
    repeated = {name: each for name, each in values.items() if len(each) > 1}
    return facts | {"repeated_headers": repeated} if repeated else facts


def header_to_json(value: Any) -> Any:
    """Convert a header value to JSON. Bytes become UTF-8 text if valid, and otherwise base64."""
    if value is None or isinstance(value, bool | int | float | str):
        return value
    if isinstance(value, bytes | bytearray):
        try:
            return value.decode()
        except UnicodeDecodeError:
            return base64.b64encode(value).decode()
    if isinstance(value, datetime):
        return value.isoformat()
    if isinstance(value, Mapping):
        return {str(name): header_to_json(item) for name, item in value.items()}
    if isinstance(value, Iterable):
        return [header_to_json(item) for item in value]
    return str(value)


@dataclass(frozen=True, slots=True)
class _PendingSubmission:
    message: Message
    submission: TriggerSubmission


def _runs(pending: Sequence[_PendingSubmission]) -> list[tuple[int, ...]]:
    stamps = [one.submission.stamp for one in pending]
    return batching.runs(stamps, [len(one.message.content) for one in pending])


def _stamp_of(prepared: TriggerSubmission | str) -> Stamp:
    return Stamp() if isinstance(prepared, str) else prepared.stamp


def _receipt(message: Message, prepared: TriggerSubmission | str) -> Receipt:
    stamp = _stamp_of(prepared)
    digest = ""
    # A message of a run stays known after a rewind, as it would with an execution of its own.
    if stamp.idempotency_key or not message.sequence or stamp.sharing != "none":
        digest = digest_of(_identity(message, stamp))
    return Receipt(
        message.sequence, message.position, message.came_at_ms, digest, stamp.dedup_window_ms
    )


def _without_duplicates(receipts: Receipts, entries: Sequence[_Entry]) -> list[_Entry]:
    now_ms = receipts.context.now_ms()
    new: dict[object, _Entry] = {}
    for message, prepared in entries:
        receipt = _receipt(message, prepared)
        identity = receipt.digest or (receipt.sequence, receipt.position)
        if identity in new or receipts.has(receipt, now_ms):
            receipts.context.report_duplicate(f"the message {message.id}")
        else:
            new[identity] = message, prepared
    return list(new.values())


def _batches(entries: Sequence[_Entry]) -> Iterator[Sequence[_Entry]]:
    """Divide messages into parts that fit one execution and one log entry."""
    start = 0
    while start < len(entries):
        boundary, end, bad = batching.BatchBoundary(), start, 0
        while end < len(entries) and bad < DEAD_LETTERS_PER_ENTRY:
            message, prepared = entries[end]
            if isinstance(prepared, str):
                bad += 1
            elif not boundary.add(prepared, len(message.content)):
                break
            end += 1
        yield entries[start:end]
        start = end


def _identity(message: Message, stamp: Stamp) -> bytes:
    # Include the body, because some senders reuse an id and all but one message would be lost.
    return stamp.idempotency_key.encode() or message.id.encode() + b"\0" + message.content


def _decompress(content: bytes, compression: str) -> bytes:
    """Decompress `content`. Raises `UnreadableInput` if it is corrupt or exceeds the size limit."""
    plain = bytearray()
    for chunk in decompress((content,), compression):
        plain += chunk
        if len(plain) > _DECOMPRESSED_BYTES_MAX:
            raise records.UnreadableInput(
                f"the decompressed message is larger than {_DECOMPRESSED_BYTES_MAX} bytes"
            )
    return bytes(plain)


def _submission(
    context: TriggerContext, message: Message, documents: Sequence[Document], *, is_batched: bool
) -> TriggerSubmission | str:
    try:
        stamp = context.stamper.stamp(documents, now_ms=context.now_ms())
    except StepError as error:
        return error.message
    key = "" if is_batched else _key(context, message, stamp)
    stamp = with_ordering_key(stamp, message.ordering_key)
    stamp = with_default_order(stamp, key=message.key, source=message.source)
    return TriggerSubmission(
        tuple(documents),
        key,
        stamp,
        content=key,
        traceparent=_traceparent(message),
        came_at_ms=message.came_at_ms,
        names_event=not stamp.idempotency_key and message.has_place,
    )


def _key(context: TriggerContext, message: Message, stamp: Stamp) -> str:
    """Return the idempotency key of a message that has an execution of its own."""
    kind = "dedup" if stamp.idempotency_key else "message"
    return key_of(context, kind, _identity(message, stamp))


def _traceparent(message: Message) -> str:
    """Return the `traceparent` header, matched case-insensitively, or "" if it is absent."""
    headers = message.facts.get("headers")
    if not isinstance(headers, Mapping):
        return ""
    values = (value for name, value in headers.items() if str(name).lower() == HEADER)
    return str(next(values, ""))


async def write_dead_letters(
    context: TriggerContext, dead_letters: Sequence[BadRecord], *, may_be_redelivered: bool = False
) -> None:
    """Commit dead letters for the process. A retried command does not write them twice.

    With `may_be_redelivered`, each log entry also records the fingerprints of recent dead letters,
    so that the next node skips those whose messages this node did not get to acknowledge.
    """
    if not dead_letters:
        return
    group = f"{context.environment}/{context.process}/messages"
    progress = await context.group(group)
    now_s = context.now_ms() // 1000
    recent = _recent_fingerprints(progress.name, now_s)
    if may_be_redelivered:
        dead_letters = [each for each in dead_letters if _fingerprint(each) not in recent]
    through, rejected = progress.through, progress.rejected
    for start in range(0, len(dead_letters), DEAD_LETTERS_PER_ENTRY):
        batch = tuple(dead_letters[start : start + DEAD_LETTERS_PER_ENTRY])
        # `through` must increase, or the cluster treats the dead letters as already written. Use
        # the clock, because an abandoned command may still commit in the meantime.
        through = max(through + 1, context.now_ms())
        rejected += len(batch)
        if may_be_redelivered:
            recent |= dict.fromkeys(map(_fingerprint, batch), now_s)
        entries = [f"{fingerprint}@{at_s}" for fingerprint, at_s in recent.items()]
        name = " ".join(("messages", *entries[-_REMEMBERED_MAX:]))
        record = GroupRecord(
            group, name, through, closed=False, rejected=rejected, bad_records=batch
        )
        await context.submit((), record)


def _fingerprint(dead_letter: BadRecord) -> str:
    content = encode_value([dead_letter.place, dead_letter.content])
    return hashlib.blake2b(content, digest_size=8).hexdigest()


def _recent_fingerprints(name: str, now_s: int) -> dict[str, int]:
    entries = (entry.split("@") for entry in name.split()[1:])
    return {each: int(at_s) for each, at_s in entries if now_s - int(at_s) < _REMEMBERED_S}
