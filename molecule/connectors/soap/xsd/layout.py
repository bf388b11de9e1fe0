"""The earlier import path of `molecule.formats.xml.xsd.layout`."""

from molecule.formats.xml.xsd.layout import (
    ABSENT,
    ANY_ATTRIBUTES,
    ELEMENT,
    NIL,
    ORDER,
    OTHER_ATTRIBUTES,
    RESERVED,
    TEXT,
    TYPE,
    UNKNOWN,
    VALUE,
    Field,
    Layout,
    are_exclusive,
    layout_of,
    member_fields,
)

__all__ = [
    "ABSENT",
    "ANY_ATTRIBUTES",
    "ELEMENT",
    "NIL",
    "ORDER",
    "OTHER_ATTRIBUTES",
    "RESERVED",
    "TEXT",
    "TYPE",
    "UNKNOWN",
    "VALUE",
    "Field",
    "Layout",
    "are_exclusive",
    "layout_of",
    "member_fields",
]
