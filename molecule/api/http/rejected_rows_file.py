"""Format the dead letters of an execution as one CSV or JSON Lines file."""

import gzip
import heapq
import io
import weakref
from base64 import b64decode
from codecs import BOM_UTF8
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from itertools import islice
from operator import itemgetter
from typing import Any, Final

from molecule.api.http.record_numbers import RecordNumbers, shift_of, source_id
from molecule.formats.delimited.layout import CsvLayout
from molecule.formats.delimited.writing import format_csv
from molecule.model.codec import lossless_json
from molecule.model.encoding.rejected_row_cells import COLUMNS, cell_of, column_of, fields_of
from molecule.model.errors import Unavailable
from molecule.support.scratch_files import EncryptedFile, FileHandle

_LAYOUT: Final = CsvLayout(escape_formulas="strict")
_CHUNK_ROWS: Final = 1_000
_MEMORY_BYTES_MAX: Final = 32 << 20
"""Runs beyond this size are kept in a temporary file."""

_Order = list[list[int | str]]


class RejectedRowsFile:
    """Collects pages of dead letters as sorted, compressed runs, and merges them once."""

    def __init__(self) -> None:
        self._size_bytes = 0
        self._numbers = RecordNumbers()
        self._runs: list[Iterator[Any]] = []
        self._file: EncryptedFile | None = None
        self._first_uses: dict[str, tuple[_Order, int]] = {}
        """The earliest row that has each field, and the field's position in that row."""

    def add(self, dead_letters: Iterable[Mapping[str, Any]]) -> None:
        """Add a page, in any order."""
        entries = []
        for one in dead_letters:
            self._numbers.add(one)
            origin = one["document"], shift_of(one)
            entries += [(_source_order(one, origin[1]), origin, record) for record in _records(one)]
        entries.sort(key=itemgetter(0))
        first_uses = self._first_uses
        for order, _, record in entries:
            for position, name in enumerate(fields_of(record["row"])):
                if name not in first_uses or order < first_uses[name][0]:
                    first_uses[name] = (order, position)
        self._runs.append(_read_run(self._store(gzip.compress(_lines(entries), 1)), len(entries)))

    def _store(self, run: bytes) -> io.BytesIO | FileHandle:
        """Return a reader at the start of the run."""
        self._size_bytes += len(run)
        if self._size_bytes <= _MEMORY_BYTES_MAX:
            return io.BytesIO(run)
        try:
            if self._file is None:
                self._file = EncryptedFile()
                # A client may abandon the download before its first byte.
                weakref.finalize(self, self._file.close)
            reader = FileHandle(self._file)
            self._file.write(reader.seek(0, io.SEEK_END), run)
        except OSError as error:
            raise Unavailable(
                f"cannot sort the rejected rows in a temporary file: {error.strerror or error}; "
                "free some space, or set TMPDIR for the node to a folder on a larger disk"
            ) from None
        return reader

    def json_lines(self) -> Iterator[bytes]:
        """Yield one line per rejected row, with the row itself in the field `row`."""
        return map(_lines, self._chunks())

    def csv(self) -> Iterator[bytes]:
        """Yield one record per rejected row, with a column for each field that any row has."""
        fields = sorted(self._first_uses, key=self._first_uses.__getitem__)
        names = [*COLUMNS, *map(column_of, fields)]
        header = format_csv(names, [], _LAYOUT)
        # The byte order mark makes Excel read UTF-8.
        yield BOM_UTF8 + header.encode(errors="backslashreplace")
        for records in self._chunks():
            text = format_csv(names, list(map(_csv_row, records)), _LAYOUT)
            yield text.removeprefix(header).encode(errors="backslashreplace")

    def _chunks(self) -> Iterator[list[dict[str, Any]]]:
        self._numbers.finish()
        merged = heapq.merge(*self._runs, key=itemgetter(0))
        while records := [self._numbered(*entry[1:]) for entry in islice(merged, _CHUNK_ROWS)]:
            yield records

    def _numbered(self, position: tuple[str, int | None], record: dict[str, Any]) -> dict[str, Any]:
        document, shift = position
        number = self._numbers.number(document, record["step"], record["dead_letter"], shift)
        return {"record_number": number, **record}


def _lines(values: Iterable[Any]) -> bytes:
    return b"".join(lossless_json.dumps(value) + b"\n" for value in values)


def _read_run(reader: io.BytesIO | FileHandle, count: int) -> Iterator[Any]:
    with gzip.open(reader) as lines:
        yield from map(lossless_json.loads_stored, islice(lines, count))


def _csv_row(record: dict[str, Any]) -> dict[str, str]:
    record |= {column_of(name): field for name, field in fields_of(record.pop("row")).items()}
    return {name: cell_of(field) for name, field in record.items()}


def _records(dead_letter: Mapping[str, Any]) -> list[dict[str, Any]]:
    return [
        {
            "step": dead_letter["step"],
            "error_code": dead_letter["error_code"],
            "reason": dead_letter["error"],
            "dead_letter": dead_letter["id"],
            "row": _row(document, is_unread=dead_letter["error_code"] == "bad_record"),
        }
        for document in dead_letter["documents"] or [{}]
    ]


def _row(document: Mapping[str, Any], *, is_unread: bool) -> Any:
    """Return a document's value. That of an unreadable row is its cells, or else its text."""
    match document:
        case {"properties": {"cells": dict(cells)}} if is_unread:
            return cells
        case {"value": {"$bytes": str(encoded)}} if is_unread:
            with suppress(ValueError):
                return b64decode(encoded).decode().rstrip("\r\n")
    return document.get("value")


def _source_order(dead_letter: Mapping[str, Any], shift: int | None) -> _Order:
    """Order ids by their numbers: a shorter number is smaller."""
    parts = f"{source_id(dead_letter['document'], shift)}..{dead_letter['id']}".split(".")
    return [[len(part), part] for part in parts]
