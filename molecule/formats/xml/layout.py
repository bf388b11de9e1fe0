"""Parse the `layout` field of the XML format."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from molecule.formats.layout_validation import SettingsReader
from molecule.formats.schemas.json_schema import Schema
from molecule.formats.xml.names import XmlNames

if TYPE_CHECKING:
    from molecule.formats.xml.binding import XmlBinding


@dataclass(frozen=True, slots=True)
class XmlLayout:
    """XML settings. `record` is the record element's path, or a name that matches at any depth."""

    record: tuple[str, ...]
    names: XmlNames = field(default_factory=XmlNames)
    lists: frozenset[str] = frozenset()
    """The elements that are always read as lists, even if they occur once."""
    order: Mapping[str, tuple[str, ...]] = field(default_factory=dict)
    """The order in which children are written, by the parent's name or the end of its path."""
    binding: "XmlBinding | None" = None
    """The elements and attributes of a schema's fields, which replace the settings above."""


def xml_layout(settings: SettingsReader, schema: Schema | None = None) -> XmlLayout:
    settings.reject_unknown("record", "lists", "namespace", "namespaces", "order")
    has_record = schema is None or settings.has("record")
    record = tuple(settings.text("record").split("/")) if has_record else ()
    if not all(record):
        raise settings.error(
            "record", "must be an element name, or a path from the root such as orders/order"
        )
    if schema is not None:
        return _bound_layout(settings, schema, record)
    namespaces = {}
    if settings.has("namespaces"):
        inner = settings.nested("namespaces")
        namespaces = {prefix: inner.text(prefix) for prefix in inner.names()}
    default = settings.text("namespace") if settings.has("namespace") else ""
    order = {}
    if settings.has("order"):
        inner = settings.nested("order")
        order = {name: inner.texts(name) for name in inner.names()}
    lists = frozenset(settings.texts("lists") if settings.has("lists") else ())
    return XmlLayout(record, XmlNames(namespaces, default), lists, order)


def _bound_layout(settings: SettingsReader, schema: Schema, record: tuple[str, ...]) -> XmlLayout:
    from molecule.formats.xml.binding import bind

    for name in ("lists", "namespaces", "order"):
        if settings.has(name):
            raise settings.error(name, "the schema decides this; remove the setting")
    binding = bind(
        schema, record, settings.text("namespace") if settings.has("namespace") else None
    )
    return XmlLayout(binding.path, binding=binding)
