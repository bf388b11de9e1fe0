"""Derive a shape from an element of an XML Schema."""

import posixpath
import re
from collections import Counter
from collections.abc import Iterator, Mapping
from contextlib import suppress
from dataclasses import replace
from functools import partial
from typing import Any, Final
from urllib.parse import unquote

from molecule.formats.schemas import scalars
from molecule.formats.schemas.field_lists import nearest
from molecule.formats.schemas.sources import Loaded
from molecule.formats.xml.documents import parse_xml
from molecule.formats.xml.names import TEXT
from molecule.formats.xml.schema import REFERENCE_TAGS, load_schema
from molecule.formats.xml.xsd.layout import Field, Layout, layout_of
from molecule.formats.xml.xsd.model import (
    UNBOUNDED,
    XS,
    XSI,
    ComplexType,
    Element,
    SimpleType,
    Wildcard,
    local_name,
    namespace_of,
    qualify,
)
from molecule.formats.xml.xsd.schema_set import SchemaSet
from molecule.model.errors import InvalidConfig
from molecule.model.types import conversions
from molecule.model.types.field_types import Family
from molecule.model.types.shapes import Kind, LazyFields, Shape, list_of, object_of, scalar

_TIMES: Final = {"date": Family.DATE, "time": Family.TIME, "dateTime": Family.TIMESTAMP}
_FAMILIES: Final = _TIMES | {
    "boolean": Family.BOOLEAN,
    "integer": Family.INTEGER,
    "decimal": Family.DECIMAL,
    "double": Family.FLOAT,
    "base64Binary": Family.BINARY,
}
_BOUNDS: Final = {
    "minimum": "minInclusive",
    "maximum": "maxInclusive",
    "exclusive_minimum": "minExclusive",
    "exclusive_maximum": "maxExclusive",
}
_BUILT_IN_BOUNDS: Final = {
    f"{XS}positiveInteger": ("minimum", 1),
    f"{XS}nonNegativeInteger": ("minimum", 0),
    f"{XS}negativeInteger": ("maximum", -1),
    f"{XS}nonPositiveInteger": ("maximum", 0),
}
_OTHER_MEANING: Final = re.compile(r"\\[iIcCwWpPS]|\[[^\]]*(\[|&&|--|~~)|\$|(?<!\[)\^")
"""Syntax that means something else outside XML Schema. Only libxml2 checks such a pattern."""
_DIGITS_MAX: Final = 38
_CENTS: Final = 2
_Fields = Iterator[tuple[str, Shape]]


def load(path: str, options: Mapping[str, str], files: Mapping[str, bytes]) -> Loaded:
    """Read the XSD at `path`. `element` is a global element, or a path that starts at one."""
    xsd = load_schema(path, files)
    roots = {file: _parse(file, text) for file, text in xsd.files.items()}
    schemas = SchemaSet([roots[path]], roots)
    name, *inner = (options.get("element") or _only_root(roots[path], path)).split("/")
    element = _global_element(schemas, roots[path], name)
    shape, ancestors = _Shapes(schemas).element(element), []
    for field in inner:
        if field not in shape.fields:
            raise InvalidConfig(f"element: there is no {field}; {nearest(field, shape.fields)}")
        ancestors.append(qualify(shape.annotations["xml"].get("namespace"), name))
        shape, name = shape.fields[field].innermost, field
    prefixes = {
        prefix: uri
        for root in (*roots.values(), roots[path])
        for prefix, uri in root.nsmap.items()
        if prefix and uri not in (XS[1:-1], namespace_of(element.name), "")
    }
    record = "/".join((*map(local_name, ancestors), name))
    shape = _annotated(shape, record=record, ancestors=ancestors, prefixes=prefixes)
    return Loaded(replace(shape, nullable=False), xsd.files, xsd)


def _parse(path: str, text: str) -> Any:
    root = parse_xml(text, is_schema=True)
    for reference in root.iterchildren(*REFERENCE_TAGS):
        if location := reference.get("schemaLocation"):
            target = posixpath.join(posixpath.dirname(path), unquote(location))
            reference.set("schemaLocation", posixpath.normpath(target))
    return root


def _declared_names(root: Any) -> list[str]:
    return [node.get("name") for node in root.iterchildren(f"{XS}element")]


def _only_root(root: Any, path: str) -> str:
    names = _declared_names(root)
    used = {node.get("ref", "").rpartition(":")[2] for node in root.iter(f"{XS}element")}
    unused = [name for name in names if name not in used] or names
    if len(unused) != 1:
        hint = nearest("", unused) if unused else "it declares none itself"
        raise InvalidConfig(f"element: name the root element of {path}; {hint}", choices=unused)
    return unused[0]


