"""Handle the command that temporarily changes the workers' log level for a process.

Invariant: the level is replicated, so it survives leader changes and applies to nodes that start
later. It ends automatically, because the leader stops distributing an expired level.
"""

from collections.abc import Iterator
from dataclasses import dataclass
from typing import Final

from molecule.cluster import records
from molecule.cluster.apply_deployments import actor_text
from molecule.cluster.changes import Changes
from molecule.cluster.connection import Lever
from molecule.cluster.outcome import Applied, Outcome, Rejected
from molecule.cluster.row_parts import joined
from molecule.cluster.state import ClusterState
from molecule.cluster.steering import LogLevel
from molecule.model.ids import ProcessName
from molecule.wire.v1 import commands_pb2 as wire

LEVELS: Final = ("debug", "info", "warning", "error")
FOR_MS_MAX: Final = 86_400_000
"""Maximum duration, so that a forgotten log level does not fill the disk."""


@dataclass(frozen=True, slots=True)
class Told:
    """The log level of a process, as sent to workers."""

    process: str
    """The process, as `ENVIRONMENT/NAME`."""
    level: str


def set_log_level(state: ClusterState, command: wire.SetLogLevel, changes: Changes) -> Outcome:
    """Set or clear a temporary log level, and remove expired ones."""
    name = (command.environment, ProcessName(command.process))
    if name not in state.deployments:
        return Rejected("unknown_process")
    if command.level and command.level not in LEVELS:
        return Rejected("invalid", {"field": "level"})
    if command.level and not 0 < command.for_ms <= FOR_MS_MAX:
        return Rejected("invalid", {"field": "for_ms"})

    levels = state.steering.log_levels
    over = [one for one, known in levels.items() if one == name or known.until_ms <= state.time_ms]
    for one in over:
        del levels[one]
        changes.dirty.mark("levers", joined(("log", *one)))
    if command.level:
        reason = records.text(state, command.reason)
        lever = Lever(state.time_ms, actor_text(command.actor), reason, state.index)
        levels[name] = LogLevel(command.level, state.time_ms + command.for_ms, lever)
        changes.dirty.mark("levers", joined(("log", *name)))
    return Applied()


def in_force(state: ClusterState, *, time_ms: int) -> Iterator[Told]:
    """Yield the log levels that are in effect at cluster time `time_ms`."""
    for name, known in state.steering.log_levels.items():
        if known.until_ms > time_ms:
            yield Told("/".join(name), known.level)
