"""Turn stored content of any kind into text that can be searched."""

import base64
import re
from collections.abc import Iterator
from contextlib import suppress
from typing import Final

import orjson

from molecule.data.rows import row_batches
from molecule.model.document import Batch, Document, DocumentRef
from molecule.model.naming.ids import Digest, DocumentId

_ZSTANDARD: Final = b"\x28\xb5\x2f\xfd"
_BATCH: Final = re.compile(rb'\0...\{"version":\d+,"count":', re.DOTALL)
_ANY_BATCH: Final = Document(DocumentId(""), Batch(DocumentRef(Digest(""), 0), 0, 0))
_BYTES: Final = re.compile(rb'\{"\$bytes":"([A-Za-z0-9+/=]*)"')
_QUOTED: Final = re.compile(r'"(?:[^"\\]|\\.)*+"')
_CELL: Final = re.compile(r'[^,;|:\t\r\n"<>\[\]{}]+')


def texts(content: bytes) -> Iterator[str]:
    """Yield the text of a payload, a batch, a part of a `diff` baseline or a part of a file."""
    pieces = [content]
    if _BATCH.match(content):
        rows = row_batches.decode(content, _ANY_BATCH)
        pieces = [column.json for role, _, column in rows.stored_columns() if role != "ids"]
    elif content.startswith(_ZSTANDARD):
        import cramjam

        with suppress(cramjam.DecompressionError):
            pieces = [bytes(cramjam.zstd.decompress(content))]
    for piece in pieces:
        yield piece.decode(errors="replace")
        for match in _BYTES.finditer(piece):
            with suppress(ValueError):
                yield base64.b64decode(match[1]).decode(errors="replace")


def possible_keys(content: bytes) -> Iterator[str]:
    """Yield the strings, numbers and cells in stored content."""
    for text in texts(content):
        yield from (match[0].strip() for match in _CELL.finditer(text))
        for match in _QUOTED.finditer(text):
            with suppress(ValueError):
                if not _CELL.fullmatch(string := orjson.loads(match[0])) or "\\" in match[0]:
                    yield string
                    yield from (cell[0] for cell in _CELL.finditer(string))
