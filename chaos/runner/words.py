"""What holders said under their tokens, and what came of it: the log, applied once more.

A journal keeps commands and not their outcomes, so the log is needed from its first entry on. What
must stay true: words are told only of a replay that ends with the hash which a node has saved.
"""

from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any, Final

from molecule.cluster.apply import StateMachine
from molecule.cluster.outcome import Applied, Outcome
from molecule.raft import records
from molecule.raft.journal import BEGINNING
from molecule.raft.log import COMMAND
from molecule.raft.records import Kind, SegmentHeader
from molecule.wire.v1 import commands_pb2 as wire

_WORDS: Final = {
    "record_checkpoint": "checkpoint",
    "record_intents": "intent",
    "confirm_effects": "confirm",
    "end_attempt": "end",
}
_WITHOUT_EFFECT: Final = ("repeated", "stopped")
"""Facts of what is answered kindly under any token: said before, or said of what has ended."""


def segments(data: Path) -> Iterator[tuple[SegmentHeader, Iterator[records.Record]]]:
    """What the journal in a data folder still holds, in its order."""
    current = (data / "CURRENT").read_text(encoding="ascii").strip()
    for path in sorted((data / "generations" / current / "journal").glob("*.segment")):
        content = path.read_bytes()
        header = records.decode_header(content)
        if header is not None:
            yield header, records.records_from(content, header.base_position)


def data_of(command: bytes) -> bytes:
    """What a node applies of an entry; empty for one of consensus itself, which it passes over."""
    return command[1:] if command[:1] == COMMAND else b""


def replayed(saved: Mapping[Path, StateMachine]) -> list[dict[str, Any]]:
    """Fields of each `Word`, by data folders and their states; none where a part is gone."""
    log: dict[int, tuple[int, bytes]] = {}
    for data, state in saved.items():
        log |= _committed(data, state.index)
    newest = max(saved.values(), key=lambda state: state.index)
    machine = StateMachine()
    found: list[dict[str, Any]] = []
    if len(log) < newest.index - BEGINNING.index:
        return []
    for index, (term, command) in sorted(log.items()):
        if entry := data_of(command):
            outcomes = machine.apply_entry(index, term, entry).outcomes
            found += _said(index, wire.Entry.FromString(entry), outcomes)
    return found if machine.rolling_hash == newest.rolling_hash else []


def _committed(data: Path, saved_index: int) -> dict[int, tuple[int, bytes]]:
    """Terms and commands by index. What was cut is written over by what came in its place."""
    entries = (
        records.decode_entry(record.payload)
        for _, held in segments(data)
        for record in held
        if record.kind is Kind.ENTRY
    )
    return {index: (term, command) for index, term, command in entries if index <= saved_index}


def _said(index: int, entry: wire.Entry, outcomes: tuple[Outcome, ...]) -> Iterator[dict[str, Any]]:
    for command, outcome in zip(entry.commands, outcomes, strict=True):
        kind = command.WhichOneof("kind") or ""
        if kind in _WORDS:
            said = getattr(command, kind)
            is_idle = any(outcome.facts.get(fact) for fact in _WITHOUT_EFFECT)
            yield {
                "index": index,
                "execution": said.execution,
                "word": _WORDS[kind],
                "token": said.token,
                "accepted": isinstance(outcome, Applied) and not is_idle,
            }
