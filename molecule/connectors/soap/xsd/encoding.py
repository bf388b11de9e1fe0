"""Convert JSON to XML elements. Everything that `decoding` returns can be sent again."""

import re
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass, replace
from functools import partial
from typing import Any, Final

from molecule.expression.expression import data_error
from molecule.formats.xml.documents import decode_xml, parse_xml
from molecule.formats.xml.names import import_etree
from molecule.formats.xml.xsd import layout as keys
from molecule.formats.xml.xsd.layout import Field, Layout, layout_of, member_fields
from molecule.formats.xml.xsd.model import (
    ANY_SIMPLE_TYPE,
    ANY_TYPE,
    XSI,
    ComplexType,
    Element,
    SimpleType,
    Type,
    Wildcard,
    is_derived,
    local_name,
)
from molecule.formats.xml.xsd.schema_set import SchemaSet
from molecule.formats.xml.xsd.simple_values import to_text
from molecule.model.errors import StepError

_ATTRIBUTE_PATH: Final = re.compile(r"(?:([^/@\[]+)(?:\[([1-9]\d{0,8})\])?/)?@(.+)")
_NAMES_SHOWN_MAX: Final = 20


@dataclass(frozen=True)
class Encoder:
    """Writes elements. Its methods raise a `data` error if a value does not fit the schema."""

    schemas: SchemaSet
    omits_nulls: bool = False

    def element(self, parent: Any, declared: Element, value: Any, path: str) -> None:
        """Append an element, or the member of its substitution group that `_element` names."""
        members = self.schemas.substitutes(declared)
        name = value.get(keys.ELEMENT) if isinstance(value, dict) else None
        allowed = {declared.name: declared, **members}
        allowed = {key: one for key, one in allowed.items() if not one.is_abstract}
        wanted = [declared.name] if name is None else self.schemas.names("element", str(name))
        matches = [allowed[one] for one in wanted if one in allowed]
        if len(matches) != 1:
            names = [self.schemas.short_name("element", one) for one in allowed]
            raise _error(path, f"set {keys.ELEMENT} to one of: {_listed(names)}")
        self._write(parent, matches[0], value, path)

    def content(self, node: Any, declared: Element, value: Any, path: str) -> None:
        """Fill an element with attributes, text and children."""
        if value is None and declared.is_nillable:
            node.set(f"{XSI}nil", "true")
            return
        if isinstance(value, dict):
            fields = value
        elif declared.type is ANY_TYPE:
            fields = {keys.VALUE if isinstance(value, list) else keys.TEXT: value}
        elif isinstance(declared.type, SimpleType):
            with _reported_at(path):
                node.text = _text("" if value is None else value, declared.type, node)
            return
        elif value is None or isinstance(declared.type.content, SimpleType):
            fields = {} if value is None else {keys.VALUE: value}
        else:
            raise _error(path, "must be a map")
        actual = self._select_type(node, declared.type, fields.get(keys.TYPE), path)
        actual = actual if isinstance(actual, ComplexType) else ComplexType("", actual)
        lacks_text = isinstance(actual.content, SimpleType) and fields.get(keys.VALUE, "") is None
        if fields.get(keys.NIL) or (lacks_text and declared.is_nillable):
            if not declared.is_nillable:
                raise _error(path, f"the element is not nillable; remove {keys.NIL}")
            node.set(f"{XSI}nil", "true")
        self._complex(node, actual, fields, path)

    def _write(self, parent: Any, element: Element, value: Any, path: str) -> None:
        with _reported_at(path):
            node = import_etree().SubElement(parent, element.name)
        self.content(node, element, value, path)

    def _select_type(self, node: Any, declared: Type, name: Any, path: str) -> Type:
        if name is None and not _is_abstract(declared):
            return declared
        names = [] if name is None else self.schemas.names("type", str(name))
        defined = [one for one in map(self.schemas.find_type, names) if one is not None]
        matches = [one for one in defined if is_derived(one, declared) and not _is_abstract(one)]
        if names and not defined:
            # The service knows types that are newer than the imported WSDL.
            matches = [replace(declared, name=names[0])]
        if len(matches) != 1:
            options = matches or self.schemas.derived_types(declared)
            shown = [self.schemas.short_name("type", one.name) for one in options]
            raise _error(path, f"set {keys.TYPE} to one of: {_listed(shown)}")
        with _reported_at(path):
            node.set(f"{XSI}type", _prefixed(node, matches[0].name))
        return declared if not defined else matches[0]

    def _complex(self, node: Any, declared: ComplexType, fields: dict[str, Any], path: str) -> None:
        layout, attributes = layout_of(declared)
        text_type = declared.content if isinstance(declared.content, SimpleType) else None
        known = [*(one.name for one in layout.fields), *attributes]
        known += [keys.VALUE] if text_type else []
        known += [keys.ANY_ATTRIBUTES] if declared.has_any_attribute else []
        if unknown := fields.keys() - known - keys.RESERVED:
            raise self._unknown_field(min(unknown), known, declared, path)
        for name, attribute in attributes.items():
            value = fields.get(name)
            if value is None and attribute.use == "required":
                value = attribute.default
                if value is None:
                    raise _error(path, f"{name} is missing")
            if value is not None:
                with _reported_at(f"{path}.{name}"):
                    node.set(attribute.name, _text(value, attribute.type, node))
        with _reported_at(f"{path}.{keys.ANY_ATTRIBUTES}"):
            for name, value in _map(fields.get(keys.ANY_ATTRIBUTES)).items():
                node.set(name, _text(value, ANY_SIMPLE_TYPE, node))
        if node.get(f"{XSI}nil"):
            content = (*layout.names, keys.VALUE, keys.TEXT, keys.UNKNOWN)
            if any(fields.get(name) not in (None, []) for name in content):
                raise _error(path, f"an element with {keys.NIL} can have only attributes")
        elif text_type is None:
            self._group(node, layout, fields, path)
        elif fields.get(keys.VALUE) is not None:
            with _reported_at(f"{path}.{keys.VALUE}"):
                node.text = _text(fields[keys.VALUE], text_type, node)
        self._undeclared(node, fields, path)

    def _unknown_field(
        self, name: str, known: list[str], declared: ComplexType, path: str
    ) -> StepError:
        advice = f"the fields are: {', '.join(dict.fromkeys(known)) or 'none'}"
        for one in layout_of(declared)[0].fields:
            members = self.schemas.substitutes(one.term) if isinstance(one.term, Element) else ()
            if name in map(local_name, members):
                advice = f"write it as {one.name}: {{{keys.ELEMENT}: {name}, ...}}"
        for derived in self.schemas.derived_types(declared):
            if isinstance(derived, ComplexType):
                layout, attributes = layout_of(derived)
                if name in layout.names or name in attributes:
                    advice += f"; for a derived type, add {keys.TYPE}: {local_name(derived.name)}"
                    break
        return _error(path, f"unknown field {name}; {advice}")

    def _undeclared(self, node: Any, fields: dict[str, Any], path: str) -> None:
        """Write the reserved fields that hold content."""
        with _reported_at(f"{path}.{keys.UNKNOWN}"):
            for fragment in _items(fields.get(keys.UNKNOWN)):
                _append_xml(node, fragment)
        with _reported_at(f"{path}.{keys.TEXT}"):
            children = list(node)
            for position, value in enumerate(_items(fields.get(keys.TEXT))):
                text = _text(value, ANY_SIMPLE_TYPE, node)
                if position and children:
                    previous = children[min(position, len(children)) - 1]
                    previous.tail = (previous.tail or "") + text
                else:
                    node.text = (node.text or "") + text
        with _reported_at(f"{path}.{keys.OTHER_ATTRIBUTES}"):
            for where, value in _map(fields.get(keys.OTHER_ATTRIBUTES)).items():
                self._attribute_at(node, where, _text(value, ANY_SIMPLE_TYPE, node), path)

    def _attribute_at(self, node: Any, where: str, text: str, path: str) -> None:
        match = _ATTRIBUTE_PATH.fullmatch(where)
        if match is None:
            raise ValueError(f"write {where} as @NAME or CHILD/@NAME")
        targets = node.findall(f"{{*}}{match[1]}") if match[1] else [node]
        position = int(match[2] or 1)
        if position > len(targets):
            raise ValueError(f"there is no element for {where}")
        if match[3] == "xsi:type":
            self._select_type(targets[position - 1], ANY_TYPE, text, path)
        else:
            targets[position - 1].set(match[3], text)

    def _given(self, layout: Layout, fields: Mapping[str, Any]) -> set[str]:
        """Return the fields that have a value or, if none has, those that are set to nil."""
        given = {one.name for one in layout.fields if _has_value(one, fields)}
        return given or {one.name for one in layout.fields if self._is_nil(one, fields)}

    def _is_nil(self, one: Field, fields: Mapping[str, Any]) -> bool:
        is_null = one.is_nillable and one.name in fields and fields[one.name] is None
        return is_null and not self.omits_nulls and one.name not in _items(fields.get(keys.ABSENT))

    def _group(self, node: Any, layout: Layout, fields: dict[str, Any], path: str) -> None:
        members = layout.members
        if layout.kind == "choice" or not layout.minimum:
            if not (given := self._given(layout, fields)):
                return
            if layout.kind == "choice":
                members = (_choose_branch(layout, given, path),)
        if layout.kind == "all" and keys.ORDER in fields:
            order = {str(name): at for at, name in enumerate(_items(fields[keys.ORDER]))}
            members = (*sorted(members, key=lambda one: order.get(getattr(one, "name", ""), 0)),)
        for member in members:
            if isinstance(member, Layout):
                self._group(node, member, fields, path)
            else:
                self._field(node, member, fields, path)

    def _field(self, node: Any, one: Field, fields: dict[str, Any], path: str) -> None:
        value, term, where = fields.get(one.name), one.term, f"{path}.{one.name}"
        if _has_value(one, fields):
            items = _items(value) if one.is_repeated else [value]
        elif self._is_nil(one, fields):
            items = [None]
        elif not one.minimum or not isinstance(term, Element):
            return
        elif term.default is not None or term.is_nillable:
            items = [term.default]
        else:
            raise _error(path, f"{one.name} is missing")
        if len(items) > one.maximum:
            raise _error(where, f"can have at most {one.maximum} items")
        if len(items) < one.minimum and isinstance(term, Element):
            raise _error(where, f"must have at least {one.minimum} items")
        for position, item in enumerate(items):
            at = f"{where}[{position}]" if one.is_repeated else where
            if isinstance(term, Element):
                self.element(node, term, item, at)
            elif isinstance(term, Wildcard):
                self._wildcard(node, item, at)
            elif not isinstance(item, dict):
                raise _error(at, "must be a map")
            elif unknown := item.keys() - term.names - {keys.ABSENT}:
                known = _listed(sorted(term.names))
                raise _error(at, f"unknown field {min(unknown)}; the fields are: {known}")
            else:
                self._group(node, term, item, at)

    def _wildcard(self, node: Any, value: Any, path: str) -> None:
        if not isinstance(value, dict):
            with _reported_at(path):
                _append_xml(node, value)
            return
        name = value.get(keys.ELEMENT)
        if not isinstance(name, str):
            raise _error(path, f"must be an XML string, or a map with {keys.ELEMENT}")
        names = self.schemas.names("element", name) or [name]
        if len(names) > 1:
            raise _error(path, f"set {keys.ELEMENT} to one of: {_listed(names)}")
        undeclared = Element(names[0], lambda: ANY_TYPE, is_nillable=bool(value.get(keys.NIL)))
        self._write(node, self.schemas.find_element(names[0]) or undeclared, value, path)


