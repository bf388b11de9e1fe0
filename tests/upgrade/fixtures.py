"""Read and write the recorded fixtures, which are stored in one directory per release."""

import base64
import json
import lzma
from functools import cache
from pathlib import Path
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
CRASH: Final = "crash.txt"
"""Compressed tar archive: a killed node's `data/`, its backups and `expected.json`."""
VOTERS: Final = "voters.txt"
"""Compressed tar archive: the data of three voters that were killed, and `expected.json`."""
KEYS: Final = "keys.txt"
"""Compressed tar archive: a node with record keys and sync links, and its systems."""
SPELLED_KEYS: Final = "spelled-keys.txt"
"""Compressed tar archive: a node with keys that expressions have computed, and its systems."""

_FIRST_RELEASE: Final = {
    HUB_AND_SITE: "0.3.0",
    LOADS: "0.4.0",
    STANDBY: "0.5.0",
    WAREHOUSE: "0.5.0",
    KEYS: "0.7.0",
}
"""The kinds of fixture that need features which release 0.1.0 lacks."""
_ONLY_RELEASES: Final = {
    VOTERS: ["0.2.0"],
    SPELLED_KEYS: ["0.8.0"],
    SURFACE: list(releases.listed())[-1:],
}


def releases_with(name: str) -> list[str]:
    """Return the releases that must have this fixture, so that a missing file fails a test."""
    return _ONLY_RELEASES.get(name) or releases.since(_FIRST_RELEASE.get(name, "0.1.0"))


def unpack(version: str, name: str, folder: Path) -> dict[str, Any]:
    """Extract a recorded archive into `folder`, and return the content of its `expected.json`."""
    releases.extract(read_compressed(version, name), folder)
    expected: dict[str, Any] = json.loads((folder / "expected.json").read_bytes())
    return expected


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
