"""The earlier import path of `molecule.formats.xml.xsd.simple_values`."""

from molecule.formats.xml.xsd.simple_values import (
    BUILT_IN_TYPES,
    from_text,
    resolve_prefix,
    to_text,
)

__all__ = ["BUILT_IN_TYPES", "from_text", "resolve_prefix", "to_text"]
