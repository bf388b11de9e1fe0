"""Read Avro one block at a time, and Protobuf one message at a time.

A record's `line` is its number in the file. A bad record keeps its encoded bytes.
"""

from collections.abc import Iterable, Iterator
from typing import Any, Final

from molecule.formats.binary.block_compression import BLOCK_BYTES_MAX, COMPRESSIONS
from molecule.formats.binary.layout import AVRO_MAGIC, BinaryLayout, codec_of
from molecule.formats.codecs import varints
from molecule.formats.codecs.avro.schema import AvroSchema
from molecule.formats.codecs.codec import Decode
from molecule.formats.codecs.errors import Misfit, Undecodable
from molecule.formats.compression.decompression import join_chunks
from molecule.formats.records import (
    BadRecord,
    ReadOptions,
    ReadResult,
    Record,
    UnreadableInput,
)
from molecule.formats.schemas.mismatch import mismatch_error
from molecule.model.errors import InvalidConfig

_SYNC_BYTES: Final = 16
_EMPTY_RECORDS_MAX: Final = 100_000


class _Input:
    """Reads exact numbers of bytes from chunks."""

    def __init__(self, chunks: Iterable[bytes]) -> None:
        self._chunks = iter(chunks)
        self._buffer = bytearray()

    def has(self, size: int) -> bool:
        while len(self._buffer) < size and (chunk := next(self._chunks, None)) is not None:
            self._buffer += chunk
        return len(self._buffer) >= size

    def read(self, size: int) -> bytes:
        if not 0 <= size <= BLOCK_BYTES_MAX:
            raise Undecodable(f"it has a length of {size} bytes, outside 0 to {BLOCK_BYTES_MAX}")
        if not self.has(size):
            raise Undecodable("it ends too early")
        content = bytes(self._buffer[:size])
        del self._buffer[:size]
        return content

    def read_long(self) -> int:
        return varints.read_signed(self.read)


def binary_records(
    chunks: Iterable[bytes], options: ReadOptions, layout: BinaryLayout
) -> Iterator[ReadResult]:
    """Yield the records in order. Raises `UnreadableInput` if the file's framing is broken."""
    read = _avro_records if layout.format == "avro" else _protobuf_records
    count = 0
    try:
        for record in read(chunks, layout, options):
            count = record.line
            yield record
    except (Undecodable, InvalidConfig) as error:
        after = f" after record {count}" if count else ""
        hint = "; if it is one message without a length, set layout.delimited to false"
        raise UnreadableInput(
            f"cannot read the {layout.format.title()} file{after}: {error}"
            + (hint if layout.format == "protobuf" else "")
        ) from None


def _protobuf_records(
    chunks: Iterable[bytes], layout: BinaryLayout, options: ReadOptions
) -> Iterator[ReadResult]:
    decode = codec_of(layout.format, layout.schema).decoder(None)
    messages = _delimited(_Input(chunks)) if layout.is_delimited else [join_chunks(chunks)]
    for number, content in enumerate(messages):
        yield _record(number, content, content, decode, options)


def _delimited(source: _Input) -> Iterator[bytes]:
    while source.has(1):
        yield source.read(varints.read_unsigned(source.read))


def _avro_records(
    chunks: Iterable[bytes], layout: BinaryLayout, options: ReadOptions
) -> Iterator[ReadResult]:
    source = _Input(chunks)
    text, codec = _avro_header(source)
    writer, sync, number = AvroSchema(text), source.read(_SYNC_BYTES), 0
    convert = writer.converter(layout.schema)
    while source.has(1):
        count, block = source.read_long(), source.read(source.read_long())
        if count < 0 or source.read(_SYNC_BYTES) != sync:
            raise Undecodable("a block does not end with the file's sync marker")
        numbers = range(number, number := number + count)
        try:
            content = COMPRESSIONS[codec].decompress(block)
        except Undecodable as error:
            yield _bad_records(numbers, error, block)
        else:
            yield from _block_records(numbers, content, writer, convert, options)


def _avro_header(source: _Input) -> tuple[bytes, str]:
    """Return the schema and the name of the codec."""
    if not source.has(len(AVRO_MAGIC)) or source.read(len(AVRO_MAGIC)) != AVRO_MAGIC:
        raise Undecodable("it does not start with the header of a container file")
    metadata = {b"avro.schema": b"", b"avro.codec": b""}
    while count := source.read_long():
        if count < 0:
            source.read_long()  # The size of the entries.
        for _ in range(abs(count)):
            key, value = source.read(source.read_long()), source.read(source.read_long())
            if key in metadata:
                metadata[key] = value
    codec = metadata[b"avro.codec"][:40].decode(errors="replace") or "null"
    if codec not in COMPRESSIONS:
        raise Undecodable(f"its codec {codec} is not one of {', '.join(COMPRESSIONS)}")
    return metadata[b"avro.schema"], codec


def _block_records(
    numbers: range, content: bytes, writer: AvroSchema, convert: Decode, options: ReadOptions
) -> Iterator[ReadResult]:
    if len(numbers) > len(content) + _EMPTY_RECORDS_MAX:
        raise Undecodable(f"a block of {len(content)} bytes claims {len(numbers)} records")
    source = writer.binary.open(content)
    for number in numbers:
        start = source.tell()
        try:
            raw = writer.binary.read(source)
        except Undecodable as error:
            # Avro has no boundary between records, so reading continues with the next block.
            yield _bad_records(range(number, numbers.stop), error, content[start:])
            return
        yield _record(number, content[start : source.tell()], raw, convert, options)
    if source.tell() < len(content):
        raise Undecodable("a block is longer than its records")


def _bad_records(numbers: range, error: Undecodable, content: bytes) -> BadRecord:
    first = numbers.start + 1
    extent = f"records {first} to {numbers.stop} are unreadable: " if len(numbers) > 1 else ""
    return BadRecord(numbers.start, first, f"{extent}{error}", content)


def _record(
    number: int, content: bytes, parsed: Any, convert: Decode, options: ReadOptions
) -> ReadResult:
    if len(content) > options.record_bytes_max:
        reason = f"the record is larger than {options.size_limit()}"
        return BadRecord(number, number + 1, reason, content)
    try:
        value, types = convert(parsed)
    except Misfit as misfit:
        facts = mismatch_error([misfit.mismatch]).facts
        mismatch = {key: facts[key] for key in ("schema", "path", "value", "expected")}
        return BadRecord(number, number + 1, str(misfit), content, mismatch=mismatch)
    except Undecodable as error:
        return BadRecord(number, number + 1, str(error), content)
    return Record(number, number + 1, value, len(content), types=types)
