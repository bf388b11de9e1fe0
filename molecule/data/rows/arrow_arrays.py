"""Convert and compress Arrow arrays. Import this module lazily: the library needs about 50 MB.

An array holds strings or integers, which may be null, or objects or lists of such values, which are
never null.
"""

import struct
from collections.abc import Mapping, Sequence
from typing import Any, Final

import pyarrow as pa
import pyarrow.compute as pc

__all__ = ["Array", "pa", "pc"]

Array = Any
_LENGTH_BYTES: Final = 8
_STREAM_END_BYTES: Final = 8
_OFFSET: Final = struct.Struct("i")
_BYTE_MAX: Final = 255
_INTEGER_JSON_BYTES: Final = 8
_ESCAPED_IN_JSON: Final = bytes(range(32)) + b'"\\'

# The default allocator keeps freed memory that Python objects could use.
pa.set_memory_pool(pa.system_memory_pool())
_ZERO: Final = pa.array([0], pa.int32())


def integers(values: Sequence[int | None]) -> Array:
    return pa.array(values, pa.int64())


def text(value: str | None) -> Any:
    """Return a scalar. Naming its type is many times faster than having it inferred."""
    return pa.scalar(value, pa.string())


def lists(items: Array, offsets: Sequence[int]) -> Array:
    """Return the lists of the items between each two consecutive offsets."""
    return pa.ListArray.from_arrays(pa.array(offsets, pa.int32()), items)


def joined(strings: Array, separator: str) -> bytes:
    """Join strings, none of which is null, as UTF-8."""
    return bytes(pc.binary_join(lists(strings, [0, len(strings)]), text(separator))[0].as_buffer())


def characters(strings: Array) -> bytes:
    """Return the UTF-8 of all strings, without separators."""
    return bytes(_characters(strings))


def _characters(strings: Array) -> memoryview:
    if strings.null_count:  # A null may occupy bytes.
        strings = strings.drop_null()
    if not len(strings):
        return memoryview(b"")
    _, offsets, content = strings.buffers()
    (start,), (stop,) = (
        _OFFSET.unpack_from(offsets, (strings.offset + at) * _OFFSET.size)
        for at in (0, len(strings))
    )
    return memoryview(content or b"")[start:stop]


def _one_binary(content: memoryview) -> Array:
    """Return an array of one value, without copying it."""
    offsets = pa.py_buffer(_OFFSET.pack(0) + _OFFSET.pack(len(content)))
    return pa.Array.from_buffers(pa.binary(), 1, [None, offsets, pa.py_buffer(content)])


def contiguous(chunked: Any) -> Array:
    """Return a table's column as one array. `combine_chunks` copies even a single chunk."""
    return chunked.chunk(0) if chunked.num_chunks == 1 else chunked.combine_chunks()


def plain_json(array: Array) -> bytes | None:
    """Return an array as JSON if it has only strings that need no escapes."""
    if not pa.types.is_string(array.type) or array.null_count or not len(array):
        return None
    content = characters(array)
    is_plain = len(content.translate(None, _ESCAPED_IN_JSON)) == len(content)
    return b'["%b"]' % joined(array, '","') if is_plain else None


def json_bytes(array: Array) -> int:
    """Estimate the size of the values as JSON."""
    if pa.types.is_struct(array.type):
        names = sum(len(field.name) + len('"":') for field in array.type)
        return len(array) * names + sum(map(json_bytes, array.flatten()))
    if pa.types.is_list(array.type):
        return len(array) * len("[]") + json_bytes(array.flatten())
    if pa.types.is_string(array.type) and not array.null_count:
        return len(array) * len('"",') + len(_characters(array))
    if pa.types.is_string(array.type):
        return len(array) * len('"",') + int(pc.sum(pc.binary_length(array)).as_py() or 0)
    return len(array) * _INTEGER_JSON_BYTES


def pack(array: Array) -> bytes:
    """Return a compressed Arrow IPC stream, after its uncompressed size."""
    content = _to_stream(_with_lengths(array))
    return b"".join((len(content).to_bytes(_LENGTH_BYTES), pa.Codec("zstd", 1).compress(content)))


def pack_objects(fields: Mapping[str, bytes]) -> bytes:
    """Pack objects whose fields are packed already. The size 0 marks this form."""
    parts = [pa.array([packed], pa.binary()) for packed in fields.values()]
    return b"".join(
        (bytes(_LENGTH_BYTES), _to_stream(pa.StructArray.from_arrays(parts, list(fields))))
    )


def unpack(packed: bytes) -> Array:
    """Reverse `pack` or `pack_objects`."""
    size_bytes, content = int.from_bytes(packed[:_LENGTH_BYTES]), memoryview(packed)[_LENGTH_BYTES:]
    if size_bytes:
        return _with_offsets(_from_stream(pa.Codec("zstd").decompress(content, size_bytes)))
    fields = _from_stream(pa.py_buffer(content)).as_py()
    return pa.StructArray.from_arrays(list(map(unpack, fields.values())), list(fields))


def _to_stream(one_value: Array) -> Any:
    batch = pa.record_batch([one_value], [""])
    # A growing buffer would copy its content several times.
    size_bytes = len(batch.schema.serialize()) + pa.ipc.get_record_batch_size(batch)
    content = pa.allocate_buffer(size_bytes + _STREAM_END_BYTES)
    sink = pa.FixedSizeBufferWriter(content)
    with pa.ipc.new_stream(sink, batch.schema) as writer:
        writer.write_batch(batch)
    return content[: sink.tell()]


def _from_stream(content: Any) -> Any:
    return pa.ipc.open_stream(content).read_next_batch()[0][0]


def _with_lengths(array: Array) -> Array:
    """Return one object that holds the array. Lengths compress far better than offsets do."""
    if pa.types.is_struct(array.type):
        fields = list(map(_with_lengths, array.flatten()))
        parts = {"fields": pa.StructArray.from_arrays(fields, array.type.names)}
    elif pa.types.is_list(array.type):
        parts = {"lengths": _small(array.value_lengths()), "items": _with_lengths(array.flatten())}
    elif pa.types.is_string(array.type):
        content = _one_binary(_characters(array))
        parts = {"lengths": _small(pc.binary_length(array)), "text": content}
    else:
        parts = {"integers": lists(array, [0, len(array)])}
    return pa.StructArray.from_arrays(list(parts.values()), list(parts))


def _small(lengths: Array) -> Array:
    fits = (pc.max(lengths).as_py() or 0) <= _BYTE_MAX
    return lists(lengths.cast(pa.uint8(), safe=False) if fits else lengths, [0, len(lengths)])


def _with_offsets(parts: Any) -> Array:
    if "integers" in parts:
        return parts["integers"].values
    if "fields" in parts:
        fields = parts["fields"]
        arrays = [_with_offsets(fields[at]) for at in range(len(fields))]
        return pa.StructArray.from_arrays(arrays, fields.type.names)
    lengths = parts["lengths"].values
    sizes = pa.concat_arrays([_ZERO, lengths.cast(pa.int32())])
    offsets = pc.cumulative_sum(sizes.fill_null(_ZERO[0]) if lengths.null_count else sizes)
    if "items" in parts:
        return pa.ListArray.from_arrays(offsets, _with_offsets(parts["items"]))
    buffers = [lengths.buffers()[0], offsets.buffers()[1], parts["text"].as_buffer()]
    return pa.Array.from_buffers(pa.string(), len(lengths), buffers, lengths.null_count)
