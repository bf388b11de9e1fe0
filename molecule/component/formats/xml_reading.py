"""Read XML as a stream, yielding each record element as soon as it closes.

Every element becomes a map: children by name, attributes as `_NAME` and text as `_`. An element is
therefore a map whether or not it happens to have attributes or children.

External resources are never loaded and entities are never expanded. Finished elements are removed
from the tree, so only one record is held in memory.
"""

from collections.abc import Iterable, Iterator
from typing import Any, Final

from molecule.component.formats.records import (
    EXCERPT_BYTES,
    BadRecord,
    ReadOptions,
    ReadResult,
    Record,
    UnreadableInput,
)
from molecule.component.formats.xml_layout import XmlLayout
from molecule.component.formats.xml_names import TEXT, import_etree

_FEED_BYTES: Final = 32 * 1024
"""A fixed feed size, so that results do not depend on how the input is chunked."""
_TAGLESS_BYTES_MAX: Final = 12 * 1024 * 1024
"""The maximum number of bytes without a start or end tag. lxml accepts text nodes of up to 10 MB,
and an endless tag or comment would exhaust memory.
"""
_DEPTH_MAX: Final = 100
"""Keeps records within the nesting limit of documents, where each list also adds a level."""
_WARNINGS_MAX: Final = 1_000
_FATAL_WARNINGS: Final = {
    "WAR_UNDECLARED_ENTITY": "an entity is not declared",
    "NS_ERR_UNDEFINED_NAMESPACE": "a namespace prefix is not declared",
}
"""Problems that lxml only logs, although they cause content to be lost or misread."""


class _InvalidElement(ValueError):
    """An element cannot be converted to a document. `line` is its line in the input."""

    def __init__(self, line: int, reason: str) -> None:
        super().__init__(reason)
        self.line = line


def xml_records(
    chunks: Iterable[bytes], options: ReadOptions, layout: XmlLayout
) -> Iterator[ReadResult]:
    """Yield the record elements in order. Raises `UnreadableInput` for invalid XML.

    A single thread must consume the whole iterator, because lxml interns names in a dictionary
    owned by the thread that started parsing. The input is read as UTF-8, except that its own
    encoding declaration applies if the process sets no charset.
    """
    etree = import_etree()
    is_declared = options.charset == "utf-8" and not options.is_text
    parser = etree.XMLPullParser(
        events=("start", "end"),
        encoding=None if is_declared else "utf-8",
        resolve_entities=False,
        no_network=True,
        load_dtd=False,
        huge_tree=False,
        remove_comments=True,
        remove_pis=True,
    )
    reader = _RecordReader(parser, options, layout)
    for piece in _rechunk(chunks):
        try:
            parser.feed(piece)
        except etree.XMLSyntaxError as error:
            # Yield the records before the error first, so the result does not depend on chunking.
            yield from reader.records(0)
            raise UnreadableInput(f"invalid XML: {reader.first_error() or error}") from None
        yield from reader.records(len(piece))
    try:
        parser.close()
    except etree.XMLSyntaxError as error:
        # Closing the parser makes unclosed elements look complete, so do not yield them.
        raise UnreadableInput(f"invalid XML: {reader.first_error() or error}") from None
    yield from reader.records(0)


def _rechunk(chunks: Iterable[bytes]) -> Iterator[bytes]:
    buffer = bytearray()
    for chunk in chunks:
        buffer += chunk
        while len(buffer) >= _FEED_BYTES:
            yield bytes(buffer[:_FEED_BYTES])
            del buffer[:_FEED_BYTES]
    if buffer:
        yield bytes(buffer)


