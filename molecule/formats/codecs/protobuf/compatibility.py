"""Find the differences between two message types that Protobuf would misread without an error."""

from typing import Any, Final

from google.protobuf.descriptor_pb2 import FieldDescriptorProto

from molecule.formats.codecs.errors import Undecodable

_LOSSLESS: Final = {
    "int32": ("int64", "enum"),
    "uint32": ("uint64", "int64"),
    "sint32": ("sint64",),
    "enum": ("int32", "int64"),
    "string": ("bytes",),
    "bytes": ("string",),
}


def check_readable(writer: Any, reader: Any) -> None:
    """Raise `Undecodable` unless the reader's fields hold every value of the writer's."""
    if reader.name != writer.name:
        raise Undecodable(f"expected the message type {reader.name}, got {writer.name}")
    pending, seen = [(writer, reader, "")], {(writer, reader)}
    while pending:
        writer, reader, path = pending.pop()
        for wanted in reader.fields:
            if (written := writer.fields_by_number.get(wanted.number)) is None:
                continue
            old, new = _type_name(written), _type_name(wanted)
            if written.is_repeated and not wanted.is_repeated:
                old = f"repeated {old}"
            if new not in (old, *_LOSSLESS.get(old, ())):
                raise Undecodable(
                    f"{path}{wanted.name}: expected the type {new}, got {old}; update the schema"
                )
            pair = (written.message_type, wanted.message_type)
            if wanted.message_type and pair not in seen:
                seen.add(pair)
                pending.append((*pair, f"{path}{wanted.name}."))


def _type_name(field: Any) -> str:
    return FieldDescriptorProto.Type.Name(field.type).removeprefix("TYPE_").lower()
