"""The raw counts of an execution's steps, from which `balance.py` derives the balance.

An encoded tally is a JSON array of its `Start` and of each step's `StepFacts` and counts.
"""

import zlib
from collections import Counter
from collections.abc import Iterable
from enum import StrEnum
from functools import lru_cache
from typing import Final, NamedTuple

import orjson

FIELD: Final = "tally"
"""The top-level field that holds the tally in a checkpoint and, packed, in a history row."""
RUNNING: Final = 2
"""Added to `is_interrupted` in a checkpoint after which the attempt continues."""
SYNCED: Final = "synced"
NOT_SYNCED: Final = "not_synced"
SYNC_RUNS: Final = "sync_runs"
"""The counts of a sync's accepted and failed writes, and of its inputs, which are no records."""
REWRITTEN: Final = "rewritten"
"""The count of `skipped` records that an earlier execution has written and counted."""
UNREAD: Final = "unread"
"""The first step's count of the rows that the trigger has set aside, and posted to its day."""

_WINDOW_BITS: Final = -11
_DICTIONARY: Final = (
    b'"undo","pack","summary","varying","plain","block",{"removed":1,"added":1,"merged":1,'
    b'"rejected":1,"refused":1,"skipped":1,"members":1,"bypassed":1,"produced":1,"source","'
    b'[["schedule",1,"load",0],[["http.listen",1,"redrive",0],[["manual",1,"records",0],[["'
    b'","target","","","",0],{"received":1,"done":1,"sent":1,"accepted":1}],[["'
)
"""Invariant: stored tallies need these exact bytes."""
_UNPACKED_BYTES_MAX: Final = 16 << 20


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


@lru_cache(maxsize=256)
def pack(tally: bytes) -> bytes:
    """Compress an encoded tally for the log and the history. An empty one stays empty."""
    packer = zlib.compressobj(wbits=_WINDOW_BITS, memLevel=3, zdict=_DICTIONARY)
    return packer.compress(tally) + packer.flush() if tally else b""


def unpack(packed: bytes) -> bytes:
    """Return the encoded tally. Raises `zlib.error`."""
    return zlib.decompressobj(_WINDOW_BITS, _DICTIONARY).decompress(packed, _UNPACKED_BYTES_MAX)


def is_running(packed: bytes) -> bool:
    """Return whether the attempt went on after it had reported this tally."""
    return bool(Start(*orjson.loads(unpack(packed))[0]).is_interrupted & RUNNING)


def counted_writes(tallies: Iterable[bytes]) -> Counter[str]:
    """Return the number of records for which packed tallies have a receipt, by step."""
    counted: Counter[str] = Counter()
    for packed in filter(None, tallies):
        for facts, counts in orjson.loads(unpack(packed))[1:]:
            raw = Counter[str](counts)
            counted[facts[0]] += raw["accepted"] + raw["skipped"] - raw[REWRITTEN]
    return +counted


def unread_rows(packed: bytes) -> int:
    """Return the number of rows of the execution's file that its trigger could not read."""
    steps = orjson.loads(unpack(packed))[1:] if packed else ()
    return sum(counts.get(UNREAD, 0) for _, counts in steps)


def has_left_out_all(packed: bytes) -> bool:
    """Return whether documents have bypassed a write or been filtered out, and none was written."""
    steps = orjson.loads(unpack(packed))[1:] if packed else ()
    writes = [counts for facts, counts in steps if StepFacts(*facts).role == Role.TARGET]
    if any(counts.get("done") or counts.get(SYNCED) for counts in writes):
        return False
    is_filtered = any(counts.get("removed") for _, counts in steps)
    return is_filtered or any(counts.get("bypassed") for counts in writes)
