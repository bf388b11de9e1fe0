"""The prefix that names a message's schema: a version byte, an ID and, for Protobuf, a position."""

from io import BytesIO
from typing import Final, NamedTuple
from uuid import UUID

from molecule.formats.codecs import varints
from molecule.formats.codecs.errors import Undecodable

_ID_BYTES: Final = {b"\0": 4, b"\1": 16}
_INDEXES_MAX: Final = 100


class SchemaId(NamedTuple):
    """A number or GUID, and the position of a Protobuf message type in its file."""

    id: int | str
    indexes: tuple[int, ...] = ()


def has_prefix(content: bytes) -> bool:
    """Return whether the content starts like a prefix, which JSON in UTF-8 never does."""
    return content[:1] in _ID_BYTES and len(content) > _ID_BYTES[content[:1]]


def read_prefix(content: bytes, format_: str) -> tuple[SchemaId, int]:
    """Return the schema ID and the size of the prefix. Raises `Undecodable`."""
    if not has_prefix(content):
        raise Undecodable(
            "it does not start with a schema ID; if the producer uses no registry, set "
            "`registry: none`"
        )
    source = BytesIO(content)
    identifier = source.read(_ID_BYTES[source.read(1)])
    indexes: tuple[int, ...] = ()
    if format_ == "protobuf":
        if not 0 <= (count := varints.read_signed(source.read)) <= _INDEXES_MAX:
            raise Undecodable("no Protobuf message index follows its schema ID; check the format")
        indexes = tuple(varints.read_signed(source.read) for _ in range(count)) or (0,)
    id_ = str(UUID(bytes=identifier)) if content[0] else int.from_bytes(identifier, signed=True)
    return SchemaId(id_, indexes), source.tell()


def write_prefix(id_: int, indexes: tuple[int, ...]) -> bytes:
    """Reverse `read_prefix`. The first message type of a file has the short form 0."""
    numbers = indexes if indexes in ((), (0,)) else (len(indexes), *indexes)
    return b"\0" + id_.to_bytes(4) + b"".join(map(varints.encode_signed, numbers))
