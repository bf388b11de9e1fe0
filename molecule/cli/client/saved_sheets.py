"""Read a CSV file that a command has exported and a spreadsheet has saved again."""

import codecs
from collections.abc import Iterator
from typing import Final

from molecule.cli.client.failures import ExitCode, Failure
from molecule.model.encoding import sheet_rows
from molecule.model.errors import InvalidInput

_PROBLEMS_SHOWN: Final = 20


def refusal(file: str, *problems: str) -> Failure:
    """Return the error for a file that cannot be applied."""
    shown = list(problems[:_PROBLEMS_SHOWN])
    if len(problems) > len(shown):
        shown.append(f"and {len(problems) - len(shown)} more")
    return Failure(
        f"cannot use {file}; nothing was changed", why="\n".join(shown), code=ExitCode.WRONG_USAGE
    )


def decode(content: bytes, file: str) -> str:
    """Return the text of a file in UTF-8, or in UTF-16 with a byte order mark."""
    if content.startswith((b"PK\x03\x04", b"\xd0\xcf\x11\xe0")):
        raise refusal(file, "it is a workbook; save it as CSV")
    is_utf16 = content.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE))
    try:
        return content.decode("utf-16" if is_utf16 else "utf-8-sig")
    except UnicodeDecodeError as error:
        problem = f"byte {error.start} is not valid {'UTF-16' if is_utf16 else 'UTF-8'}"
        raise refusal(file, f"{problem}; save the file as CSV UTF-8") from None


def records(text: str, file: str, layout: sheet_rows.Layout) -> Iterator[tuple[int, list[str]]]:
    """Yield the header and each later row, numbered as a spreadsheet shows them."""
    try:
        yield from sheet_rows.records(text, layout)
    except InvalidInput as error:
        raise refusal(file, error.message) from None
