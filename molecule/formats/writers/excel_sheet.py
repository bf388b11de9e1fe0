"""Write the cells of a large Excel sheet straight into the compressed file.

XlsxWriter keeps all cells in memory, or else in unencrypted temporary files. For a large sheet it
therefore only supplies the other parts of the workbook.
"""

import contextlib
import re
import zipfile
from collections.abc import Callable, Iterator
from functools import cache
from io import BytesIO
from typing import IO, Any, Final
from xml.sax.saxutils import escape

from molecule.expression.expression import data_error
from molecule.formats.writers.callback_file import CallbackFile

_SHEET_PATH: Final = "xl/worksheets/sheet1.xml"
_NEEDS_CODE: Final = re.compile(r"[\x00-\x08\x0b-\x1f]|_(?=x[0-9a-fA-F]{4})")
_PENDING_MAX: Final = 1_000
_SHEET_BYTES_MAX: Final = 2_000_000_000
"""A larger part needs ZIP64, which not all spreadsheet programs read."""


class StreamedSheet:
    """Has the cell methods of an XlsxWriter worksheet. Cells must be written in order."""

    def __init__(self, part: IO[bytes]) -> None:
        self._part = part
        self._pending: list[str] = []
        self._line: int | None = None
        self._size_bytes = 0

    def write_boolean(self, line: int, column: int, value: bool) -> None:  # noqa: FBT001
        """Write true or false."""
        self._cell(line, column, f' t="b"><v>{value:d}</v>')

    def write_number(self, line: int, column: int, value: float, form: Any = None) -> None:
        """Write a number, optionally in a format that the template workbook uses."""
        style = f' s="{form.xf_index}"' if form else ""
        self._cell(line, column, f"{style}><v>{value:.16G}</v>")

    def write_string(self, line: int, column: int, text: str) -> None:
        """Write text, which is never a formula."""
        coded = escape(_NEEDS_CODE.sub(lambda match: f"_x{ord(match[0]):04X}_", text))
        self._cell(line, column, f' t="inlineStr"><is><t xml:space="preserve">{coded}</t></is>')

    def write_rich_string(self, line: int, column: int, *texts: str) -> None:
        """Write text that is given in parts."""
        self.write_string(line, column, "".join(texts))

    def finish(self) -> None:
        """End the last row."""
        if self._line is not None:
            self._pending.append("</row>")
        self._flush()

    def _cell(self, line: int, column: int, rest: str) -> None:
        if line != self._line:
            end = "" if self._line is None else "</row>"
            self._pending.append(f'{end}<row r="{line + 1}">')
            self._line = line
        self._pending.append(f'<c r="{_column_name(column)}{line + 1}"{rest}</c>')
        if len(self._pending) > _PENDING_MAX:
            self._flush()

    def _flush(self) -> None:
        content, self._pending = "".join(self._pending).encode(), []
        self._size_bytes += len(content)
        if self._size_bytes > _SHEET_BYTES_MAX:
            raise data_error(
                "format excel: the sheet exceeds 2 GB before compression; write several files with "
                "`size` on `combine`, or use another format",
                field="format",
            )
        self._part.write(content)


@contextlib.contextmanager
def replacing_cells(
    template: bytes, lines: range, width: int, output: Callable[[bytes], None]
) -> Iterator[StreamedSheet]:
    """Write a copy of a workbook, with the cells that the block writes in place of its own."""
    with (
        zipfile.ZipFile(BytesIO(template)) as source,
        zipfile.ZipFile(CallbackFile(output), "w") as archive,
    ):
        for member in source.infolist():
            content = source.read(member)
            if member.filename != _SHEET_PATH:
                archive.writestr(member, content)
                continue
            head, _, tail = re.split(rb"</?sheetData>", content)
            area = f'<dimension ref="A{lines.start + 1}:{_column_name(width - 1)}{lines.stop}"/>'
            with archive.open(member, "w") as part:
                part.write(re.sub(rb"<dimension [^>]*>", area.encode(), head) + b"<sheetData>")
                sheet = StreamedSheet(part)
                yield sheet
                sheet.finish()
                part.write(b"</sheetData>" + tail)


@cache
def _column_name(index: int) -> str:
    earlier, last = divmod(index, 26)
    return (_column_name(earlier - 1) if earlier else "") + chr(ord("A") + last)
