"""Remove the tags from what an extension receives, and put them back on what it passes on.

Invariant: an extension sees only the built-in classes, because libraries such as `xmlrpc.client`
and `marshal` refuse a subclass.
"""

from collections.abc import Callable, Collection, Iterable, Mapping
from copy import deepcopy
from dataclasses import dataclass, field, fields, replace
from typing import Any, Final

from molecule.config import Limits
from molecule.data.rows.columns import Column
from molecule.data.rows.row_batches import Rows
from molecule.expression.names import Names
from molecule.expression.state.indexed_cache import Key
from molecule.expression.state.shared_state import SharedState
from molecule.model.codec import binary_properties, type_tags
from molecule.model.document import TYPES_PROPERTY, Document
from molecule.model.types import typed_objects
from molecule.model.types.field_types import NO_TYPES, FieldTypes, nest, unnest
from molecule.model.types.typed_values import may_hold_types, plain, tagged, unwrapped

_HASHES_MAX: Final = 100_000
"""Beyond this many values of a long list, a property with its usual type is known by name alone."""


class _RemovedTags:
    """The types of the fields that were made plain, by a hash of their name and value."""

    def __init__(self) -> None:
        self.known: dict[int, tuple[str, str]] = {}
        self._usual: dict[tuple[str, type], tuple[str, str]] = {}

    def remove(self, name: str, cell: Any, declared: str = "") -> Any:
        tags = type_tags.extract(cell) if may_hold_types(cell) else ""
        bare = plain(cell) if tags else cell
        if declared and len(self.known) >= _HASHES_MAX:
            self._usual.setdefault((name, type(bare)), (declared, tags))
        if (declared, tags) != self._usual.get((name, type(bare)), ("", "")):
            self.known[hash((name, repr(bare)))] = (declared, tags)
        return bare

    def restore(self, name: str, cell: Any) -> tuple[Any, str]:
        usual = self._usual.get((name, type(cell)), ("", ""))
        declared, tags = self.known.get(hash((name, repr(cell))), usual)
        return type_tags.restore(deepcopy(cell), tags) if tags else cell, declared

    def remove_all(self, value: Any) -> Any:
        if not may_hold_types(value):
            return value
        if not isinstance(value, dict):
            return self.remove("", value)
        types = typed_objects.types_of(value)
        return {at: self.remove(at, cell, types.get(at, "")) for at, cell in value.items()}

    def restore_all(self, value: Any) -> Any:
        if not self.known:
            return value
        if type(value) is not dict:
            return self.restore("", value)[0]
        cells = {name: self.restore(name, cell) for name, cell in value.items()}
        types = sorted((name, declared) for name, (_, declared) in cells.items() if declared)
        return tagged({name: cell for name, (cell, _) in cells.items()}, nest(dict(types)))


