"""Replay the log to recover each worker command, its fencing token and its outcome.

A journal stores commands but not their outcomes, so the replay needs the log from its first entry.

Invariant: commands are reported only if the replay ends with the hash that a node saved.
"""

from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any, Final

from molecule.cluster.apply import StateMachine
from molecule.cluster.state.command_outcome import Applied, Outcome
from molecule.raft.persistence import record_format
from molecule.raft.persistence.journal import INITIAL_HEAD
from molecule.raft.persistence.memory_log import COMMAND
from molecule.raft.persistence.record_format import Kind, SegmentHeader
from molecule.wire.v1 import commands_pb2 as wire

_WORKER_COMMANDS: Final = {
    "record_checkpoint": "checkpoint",
    "record_intents": "intent",
    "confirm_effects": "confirm",
    "end_attempt": "end",
}
_WITHOUT_EFFECT: Final = ("repeated", "stopped")
"""Outcome facts of commands that succeed without effect under any token: duplicates, and commands
for finished executions.
"""


def segments(data: Path) -> Iterator[tuple[SegmentHeader, Iterator[record_format.Record]]]:
    """Yield the header and records of each journal segment in a data directory, in order."""
    current = (data / "CURRENT").read_text(encoding="ascii").strip()
    for path in sorted((data / "generations" / current / "journal").glob("*.segment")):
        content = path.read_bytes()
        header = record_format.decode_header(content)
        if header is not None:
            yield header, record_format.records_from(content, header.base_position)


def entry_payload(command: bytes) -> bytes:
    """Return the state machine's payload of an entry; empty for Raft's internal entries."""
    return command[1:] if command[:1] == COMMAND else b""


def replay_worker_commands(saved: Mapping[Path, StateMachine]) -> list[dict[str, Any]]:
    """Return the fields of each `Word` record; empty if part of the log is missing.

    `saved` maps each data directory to its saved state.
    """
    log: dict[int, tuple[int, bytes]] = {}
    for data, state in saved.items():
        log |= _committed_entries(data, state.index)
    newest = max(saved.values(), key=lambda state: state.index)
    machine = StateMachine()
    commands: list[dict[str, Any]] = []
    if len(log) < newest.index - INITIAL_HEAD.index:
        return []
    for index, (term, command) in sorted(log.items()):
        if entry := entry_payload(command):
            outcomes = machine.apply_entry(index, term, entry).outcomes
            commands += _worker_commands_in(index, wire.Entry.FromString(entry), outcomes)
    return commands if machine.rolling_hash == newest.rolling_hash else []


def _committed_entries(data: Path, saved_index: int) -> dict[int, tuple[int, bytes]]:
    """Return terms and commands by index. Later records replace truncated entries."""
    entries = (
        record_format.decode_entry(record.payload)
        for _, held in segments(data)
        for record in held
        if record.kind is Kind.ENTRY
    )
    return {index: (term, command) for index, term, command in entries if index <= saved_index}


def _worker_commands_in(
    index: int, entry: wire.Entry, outcomes: tuple[Outcome, ...]
) -> Iterator[dict[str, Any]]:
    for command, outcome in zip(entry.commands, outcomes, strict=True):
        kind = command.WhichOneof("kind") or ""
        if kind in _WORKER_COMMANDS:
            body = getattr(command, kind)
            is_idle = any(outcome.facts.get(fact) for fact in _WITHOUT_EFFECT)
            yield {
                "index": index,
                "execution": body.execution,
                "word": _WORKER_COMMANDS[kind],
                "token": body.token,
                "accepted": isinstance(outcome, Applied) and not is_idle,
            }
