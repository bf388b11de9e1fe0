"""Read the errors that an API reports in XML with a success status."""

import re
import xml.etree.ElementTree as ET
from typing import Any, Final

from molecule.connector_base.http.responses.error_responses import BODY_ERROR, summarize
from molecule.connector_base.http.responses.protocol_errors import Refusal
from molecule.model.effect import PARTLY_REFUSED

_START: Final = re.compile(rb"(?:\xef\xbb\xbf)?\s*<")
_FAULT: Final = re.compile(rb"<(?:[\w.-]+:)?[Ff]ault[\s>]")
_SEARCHED_BYTES: Final = 64 * 1024
_PARSED_BYTES_MAX: Final = 1024 * 1024
_DEPTH_MAX: Final = 6
_SERVER_CODES: Final = ("Server", "Receiver")
_BOOLEANS: Final = {"true": True, "false": False}


def is_xml(content: bytes) -> bool:
    """Return whether a body starts like XML."""
    return _START.match(content) is not None


def find_fault(content: bytes, *, is_write: bool) -> Refusal | None:
    """Return the SOAP or XML-RPC fault that a body is."""
    if not _FAULT.search(content, 0, _SEARCHED_BYTES) or (root := _parse(content)) is None:
        return None
    if _name(root) == "methodResponse" and (fault := root.find("fault")) is not None:
        return Refusal(BODY_ERROR, f"XML-RPC fault: {_words(*fault.iterfind('.//member/value'))}")
    if _name(root) != "Envelope" or (fault := root.find("{*}Body/{*}Fault")) is None:
        return None
    code = fault.findtext("{*}faultcode") or fault.findtext("{*}Code/{*}Value") or ""
    # The server may have failed after the operation took effect.
    is_crash = is_write and code.strip().rpartition(":")[2].startswith(_SERVER_CODES)
    return Refusal(PARTLY_REFUSED if is_crash else BODY_ERROR, f"SOAP fault: {_words(*fault)}")


def as_fields(content: Any) -> Any:
    """Return the fields of an XML body as JSON would have them, or None for any other content."""
    if type(content) is not bytes or not is_xml(content) or (root := _parse(content)) is None:
        return None
    value = _value(root, 0)
    return {_name(root): value} if _name(root).lower() in ("error", "errors") else value


def _parse(content: bytes) -> ET.Element | None:
    if len(content) > _PARSED_BYTES_MAX or b"<!DOCTYPE" in content:
        return None
    try:
        return ET.fromstring(content.lstrip())  # noqa: S314 - it declares no entities
    except ET.ParseError, ValueError, LookupError:
        return None


def _value(element: ET.Element, depth: int) -> Any:
    if not len(element) or depth == _DEPTH_MAX:
        text = (element.text or "").strip()
        if text or depth:
            return _BOOLEANS.get(text.lower(), text)
    attributes = {name: _BOOLEANS.get(text.lower(), text) for name, text in element.items()}
    return attributes | {_name(child): _value(child, depth + 1) for child in element}


def _name(element: ET.Element) -> str:
    return element.tag.rpartition("}")[2]


def _words(*elements: ET.Element) -> str:
    return summarize(" ".join(text for one in elements for text in one.itertext()))
