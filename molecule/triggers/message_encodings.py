"""Read the compression and the charset that a broker message declares."""

import re
from collections.abc import Mapping
from typing import Any, Final, NamedTuple

from molecule.formats.http.content_types import ContentType
from molecule.formats.http.declared_charsets import codec_name

_COMPRESSIONS: Final = {
    "gzip": "gzip",
    "x-gzip": "gzip",
    "deflate": "zlib",
    "bzip2": "bzip2",
    "zip": "zip",
}
_PLAIN: Final = ("identity", "binary", "none")
_WORD: Final = re.compile(r"[^\s,:]+")


class Encoding(NamedTuple):
    """The declarations of one message."""

    compression: str = "none"
    charset: str = ""
    unknown: str = ""
    """A `content_encoding` that cannot be applied, which may be why the body is unreadable."""


def declared_encoding(facts: Mapping[str, Any]) -> Encoding:
    """Return what the properties `content_encoding` and `content_type` declare.

    Senders put a compression, a charset or both into the former, as in `gzip:UTF-8`.
    """
    compression, unknown = "none", ""
    charset = ContentType.parse(str(facts.get("content_type", ""))).charset
    for word in _WORD.findall(str(facts.get("content_encoding", "")).lower()):
        if word in _COMPRESSIONS and compression == "none":
            compression = _COMPRESSIONS[word]
        elif codec_name(word):
            charset = charset or word
        elif word not in _PLAIN:
            unknown = word
    return Encoding(compression, charset, unknown)
