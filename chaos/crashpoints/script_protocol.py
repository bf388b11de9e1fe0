"""Define the interface of a crash-point script and its progress markers.

A script is deterministic, so its check can recompute what each step did. The script prints `begin
N` before step N, and `done N` once the product has acknowledged the step as durable.
"""

import os
from collections.abc import Sequence
from pathlib import Path
from typing import Protocol


class Violation(Exception):
    """The state recovered after a crash violates a guarantee."""


class Script(Protocol):
    """A sequence of steps on the real storage classes, with a check for crash recovery."""

    def run(self, folder: Path) -> None:
        """Run all steps in an empty directory."""

    def check(self, folder: Path, started: int, done: int) -> None:
        """Recover from a crash state, verify it and continue working; raise `Violation`.

        Steps up to `done` were acknowledged as durable, and steps after `started` never started. A
        value of 0 means no step. Any other exception also counts as a violation.
        """


def begin(step: int) -> None:
    """Mark the start of a step."""
    _emit_marker(f"begin {step}")


def done(step: int) -> None:
    """Mark a step as acknowledged and durable."""
    _emit_marker(f"done {step}")


def progress(markers: Sequence[str]) -> tuple[int, int]:
    """Return the last started step and the last finished step."""
    last = {"begin": 0, "done": 0}
    for text in markers:
        marker, _, number = text.partition(" ")
        last[marker] = int(number)
    return last["begin"], last["done"]


def require(holds: object, message: str) -> None:
    """Raise `Violation` with `message` unless `holds` is true."""
    if not holds:
        raise Violation(message)


def _emit_marker(text: str) -> None:
    # Use a single system call, so that the marker has one position in the trace.
    os.write(1, f"{text}\n".encode())
