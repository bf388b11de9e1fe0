"""Check the rules of a JSON Schema that its shape does not enforce, by column if possible."""

from collections.abc import Collection, Mapping
from typing import Any, Final

from molecule.data.rows.columns import Column
from molecule.formats.schemas.json_schema import Schema

_NOTES: Final = frozenset({"$schema", "$id", "title", "description", "examples", "default"})
_BOUNDS: Final = ("minimum", "maximum")
_RULES: Final = {
    "string": ("enum", "minLength", "maxLength", "pattern", "format"),
    "integer": _BOUNDS,
    "number": _BOUNDS,
    "boolean": (),
}
"""The JSON Schema keywords that a shape enforces in full, by type."""
_PRESENCE_RULES: Final = frozenset({"dependentRequired", "minProperties", "maxProperties"})
"""The keywords that depend only on which fields an object has."""


class JsonRules:
    """Rewrites the rules about a row as rules about one object that holds a list for each field."""

    def __init__(self, schema: Schema) -> None:
        self.schema = schema.native if isinstance(schema.native, Schema) else schema
        source = schema.source
        self._transposed: Schema | None = None
        if not _has_separate_fields(source):
            return
        fields = source.get("properties", {}).items()
        self._fields = {name: {"items": one} for name, one in fields if not _is_plain_field(one)}
        self._has_presence_rules = not _PRESENCE_RULES.isdisjoint(source)
        kept = {key: source[key] for key in ("$schema", *_PRESENCE_RULES) if key in source}
        self._transposed = self.schema.with_source({**kept, "properties": self._fields})

    def hold_for(self, columns: Mapping[str, Column], sparse: Collection[str]) -> bool:
        """Return whether all rows are proven valid. A null of a `sparse` column is left out."""
        if self._transposed is None or (sparse and self._has_presence_rules):
            return False
        lists = {name: one.values if name in self._fields else [] for name, one in columns.items()}
        for name in sparse:
            lists[name] = [value for value in lists[name] if value is not None]
        return self._transposed.is_plainly_valid(lists)


def _has_separate_fields(source: Any) -> bool:
    allowed = _NOTES | _PRESENCE_RULES | {"type", "properties", "required", "additionalProperties"}
    if not isinstance(source, dict) or source.keys() - allowed:
        return False
    fields = source.get("properties", {})
    return (
        isinstance(source.get("additionalProperties", True), bool)
        and fields.keys() >= set(source.get("required", ()))
        and all(isinstance(one, dict) for one in fields.values())
        and not any(_has_reference(one) for one in fields.values() if not _is_plain_field(one))
    )


def _has_reference(source: Any) -> bool:
    if isinstance(source, dict):
        return any(key.startswith("$") or _has_reference(one) for key, one in source.items())
    return isinstance(source, list) and any(map(_has_reference, source))


def _is_plain_field(source: Mapping[str, Any]) -> bool:
    listed = source.get("type", "")
    types = {listed} if isinstance(listed, str) else set(listed)
    rules = _RULES.get(" ".join(types - {"null"}))
    return (
        rules is not None
        and source.keys() <= _NOTES | {"type", *rules}
        and source.get("format") in (None, "date")
        and not ("pattern" in source and "format" in source)
        and not ("enum" in source and "null" in types)
    )
