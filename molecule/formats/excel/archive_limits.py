"""Check an Excel archive against size limits before it is parsed.

An .xlsx file is a zip archive of XML parts. openpyxl trusts the sizes that the archive declares and
keeps a tree of what it parses. So each part is first decompressed here in chunks, counting the
elements that openpyxl would keep in memory.

Invariant: a file that passes the check can be read within these memory limits.
"""

import re
import struct
import zipfile
import zlib
from collections.abc import Callable, Iterable, Iterator
from io import BytesIO
from typing import Final
from xml.parsers import expat

from molecule.component import time_limit
from molecule.formats.records import UnreadableInput

_UNPACKED_BYTES_MAX: Final = 1024 * 1024 * 1024
_PARTS_MAX: Final = 10_000
_ELEMENTS_MAX: Final = 3_000_000
"""The maximum number of XML elements held in memory at once. A row that has been read is one."""
_STRINGS_MAX: Final = 12_000_000
"""The maximum number of distinct texts, which a workbook lists apart from its cells."""
_TAGLESS_BYTES_MAX: Final = 16 * 1024 * 1024
_CHUNK_BYTES: Final = 256 * 1024
_OLE_SIGNATURE: Final = b"\xd0\xcf\x11\xe0"
_PROBE_BYTES: Final = 4096
_OTHER_FILES: Final = (
    (rb"\Z", "it is empty"),
    (rb"PK", "its zip archive is truncated or corrupt"),
    (rb"(?s)<.*<(?:ss:)?Workbook\b", "it is an Excel 2003 XML spreadsheet; save it as .xlsx"),
    (
        rb"(?is)(?=<|MIME-Version).*<(?:html|table)\b",
        "it is HTML; open it in Excel and save it as .xlsx",
    ),
    (rb"<", "it is XML; save it as .xlsx, or set `format: xml`"),
    (rb"%PDF", "it is a PDF document"),
    (rb"[^\1-\10\16-\31]*\Z", "it is plain text; if it is CSV, set `format: csv`"),
    (rb"", "it is not an .xlsx workbook; if it is compressed, set `compression`"),
)
"""Patterns for the start of a file that is not a workbook, with the explanation for each."""
_PARSED_SUFFIXES: Final = (".xml", ".rels")
_IGNORED_PREFIXES: Final = (
    "customXml/", "xl/charts/", "xl/comments", "xl/drawings/", "xl/embeddings/", "xl/media/",
    "xl/pivotCache/", "xl/pivotTables/", "xl/queryTables/", "xl/tables/",
)  # fmt: skip
"""Parts that contain no cells, which openpyxl does not open."""
_MAIN: Final = "http://schemas.openxmlformats.org/spreadsheetml/2006/main "
_STRING: Final = f"{_MAIN}si"
_STRINGS_PART: Final = "xl/sharedStrings.xml"
_CLEARED: Final = frozenset({f"{_MAIN}row", _STRING})
"""Elements whose children openpyxl discards after parsing them."""
_MERGED: Final = f"{_MAIN}mergeCell"
_RANGE_LENGTH_MAX: Final = len("XFD1048576:XFD1048576")
_STRICT: Final = "http://purl.oclc.org/ooxml/"
_IS_ENCRYPTED: Final = 1
_SUPPORTED_METHODS: Final = (zipfile.ZIP_STORED, zipfile.ZIP_DEFLATED)
_LOCAL_HEADER: Final = struct.Struct("<26x2H")
"""The local file header, reduced to the lengths of the name and the extra field."""
_CORRUPTION_ERRORS: Final = (
    zipfile.BadZipFile, zlib.error, struct.error, ValueError, RuntimeError, expat.ExpatError,
)  # fmt: skip


def check_archive(
    content: bytes, on_progress: Callable[[], None] = lambda: None
) -> dict[str, list[str]]:
    """Raise `UnreadableInput` if the file is corrupt or exceeds a limit.

    Return the merged ranges of each part, which a sheet lists only after its last row.
    """
    merged: dict[str, list[str]] = {}
    _check_signature(content)
    bytes_left = _UNPACKED_BYTES_MAX
    try:
        with zipfile.ZipFile(BytesIO(content)) as archive:
            parts = archive.infolist()
        if len(parts) > _PARTS_MAX:
            raise UnreadableInput(
                f"invalid Excel file: the archive has more than {_PARTS_MAX} parts"
            )
        _check_parts({part.filename for part in parts})
        for part in parts:
            name = part.filename
            is_read = name.endswith(_PARSED_SUFFIXES) and not name.startswith(_IGNORED_PREFIXES)
            elements = _ElementCounter(name, merged.setdefault(name, [])) if is_read else None
            for piece in time_limit.checked(_decompress_part(content, part)):
                on_progress()
                bytes_left -= len(piece)
                if bytes_left < 0:
                    raise UnreadableInput(
                        "the Excel file decompresses to more than the limit of "
                        f"{_UNPACKED_BYTES_MAX} bytes"
                    )
                if elements is not None:
                    elements.feed(piece)
    except _CORRUPTION_ERRORS as error:
        raise UnreadableInput(f"invalid Excel file: {error}") from None
    return merged


