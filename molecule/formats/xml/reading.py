"""Read XML as a stream, yielding each record element as soon as it closes.

Every element becomes a map: children by name, attributes as `_NAME` and text as `_`. An element is
therefore a map whether or not it happens to have attributes or children. If children alternate,
`#order` has their sequence, and in mixed content `#text` has the texts between them. With a schema,
`bound_reading` converts the elements instead.

External resources are never loaded and entities are never expanded. Finished elements are removed
from the tree, so only one record is held in memory.
"""

import re
from collections import Counter
from collections.abc import Iterable, Iterator
from itertools import chain
from typing import Any, Final

from molecule.data.rows.columns import Column
from molecule.data.rows.row_batches import Rows
from molecule.formats.records import (
    BadRecord,
    ReadOptions,
    ReadResult,
    Record,
    RecordBlock,
    UnreadableInput,
)
from molecule.formats.xml.flat_xml import FlatRecords
from molecule.formats.xml.layout import XmlLayout
from molecule.formats.xml.names import PIECES, SEQUENCE, TEXT, import_etree
from molecule.formats.xml.outline import Outline

_FEED_BYTES: Final = 32 * 1024
"""A fixed feed size, so that results do not depend on how the input is chunked."""
_TAGLESS_BYTES_MAX: Final = 12 * 1024 * 1024
"""The maximum number of bytes without a start or end tag. lxml accepts text nodes of up to 10 MB,
and an endless tag or comment would exhaust memory.
"""
_DEPTH_MAX: Final = 100
"""Keeps records within the nesting limit of documents, where each list also adds a level."""
_WARNINGS_MAX: Final = 1_000
_NAMES_CACHED_MAX: Final = 10_000
_LEARNED_RECORDS: Final = 1_000
"""After these first records, only one per feed adds to the shape of flat records."""
_PROLOG: Final = re.compile(rb"(?:\xef\xbb\xbf)?(\s*)(<\?xml\s[^>]*>)")
_WIDE_ENCODING: Final = re.compile(
    rb"encoding\s*=\s*.(?:utf-?(?:16|32)|ucs|unicode)", re.IGNORECASE
)
_UTF8_START: Final = re.compile(
    rb"<\?xml\s+version=.1\.0.\s*(?:encoding=.(?i:utf-8)['\"]|standalone|\?>)"
    rb"|(?:\xef\xbb\xbf)?\s*<[A-Za-z!]"
)
_PADDING: Final = b"\0\x1a"
_EXPLANATIONS: Final = {
    "Excessive depth": f"elements are nested more than {_DEPTH_MAX} levels deep",
    "XML_PARSE_HUGE": "a text, attribute or comment is longer than the limit of 10 MB",
    "Invalid bytes": "Invalid bytes for the encoding; set `charset` to the encoding of the file",
    "EntityRef": "an & does not start an entity; write it as &amp;",
}
"""Replacements for parser messages that name an internal option, or no fix."""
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
    pieces = _rechunk(chunks)
    first = next(pieces, b"")
    if not first:
        raise UnreadableInput("invalid XML: the input is empty")
    is_declared = options.charset == "utf-8" and not options.is_text
    if prolog := _PROLOG.match(first):
        # Moving leading whitespace behind the declaration keeps the line numbers.
        first = prolog[2] + prolog[1] + first[prolog.end() :]
        # A declaration that is legible as ASCII cannot be UTF-16, whatever it claims.
        is_declared = is_declared and not _WIDE_ENCODING.search(prolog[2])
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
    is_utf8 = not is_declared or _UTF8_START.match(first)
    has_blocks = options.in_blocks and is_utf8 and FlatRecords.supports(layout)
    flat = FlatRecords(layout) if has_blocks else None
    for piece in chain((first,), pieces):
        yield from reader.feed_in_blocks(piece, flat) if flat else reader.feed(piece, len(piece))
    try:
        parser.close()
    except etree.XMLSyntaxError as error:
        # Closing the parser makes unclosed elements look complete, so do not yield them.
        raise UnreadableInput(f"invalid XML: {reader.first_error() or error}") from None
    yield from reader.records(0)
    reader.check_record_was_found()