class _RecordReader:
    """Consumes parser events and converts each completed record element to a record."""

    def __init__(self, parser: Any, options: ReadOptions, layout: XmlLayout) -> None:
        self._parser = parser
        self._bytes_max = options.record_bytes_max
        self._layout = layout
        self._path: list[str] = []
        self._record: Any = None
        self._number = 0
        self._fed = 0
        self._tagless = 0
        self._record_fed = 0

    def records(self, fed: int) -> Iterator[ReadResult]:
        """Yield the records that were completed by the last `fed` bytes."""
        self._fed += fed
        self._tagless += fed
        self._check_warnings()
        for event, element in self._parser.read_events():
            self._tagless = 0
            if event == "start":
                self._on_start(element)
                continue
            if element is self._record:
                yield self._finish_record(element)
                self._record = None
            self._path.pop()
            if self._record is None or self._is_long():
                _free_element(element)
        if self._tagless > _TAGLESS_BYTES_MAX:
            raise UnreadableInput(f"more than {_TAGLESS_BYTES_MAX} bytes without an XML tag")

    def first_error(self) -> str:
        """Return the parser's first error. Later errors are usually caused by it."""
        errors = self._parser.feed_error_log.filter_from_errors()
        return f"line {errors[0].line}: {errors[0].message.strip()}" if len(errors) else ""

    def _is_long(self) -> bool:
        return self._fed - self._record_fed > self._bytes_max + _FEED_BYTES

    def _on_start(self, element: Any) -> None:
        path = self._layout.record
        self._path.append(self._layout.names.field_name(element.tag))
        if len(self._path) == 1:
            subset = element.getroottree().docinfo.internalDTD
            if subset is not None and next(iter(subset.iterentities()), None) is not None:
                raise UnreadableInput("the file declares XML entities, which are not supported")
            if len(path) > 1 and self._path[0] != path[0]:
                raise UnreadableInput(
                    f"the root element is {self._path[0]}, but layout.record expects {path[0]}"
                )
        candidate = self._path[-1:] if len(path) == 1 else self._path
        if self._record is None and tuple(candidate) == path:
            self._record = element
            self._record_fed = self._fed

    def _finish_record(self, element: Any) -> ReadResult:
        number, line = self._number, element.sourceline
        self._number += 1
        converter = _ElementConverter(self._layout, self._bytes_max)
        try:
            if self._is_long():
                raise _InvalidElement(line, converter.too_long)
            value = converter.convert(element, 1)
        except _InvalidElement as error:
            content = import_etree().tostring(element, encoding="utf-8", with_tail=False)
            return BadRecord(number, error.line, str(error), content[:EXCERPT_BYTES])
        return Record(number, line, value, self._bytes_max - converter.bytes_left)

    def _check_warnings(self) -> None:
        remarks = self._parser.feed_error_log
        if len(remarks) > _WARNINGS_MAX:
            raise UnreadableInput(
                f"invalid XML: more than {_WARNINGS_MAX} parser warnings; the first is {remarks[0]}"
            )
        for remark in remarks:
            if remark.type_name in _FATAL_WARNINGS:
                reason = _FATAL_WARNINGS[remark.type_name]
                raise UnreadableInput(
                    f"invalid XML: {reason}: line {remark.line}: {remark.message}"
                )


class _ElementConverter:
    """Converts one record element to a map while enforcing the record size limit."""

    def __init__(self, layout: XmlLayout, bytes_max: int) -> None:
        self._names = layout.names
        self._lists = layout.lists
        self.bytes_left = bytes_max
        self.too_long = f"the record is longer than the limit of {bytes_max} bytes"

    def convert(self, element: Any, depth: int) -> dict[str, Any]:
        """Convert an element to a map. Raises `_InvalidElement`."""
        line = element.sourceline
        if depth > _DEPTH_MAX:
            raise _InvalidElement(line, f"elements are nested more than {_DEPTH_MAX} levels deep")
        fields: dict[str, Any] = {}
        for tag, text in element.attrib.items():
            name = f"_{self._names.field_name(tag)}"
            if name in fields:
                raise _InvalidElement(line, _ambiguous_name_message(name))
            self._count(line, name, text)
            fields[name] = text
        text = element.text or ""
        tags: dict[str, str] = {}
        for child in element:
            name = self._names.field_name(child.tag)
            if name.startswith("_"):
                raise _InvalidElement(
                    child.sourceline,
                    f"{name}: element names cannot start with _, which is reserved for attributes",
                )
            if tags.setdefault(name, child.tag) != child.tag:
                raise _InvalidElement(child.sourceline, _ambiguous_name_message(name))
            self._count(line, name)
            self._add(fields, name, self.convert(child, depth + 1))
            text += child.tail or ""
        if tags and text.strip():
            reason = (
                "mixed content (text between child elements) is not supported: "
                f"{text.strip()[:40]!r}"
            )
            raise _InvalidElement(line, f"{self._names.field_name(element.tag)}: {reason}")
        if text and not tags:
            self._count(line, text)
            fields[TEXT] = text
        return fields

    def _add(self, fields: dict[str, Any], name: str, value: dict[str, Any]) -> None:
        if name not in fields:
            fields[name] = [value] if name in self._lists else value
        elif isinstance(fields[name], list):
            fields[name].append(value)
        else:
            fields[name] = [fields[name], value]

    def _count(self, line: int, *texts: str) -> None:
        self.bytes_left -= sum(map(len, texts))
        if self.bytes_left < 0:
            raise _InvalidElement(line, self.too_long)


def _ambiguous_name_message(name: str) -> str:
    return f"the name {name} is used in two namespaces; assign them prefixes in layout.namespaces"


def _free_element(element: Any) -> None:
    """Free the element's content and earlier siblings. The parser still needs the element."""
    element.clear()
    parent = element.getparent()
    while element.getprevious() is not None:
        del parent[0]
