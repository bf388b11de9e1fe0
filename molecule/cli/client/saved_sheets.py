"""Read a CSV file that a command has exported and a spreadsheet has saved again."""

import codecs
import csv
import io
from collections.abc import Iterator, Sequence
from typing import Final, NamedTuple

from molecule.cli.client.failures import ExitCode, Failure

_HEADER_ROW_MAX: Final = 50
_HEADER_LENGTH_MAX: Final = 32_000
_PROBLEMS_SHOWN: Final = 20


class Layout(NamedTuple):
    """The columns that identify the header row, and the command that exports the file."""

    required: tuple[str, ...]
    command: str
    keeps_spaces: bool = False


def refusal(file: str, *problems: str) -> Failure:
    """Return the error for a file that cannot be applied."""
    shown = list(problems[:_PROBLEMS_SHOWN])
    if len(problems) > len(shown):
        shown.append(f"and {len(problems) - len(shown)} more")
    return Failure(
        f"cannot use {file}; nothing was changed", why="\n".join(shown), code=ExitCode.WRONG_USAGE
    )


def decode(content: bytes, file: str) -> tuple[str, bool]:
    """Return the text, and whether it was Unicode. Any other encoding is read as Windows-1252."""
    if content.startswith((b"PK\x03\x04", b"\xd0\xcf\x11\xe0")):
        raise refusal(file, "it is a workbook; save it as CSV")
    if content.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)):
        return content.decode("utf-16", errors="replace"), True
    try:
        return content.decode("utf-8-sig"), True
    except UnicodeDecodeError:
        return content.removeprefix(codecs.BOM_UTF8).decode("cp1252", errors="replace"), False


def records(text: str, file: str, layout: Layout) -> Iterator[tuple[int, list[str]]]:
    """Yield the header and each later row, numbered as a spreadsheet shows them."""
    lines = io.StringIO(text, newline="").readlines()
    number, delimiter = _find_header(lines, file, layout)
    try:
        for record in csv.reader(
            lines[number - 1 :],
            delimiter=delimiter,
            skipinitialspace=not layout.keeps_spaces,
            strict=True,
        ):
            yield number, record
            number += 1
    except csv.Error as error:
        raise refusal(file, f"row {number}: {error}; check its quotation marks") from None


def _find_header(lines: Sequence[str], file: str, layout: Layout) -> tuple[int, str]:
    """Return the header's row number and the delimiter."""
    for number, line in enumerate(lines[:_HEADER_ROW_MAX], start=1):
        for delimiter in ",;\t|":
            (cells,) = csv.reader(
                [line[:_HEADER_LENGTH_MAX]], delimiter=delimiter, skipinitialspace=True
            )
            if {cell.strip().lower() for cell in cells}.issuperset(layout.required):
                return number, delimiter
    *others, last = layout.required
    raise refusal(
        file,
        f"no header row has the columns {', '.join(others)} and {last}; start from the file that "
        f"`{layout.command}` writes",
    )
