"""A compiled Protobuf message type, and the loader of `.proto` files."""

import posixpath
import re
from collections.abc import Collection, Iterator, Mapping
from dataclasses import replace
from pathlib import PurePosixPath
from typing import Any, Final, Self

from google.protobuf.descriptor_pb2 import FileDescriptorProto
from google.protobuf.message import DecodeError
from google.protobuf.message_factory import GetMessageClass

from molecule.formats.codecs.codec import Codec
from molecule.formats.codecs.errors import Undecodable
from molecule.formats.codecs.protobuf import compiler
from molecule.formats.codecs.protobuf.compatibility import check_readable
from molecule.formats.codecs.protobuf.values import (
    MessageField,
    fields_of,
    fill_message,
    read_message,
)
from molecule.formats.codecs.scalars import Convert
from molecule.formats.schemas.sources import FOLDER, Loaded, text_of
from molecule.model.errors import InvalidConfig, StepError
from molecule.model.types import shapes
from molecule.model.types.field_types import FieldTypes
from molecule.model.types.shapes import LazyFields, Shape

_NANOSECONDS: Final = re.compile(r"\.\d{9}")


class ProtobufSchema(Codec):
    """A message type. `texts` holds its `.proto` file and that file's imports, by import path."""

    def __init__(self, descriptor: Any, texts: Mapping[str, str]) -> None:
        self.descriptor, self.texts = descriptor, texts
        self.shape = replace(_object(descriptor, {}), nullable=False)
        self._class = GetMessageClass(descriptor)
        self._times = [
            name for name, one in self.shape.fields.items() if one.type.startswith("time")
        ]

    def types(self, value: Any) -> FieldTypes:
        """Declare nanoseconds only where they occur, because few databases can store them."""
        types = super().types(value)
        finer = [name for name in self._times if _NANOSECONDS.search(value[name] or "")]
        return {**types, **{name: f"{types[name]}(9)" for name in finer}} if finer else types

    def parse(self, content: bytes) -> bytes:
        """Return the bytes, which the reader's type decodes by field number."""
        return content

    def resolver(self, reader: Self) -> Convert:
        """Return the reader's `read`. Raises `Undecodable` if it would misread this type."""
        check_readable(self.descriptor, reader.descriptor)
        return reader.read

    def read(self, content: bytes) -> Any:
        """Return the document value. Raises `Undecodable` or `Misfit`."""
        try:
            return read_message(self._class.FromString(content))
        except DecodeError:
            raise Undecodable(
                f"the bytes are not a Protobuf message of type {self.descriptor.full_name}"
            ) from None

    def serialize(self, value: Any) -> bytes:
        """Encode a document value. Raises `Misfit`."""
        message = self._class()
        fill_message(message, value)
        return message.SerializeToString(deterministic=True)


def message_types(file: Any, *, counts_maps: bool = False) -> dict[tuple[int, ...], Any]:
    """Return the descriptors of a file's messages, by their position at each level of nesting.

    The compiler adds a nested type for each map, which takes a position only with `counts_maps`.
    """

    def walk(messages: Any, named: Any, outer: tuple[int, ...]) -> Iterator[Any]:
        counted = (one for one in messages if counts_maps or not one.options.map_entry)
        for index, message in enumerate(counted):
            if not message.options.map_entry:
                position, descriptor = (*outer, index), named[message.name]
                yield position, descriptor
                yield from walk(message.nested_type, descriptor.nested_types_by_name, position)

    declared = FileDescriptorProto.FromString(file.serialized_pb).message_type
    return dict(walk(declared, file.message_types_by_name, ()))


def select_message(
    file: Any, name: str, *, counts_maps: bool = False
) -> tuple[tuple[int, ...], Any]:
    """Return the position and descriptor of the named message. Raises `InvalidConfig`.

    Without a name, select the only top-level message that no other one uses.
    """
    types = message_types(file, counts_maps=counts_maps)
    used = {
        field.item.message_type
        for one in types.values()
        for field in fields_of(one).values()
        if field.item.message_type is not one
    }
    if name:
        chosen = [at for at, one in types.items() if one.full_name == name]
        chosen = chosen or [at for at, one in types.items() if one.full_name.endswith(f".{name}")]
    else:
        chosen = [at for at, one in types.items() if len(at) == 1 and one not in used]
    if len(chosen) != 1:
        choices = [one.full_name for one in types.values()]
        names = ", ".join(choices)[:600] or "none"
        raise InvalidConfig(
            f"message: must name one of the Protobuf file's messages: {names}", choices=choices
        )
    return chosen[0], types[chosen[0]]


def load(path: str, options: Mapping[str, str], files: Mapping[str, bytes]) -> Loaded:
    """Read a `.proto` file and its imports. Raises `InvalidConfig`."""
    folders = [str(one) for one in PurePosixPath(path).parents if f"{one}/".startswith(FOLDER)]
    root = re.sub(r"^\W|[^\w.-]", "_", posixpath.basename(path))
    paths, texts, pending = {root: path}, dict[str, str](), [root]
    while pending and len(texts) <= compiler.FILES_MAX:
        importer = pending.pop()
        texts[importer] = re.sub(r"\r\n?", "\n", text_of(paths[importer], files))
        for name in compiler.imports_of(texts[importer]):
            if name in paths or compiler.is_standard(name):
                continue
            compiler.check_path(name)
            candidates = _import_candidates(name, folders, paths.values())
            if (found := next((one for one in candidates if one in files), None)) is None:
                raise InvalidConfig(f"{paths[importer]} imports {name}; add {FOLDER}{name}")
            paths[name] = found
            pending.append(name)
    try:
        file = compiler.compile_file(root, texts)
    except StepError as error:
        raise InvalidConfig(error.message) from None
    schema = ProtobufSchema(select_message(file, options.get("message", ""))[1], texts)
    return Loaded(schema.shape, {one: text_of(one, files) for one in paths.values()}, schema)


def _import_candidates(name: str, folders: list[str], taken: Collection[str]) -> Iterator[str]:
    """Yield the paths to try. Uploaded and imported files may have lost their leading folders."""
    yield from (f"{folder}/{name}" for folder in folders)
    while name := name.partition("/")[2]:
        yield from (path for folder in folders if (path := f"{folder}/{name}") not in taken)


def _object(descriptor: Any, objects: dict[Any, LazyFields]) -> Shape:
    def fields() -> dict[str, Shape]:
        return {name: _field(field, objects) for name, field in fields_of(descriptor).items()}

    shared = objects.setdefault(descriptor, LazyFields(fields))
    return shapes.object_of(shared, name=descriptor.name)


def _field(field: MessageField, objects: dict[Any, LazyFields]) -> Shape:
    if field.key or field.declared == "jsonb":
        shape = Shape(type="jsonb")
    elif field.declared:
        enum = field.item.enum_type
        constraints = {"enum": [value.name for value in enum.values]} if enum else {}
        shape = shapes.scalar(field.declared, constraints=constraints)
    else:
        shape = _object(field.item.message_type, objects)
    if field.is_list:
        shape = shapes.list_of(replace(shape, nullable=field.declared == "jsonb"))
    return replace(shape, required=field.is_required, nullable=not field.is_required)