def _global_element(schemas: SchemaSet, root: Any, name: str) -> Element:
    for candidate in (qualify(root.get("targetNamespace"), name), *schemas.names("element", name)):
        if element := schemas.find_element(candidate):
            return element
    hint = nearest(name, _declared_names(root))
    raise InvalidConfig(f"element: the XSD has no global element {name}; {hint}")


class _Shapes:
    """Translates each type once."""

    def __init__(self, schemas: SchemaSet) -> None:
        self._schemas = schemas
        self._types: dict[ComplexType | SimpleType, Shape] = {}
        self._siblings: dict[tuple[Element, str, bool], list[tuple[str, Shape]]] = {}
        self._names: Counter[str] = Counter()

    def element(self, element: Element) -> Shape:
        """Return the shape of one occurrence. Text with attributes is an object."""
        shape = replace(self._type(element.type), nullable=element.is_nillable)
        settings = {"name": local_name(element.name), "namespace": namespace_of(element.name)}
        return _annotated(shape, **settings, **({"nillable": True} if element.is_nillable else {}))

    def _type(self, declared: ComplexType | SimpleType) -> Shape:
        if declared not in self._types:
            if isinstance(declared, SimpleType):
                shape = _simple(declared)
            elif declared.is_mixed:
                shape = Shape(annotations={"xml": {"markup": True}})
            elif isinstance(declared.content, SimpleType) and not declared.attributes:
                shape = self._type(declared.content)
            else:
                name = local_name(declared.name)
                self._names[name] += 1
                shape = object_of(
                    LazyFields(partial(self._complex, declared)),
                    name=f"{name}{self._names[name]}" if name and self._names[name] > 1 else name,
                    is_open=declared.has_any_attribute,
                )
            self._types[declared] = shape
        return self._types[declared]

    def _complex(self, declared: ComplexType) -> dict[str, Shape]:
        fields = self._own_fields(declared)
        derived = [] if TEXT in fields else self._schemas.derived_types(declared)
        for one in derived:
            for name, shape in (
                self._own_fields(one).items() if isinstance(one, ComplexType) else ()
            ):
                fields.setdefault(name, _optional(shape))
        if derived:
            types = {local_name(one.name): one.name for one in (declared, *derived)}
            selector = scalar("text", constraints={"enum": list(types)})
            fields["_xsi_type"] = _annotated(
                selector, name="type", namespace=XSI[1:-1], types=types
            )
        return fields

    def _own_fields(self, declared: ComplexType) -> dict[str, Shape]:
        fields = {}
        if isinstance(declared.content, SimpleType):
            fields[TEXT] = _used(self._type(declared.content), required=True)
        for one in declared.attributes:
            name, is_required = local_name(one.name), one.use == "required"
            shape = _annotated(self._type(one.type), name=name, namespace=namespace_of(one.name))
            if is_required and one.default is not None:
                shape, is_required = _annotated(shape, default=one.default), False
            fields[_unused(f"_{name}", fields)] = _used(shape, required=is_required)
        return self._with_children(fields, layout_of(declared)[0])

    def _with_children(self, fields: dict[str, Shape], layout: Layout) -> dict[str, Shape]:
        for one in _merged(layout):
            for name, shape in self._field(one):
                is_own = name == one.name and name not in fields
                fields[name if is_own else _unused(name, fields, layout.names)] = shape
        return fields

    def _field(self, one: Field) -> _Fields:
        term = one.term
        if isinstance(term, Layout) and len(term.fields) == 1:
            (only,) = term.fields
            maximum = min(one.maximum * only.maximum, UNBOUNDED)
            is_optional = one.is_optional or only.is_optional
            yield from self._field(replace(only, maximum=maximum, is_optional=is_optional))
        elif isinstance(term, Layout):
            is_choice = term.kind == "choice" and len(term.members) == len(term.fields)
            group = _group(self._with_children({}, term), "choice" if is_choice else "sequence")
            yield "group", _occurring(group, replace(one, is_optional=True))
        elif isinstance(term, Wildcard):
            yield "any", _occurring(_annotated(scalar("text", nullable=False), any=True), one)
        elif members := self._schemas.substitutes(term):
            single = replace(one, maximum=1, is_optional=True)
            choices = {
                name: shape
                for member in (term, *members.values())
                if not member.is_abstract
                for name, shape in self._child(
                    member, replace(single, name=local_name(member.name))
                )
            }
            if one.is_repeated:
                choices = {one.name: _occurring(_group(choices, "choice"), one)}
            yield from choices.items()
        else:
            yield from self._child(term, one)

    def _child(self, element: Element, one: Field) -> _Fields:
        shape, declared = self.element(element), element.type
        if one.name.startswith("_"):
            shape = _annotated(shape, attribute=False)
        has_text = isinstance(declared, ComplexType) and isinstance(declared.content, SimpleType)
        if one.is_repeated or not has_text or shape.kind is not Kind.OBJECT:
            yield one.name, _occurring(shape, one)
            return
        text = _annotated(shape.fields[TEXT], **shape.annotations["xml"])
        yield one.name, _occurring(replace(text, nullable=shape.nullable), one)
        key = element, one.name, one.is_optional
        if key not in self._siblings:
            self._siblings[key] = [
                (
                    one.name + name,
                    _annotated(_optional(own) if one.is_optional else own, of=one.name),
                )
                for name, own in shape.fields.items()
                if name != TEXT
            ]
        yield from self._siblings[key]


