"""Record which restore a pod has performed, and detect one that was requested but not performed."""

import os
from collections.abc import Mapping
from pathlib import Path
from typing import Final

REQUEST_VARIABLE: Final = "MOLECULE_RESTORE_REQUESTED"
"""Set by the Helm chart to `BACKUP` or `BACKUP until TIME` while its values request a restore."""
_FILE: Final = "restored-from"


def read(data: Path) -> str:
    """Return the request that this data directory was restored from, or an empty string."""
    try:
        return (data / _FILE).read_text(encoding="utf-8")
    except FileNotFoundError:
        return ""


def write(data: Path, request: str) -> None:
    """Durably record a completed restore."""
    with (data / _FILE).open("w", encoding="utf-8") as stream:
        print(request, end="", file=stream, flush=True)
        os.fsync(stream.fileno())


def is_skipped(environ: Mapping[str, str], receipt: str, *, was_restored: bool) -> bool:
    """Return whether a restore is requested, but the cluster's data does not come from it."""
    request = environ.get(REQUEST_VARIABLE, "").replace(" until ", " ", 1)
    # Only the voter that performed the restore has a receipt.
    return bool(request) and (request != receipt if receipt else not was_restored)
