"""The raw counts of an execution's steps, from which `balance.py` derives the balance.

An encoded tally is a JSON array of its `Start` and of each step's `StepFacts` and counts.
"""

from enum import StrEnum
from typing import Final, NamedTuple

import orjson

FIELD: Final = "tally"
"""The top-level field of a checkpoint that holds the tally."""


class Role(StrEnum):
    """The effect that a step may have on the number of records."""

    SOURCE = "source"
    TARGET = "target"
    UNDO = "undo"
    PACK = "pack"
    """It puts several records into one document."""
    SUMMARY = "summary"
    """It replaces several records by fewer."""
    VARYING = "varying"
    """It may remove or add documents."""
    PLAIN = "plain"
    BLOCK = "block"


class Start(NamedTuple):
    """The input of an execution."""

    trigger: str
    inputs: int
    mode: str
    """`records`, `load` if the input only starts a read, or `redrive`."""
    is_interrupted: int
    """1 if an error or a `stop` has ended work early, which explains unfinished requests."""


class StepFacts(NamedTuple):
    """The facts about a step that a balance needs. `source` and `packer` are earlier steps."""

    path: str
    role: str
    system: str
    source: str
    packer: str
    is_handler: int


def tally_in(position: bytes) -> bytes:
    """Return the encoded tally of a checkpoint, or nothing if an earlier release wrote it."""
    tally = orjson.loads(position).get(FIELD) if FIELD.encode() in position else None
    return orjson.dumps(tally) if tally else b""
