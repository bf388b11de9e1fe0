"""Suggest the `layout` of an XML file from its start."""

from collections import Counter
from typing import Any, Final

from molecule.formats.xml.names import XmlNames, import_etree

_CLINICAL_DOCUMENT: Final = "{urn:hl7-org:v3}ClinicalDocument"
"""Its sections repeat, but mean nothing without the patient that its header names."""


def detect_layout(beginning: bytes) -> dict[str, Any]:
    """Return `record`, and the `namespaces` that the file needs to keep its names apart."""
    etree = import_etree()
    parser = etree.XMLParser(recover=True, resolve_entities=False, no_network=True)
    try:
        root = etree.fromstring(beginning.lstrip(), parser)
    except etree.XMLSyntaxError:
        root = None
    if root is None:
        # The reader explains what is wrong with the file.
        return {"record": "record"}
    namespaces = _clashing_namespaces(root)
    record = {"record": _record(root, XmlNames(namespaces))}
    return record | {"namespaces": namespaces} if namespaces else record


def _record(root: Any, names: XmlNames) -> str:
    """Return the outermost repeated element with children or attributes, or else the root."""
    element = import_etree().Element
    level = [] if root.tag == _CLINICAL_DOCUMENT else [(names.field_name(root.tag), root)]
    while level:
        level = [
            (f"{path}/{names.field_name(child.tag)}", child)
            for path, parent in level
            for child in parent.iterchildren(element)
            if len(child) or child.attrib
        ]
        for path, count in Counter(path for path, _ in level).most_common(1):
            if count > 1:
                return path
    return names.field_name(root.tag)


def _clashing_namespaces(root: Any) -> dict[str, str]:
    element, names, namespaces = import_etree().Element, XmlNames(), dict[str, str]()
    for parent in root.iter(element):
        for tags in (set(parent.attrib), {child.tag for child in parent.iterchildren(element)}):
            counts = Counter(map(names.field_name, tags))
            clashing = [tag for tag in tags if counts[names.field_name(tag)] > 1]
            namespaces |= {
                prefix: uri
                for prefix, uri in (parent.nsmap.items() if clashing else ())
                if prefix
                and not parent.tag.startswith(f"{{{uri}}}")
                and any(tag.startswith(f"{{{uri}}}") for tag in clashing)
            }
    return namespaces
