"""Collect a WSDL and the documents that it imports.

The collection is stored in the connector file, so nothing is fetched at run time.
"""

import posixpath
from typing import Final
from urllib.parse import urljoin, urlsplit

from molecule.component.imported_api import Description
from molecule.formats.xml.documents import InvalidXml, decode_xml, parse_xml
from molecule.formats.xml.names import import_etree
from molecule.formats.xml.schema import REFERENCE_TAGS
from molecule.formats.xml.xsd.schema_set import SOAP_ENCODING
from molecule.model.errors import InvalidConfig

WSDL: Final = "{http://schemas.xmlsoap.org/wsdl/}"
_MAIN: Final = "service.wsdl"
_DOCUMENTS_MAX: Final = 500


def collect(description: Description) -> dict[str, str]:
    """Return all documents by name, with their references rewritten to those names."""
    names = {"": _MAIN}
    documents: dict[str, str] = {}
    pending = [("", description.content)]
    while pending:
        location, content = pending.pop(0)
        try:
            root = parse_xml(decode_xml(content), is_schema=True)
        except InvalidXml as error:
            raise InvalidConfig(f"{location or 'the WSDL'}: {error}") from None
        if not location and root.tag != f"{WSDL}definitions":
            raise InvalidConfig(f"only WSDL 1.1 is supported, but the root element is {root.tag}")
        for element in root.iter(f"{WSDL}import", *REFERENCE_TAGS):
            attribute = "location" if element.tag == f"{WSDL}import" else "schemaLocation"
            if element.get(attribute, SOAP_ENCODING) == SOAP_ENCODING:
                continue
            target = _join(location, element.get(attribute))
            if target not in names:
                if len(names) >= _DOCUMENTS_MAX:
                    raise InvalidConfig(f"the WSDL imports more than {_DOCUMENTS_MAX} documents")
                names[target] = f"import-{len(names)}.xml"
                where = f"{location or 'the WSDL'}: line {element.sourceline}"
                pending.append((target, _fetch(description, target, where)))
            element.set(attribute, names[target])
        documents[names[location]] = import_etree().tostring(root, encoding="unicode")
    return documents


def _join(location: str, reference: str) -> str:
    """Return a reference relative to the main document. `urljoin` would drop a leading `..`."""
    if "://" in location or "://" in reference or reference.startswith(("?", "/")):
        return urljoin(location, reference)
    return posixpath.normpath(posixpath.join(posixpath.dirname(urlsplit(location).path), reference))


def _fetch(description: Description, reference: str, where: str) -> bytes:
    if description.fetch is None:
        raise InvalidConfig(f"{where}: cannot read the imported document {reference}")
    try:
        return description.fetch(reference)
    except InvalidConfig as error:
        raise InvalidConfig(f"{where}: {error.message}") from None
