"""Relate the fields of a schema to XML elements and attributes, for reading and for writing.

The `xml` annotation of a field overrides what its name implies: `_NAME` is an attribute, `_` is the
text, and any other name is a child element in its parent's namespace.
"""

from collections.abc import Mapping
from dataclasses import dataclass
from enum import Enum, auto
from functools import cached_property, lru_cache
from typing import Any, Final

from molecule.formats.schemas.json_schema import Schema
from molecule.formats.schemas.parts import part_of
from molecule.formats.xml.names import TEXT
from molecule.formats.xml.schema import XmlSchema
from molecule.formats.xml.xsd.model import local_name, namespace_of, qualify
from molecule.model.errors import InvalidConfig
from molecule.model.types import field_types
from molecule.model.types.shapes import Kind, Shape, object_types

MARKUP: Final = "xml"
"""The field that holds a whole element whose content has no fields, such as mixed content."""
_SETTINGS: Final[Mapping[str, type]] = {
    **dict.fromkeys(("record", "name", "namespace", "prefix", "of", "default", "group"), str),
    **dict.fromkeys(("attribute", "nillable", "any", "markup", "collapse", "optional_zone"), bool),
    **dict.fromkeys(("prefixes", "types"), dict),
    "ancestors": list,
    "decimals": int,
}


class Role(Enum):
    """The part of an element that a field stands for."""

    ELEMENT = auto()
    ATTRIBUTE = auto()
    OWN_TEXT = auto()
    WILDCARD = auto()
    GROUP = auto()


class Member:
    """A field. `namespace` is None if the schema declares none, and then any is accepted."""

    def __init__(
        self, field: str, shape: Shape, namespace: str | None, cache: dict[Any, Content]
    ) -> None:
        self.field, self.shape, self.item = field, shape, shape.innermost
        self.settings = settings = xml_settings(shape)
        self.role = _role(field, settings)
        name = field.removeprefix(":")
        if self.role is Role.ATTRIBUTE:
            name, namespace = field.removeprefix(f"{settings.get('of', '')}_"), ""
        self.name: str = settings.get("name", local_name(name))
        self.namespace: str | None = settings.get(
            "namespace", namespace_of(name) if name.startswith("{") else namespace
        )
        self.tag = qualify(self.namespace, self.name)
        self.is_list = shape.items is not None
        self.is_object = self.item.kind is Kind.OBJECT
        self.collapses = bool(settings.get("collapse"))
        _, size, scale = field_types.parse(self.item.type)
        self.places: int | None = settings.get("decimals", None if size is None else scale)
        self.attributes: dict[str, Member] = {}
        """The sibling fields that hold the attributes of this text element, by tag."""
        self._cache = cache

    @cached_property
    def content(self) -> Content:
        """The members of an object."""
        key = id(self.item.fields), self.namespace
        if key not in self._cache:
            fields = self.item.fields.items()
            self._cache[key] = Content(
                [Member(*one, self.namespace, self._cache) for one in fields]
            )
        return self._cache[key]


class Content:
    """The members of one object type."""

    def __init__(self, members: list[Member]) -> None:
        self.by_field = {one.field: one for one in members}
        self.attributes: dict[str, Member] = {}
        for one in members:
            if one.role is Role.ATTRIBUTE:
                owner = self.by_field[one.settings["of"]] if "of" in one.settings else self
                owner.attributes[one.tag] = one
        self.children = [one for one in members if one.role not in (Role.ATTRIBUTE, Role.OWN_TEXT)]
        self.elements = {one.tag: one for one in self.children if one.role is Role.ELEMENT}
        self.is_positional = len(self.elements) < len(self.children)
        """Whether the field of an element can depend on the elements before it."""
        self.lists = [
            one.field
            for one in self.children
            if one.is_list and not one.shape.constraints.get("min_items")
        ]

    def element(self, tag: str) -> Member | None:
        """Return the member for a child element."""
        member = self.elements.get(tag) or self.elements.get(local_name(tag))
        return member if member and (member.tag == tag or member.namespace is None) else None