def _check_signature(content: bytes) -> None:
    """Name the actual type of a file that is not a zip archive. Many exports only end in .xls."""
    if content.startswith(_OLE_SIGNATURE):
        raise UnreadableInput(
            "legacy .xls and password-protected files are not supported; save the file as "
            ".xlsx without a password"
        )
    if zipfile.is_zipfile(BytesIO(content)):
        return
    text = content[:_PROBE_BYTES].lstrip(b"\xef\xbb\xbf\xff\xfe").replace(b"\0", b"").strip()
    reason = next(reason for pattern, reason in _OTHER_FILES if re.match(pattern, text))
    raise UnreadableInput(f"invalid Excel file: {reason}")


def _check_parts(names: set[str]) -> None:
    if "xl/workbook.bin" in names or {"mimetype", "content.xml"} <= names:
        raise UnreadableInput(
            "binary .xlsb and OpenDocument files are not supported; save the file as .xlsx"
        )
    if not any(name.endswith(_PARSED_SUFFIXES) for name in names):
        raise UnreadableInput(
            "invalid Excel file: it is a zip archive of other files; set `compression: zip`"
        )


class _ElementCounter:
    """Counts the XML elements of one part that openpyxl would keep in memory."""

    def __init__(self, name: str, merged: list[str]) -> None:
        self._name = name
        self._merged = merged
        self._drops_strings = name == _STRINGS_PART
        self._retained = self._strings = 0
        self._open: list[int] = []
        """The element count at the start of each row or shared string that is still open."""
        self._tagless_bytes = 0
        self._parser = expat.ParserCreate(namespace_separator=" ")
        self._parser.StartElementHandler = self._on_start
        self._parser.EndElementHandler = self._on_end
        self._parser.StartDoctypeDeclHandler = self._reject_doctype

    def feed(self, piece: bytes) -> None:
        """Parse the next chunk of the part. Raises `UnreadableInput` or `ExpatError`."""
        self._tagless_bytes += len(piece)
        self._parser.Parse(piece)
        if self._tagless_bytes > _TAGLESS_BYTES_MAX:
            raise UnreadableInput(
                f"{self._name}: more than {_TAGLESS_BYTES_MAX} bytes without an XML tag"
            )

    def _on_start(self, tag: str, attributes: dict[str, str]) -> None:
        self._tagless_bytes = 0
        self._retained += 1
        if tag in _CLEARED:
            self._open.append(self._retained)
        elif tag == _MERGED:
            self._merged.append(attributes.get("ref", "")[:_RANGE_LENGTH_MAX])
        elif tag.startswith(_STRICT):
            raise UnreadableInput(
                "Strict Open XML files are not supported; save the file as a regular .xlsx workbook"
            )
        if self._retained > _ELEMENTS_MAX:
            raise UnreadableInput(
                f"{self._name}: more XML elements than the limit of {_ELEMENTS_MAX}"
            )

    def _on_end(self, tag: str) -> None:
        if tag in _CLEARED:
            self._retained = self._open.pop()
            if tag == _STRING and self._drops_strings:
                self._drop_string()

    def _drop_string(self) -> None:
        self._retained -= 1
        self._strings += 1
        if self._strings > _STRINGS_MAX:
            raise UnreadableInput(
                f"the workbook has more distinct texts than the limit of {_STRINGS_MAX}; save the "
                "sheet as CSV"
            )

    def _reject_doctype(self, *_: object) -> None:
        raise UnreadableInput(
            f"{self._name} has a DOCTYPE; DTDs and entity declarations are not supported"
        )


def _decompress_part(content: bytes, part: zipfile.ZipInfo) -> Iterator[bytes]:
    """Yield a part's decompressed bytes, without trusting its declared uncompressed size."""
    start = part.header_offset + _LOCAL_HEADER.size
    start += sum(_LOCAL_HEADER.unpack_from(content, part.header_offset))
    end = start + part.compress_size
    packed = (content[at : min(at + _CHUNK_BYTES, end)] for at in range(start, end, _CHUNK_BYTES))
    if part.flag_bits & _IS_ENCRYPTED or part.compress_type not in _SUPPORTED_METHODS:
        raise ValueError(f"{part.filename} is encrypted or uses an unsupported compression method")
    size = 0
    for piece in packed if part.compress_type == zipfile.ZIP_STORED else _inflate(packed):
        size += len(piece)
        yield piece
    if size != part.file_size:
        raise ValueError(
            f"the size of {part.filename} does not match the size that the archive declares"
        )


def _inflate(packed: Iterable[bytes]) -> Iterator[bytes]:
    inflate = zlib.decompressobj(-zlib.MAX_WBITS)
    for chunk in packed:
        rest = chunk
        while rest and not inflate.eof:
            yield inflate.decompress(rest, _CHUNK_BYTES)
            rest = inflate.unconsumed_tail
