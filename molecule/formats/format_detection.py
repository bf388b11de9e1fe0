"""Infer a file's compression and format from its name and first bytes."""

import json
import re
from collections import Counter
from collections.abc import Mapping, Sequence
from pathlib import PurePosixPath
from typing import Final

_COMPRESSION_SIGNATURES: Final[Mapping[str, re.Pattern[bytes]]] = {
    "gzip": re.compile(rb"\x1f\x8b"),
    "bzip2": re.compile(rb"BZh[1-9](?:1AY&SY|\x17rE8P\x90)"),
    "zip": re.compile(rb"PK\x03\x04"),
}
_COMPRESSION_SUFFIXES: Final = frozenset({".gz", ".gzip", ".bz2", ".zip"})
_FORMAT_BY_SUFFIX: Final[Mapping[str, str]] = {
    ".csv": "csv",
    ".tsv": "csv",
    ".tab": "csv",
    ".psv": "csv",
    ".json": "json",
    ".jsonl": "json_lines",
    ".ndjson": "json_lines",
    ".xml": "xml",
    ".xlsx": "excel",
    ".xlsm": "excel",
    ".xls": "excel",
    ".parquet": "parquet",
    ".avro": "avro",
    ".pb": "protobuf",
    ".binpb": "protobuf",
    ".x12": "x12",
    ".edifact": "edifact",
    ".hl7": "hl7",
    ".mt940": "mt940",
}
_FORMAT_BY_CONTENT: Final[Mapping[str, re.Pattern[bytes]]] = {
    "parquet": re.compile(rb"PAR1"),
    "avro": re.compile(rb"Obj\x01"),
    "excel": re.compile(rb"PK\x03\x04|\xd0\xcf\x11\xe0"),
    "x12": re.compile(rb"\s*ISA[^\w\s][\w ]{2}[^\w\s]"),
    "edifact": re.compile(rb"\s*UN(?:A[^\w\s]{2}|B\+|B[^\w\s]UNO)"),
    "hl7": re.compile(rb"\s*(?:MSH|[BF]HS)[^\w\s]{4}"),
    "xml": re.compile(rb"\s*<"),
    "json_lines": re.compile(rb"\s*[{\[][^\r\n]*[}\]][ \t]*[\r\n]\s*[{\[]"),
    "json": re.compile(rb"\s*[{\[]"),
}
_TYPICAL_LINE: Final[Mapping[str, re.Pattern[bytes]]] = {
    "xml": re.compile(rb"<|[\w:.-]+=[\"']"),
    "json_lines": re.compile(rb"[{\[].*[}\]]$"),
    "json": re.compile(rb"[{}\[\]]|\"[^\"]*\"\s*:|.*[,{\[]$"),
}
"""The formats whose first character could also start a title, with the shape of their lines."""
_CERTAIN_START: Final = re.compile(
    rb"\s*(?:<[?!]|<(?s:.*)(?:</|/>)|[{\[][-+.\deE\s,\[]*(?:\"|\{|true|false|null|[\r\n]))"
)
_MT940: Final = re.compile(
    rb"\A(?:[^\r\n\"<]*+[\r\n]++){0,10}?(?:\x01|[^\r\n\"<]*\{4:)?:20:[^\r\n]*[\r\n]+:2[15]:"
)
"""Banks put a few lines of their own, or a SWIFT header, before the first field."""
_MARKUP: Final = re.compile(rb"\s*<(?:\?xml\s|!doctype\s|html[\s>])", re.IGNORECASE)
_ELEMENT: Final = re.compile(rb"\s*<([\w:.-]+)[\s>].*</\1>\s*", re.DOTALL)
_MT940_BYTES: Final = 2_048
_SAMPLE_LINES: Final = 100
_TITLE_LINES_MAX: Final = 3
_WORKBOOK_MEMBER: Final = re.compile(rb"\[Content_Types\]\.xml|xl/(?:workbook|worksheets|_rels)")


def detect_compression(name: str, beginning: bytes) -> str:
    """Return the compression of a file. An Excel workbook does not count as a zip archive."""
    for compression, signature in _COMPRESSION_SIGNATURES.items():
        if signature.match(beginning):
            suffix = PurePosixPath(name.lower()).suffix
            is_workbook = compression == "zip" and (
                _FORMAT_BY_SUFFIX.get(suffix) == "excel"
                or (suffix != ".zip" and _WORKBOOK_MEMBER.search(beginning))
            )
            return "none" if is_workbook else compression
    return "none"


def detect_format(name: str, beginning: bytes) -> str:
    """Return the format that the name suggests, or else the decompressed `beginning`."""
    path = PurePosixPath(name.lower())
    if path.suffix in _COMPRESSION_SUFFIXES:
        path = path.with_suffix("")
    by_name = _FORMAT_BY_SUFFIX.get(path.suffix)
    # Without byte order marks and zero bytes, ASCII text looks the same in UTF-8 and UTF-16.
    text = beginning.lstrip(b"\xef\xbb\xbf\xff\xfe").replace(b"\0", b"")
    by_content = _format_of_sample(text)
    if (by_name, by_content) == ("json", "json_lines"):
        return by_content
    if by_name == "json_lines" and text.partition(b"\n")[0].strip() in {b"[", b"{"}:
        return "json"
    return by_name or by_content


def document_kind(beginning: bytes, *, is_whole: bool) -> str:
    """Return the name of a text's format if that is certainly no table, or else ""."""
    if _MARKUP.match(beginning) or (is_whole and _ELEMENT.fullmatch(beginning)):
        return "HTML or XML"
    if not (is_whole and _FORMAT_BY_CONTENT["json"].match(beginning)):
        return ""
    try:
        json.loads(beginning.decode("latin-1"))
    except ValueError, RecursionError:
        return ""
    return "JSON"


def _format_of_sample(text: bytes) -> str:
    """Return the format of most of the sample, whose first lines may be a title."""
    lines = [line.strip() for line in text.splitlines()[:_SAMPLE_LINES] if line.strip()]
    if _MT940.search(text[:_MT940_BYTES]):
        return "mt940"
    by_start = _format_by_start(text)
    if by_start in _TYPICAL_LINE and not _CERTAIN_START.match(text):
        is_table = _is_delimited(lines[1:]) and not _are_typical(lines[1:], by_start, "json_lines")
        return "csv" if is_table else by_start
    if by_start != "csv":
        return by_start
    for count in range(1, min(len(lines), _TITLE_LINES_MAX + 1)):
        if b'"' in lines[count - 1]:
            break  # After a quote, the next lines can be the value of a CSV field.
        below = lines[count:]
        format_ = _format_by_start(b"\n".join(below))
        if format_ in {"x12", "edifact", "hl7"}:
            return format_
        if format_ in _TYPICAL_LINE and _are_typical(below, format_) and len(below) > 1:
            return format_
    return by_start


def _format_by_start(text: bytes) -> str:
    return next((name for name, start in _FORMAT_BY_CONTENT.items() if start.match(text)), "csv")


def _are_typical(lines: Sequence[bytes], *formats: str) -> bool:
    """Return whether most lines are typical of one of the formats."""
    typical = sum(any(_TYPICAL_LINE[name].match(line) for name in formats) for line in lines)
    return typical * 2 > len(lines)


def _is_delimited(lines: Sequence[bytes]) -> bool:
    """Return whether most of several lines contain one delimiter equally often."""
    counts = Counter(
        (delimiter, count)
        for line in lines
        for delimiter in b",;\t|"
        if (count := line.count(delimiter))
    )
    return max(counts.values(), default=0) * 2 > max(len(lines), 2)
