"""Write Avro container files and Protobuf files, one block at a time."""

import hashlib
from collections.abc import Callable, Iterable, Iterator
from typing import Final

import orjson

from molecule.data.rows.row_batches import Rows
from molecule.expression.expression import data_error
from molecule.formats.binary.block_compression import COMPRESSIONS
from molecule.formats.binary.layout import AVRO_MAGIC, BinaryLayout, codec_of
from molecule.formats.codecs.avro.inference import infer_schema
from molecule.formats.codecs.avro.schema import AvroSchema, avro_of
from molecule.formats.codecs.codec import Codec
from molecule.formats.codecs.varints import encode_signed, encode_unsigned
from molecule.model.errors import InvalidConfig

_BLOCK_BYTES: Final = 64 * 1024


def binary_pieces(
    batches: Callable[[], Iterable[Rows]], count: int, layout: BinaryLayout
) -> Iterator[bytes]:
    """Yield the file of `count` rows in pieces. Raises `StepError` (data)."""
    if layout.format == "avro":
        yield from _avro_pieces(batches, layout)
        return
    if not layout.is_delimited and count != 1:
        raise data_error(
            f"a Protobuf file with `delimited: false` holds one message, not {count}",
            field="layout",
        )
    for block in _blocks(batches(), codec_of(layout.format, layout.schema), layout):
        if layout.is_delimited:
            yield b"".join(encode_unsigned(len(message)) + message for message in block)
        else:
            yield from block


def _avro_pieces(batches: Callable[[], Iterable[Rows]], layout: BinaryLayout) -> Iterator[bytes]:
    try:
        named = layout.schema
        schema = avro_of(named) if named else AvroSchema(orjson.dumps(infer_schema(batches)))
    except (InvalidConfig, orjson.JSONEncodeError) as error:
        raise data_error(str(error), field="format") from None
    codec = "null" if layout.codec == "none" else layout.codec
    metadata = (b"avro.schema", schema.text.encode(), b"avro.codec", codec.encode())
    header = AVRO_MAGIC + encode_signed(2) + b"".join(map(_sized, metadata)) + encode_signed(0)
    # The marker is usually random, but a repeated write must produce the same bytes.
    sync = hashlib.blake2b(header, digest_size=16).digest()
    yield header + sync
    for block in _blocks(batches(), schema, layout):
        content = bytes(COMPRESSIONS[codec].compress(b"".join(block)))
        yield encode_signed(len(block)) + _sized(content) + sync


def _sized(content: bytes) -> bytes:
    return encode_signed(len(content)) + content


def _blocks(batches: Iterable[Rows], codec: Codec, layout: BinaryLayout) -> Iterator[list[bytes]]:
    """Yield the encoded rows in groups that do not depend on the boundaries of the batches."""
    block, size_bytes = [], 0
    for rows in batches:
        for value in rows.values():
            block.append(codec.encode(value, layout.schema))
            size_bytes += len(block[-1]) + 1
            if size_bytes >= _BLOCK_BYTES:
                yield block
                block, size_bytes = [], 0
    if block:
        yield block
