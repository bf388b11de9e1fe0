"""Add and remove OpenPGP's ASCII armor."""

import io
import re
from typing import Final

_ARMOR: Final = re.compile(rb"-----BEGIN PGP ([A-Z ]+)-----")


def armor_of(content: bytes) -> re.Match[bytes] | None:
    """Find the armor's first line. A binary packet starts with a high bit, but so does a BOM."""
    text = content.removeprefix(b"\xef\xbb\xbf")
    return _ARMOR.search(content) if text[:1] < b"\x80" else None


def to_binary(content: bytes) -> bytes:
    """Return content without its armor, if it has any."""
    from openpgp.armor import Dearmor

    armor = armor_of(content)
    return Dearmor(content[armor.start() :]).readall() if armor else content


def armored(message: bytes) -> bytes:
    """Return a binary message with armor."""
    from openpgp import armor

    text = io.StringIO()
    armor.write(message, armor.BlockType.Message, text)
    return text.getvalue().encode()
