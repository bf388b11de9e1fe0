"""Read the documents of a Boomi execution from a file, a folder or a zip archive."""

import re
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass
from functools import partial
from pathlib import Path, PurePosixPath
from typing import Any, Final

from molecule.boomi.export_reader import ExportError
from molecule.formats import reading
from molecule.formats.compression.zip_archives import is_data_file, zip_members
from molecule.formats.format_detection import detect_format
from molecule.formats.layouts import read_layout
from molecule.formats.records import BadRecord, ReadOptions, UnreadableInput
from molecule.formats.xml.documents import InvalidXml, decode_xml

SIZE_HINT: Final = "choose an execution with fewer or smaller documents"
_CHUNK_BYTES: Final = 64 * 1024
_RESULT_SET: Final = re.compile(r"\|(OUT|IN)_START\|\d+\|@\|(.*?)\1_END\|\d+\|@\|", re.DOTALL)
_DATABASE_DATE: Final = re.compile(r"\A(\d{4})(\d\d)(\d\d) (\d\d)(\d\d)(\d\d\.\d{3})\Z")


@dataclass(frozen=True, slots=True)
class SavedDocument:
    """A document as Boomi saved it."""

    name: str
    content: bytes

    def records(self, options: ReadOptions) -> list[Any]:
        """Return the values that a step with these options reads from the document."""
        hint = f"check that this is the right document, and that it is {options.format}"
        values = []
        try:
            for record in reading.read_all([self.content], options):
                if isinstance(record, BadRecord):
                    message = f"cannot read {self.name}:{record.place}"
                    raise ExportError(message, why=record.reason, hint=hint)
                values.append(record.value)
        except UnreadableInput as error:
            raise ExportError(f"cannot read {self.name}", why=str(error), hint=hint) from None
        return values

    def text(self) -> str:
        """Return the content, which is UTF-8 unless a byte order mark or XML says otherwise."""
        if self.content.startswith(b"<?xml "):
            with suppress(InvalidXml):
                declaration = self.content[: self.content.find(b">") + 1]
                return declaration.decode(errors="replace") + decode_xml(self.content)
        return "".join(self.records(ReadOptions("text", record_bytes_max=self.bytes_max)))

    @property
    def bytes_max(self) -> int:
        """A record size that the document cannot exceed in any encoding."""
        return 4 * len(self.content) + 1

    def rows(self, columns: Sequence[str | None]) -> list[Any]:
        """Return the rows of JSON, CSV, or the legacy Database format, which has no names."""
        text = self.text().strip()
        if text.startswith("DBSTART|"):
            return list(self._legacy_rows(text, columns))
        if not text:
            return []
        format_ = detect_format(self.name, text.encode())
        format_ = format_ if format_ in {"json", "json_lines", "xml"} else "csv"
        options = ReadOptions(
            format_, record_bytes_max=self.bytes_max, layout=read_layout(format_, None)
        )
        values = self.records(options)
        return [row for value in values for row in (value if isinstance(value, list) else [value])]

    def _legacy_rows(self, text: str, columns: Sequence[str | None]) -> Iterator[dict[str, Any]]:
        hint = "supply the rows as JSON, or as CSV with a header"
        result_sets = _RESULT_SET.findall(text)
        if "|DBEND|" not in text or not result_sets:
            raise ExportError(f"{self.name} is cut off, or has no result set", hint=hint)
        for _, body in result_sets:
            # Each row ends with the separator, and so does the set.
            rows = body.removesuffix("|#|")
            for row in rows.removesuffix("|#|").split("|#|") if rows else ():
                cells = row.split("|^|")
                if len(cells) != len(columns):
                    counts = f"{len(cells)} columns, but the step names {len(columns)}"
                    raise ExportError(f"{self.name} has a row of {counts}", hint=hint)
                yield {
                    name: _DATABASE_DATE.sub(r"\1-\2-\3T\4:\5:\6", cell) or None
                    for name, cell in zip(columns, cells, strict=True)
                    if name
                }


def read_documents(path: Path, bytes_max: int) -> list[SavedDocument]:
    """Return the documents in the order of their names, in which 2 comes before 10."""
    try:
        files = read_within(_contents(path), bytes_max, SIZE_HINT)
    except (OSError, UnreadableInput) as error:
        why = getattr(error, "strerror", None) or str(error)
        hint = "name a file, a folder or a zip archive"
        raise ExportError(f"cannot read {path}", why=why, hint=hint) from None
    files.sort(key=lambda file: re.sub(r"\d+", lambda digits: digits[0].zfill(30), file[0]))
    return [SavedDocument(PurePosixPath(name).name, content) for name, content in files]


def read_within(
    files: Iterable[tuple[str, Iterable[bytes]]], bytes_max: int, hint: str
) -> list[tuple[str, bytes]]:
    """Read named streams, and stop as soon as they exceed a total size."""
    contents, size = [], 0
    for name, chunks in files:
        content = bytearray()
        for chunk in chunks:
            size += len(chunk)
            if size > bytes_max:
                raise ExportError(f"the files have more than {bytes_max} bytes", hint=hint)
            content += chunk
        contents.append((name, bytes(content)))
    return contents


def _contents(path: Path) -> Iterator[tuple[str, Iterable[bytes]]]:
    files = [path]
    if path.is_dir():
        files = [
            file
            for file in path.rglob("*")
            if file.is_file() and is_data_file(file.as_posix()) and not file.name.startswith(".")
        ]
    for file in files:
        with file.open("rb") as stream:
            chunks = iter(partial(stream.read, _CHUNK_BYTES), b"")
            if file.suffix.lower() == ".zip":
                for name, content in zip_members(chunks):
                    yield f"{file.as_posix()}/{name}", content
            else:
                yield file.as_posix(), chunks
