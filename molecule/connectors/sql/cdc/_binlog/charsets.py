"""Decode logged strings exactly as the server converts them for a query.

Python's codecs differ from the server's character sets, even for `latin1`. So the server provides
the table of each single-byte set, and converts the values of East Asian sets itself.
"""

import codecs
from collections.abc import Callable, Sequence
from typing import Final, NamedTuple

from molecule.connectors.sql.cdc._binlog.server import Session, quote

UNICODE: Final = {
    "utf8": "utf-8",
    "utf8mb3": "utf-8",
    "utf8mb4": "utf-8",
    "ucs2": "utf-16-be",
    "utf16": "utf-16-be",
    "utf16le": "utf-16-le",
    "utf32": "utf-32-be",
}
_CHARSET: Final = """
    SELECT character_set_name, maxlen FROM information_schema.{}
    JOIN information_schema.character_sets USING (character_set_name) WHERE id = {:d}
"""
_VALUES_PER_QUERY: Final = 500


class Charset(NamedTuple):
    """A character set."""

    name: str
    decode: Callable[[bytes], str | bytes] | None
    """None for binary strings."""
    needs_server: bool = False
    """Whether `decode` leaves strings other than ASCII as bytes, for `convert`."""


async def of_collation(session: Session, collation: int) -> Charset:
    """Return the character set of a collation ID."""
    rows = await session.fetch(_CHARSET.format("collations", collation))
    if not rows:  # MariaDB lists here the collations that apply to several sets.
        table = "collation_character_set_applicability"
        rows = await session.fetch(_CHARSET.format(table, collation))
    name, bytes_max = rows[0]
    if name == "binary":
        return Charset(name, None)
    if codec := UNICODE.get(name):
        return Charset(name, lambda data: data.decode(codec))
    if bytes_max > 1:
        return Charset(name, lambda data: data.decode() if data.isascii() else data, True)
    characters = await convert(session, name, [bytes([each]) for each in range(256)])
    mapping = "".join(each or "?" for each in characters)
    return Charset(name, lambda data: codecs.charmap_decode(data, "strict", mapping)[0])


async def convert(session: Session, charset: str, values: Sequence[bytes]) -> list[str]:
    """Have the server decode strings."""
    texts: list[str] = []
    for at in range(0, len(values), _VALUES_PER_QUERY):
        columns = (
            f"CONVERT(X'{each.hex()}' USING {quote(charset)}) v"
            for each in values[at : at + _VALUES_PER_QUERY]
        )
        texts += (await session.fetch(f"SELECT {', '.join(columns)}"))[0]
    return texts