def _choose_branch(choice: Layout, given: set[str], path: str) -> Field | Layout:
    """Return the branch that has all given fields, and the fewest others."""
    branches = [
        branch for branch in choice.members if given <= {one.name for one in member_fields(branch)}
    ]
    if not branches:
        names = dict.fromkeys(one.name for one in choice.fields if one.name in given)
        raise _error(path, f"set only one of {', '.join(names)}")
    return min(
        branches,
        key=lambda branch: sum(
            one.minimum for one in member_fields(branch) if one.name not in given
        ),
    )


def _has_value(one: Field, fields: Mapping[str, Any]) -> bool:
    value = fields.get(one.name)
    return value is not None and not (one.is_repeated and value == [])


def _is_abstract(declared: Type) -> bool:
    return isinstance(declared, ComplexType) and declared.is_abstract


def _items(value: Any) -> list[Any]:
    """Return a value as a list. JSONata yields a single match without a list around it."""
    return value if isinstance(value, list) else [] if value is None else [value]


def _map(value: Any) -> dict[str, Any]:
    if value is not None and not isinstance(value, dict):
        raise ValueError("must be a map")
    return value or {}


def _text(value: Any, simple: SimpleType, node: Any) -> str:
    return to_text(value, simple, partial(_prefixed, node))


