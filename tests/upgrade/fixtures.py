"""Read and write the recorded fixtures, which are stored in one directory per release."""

import base64
import json
import lzma
from functools import cache
from typing import Any, Final

from tests.upgrade import releases

LOG_FIELDS: Final = "fields.txt"
RECORDING: Final = "recording.txt"
"""Compressed JSON: journals, snapshots and packed processes."""
SURFACE: Final = "surface.json"
DATA_DIRECTORY: Final = "data-directory.txt"
"""Compressed tar archive: a node's `data/`, and `expected.json` with the release's responses."""
HUB_AND_SITE: Final = "hub-and-site.txt"
"""Compressed tar archive: the data of a hub and a site, the hub's backups and `expected.json`."""
LOADS: Final = "loads.txt"
"""Compressed tar archive: a node killed amid loads, their databases and `expected.json`."""
STANDBY: Final = "standby.txt"
"""Compressed tar archive: the data of a primary and its standby, and `expected.json`."""
WAREHOUSE: Final = "warehouse.txt"
"""Compressed tar archive: a node that writes Delta tables, its systems and `expected.json`."""

_LACKING: Final = {
    "0.1.0": {SURFACE, DATA_DIRECTORY, HUB_AND_SITE, LOADS, STANDBY, WAREHOUSE},
    "0.2.0": {HUB_AND_SITE, LOADS, STANDBY, WAREHOUSE},
    "0.3.0": {LOADS, STANDBY, WAREHOUSE},
    "0.4.0": {STANDBY, WAREHOUSE},
}
"""The kinds of fixture that are newer than a release."""


def releases_with(name: str) -> list[str]:
    """Return the releases that must have this fixture, so that a missing file fails a test."""
    return [version for version in releases.listed() if name not in _LACKING.get(version, ())]


def read_text(version: str, name: str) -> str:
    """Return an uncompressed fixture."""
    return (releases.DIRECTORY / version / name).read_text(encoding="utf-8")


def write_text(version: str, name: str, text: str) -> None:
    """Write an uncompressed fixture."""
    (releases.DIRECTORY / version).mkdir(exist_ok=True)
    (releases.DIRECTORY / version / name).write_text(text, encoding="utf-8")


def read_compressed(version: str, name: str) -> bytes:
    """Return the content of a fixture that is stored as xz in base64."""
    return lzma.decompress(base64.b64decode(read_text(version, name)))


def write_compressed(version: str, name: str, content: bytes) -> None:
    """Store a fixture as xz in base64, which keeps binary files out of the repository."""
    write_text(version, name, base64.encodebytes(lzma.compress(content, preset=9)).decode())


@cache
def recording(version: str) -> dict[str, Any]:
    """Return what `scripts/record_state.py` printed for a release."""
    recorded: dict[str, Any] = json.loads(read_compressed(version, RECORDING))
    return recorded
