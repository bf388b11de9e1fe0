"""Read a local node's log to explain why the node does not start."""

import json
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Final

_LINES: Final = 12
_CRASHES_MAX: Final = 3
"""Number of crashes after which another restart of the node process is unlikely to help."""


def size(log: Path) -> int:
    """Return the log's size in bytes. Every run of a node appends to the same log."""
    try:
        return log.stat().st_size
    except OSError:
        return 0


def excerpt(log: Path, *, since: int = 0) -> str:
    """Return the distinct errors at the end of the log, or its last lines if there are none.

    Content before the byte offset `since` is ignored.
    """
    try:
        last = _lines(log, since)[-_LINES:]
    except OSError:
        return f"The node wrote no log to {log}."
    errors = list(dict.fromkeys(_errors(last)))
    return "\n".join(
        [*errors, f"For details, see {log}"] if errors else [f"Last lines of {log}:", *last]
    )


def is_crash_looping(log: Path, *, since: int) -> bool:
    """Return whether the node process has crashed repeatedly after the byte offset `since`."""
    try:
        exits = [line for line in _lines(log, since) if '"node_process_ended"' in line]
    except OSError:
        return False
    # Ignore exits by signal: those are external, so the next start may succeed.
    return sum('"exit": "exit code' in line for line in exits) >= _CRASHES_MAX


def _lines(log: Path, since: int) -> list[str]:
    with log.open("rb") as file:
        file.seek(since)
        return file.read().decode(errors="replace").splitlines()


def _errors(lines: Sequence[str]) -> Iterator[str]:
    for line in lines:
        try:
            record = json.loads(line)
        except ValueError:
            # Plain text: a message for the user, or an interpreter error from before logging
            # started.
            yield line
            continue
        if isinstance(record, dict) and record.get("level") in {"error", "critical"}:
            why = record.get("reason") or str(record.get("exception", "")).rpartition("\n")[2]
            yield f"{record.get('msg')}: {why}" if why else str(record.get("msg"))