@dataclass(frozen=True, eq=False)
class XmlBinding:
    """The record element of a file. An empty `path` stands for a root element of any name."""

    schema: Schema
    path: tuple[str, ...]
    record: Member
    ancestors: tuple[str, ...]
    """The tags of the elements around the records."""
    prefixes: Mapping[str, str]
    """The prefixes to write, by namespace."""
    xsd: XmlSchema | None
    is_global: bool
    """Whether the XSD can validate a record without the elements around it."""

    @cached_property
    def is_flat(self) -> bool:
        """Whether each field is the plain text of a child with its name, as `FlatRecords` reads."""
        record = self.record
        needs_parser = (self.xsd and self.is_global) or record.item.is_open or not self.path
        return (
            not needs_parser
            and record.is_object
            and all(
                (one.role, one.name, one.namespace) == (Role.ELEMENT, one.field, record.namespace)
                and not (one.is_list or one.is_object or one.collapses)
                for one in record.content.by_field.values()
            )
        )


def xml_settings(shape: Shape) -> Mapping[str, Any]:
    """Return the `xml` annotation of a field, which a list shares with its items."""
    return {**shape.innermost.annotations.get("xml", {}), **shape.annotations.get("xml", {})}


@lru_cache(maxsize=64)
def bind(schema: Schema, wanted: tuple[str, ...], namespace: str | None) -> XmlBinding:
    """Find the record element, which `layout.record` may override. Raises `InvalidConfig`."""
    xsd = schema.native if isinstance(schema.native, XmlSchema) else None
    if xsd is None:
        _check(schema.shape)
    settings = xml_settings(schema.shape)
    own = tuple(filter(None, settings.get("record", settings.get("name", "")).split("/")))
    path = wanted or own
    inner = _inner_fields(schema, own, path)
    name = (own if inner else path or (schema.name or "record",))[-1]
    record = Member(f":{name}", schema.shape, namespace, {})
    outer = own[:-1] if inner or len(path) == 1 else path[:-1]
    ancestors = [qualify(record.namespace, one) for one in outer]
    if outer == own[:-1]:
        ancestors = list(settings.get("ancestors", ancestors))
    for field in inner:
        ancestors.append(record.tag)
        record = record.content.by_field[field]
    return XmlBinding(
        part_of(schema, record.item),
        (*map(local_name, ancestors), record.name) if inner else path,
        record,
        tuple(ancestors),
        {str(uri): prefix for prefix, uri in settings.get("prefixes", {}).items()},
        xsd,
        is_global=len(own) == 1 and not inner,
    )


def _inner_fields(schema: Schema, own: tuple[str, ...], path: tuple[str, ...]) -> tuple[str, ...]:
    """Return the fields that lead from the schema's element to a record element inside it."""
    if not own or path[-1] == own[-1]:
        return ()
    if len(path) == 1:
        for parent, fields in object_types(schema.shape):
            if path[0] in parent.fields:
                return (*fields, *path)
    elif path[: len(own)] == own:
        shape: Shape | None = schema.shape
        for name in path[len(own) :]:
            shape = shape and shape.innermost.fields.get(name)
        if shape:
            return path[len(own) :]
    raise InvalidConfig(
        f"layout.record: the schema describes {'/'.join(own)}, and has no element "
        f"{'/'.join(path)}; correct or remove layout.record"
    )


def _role(field: str, settings: Mapping[str, Any]) -> Role:
    if field == TEXT:
        return Role.OWN_TEXT
    if settings.get("any") or settings.get("group"):
        return Role.WILDCARD if settings.get("any") else Role.GROUP
    is_attribute = settings.get("attribute", field.startswith("_") or "of" in settings)
    return Role.ATTRIBUTE if is_attribute else Role.ELEMENT


def _check(root: Shape) -> None:
    _check_settings(root, "xml")
    for parent, path in object_types(root):
        for name, field in parent.fields.items():
            where = ".".join((*path, name, "xml"))
            _check_settings(field, where)
            owner = xml_settings(field).get("of")
            if owner and parent.fields.get(owner, parent).kind is not Kind.SCALAR:
                raise InvalidConfig(
                    f"schema: {where}.of: must name a field of the same object that holds a "
                    "single value"
                )


def _check_settings(field: Shape, where: str) -> None:
    for settings in (one.annotations.get("xml", {}) for one in (field, field.innermost)):
        if not isinstance(settings, Mapping):
            raise InvalidConfig(f"schema: {where}: must be a map, such as {{attribute: true}}")
        for key, value in settings.items():
            if type(value) is not _SETTINGS.get(key):
                raise InvalidConfig(
                    f"schema: {where}.{key}: unknown setting or wrong type of value; the usual "
                    "settings are record, name, namespace, prefixes, attribute, of and nillable"
                )
