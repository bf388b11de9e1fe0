"""Convert between Protobuf messages and document values. The functions raise `Misfit`."""

from collections.abc import Mapping
from contextlib import suppress
from functools import lru_cache, partial
from typing import Any, Final

from google.protobuf.unknown_fields import UnknownFieldSet

from molecule.formats.codecs import scalars
from molecule.formats.codecs.containers import convert_items, convert_values, to_list, to_object
from molecule.formats.codecs.errors import Misfit
from molecule.formats.codecs.protobuf.well_known import BYTES, SCALARS, WELL_KNOWN, Scalar
from molecule.formats.codecs.scalars import Convert
from molecule.formats.schemas.mismatch import MISSING

_ENUM_NUMBER: Final = scalars.integer_converter(32)


class MessageField:
    """A field's properties, which are slow to read from its descriptor."""

    def __init__(self, descriptor: Any) -> None:
        self.descriptor = descriptor
        self.is_required: bool = descriptor.is_required
        self.has_presence: bool = descriptor.has_presence
        self.key: Scalar | None = None
        """The type of the keys, if the field is a map."""
        self.item = descriptor
        """The descriptor that has the type of the values."""
        if descriptor.message_type and descriptor.message_type.GetOptions().map_entry:
            key, self.item = descriptor.message_type.fields
            self.key = _scalar(key)
        self.is_list: bool = descriptor.is_repeated and self.key is None
        self.scalar = None if self.item.message_type else _scalar(self.item)
        self.read: Convert = self.scalar.read if self.scalar else read_message
        simple = self.scalar or WELL_KNOWN.get(self.item.message_type.full_name)
        self.declared = simple.declared if simple else ""
        """The declared type of the values, unless they are objects."""
        self.keeps_empty = self.declared in ("text", "bytea", "jsonb") and not self.item.enum_type


@lru_cache(maxsize=4096)
def fields_of(descriptor: Any) -> Mapping[str, MessageField]:
    """Return the fields of a message type by name."""
    return {field.name: MessageField(field) for field in descriptor.fields}


def _scalar(field: Any) -> Scalar:
    if enum := field.enum_type:
        names = {value.number: value.name for value in reversed(enum.values)}
        return Scalar(
            "text", lambda number: names.get(number) or str(number), partial(_enum_number, enum)
        )
    return BYTES if field.type == field.TYPE_BYTES else SCALARS[field.cpp_type]


def _enum_number(enum: Any, value: Any) -> Any:
    if isinstance(value, str) and value in enum.values_by_name:
        return enum.values_by_name[value].number
    with suppress(Misfit):
        if (number := _ENUM_NUMBER(value)) in enum.values_by_number or not enum.is_closed:
            return number
    raise Misfit(value, f"one of {', '.join(enum.values_by_name)[:200]}")


def read_message(message: Any) -> Any:
    """Return the document value of a message."""
    descriptor = message.DESCRIPTOR
    _check_unknown_fields(message)
    if well_known := WELL_KNOWN.get(descriptor.full_name):
        return well_known.read(message)
    value = {}
    try:
        for name, field in fields_of(descriptor).items():
            value[name] = _read_field(message, name, field)
    except Misfit as misfit:
        raise misfit.within(name) from None
    return value


def _check_unknown_fields(message: Any) -> None:
    """Refuse a declared field with another encoding, which the library reads as its default."""
    unknown_fields: Any = UnknownFieldSet(message)
    for unknown in unknown_fields:
        if field := message.DESCRIPTOR.fields_by_number.get(unknown.field_number):
            data = unknown.data
            value = data.decode(errors="backslashreplace") if isinstance(data, bytes) else data
            expected = f"a value of the type that the schema gives field number {field.number}"
            shown = value if isinstance(value, str | int) else "a group"
            raise Misfit(shown, expected).within(field.name)


def _read_field(message: Any, name: str, field: MessageField) -> Any:
    if field.has_presence and not message.HasField(name):
        if field.is_required:
            raise Misfit(MISSING, "a value")
        if not field.descriptor.has_default_value or field.descriptor.containing_oneof:
            return None
    raw = getattr(message, name)
    if field.key:
        return convert_values(field.read, {_key_text(key): raw[key] for key in sorted(raw)})
    return convert_items(field.read, raw) if field.is_list else field.read(raw)


def _key_text(key: str | int) -> str:
    return key if isinstance(key, str) else str(key).lower()


def fill_message(message: Any, value: Any) -> None:
    """Write a document value into an empty message. A null leaves its field unset."""
    message.SetInParent()
    if well_known := WELL_KNOWN.get(message.DESCRIPTOR.full_name):
        well_known.fill(message, value)
        return
    fields = fields_of(message.DESCRIPTOR)
    given = to_object(value, fields)
    try:
        for name, field in fields.items():
            _fill_field(message, name, field, given.get(name))
    except Misfit as misfit:
        raise misfit.within(name) from None


def _fill_field(message: Any, name: str, field: MessageField, value: Any) -> None:
    if value is None or (value == "" and not field.keeps_empty):
        if field.is_required:
            raise Misfit(MISSING, "a value")
        return
    if (oneof := field.descriptor.containing_oneof) and (other := message.WhichOneof(oneof.name)):
        raise Misfit(value, f"null, because {other} is set and both are in the oneof {oneof.name}")
    target = getattr(message, name)
    if field.key:
        entries = {key: (key, item) for key, item in to_object(value).items()}
        convert_values(partial(_fill_entry, target, field.key, field.scalar), entries)
    elif field.is_list and field.scalar:
        target.extend(convert_items(field.scalar.write, to_list(value)))
    elif field.is_list:
        convert_items(lambda item: fill_message(target.add(), item), to_list(value))
    elif field.scalar:
        setattr(message, name, field.scalar.write(value))
    else:
        fill_message(target, value)


def _fill_entry(target: Any, keys: Scalar, values: Scalar | None, entry: tuple[str, Any]) -> None:
    if (key := keys.write(entry[0])) in target:
        raise Misfit(entry[0], "a key that the map does not have yet")
    if values:
        target[key] = values.write(entry[1])
    else:
        fill_message(target[key], entry[1])