class PlainValues:
    """The conversions for one call of an extension."""

    def __init__(self) -> None:
        self._values, self._properties = _RemovedTags(), _RemovedTags()

    def document(self, document: Document) -> Document:
        """Return a document without tags."""
        value = self._values.remove_all(document.value)
        properties = self._plain_properties(document.properties)
        if value is document.value and properties is document.properties:
            return document
        return replace(document, value=value, properties=properties)

    def rows(self, rows: Rows) -> Rows:
        """Return a batch without tags."""
        columns = (rows.whole, *(rows.columns or {}).values())
        listed = (one for one in columns if one is not None and not one.is_arrow)
        if any(one.has_bytes and type_tags.extract(one.values) for one in listed):
            values = list(map(self._values.remove_all, rows.values()))
            rows = rows.with_typed_values(values, rows.row_types())
        return _with_properties(rows, self._plain_properties)

    def _plain_properties(self, properties: dict[str, Any]) -> dict[str, Any]:
        """Remove the tags, and name the binary properties instead."""
        bare: dict[str, Any] = self._properties.remove_all(properties)
        if bare is properties:
            return bare
        binary = binary_properties.with_names(properties).get(TYPES_PROPERTY)
        return {**bare, TYPES_PROPERTY: binary} if binary else bare

    def typed_document(self, document: Document) -> Document:
        """Return an output in which each unchanged field and property has its tags again."""
        value = self._values.restore_all(document.value)
        properties = self.typed_properties(document.properties)
        if value is document.value and properties is document.properties:
            return document
        return replace(document, value=value, properties=properties)

    def typed_rows(self, rows: Rows) -> Rows:
        """Like `typed_document`, for a batch."""
        if self._values.known:
            values = list(map(self._values.restore_all, rows.values()))
            rows = rows.with_typed_values(values, rows.row_types())
        return _with_properties(rows, self.typed_properties)

    def typed_properties(self, properties: Mapping[str, Any]) -> dict[str, Any]:
        """Return properties with their former types, and any that the extension has declared."""
        restored = self._properties.restore_all(unwrapped(properties)[0])
        if types := typed_objects.types_of(properties):
            restored = typed_objects.updated(restored, {at: properties[at] for at in types}, types)
        return binary_properties.with_tags(restored)

    def names(self, names: Names, parent: Any) -> Names:
        """Return the variables without tags, given the plain form of `$parent`."""
        own = {one.name: getattr(names, one.name) for one in fields(Names)}
        own.update(
            {name: plain(own[name]) for name in ("trigger", "error", "result")},
            parent=parent,
            parent_types=names.parent_types or unnest(typed_objects.tag_of(names.parent)) or None,
            shared=names.shared and _PlainState(names.shared, self),
        )
        return _PlainNames(**own, original=names, conversions=self)


def _with_properties(rows: Rows, convert: Callable[[dict[str, Any]], dict[str, Any]]) -> Rows:
    if rows.own is not None:
        return replace(rows, own=Column([[media, convert(own)] for media, own in rows.own.values]))
    properties = convert(rows.properties)
    return rows if properties is rows.properties else replace(rows, properties=properties)


@dataclass(frozen=True, slots=True, kw_only=True)
class _PlainNames(Names):
    """Lets the expressions that an extension evaluates still find the types of their variables."""

    original: Names = field(compare=False, repr=False)
    conversions: PlainValues = field(compare=False, repr=False)

    def typed(self, name: str, properties: Mapping[str, Any]) -> Any:
        if name == "properties":
            return self.conversions.typed_properties(properties)
        if name == "trigger" and self.trigger == properties.get(name):
            return self.conversions.typed_properties(properties).get(name)
        value = Names.typed(self, name, properties)
        original = self.original.typed(name, properties)
        return original if value == original else value

    def bound(self, wanted: tuple[str, ...], properties: Mapping[str, Any]) -> dict[str, Any]:
        visible = {name: value for name, value in properties.items() if name != TYPES_PROPERTY}
        return Names.bound(self, wanted, visible if TYPES_PROPERTY in properties else properties)

    def exposed(self, result: Any) -> Any:
        return plain(result)


class _PlainState(SharedState):
    """A view that reads an execution's state without tags, and passes changes on to it."""

    def __init__(self, state: SharedState, conversions: PlainValues) -> None:
        super().__init__(plain(state.variables), state.caches, state.row_keys, state.unsaved)
        self._state, self._conversions = state, conversions

    def update(
        self,
        values: Mapping[str, Any],
        types: FieldTypes = NO_TYPES,
        *,
        without: Collection[str] = (),
    ) -> None:
        self._state.update(values, types, without=without)
        self.variables = plain(self._state.variables)

    def assign(
        self, values: Iterable[tuple[str, Any] | tuple[str, Any, str]], limits: Limits
    ) -> None:
        def each_after_the_last() -> Iterable[tuple[str, Any] | tuple[str, Any, str]]:
            for value in values:
                yield value
                self.variables = plain(self._state.variables)

        try:
            self._state.assign(each_after_the_last(), limits)
        finally:
            self.variables = plain(self._state.variables)

    def copy(self) -> SharedState:
        return _PlainState(self._state.copy(), self._conversions)

    def add(
        self, name: str, document: Document, keys: Mapping[str, Key | None], limits: Limits
    ) -> None:
        self._state.add(name, self._conversions.typed_document(document), keys, limits)

    def find(self, name: str, index: str | None, key: Key | None) -> list[Document]:
        return list(map(self._conversions.document, self._state.find(name, index, key)))
