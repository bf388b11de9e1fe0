"""Print every protobuf field that a log entry can contain, as `Message.field number type`."""

import sys
from collections.abc import Iterator

from google.protobuf.descriptor import Descriptor

from molecule.wire.v1 import commands_pb2


def fields() -> list[str]:
    """Return the fields in sorted order."""
    return sorted(
        f"{message.name}.{field.name} {field.number} {field.type}"
        for top in commands_pb2.DESCRIPTOR.message_types_by_name.values()
        for message in _with_nested(top)
        for field in message.fields
    )


def _with_nested(message: Descriptor) -> Iterator[Descriptor]:
    yield message
    for nested in message.nested_types:
        yield from _with_nested(nested)


if __name__ == "__main__":
    sys.stdout.write("\n".join(fields()) + "\n")
