"""Derive the shape of an EDI message's document from its schema."""

from collections.abc import Iterator
from dataclasses import replace
from typing import Any, Final

from molecule.formats.edi.messages.model import (
    ENVELOPE,
    ENVELOPE_FIELDS,
    OTHER_ELEMENTS,
    OTHER_SEGMENTS,
    UNBOUNDED,
    ElementRule,
    MessageSchema,
    Rule,
)
from molecule.formats.edi.messages.parsing import parse_message_schema
from molecule.formats.schemas.sources import Loaded
from molecule.model.types.field_types import Family
from molecule.model.types.shapes import Shape, list_of, object_of, scalar

_DIGITS_MAX: Final = 38
_ENVELOPE: Final = object_of(
    dict.fromkeys(ENVELOPE_FIELDS, scalar(Family.TEXT)),
    description="The sender, type and control numbers of a received message",
    is_open=True,
)
_OTHER_SEGMENTS: Final = list_of(
    object_of({}, is_open=True), description="The segments that the schema does not name"
)
_OTHER_ELEMENTS: Final = object_of(
    {}, is_open=True, description="The elements that the schema does not name"
)


def load_inline(definition: Any, where: str = "edi") -> Loaded:
    """Read the `edi` settings of a schema file. Raises `InvalidConfig`."""
    schema = parse_message_schema(definition, where)
    fields = {**_object(schema, schema.root).fields, ENVELOPE: _ENVELOPE}
    return Loaded(object_of(fields), {}, schema)


def _object(schema: MessageSchema, rule: Rule) -> Shape:
    fields = dict(_fields(schema, rule, is_present=True))
    if rule.children and not schema.is_strict:
        fields[OTHER_SEGMENTS] = _OTHER_SEGMENTS
    keeps_times = any(each.format_at for inner in rule.inline() for each in inner.elements)
    if keeps_times or not schema.is_strict:
        fields[OTHER_ELEMENTS] = _OTHER_ELEMENTS
    return object_of(fields)


def _fields(schema: MessageSchema, rule: Rule, *, is_present: bool) -> Iterator[tuple[str, Shape]]:
    for element in rule.elements:
        yield element.name, _element(rule.tag, element, is_present=is_present)
    for child in rule.children:
        is_required = is_present and (child.is_required or (child is rule.first and bool(rule.tag)))
        if not child.name:
            yield from _fields(schema, child, is_present=is_required)
            continue
        shape = list_of(_object(schema, child)) if child.is_list else _object(schema, child)
        qualifiers = ("/".join(codes[:5]) for codes in child.first.when.values())
        description = _describe(" ".join((child.tag, *qualifiers)), child.description)
        yield child.name, replace(shape, required=is_required, description=description)


def _element(tag: str, element: ElementRule, *, is_present: bool) -> Shape:
    declared = Family[element.type.upper()].value
    if element.decimals:
        digits = max(min(element.max_length, _DIGITS_MAX), element.decimals)
        declared += f"({digits},{element.decimals})"
    constraints: dict[str, Any] = {}
    if element.type == "text" and element.codes:
        constraints["enum"] = list(element.codes)
    elif element.type == "text" and element.max_length < UNBOUNDED:
        constraints["max_length"] = element.max_length
    shape = scalar(declared, constraints=constraints)
    where = f"{tag} {element.qualifier}" if element.qualifier else f"{tag}{element.at.element:02}"
    where += f"-{element.at.component}" if element.is_component else ""
    may_omit = element.default or element.is_sequence or element.counts or element.only_with
    return replace(
        list_of(shape) if element.repeat else shape,
        required=is_present and element.is_required and not may_omit,
        description=_describe(where, element.description),
    )


def _describe(where: str, description: str) -> str:
    return f"{description} ({where})" if description else where
