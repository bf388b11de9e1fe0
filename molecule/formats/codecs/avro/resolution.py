"""Convert the raw values of a writer's schema to the document values of a reader's schema.

The rules are Avro's schema resolution, with one difference. If the two schemas have different units
or scales, the value is converted exactly or refused, and never reinterpreted.
"""

from functools import partial
from typing import Any, Final, NoReturn

from molecule.formats.codecs.avro.encoding import raw_default
from molecule.formats.codecs.avro.scalar_types import conversions_of
from molecule.formats.codecs.avro.types import NO_DEFAULT, AvroField, AvroType
from molecule.formats.codecs.containers import convert_items, convert_values
from molecule.formats.codecs.errors import Misfit
from molecule.formats.codecs.scalars import Convert, unchanged
from molecule.formats.schemas.mismatch import MISSING

_PROMOTIONS: Final = {
    "int": ("long", "float", "double"),
    "long": ("float", "double"),
    "float": ("double",),
    "string": ("bytes",),
    "bytes": ("string",),
}


class Resolvers:
    """Compiles the functions from raw values to document values."""

    def __init__(self) -> None:
        self._records: dict[tuple[AvroType, AvroType], Convert] = {}

    def of(self, writer: AvroType, reader: AvroType) -> Convert:
        """Return the function for two types. It raises `Misfit` for each unreadable value."""
        if writer.kind == "union":
            return self._union(writer, reader)
        candidates = reader.members if reader.kind == "union" else (reader,)
        matching = [candidate for candidate in candidates if _matches(writer, candidate)]
        if not matching:
            return partial(_refuse, self.of(writer, writer), writer, candidates)
        branch = min(matching, key=lambda one: (one.kind != writer.kind, one.name != writer.name))
        convert = self._matched(writer, branch)
        if tag := reader.tags.get(branch):
            return lambda raw: convert_values(convert, {tag: raw})
        return convert

    def _matched(self, writer: AvroType, reader: AvroType) -> Convert:
        if writer.kind == "record":
            return self._records.get((writer, reader)) or self._record(writer, reader)
        if writer.kind in ("array", "map"):
            item = self.of(writer.members[0], reader.members[0])
            return partial(convert_items if writer.kind == "array" else convert_values, item)
        return _scalar(writer, reader)

    def _union(self, writer: AvroType, reader: AvroType) -> Convert:
        null = self.of(AvroType("null"), reader)
        if len(writer.branches) == 1:
            only = self.of(writer.branches[0], reader)
            if only is unchanged and reader.is_nullable:
                return unchanged
            return lambda raw: null(raw) if raw is None else only(raw)
        by_index = {str(at): self.of(member, reader) for at, member in enumerate(writer.members)}

        def convert(raw: Any) -> Any:
            if raw is None:
                return null(raw)
            ((index, inner),) = raw.items()
            return by_index[index](inner)

        return convert

    def _record(self, writer: AvroType, reader: AvroType) -> Convert:
        fields: list[tuple[str, str | None, Convert]] = []

        def convert(raw: Any) -> dict[str, Any]:
            value = {}
            try:
                for name, source, field in fields:
                    value[name] = raw[source] if field is unchanged else field(raw.get(source))
            except Misfit as misfit:
                raise misfit.within(name) from None
            return value

        self._records[writer, reader] = convert
        for name, field in reader.fields.items():
            source = next((one for one in (name, *field.aliases) if one in writer.fields), None)
            if source is None:
                fields.append(
                    (name, None, partial(_default, field, self.of(field.type, field.type)))
                )
            else:
                fields.append((name, source, self.of(writer.fields[source].type, field.type)))
        return convert


def _matches(writer: AvroType, reader: AvroType) -> bool:
    if writer.logical and reader.logical and writer.logical == reader.logical:
        return True
    if writer.kind != reader.kind:
        return reader.kind in _PROMOTIONS.get(writer.kind, ())
    has_name = not writer.name or writer.label in (reader.label, *reader.aliases)
    return has_name and writer.size == reader.size


def _scalar(writer: AvroType, reader: AvroType) -> Convert:
    written, wanted = conversions_of(writer), conversions_of(reader)
    if writer.kind == "enum" and writer.symbols != reader.symbols:

        def symbol(raw: int) -> Any:
            value = written.read(raw)
            known = value if value in reader.symbols else reader.default_symbol or value
            return wanted.read(wanted.write(known))

        return symbol
    if (writer.declared, writer.kind) == (reader.declared, reader.kind):
        return wanted.read
    if (writer.logical and reader.logical) or reader.kind in ("float", "double"):
        return lambda raw: wanted.read(wanted.write(written.read(raw)))
    return wanted.read


def _default(field: AvroField, read: Convert, _: None) -> Any:
    if field.default is NO_DEFAULT:
        raise Misfit(MISSING, "a value, or a `default` for this field in the reader's schema")
    return read(raw_default(field.type, field.default))


def _refuse(read: Convert, writer: AvroType, wanted: tuple[AvroType, ...], raw: Any) -> NoReturn:
    labels = " or ".join(type_.label for type_ in wanted)
    raise Misfit(read(raw), f"the type {labels} instead of {writer.label}")
