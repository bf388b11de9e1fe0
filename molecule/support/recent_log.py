"""Keep a node's latest log lines in its runtime folder, for `molecule node log`.

The node process, the gateway and the workers append to one file, which outlives their restarts.

Invariant: lines of a worker or about a process keep only ids and codes. Their other fields may
quote documents or secrets, and erasure does not reach this file.
"""

import contextlib
import json
import os
from collections.abc import Mapping
from pathlib import Path
from typing import Any, Final

LEVELS: Final = ("info", "warning", "error", "critical")
FILE_BYTES_MAX: Final = 512 * 1024
_DETAIL_LENGTH_MAX: Final = 2_000
_FIELD_LENGTH_MAX: Final = 200
_FIELDS: Final = ("ts", "level", "role", "msg", "environment", "process", "execution", "code")
_NOT_DETAILS: Final = (*_FIELDS, "node", "logger")
_CURRENT: Final = "current.jsonl"
_PREVIOUS: Final = "previous.jsonl"


def node_folder() -> Path | None:
    """Return the folder for this node's lines, or None outside a node."""
    socket = os.environ.get("MOLECULE_LOCAL_SOCKET")
    return Path(socket).with_name("log") if socket else None


def append(folder: Path, line: Mapping[str, Any]) -> None:
    """Store a line. A failure is ignored, because logging must never interrupt work."""
    is_about_work = "process" in line or "execution" in line
    # Routine lines about executions would soon displace all others.
    if line["level"] == "debug" or (is_about_work and line["level"] == "info"):
        return
    entry = {name: str(line.get(name, ""))[:_FIELD_LENGTH_MAX] for name in _FIELDS}
    entry["detail"] = "" if is_about_work or line.get("role") == "worker" else _detail(line)
    with contextlib.suppress(OSError):
        folder.mkdir(exist_ok=True)
        current = folder / _CURRENT
        with current.open("ab", buffering=0) as file:
            file.write(f"{json.dumps(entry)}\n".encode())
            if file.tell() > FILE_BYTES_MAX:
                import fcntl  # Clients import this module, also on Windows.

                # Two processes that both rotated would replace the full file with an empty one.
                fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
                if os.path.samestat(current.stat(), os.fstat(file.fileno())):
                    current.replace(folder / _PREVIOUS)


def read(folder: Path, *, level: str, limit: int) -> list[dict[str, str]]:
    """Return the last lines at or above a level, oldest first. Blocks."""
    levels, entries = LEVELS[LEVELS.index(level) :], []
    for name in (_PREVIOUS, _CURRENT):
        with contextlib.suppress(FileNotFoundError):
            for text in (folder / name).read_bytes().splitlines():
                with contextlib.suppress(ValueError):  # A full disk can cut a line short.
                    entries.append(json.loads(text))
    return [entry for entry in entries if entry["level"] in levels][-limit:]


def _detail(line: Mapping[str, Any]) -> str:
    text = " ".join(f"{name}={value}" for name, value in line.items() if name not in _NOT_DETAILS)
    if len(text) <= _DETAIL_LENGTH_MAX:
        return text
    # A traceback has its cause at the end.
    return f"{text[: _DETAIL_LENGTH_MAX // 2]}…{text[-_DETAIL_LENGTH_MAX // 2 :]}"
