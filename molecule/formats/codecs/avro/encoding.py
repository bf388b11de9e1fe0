"""Convert document values and the defaults of a schema to raw Avro values."""

from contextlib import suppress
from functools import partial
from typing import Any, Final

from molecule.formats.codecs.avro.scalar_types import conversions_of
from molecule.formats.codecs.avro.types import NO_DEFAULT, AvroField, AvroType
from molecule.formats.codecs.containers import convert_items, convert_values, to_list, to_object
from molecule.formats.codecs.errors import Misfit
from molecule.formats.codecs.scalars import Convert, to_double
from molecule.formats.schemas.mismatch import MISSING
from molecule.model.types.exact_number import ExactNumber, SpelledFloat
from molecule.model.types.typed_values import TypedString

JSON_KINDS: Final[dict[type, str]] = {
    bool: "boolean",
    int: "number",
    float: "number",
    SpelledFloat: "number",
    ExactNumber: "number",
    str: "string",
    TypedString: "string",
    bytes: "string",
    list: "array",
    dict: "object",
}


class Encoders:
    """Compiles the functions from document values to raw values."""

    def __init__(self) -> None:
        self._records: dict[AvroType, Convert] = {}

    def of(self, type_: AvroType) -> Convert:
        """Return the function for a type. It raises `Misfit`."""
        match type_.kind:
            case "record":
                return self._records.get(type_) or self._record(type_)
            case "union":
                branches = self._branches(type_)
                if type_.is_nullable:
                    has_text = any(one.label in ("string", "bytes") for one in type_.branches)
                    nulls = (None,) if has_text else (None, "")
                    return lambda value: None if value in nulls else branches(value)
                return branches
            case "map":
                return partial(convert_values, self.of(type_.members[0]))
            case "array":
                item = self.of(type_.members[0])
                return lambda value: convert_items(item, to_list(value))
        return conversions_of(type_).write

    def _record(self, type_: AvroType) -> Convert:
        fields: dict[str, Convert] = {}

        def convert(value: Any) -> dict[str, Any]:
            given, raw = to_object(value, fields), {}
            try:
                for name, field in fields.items():
                    raw[name] = field(given[name]) if name in given else _absent(type_.fields[name])
            except Misfit as misfit:
                raise misfit.within(name) from None
            return raw

        self._records[type_] = convert
        fields |= {name: self.of(field.type) for name, field in type_.fields.items()}
        return convert

    def _branches(self, union: AvroType) -> Convert:
        encoders = {branch: self.of(branch) for branch in union.branches}
        if len(encoders) == 1:
            return encoders[union.branches[0]]
        return partial(_tagged if union.tags else _untagged, union, encoders)


def _tagged(union: AvroType, encoders: dict[AvroType, Convert], value: Any) -> Any:
    if isinstance(value, dict):
        given = {tag: item for tag, item in value.items() if item is not None}
        for branch, tag in union.tags.items():
            if given.keys() == {tag}:
                return _in_union(union, branch, convert_values(encoders[branch], given)[tag])
    tags = ", ".join(union.tags.values())
    raise Misfit(value, f"an object with exactly one of the fields {tags}")


def _untagged(union: AvroType, encoders: dict[AvroType, Convert], value: Any) -> Any:
    kind = JSON_KINDS.get(type(value))

    def distance(branch: AvroType) -> tuple[bool, bool]:
        is_float = branch.kind in ("float", "double")
        return branch.json_kind != kind, is_float != isinstance(value, float)

    for branch in sorted(encoders, key=distance):
        try:
            return _in_union(union, branch, encoders[branch](value))
        except Misfit:
            if branch.json_kind == kind and kind in ("object", "array"):
                raise
    raise Misfit(value, " or ".join(member.label for member in union.members))


def _in_union(union: AvroType, branch: AvroType, raw: Any) -> Any:
    if len(union.branches) == 1 or branch.kind == "null":
        return raw
    return {str(union.members.index(branch)): raw}


def _absent(field: AvroField) -> Any:
    if field.default is not NO_DEFAULT:
        return raw_default(field.type, field.default)
    if not field.type.is_nullable:
        raise Misfit(MISSING, f"a value of type {field.type.label}")
    return None


def raw_default(type_: AvroType, default: Any) -> Any:
    """Return the raw value of a default, which ignores logical types. Raises `Misfit`."""
    match type_.kind, default:
        case "union", _:
            for member in type_.members:
                with suppress(Misfit):
                    return _in_union(type_, member, raw_default(member, default))
        case "record", dict():
            return {
                name: raw_default(field.type, default[name]) if name in default else _absent(field)
                for name, field in type_.fields.items()
            }
        case ("array", list()) | ("map", dict()):
            convert = convert_items if type_.kind == "array" else convert_values
            return convert(partial(raw_default, type_.members[0]), default)
        case "bytes" | "fixed", str() if type_.kind == "bytes" or len(default) == type_.size:
            with suppress(UnicodeEncodeError):
                return default.encode("latin-1")
        case "float" | "double", _:
            return to_double(default)
        case ("null" | "boolean", _) | ("int" | "long", int()) | ("string" | "enum", str()):
            return conversions_of(AvroType(type_.kind, symbols=type_.symbols)).write(default)
    raise Misfit(default, f"a default of type {type_.label} in the schema")