def _prefixed(node: Any, name: str) -> str:
    """Return `{NAMESPACE}name` as `prefix:name`, and declare the prefix if necessary."""
    if not name.startswith("{"):
        return name
    # lxml can add a declaration to an existing element only for an attribute's value.
    node.set("_qname", import_etree().QName(name))
    return str(node.attrib.pop("_qname"))


def _append_xml(parent: Any, fragment: Any) -> None:
    if not isinstance(fragment, str) or not fragment.lstrip().startswith("<"):
        raise ValueError("must be an XML element in a string")
    root = parse_xml(decode_xml(fragment))
    import_etree().strip_tags(root, import_etree().Comment, import_etree().PI)
    _copy(parent, root)


def _copy(parent: Any, source: Any) -> None:
    """Append a copy. `append` would rename prefixes that attribute values refer to."""
    node = import_etree().SubElement(parent, source.tag, source.attrib, nsmap=source.nsmap)
    node.text, node.tail = source.text, source.tail
    for child in source:
        _copy(node, child)


def _listed(names: list[str]) -> str:
    more = ", ..." if len(names) > _NAMES_SHOWN_MAX else ""
    return (", ".join(names[:_NAMES_SHOWN_MAX]) or "(the WSDL defines none)") + more


def _error(path: str, problem: str) -> StepError:
    return data_error(f"{path}: {problem}", field=path)


@contextmanager
def _reported_at(path: str) -> Iterator[None]:
    """Turn the `ValueError` of a conversion or of lxml into a `data` error."""
    try:
        yield
    except ValueError as error:
        raise _error(path, str(error)) from None