def _rechunk(chunks: Iterable[bytes]) -> Iterator[bytes]:
    buffer = bytearray()
    for chunk in chunks:
        buffer += chunk
        while len(buffer) >= _FEED_BYTES:
            yield bytes(buffer[:_FEED_BYTES])
            del buffer[:_FEED_BYTES]
    # Some systems pad files with NUL or Ctrl-Z. In UTF-16, a NUL is part of the last character.
    if b"\0" not in (content := buffer.rstrip(_PADDING)) and content.rstrip().endswith(b">"):
        buffer = content
    if buffer:
        yield bytes(buffer)


class _RecordReader:
    """Consumes parser events and converts each completed record element to a record."""

    def __init__(self, parser: Any, options: ReadOptions, layout: XmlLayout) -> None:
        self._parser = parser
        self._bytes_max = options.record_bytes_max
        self._layout = layout
        self._converter = _ElementConverter(layout, options)
        self._setting = "the schema's record" if layout.binding else "layout.record"
        self._bound = None
        if layout.binding is not None:
            from molecule.formats.xml.bound_reading import BoundRecords

            self._bound = BoundRecords(layout.binding, options)
        self._path: list[str] = []
        """The names of the open elements, except those inside a record."""
        self._record: Any = None
        self._has_doctype = False
        self._number = 0
        self._fed = 0
        self._tagless = 0
        self._record_fed = 0
        self._report = options.report
        self._outline = Outline(layout.record, self._setting)

    def feed(self, content: bytes, fed: int) -> Iterator[ReadResult]:
        """Parse `content`, which counts as `fed` bytes, and yield the records that it completes."""
        try:
            self._parser.feed(content)
        except import_etree().XMLSyntaxError as error:
            # Yield the records before the error first, so the result does not depend on chunking.
            yield from self.records(0)
            raise UnreadableInput(f"invalid XML: {self.first_error() or error}") from None
        yield from self.records(fed)

    def feed_in_blocks(self, piece: bytes, flat: FlatRecords) -> Iterator[ReadResult]:
        """Like `feed`, but bypass the parser for flat records that follow the first record end."""
        start = piece.find(flat.end_tag) + len(flat.end_tag)
        end = piece.rfind(flat.end_tag) + len(flat.end_tag)
        if start == end or end - start > self._bytes_max or self._has_doctype:
            yield from self.feed(piece, len(piece))
            return
        yield from self.feed(piece[: start - 1], len(piece))
        # If this one byte completes a record, the end tag is not in a comment or the like.
        ended = list(self.feed(b">", 0))
        yield from ended
        if ended and self._path and not self._has_doctype:
            _learn(flat, ended[0])
            if results := self._flat_records(flat, piece[start:end], ended[0]):
                yield from results
                line_ends = b"\n" * piece.count(b"\n", start, end)
                yield from self.feed(line_ends + piece[end:], 0)
                return
        for record in self.feed(piece[start:], 0):
            if self._number <= _LEARNED_RECORDS:
                _learn(flat, record)
            yield record

    def _flat_records(
        self, flat: FlatRecords, content: bytes, last: ReadResult
    ) -> list[ReadResult]:
        """Return the records in `content`, or none if they need the parser."""
        if self._bound:
            rows = flat.texts(content) if isinstance(last, Record) else None
        else:
            values = flat.parse(content) or []
            rows = Rows(len(values), whole=Column(values))
        if not rows:
            return []
        block = RecordBlock(self._number, last.line, rows, len(content))
        results: list[ReadResult] = self._bound.block(block) if self._bound else [block]
        self._number += len(rows) if results else 0
        return results

    def records(self, fed: int) -> Iterator[ReadResult]:
        """Yield the records that were completed by the last `fed` bytes."""
        self._fed += fed
        self._tagless += fed
        self._check_warnings()
        record, is_long, element = self._record, self._is_long(), None
        for event, element in self._parser.read_events():
            if record is not None and element is not record:
                if is_long and event == "end":
                    _free_element(element)
            elif event == "start":
                self._on_start(element)
                record, is_long = self._record, False
            else:
                if record is not None:
                    yield self._finish_record(element)
                    record = self._record = None
                elif not self._number:
                    self._outline.end(element)
                self._path.pop()
                _free_element(element)
        if element is not None:
            self._tagless = 0
        if self._tagless > _TAGLESS_BYTES_MAX:
            raise UnreadableInput(f"more than {_TAGLESS_BYTES_MAX} bytes without an XML tag")

    def first_error(self) -> str:
        """Return the parser's first error. Later errors are usually caused by it."""
        errors = self._parser.feed_error_log.filter_from_errors()
        if not len(errors):
            return ""
        message = errors[0].message.strip()
        reason = next((text for part, text in _EXPLANATIONS.items() if part in message), message)
        return f"line {errors[0].line}: {reason}"

    def check_record_was_found(self) -> None:
        """Raise `UnreadableInput` if there was no record, and the file is of another kind."""
        if self._number:
            return
        outline, binding = self._outline, self._layout.binding
        if binding and binding.is_global and not binding.ancestors:
            raise UnreadableInput(outline.describe())
        outline.require_same_kind()
        if outline.has_other_elements:
            self._report.warn(outline.describe(), is_unmatched=True)

    def _is_long(self) -> bool:
        return self._fed - self._record_fed > self._bytes_max + _FEED_BYTES

    def _on_start(self, element: Any) -> None:
        path = self._layout.record
        self._path.append(self._layout.names.field_name(element.tag))
        if len(self._path) == 1:
            subset = element.getroottree().docinfo.internalDTD
            self._has_doctype = subset is not None
            if subset is not None and next(iter(subset.iterentities()), None) is not None:
                raise UnreadableInput("the file declares XML entities, which are not supported")
            if len(path) > 1 and self._path[0] != path[0]:
                raise UnreadableInput(
                    f"the root element is {self._path[0]}, but {self._setting} expects {path[0]}"
                )
        candidate = self._path[-1:] if len(path) == 1 else self._path
        if self._record is None and (tuple(candidate) == path or not path):
            self._record = element
            self._record_fed = self._fed
        elif self._record is None and not self._number:
            self._outline.start(self._path, element)

    def _finish_record(self, element: Any) -> ReadResult:
        number, line = self._number, element.sourceline
        self._number += 1
        converter = self._converter
        converter.bytes_left = self._bytes_max
        try:
            if self._is_long():
                raise _InvalidElement(line, converter.too_long)
            if self._bound:
                return self._bound.record(number, element)
            value = converter.convert(element, 1)
        except ValueError as error:
            content = import_etree().tostring(element, encoding="utf-8", with_tail=False)
            return BadRecord(number, getattr(error, "line", line), str(error), content)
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
    """Converts record elements to maps while enforcing the record size limit."""

    def __init__(self, layout: XmlLayout, options: ReadOptions) -> None:
        self._names = layout.names
        self._lists = layout.lists
        self._known: dict[str, tuple[str, bool]] = {}
        """The field name of each tag seen so far, and whether it is in `layout.lists`."""
        self.bytes_left = options.record_bytes_max
        self.too_long = f"the record is longer than {options.size_limit()}"

    def convert(self, element: Any, depth: int) -> dict[str, Any]:
        """Convert an element to a map. Raises `_InvalidElement`."""
        if depth > _DEPTH_MAX:
            raise _InvalidElement(element.sourceline, _EXPLANATIONS["Excessive depth"])
        fields: dict[str, Any] = {}
        size = 0
        for tag, text in element.items():
            name = f"_{self._names.field_name(tag)}"
            if name in fields:
                raise _InvalidElement(element.sourceline, _name_clash(name, element, tag))
            size += len(name) + len(text)
            fields[name] = text
        if len(element):
            size += self._add_children(fields, element, depth)
        elif text := element.text:
            size += len(text)
            fields[TEXT] = text
        self.bytes_left -= size
        if self.bytes_left < 0:
            raise _InvalidElement(element.sourceline, self.too_long)
        return fields

    def _add_children(self, fields: dict[str, Any], element: Any, depth: int) -> int:
        """Add an element's children to its map, and return the size that is not counted yet."""
        known, size, between = self._known, 0, element.text or ""
        tags: dict[str, str] = {}
        previous, do_alternate = "", False
        for child in element[:]:  # A slice is faster than lxml's iterator.
            tag = child.tag
            name, is_list = known.get(tag) or self._field_of(tag)
            if len(child) or child.keys() or depth == _DEPTH_MAX:
                value = self.convert(child, depth + 1)
            elif text := child.text:
                value = {TEXT: text}
                size += len(text)
            else:
                value = {}
            size += len(name)
            if name not in tags:
                tags[name], fields[name] = tag, [value] if is_list else value
            elif tags[name] != tag:
                raise _InvalidElement(child.sourceline, _name_clash(name, element, tag, tags[name]))
            else:
                do_alternate |= name != previous
                if isinstance(fields[name], list):
                    fields[name].append(value)
                else:
                    fields[name] = [fields[name], value]
            previous = name
            if tail := child.tail:
                between += tail
        if do_alternate:
            fields[SEQUENCE] = [self._field_of(child.tag)[0] for child in element]
        if between.strip():
            fields[TEXT] = text = "".join(element.itertext())
            size += len(text) + self._add_pieces(fields, element)
        return size

    def _add_pieces(self, fields: dict[str, Any], element: Any) -> int:
        """Add the texts around an element's children, and return their size.

        Inside mixed content, white space separates words, so the descendants keep theirs too.
        """
        pieces = [element.text] if element.text else []
        order, size, counts = [PIECES] * len(pieces), 0, Counter[str]()
        for child in element:
            name = self._field_of(child.tag)[0]
            value = fields[name][counts[name]] if isinstance(fields[name], list) else fields[name]
            counts[name] += 1
            if len(child) and PIECES not in value:
                size += self._add_pieces(value, child)
            order.append(name)
            if child.tail:
                pieces.append(child.tail)
                order.append(PIECES)
        if pieces:
            fields[PIECES], fields[SEQUENCE] = pieces, order
        return size + sum(map(len, pieces))

    def _field_of(self, tag: str) -> tuple[str, bool]:
        own = self._names.field_name(tag)
        name = f":{own}" if own.startswith("_") else own
        field = name, own in self._lists or name in self._lists
        if len(self._known) < _NAMES_CACHED_MAX:
            self._known[tag] = field
        return field


def _learn(flat: FlatRecords, record: ReadResult) -> None:
    if isinstance(record, Record):
        flat.learn(record.value)


def _name_clash(name: str, parent: Any, *tags: str) -> str:
    etree = import_etree()
    spaces = [etree.QName(tag).namespace for tag in tags]
    own = etree.QName(parent).namespace
    other = next((one for one in spaces if one and one != own), own) or "URI"
    prefix = next((key for key, uri in parent.nsmap.items() if key and uri == other), "other")
    return (
        f"the name {name} is used in two namespaces; give one a prefix, as in "
        f'`namespaces: {{{prefix}: "{other}"}}` in the layout'
    )


def _free_element(element: Any) -> None:
    """Free the element's content and earlier siblings. The parser still needs the element."""
    element.clear()
    parent = element.getparent()
    while element.getprevious() is not None:
        del parent[0]
