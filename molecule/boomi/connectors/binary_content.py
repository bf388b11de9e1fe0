"""Decide whether content stays bytes, as all content does in Boomi, or is decoded to text."""

import re
from collections.abc import Iterator
from typing import Final
from xml.etree.ElementTree import Element

from molecule.boomi.connectors import usage
from molecule.boomi.data_operations import READS_BYTES, named_operations
from molecule.boomi.export_reader import Component
from molecule.boomi.translation import Translation
from molecule.boomi.values import Values

_BINARY_TYPE: Final = re.compile(
    r"(image|audio|video)/[\w.-]+"
    r"|application/(binary|octet-stream|pdf|g?zip|vnd\.(ms-|openxml)[\w.-]+)"
)


def wants_bytes(values: Values, options: Element) -> bool:
    """Return whether a shape's output is only copied or converted, and never read as text."""
    needs = set(_Readers(values.translation).after(*usage.locate(values, options)))
    if len(needs) > 1:
        values.review(
            "the content is decoded because a shape reads it as text, which damages binary files",
            "for binary files, read it as `bytes` and remove the steps that need text",
        )
    return all(needs)


class _Readers:
    """Follows content through shapes and subprocesses, and yields whether each takes bytes."""

    def __init__(self, translation: Translation) -> None:
        self._components = translation.components
        self._seen: set[Element] = set()

    def after(self, process: Component, options: Element) -> Iterator[bool]:
        for shape in usage.content_readers(process, options):
            if shape not in self._seen:
                self._seen.add(shape)
                yield from self._shape(process, shape)

    def _shape(self, process: Component, shape: Element) -> Iterator[bool]:
        options = shape.find("configuration/*")
        if options is None or usage.has_content_parameter(shape):
            yield False
            if shape.get("shapetype") in usage.PASS_CONTENT:
                yield from self.after(process, shape)
        elif options.tag == "dataprocess":
            yield any(name in READS_BYTES for _, name in named_operations(options)[:1])
        elif options.tag == "connectoraction":
            yield from self._connector(process, options)
        elif options.tag == "processcall":
            callee = self._components.get(options.get("processId", ""))
            start = callee.body.find(".//passthroughaction") if callee else None
            yield from self.after(callee, start) if callee and start is not None else [False]
        elif options.tag == "returndocuments" and (calls := self._calls_of(process)):
            for caller, call in calls:
                yield from self.after(caller, call)
        else:
            yield False

    def _connector(self, process: Component, action: Element) -> Iterator[bool]:
        operation = self._components.get(action.get("operationId", ""))
        elements = operation.body.iter() if operation else ()
        # `items` does not mark a setting as read.
        settings = {pair for element in elements for pair in element.items()}
        kind = action.get("connectorType") or (operation.subtype if operation else "")
        if re.search("disk|ftp", kind):
            takes_bytes = action.get("actionType") in {"Send", "CREATE", "UPSERT"}
        elif kind == "http" or "-rest-" in kind:
            takes_bytes = _has_binary_body(operation)
        else:
            takes_bytes = ("disposition", "attachment") in settings
        yield takes_bytes
        has_response = settings & {("returnResponses", "true"), ("returnErrors", "true")}
        if takes_bytes and not has_response and "-rest-" not in kind:
            yield from self.after(process, action)

    def _calls_of(self, process: Component) -> list[tuple[Component, Element]]:
        """Return the Process Calls of a process, unless a Process Route may also call it."""
        calls = []
        for other in self._components.values():
            if other.type == "process":
                own = other.body.iter("processcall")
                calls += [(other, call) for call in own if call.get("processId") == process.id]
            elif other.type.startswith("process") and usage.refers_to(other, process):
                return []
        return calls


def _has_binary_body(operation: Component | None) -> bool:
    """Return whether an HTTP or REST operation declares a content type that is not text."""
    declared = ""
    for element in operation.body.iter() if operation else ():
        settings = dict(element.items())
        declared = settings.get("dataContentType", declared)
        if settings.get("headerName", settings.get("key", "")).lower() == "content-type":
            declared = settings.get("headerValue", settings.get("value", ""))
    return _BINARY_TYPE.fullmatch(declared.lower()) is not None
