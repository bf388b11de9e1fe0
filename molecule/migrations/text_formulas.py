"""Protect the keys that releases up to 0.8.0 computed from a CSV field such as `="00123"`.

Those releases kept the equals sign and the quotes, so such a record has another key today. Few
files have such a field. A version therefore keeps running, and its CSV readers refuse one.
"""

import re
from collections.abc import Iterator, Mapping
from typing import Final

from molecule.migrations.process_settings import Part

_MAY_HAVE_KEY: Final = re.compile(
    r"once_per|effect_key|record_key|\b(dedup|diff|running_total|dispatch|queue\.put|site\.send)\b"
)
"""The last three pass records to a process whose keys are in another package."""
_MAY_READ: Final = re.compile(r"csv|schema|\$records|(file|ftp|object|smb)\.watch")
_WATCHES: Final = re.compile(r"(file|ftp|object|sftp|smb)\.watch")
_READS: Final = re.compile(r"split|object\.get|(file|ftp|sftp|smb)\.read")


def may_matter(text: str) -> bool:
    """Return False if a package certainly computes no key from a CSV file."""
    return bool(_MAY_HAVE_KEY.search(text) and _MAY_READ.search(text))


def needs_guard(part: Part) -> bool:
    """Return whether a trigger or step reads CSV, and does not say how it reads such a field."""
    format_ = part.value("format") or ("csv" if _WATCHES.fullmatch(part.type) else "")
    is_read = part.path == ("trigger",) or _READS.fullmatch(part.type)
    is_map = not part.has("layout") or part.node.items["layout"].kind == "map"
    return bool(format_ == "csv" and is_read and is_map) and not part.value(
        "layout", "text_formulas"
    )


def unguarded(text: str, files: Mapping[str, str]) -> Iterator[str]:
    """Yield each lookup table from which a process file with a key may get such a field."""
    if not _MAY_HAVE_KEY.search(text):
        return
    for path, content in files.items():
        if path.startswith("tables/") and '="' in content:
            yield f"the table {path}"
