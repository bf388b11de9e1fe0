"""Map XML names to document field names, and import lxml on demand.

The prefixes used in a file are ignored. An element is named by its local name, plus the prefix that
`layout` assigns to its namespace, if any. Attribute names start with `_`, and an element's text is
stored under `_`. An element whose own name starts with `_` is therefore stored as `:_NAME`.
"""

import re
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any, Final

from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError
from molecule.model.settings.optional_extras import install_hint

TEXT: Final = "_"
SEQUENCE: Final = "#order"
"""The field that lists the names of an element's children, if children of one name are apart."""
PIECES: Final = "#text"
"""The field with the texts around the children of mixed content. `SEQUENCE` has their places."""
XML_NAMESPACE: Final = "http://www.w3.org/XML/1998/namespace"
_XML: Final = {"xml": XML_NAMESPACE}
_TAG: Final = re.compile(r"(?:\{(.*)\})?(.*)", re.DOTALL)


def import_etree() -> Any:
    """Import and return `lxml.etree`. Raises `StepError` (permanent) if it is not installed."""
    try:
        from lxml import etree  # type: ignore[import-untyped]  # lxml ships no type stubs
    except ImportError:
        raise StepError(
            "format xml requires the lxml library, which is not installed on this node; "
            f"{install_hint()}",
            error_class=ErrorClass.PERMANENT,
            error_code="missing_library",
        ) from None
    return etree


@dataclass(frozen=True, slots=True)
class XmlNames:
    """The layout's namespace prefixes, and the default namespace used when writing."""

    namespaces: Mapping[str, str] = field(default_factory=dict)
    default: str = ""
    _cache: dict[str, str] = field(default_factory=dict, compare=False)

    def field_name(self, tag: str) -> str:
        """Convert an lxml tag (`{namespace}local`) to a document field name."""
        name = self._cache.get(tag)
        if name is None:
            match = _TAG.fullmatch(tag)
            namespace, local = (match[1], match[2]) if match else ("", tag)
            spaces = {**self.namespaces, **_XML}
            prefix = next((each for each, uri in spaces.items() if uri == namespace), "")
            name = f"{prefix}:{local}" if prefix else local
            if len(self._cache) < 10_000:
                self._cache[tag] = name
        return name

    def tag(self, name: str, *, is_attribute: bool = False) -> str:
        """Convert a field name to an lxml tag. Raises `ValueError` for an undeclared prefix."""
        prefix, colon, local = name.rpartition(":")
        if not colon or (not prefix and local.startswith("_")):
            return local if is_attribute or not self.default else f"{{{self.default}}}{local}"
        if not prefix:
            return local
        namespace = {**self.namespaces, **_XML}.get(prefix)
        if namespace is None:
            raise ValueError(f"the prefix {prefix} is not declared in layout.namespaces")
        return f"{{{namespace}}}{local}"