def _merged(layout: Layout) -> list[Field]:
    """Return each field once, in an order that suits all branches of a choice that share it."""
    merged: dict[str, Field] = {}
    for one in layout.fields:
        if (first := merged.get(one.name)) is not None:
            names = list(merged)
            for name in names[names.index(one.name) :]:
                if merged[name].branches != one.branches:
                    merged[name] = merged.pop(name)
        merged[one.name] = replace(one, maximum=max(one.maximum, first.maximum)) if first else one
    return list(merged.values())


def _simple(declared: SimpleType) -> Shape:
    family, facets = _FAMILIES.get(declared.kind, Family.TEXT), declared.facets
    shape = scalar(family)
    if family is Family.DECIMAL and "fractionDigits" in facets:
        places = int(facets["fractionDigits"])
        digits = int(facets.get("totalDigits", max(_DIGITS_MAX - places, 1))) + places
        # The facet is a maximum: ISO 20022 allows five places, but banks refuse 10.00000.
        padded = places if places <= _CENTS else 0
        shape = _annotated(scalar(f"numeric({digits},{places})"), decimals=padded)
    elif declared.kind in _TIMES:
        return _annotated(shape, optional_zone=True)
    elif family is Family.TEXT and declared.kind not in ("string", "normalizedString", "union"):
        shape = _annotated(shape, collapse=True)
    constraints = {}
    for name, limit in _constraints(declared, family):
        with suppress(ValueError):  # libxml2 checks the limits that a shape cannot express.
            list(scalars.checks(replace(shape, constraints={name: limit})))
            constraints[name] = (
                conversions.converter("numeric")(limit) if name in _BOUNDS else limit
            )
    return replace(shape, constraints=constraints)


def _constraints(declared: SimpleType, family: Family) -> Iterator[tuple[str, Any]]:
    facets = declared.facets
    if family in scalars.NUMERIC:
        base: SimpleType | None = declared
        while base and base.name not in _BUILT_IN_BOUNDS:
            base = base.base
        if base:
            yield _BUILT_IN_BOUNDS[base.name]
        yield from ((name, facets[facet]) for name, facet in _BOUNDS.items() if facet in facets)
    elif declared.kind in ("string", "normalizedString", "token", "anyURI"):
        for name, facet in (("min_length", "minLength"), ("max_length", "maxLength")):
            if limit := facets.get("length", facets.get(facet)):
                yield name, int(limit)
        if declared.patterns and not any(map(_OTHER_MEANING.search, declared.patterns)):
            yield "pattern", f"^(?:{'|'.join(declared.patterns)})$"
    else:
        return
    if declared.enumeration:
        yield "enum", list(declared.enumeration)


def _occurring(item: Shape, one: Field) -> Shape:
    if not one.is_repeated:
        return replace(
            item, required=not one.is_optional, nullable=item.nullable or one.is_optional
        )
    limits = {} if one.is_optional else {"min_items": one.minimum}
    limits |= {"max_items": one.maximum} if one.maximum < UNBOUNDED else {}
    return _used(list_of(item, constraints=limits), required=not one.is_optional)


def _group(fields: Mapping[str, Shape], kind: str) -> Shape:
    return _annotated(object_of(fields, nullable=False), group=kind)


def _used(shape: Shape, *, required: bool) -> Shape:
    return replace(shape, required=required, nullable=not required)


def _optional(shape: Shape) -> Shape:
    return _used(shape, required=False) if shape.required else shape


def _annotated(shape: Shape, **settings: Any) -> Shape:
    return replace(shape, annotations={"xml": {**shape.annotations.get("xml", {}), **settings}})


def _unused(name: str, fields: Mapping[str, Shape], reserved: frozenset[str] = frozenset()) -> str:
    while name in fields or name in reserved:
        name += "_"
    return name
