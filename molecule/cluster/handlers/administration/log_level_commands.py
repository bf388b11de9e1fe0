"""Handle the command that temporarily changes the workers' log level for a process.

Invariant: the level is replicated, so it survives leader changes and applies to nodes that start
later. It ends automatically, because the leader stops distributing an expired level.
"""

from collections.abc import Iterator
from dataclasses import dataclass
from typing import Final

from molecule.cluster.handlers.deployments.deployment_commands import actor_text
from molecule.cluster.rules.executions import step_records
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.command_outcome import Applied, Outcome, Rejected
from molecule.cluster.state.entry_changes import Changes
from molecule.cluster.state.records.connection import Override
from molecule.cluster.state.records.operator_controls import LogLevel
from molecule.cluster.state.row_codec import join_row_key
from molecule.model.naming.ids import ProcessName
from molecule.wire.v1 import commands_pb2 as wire

LEVELS: Final = ("debug", "info", "warning", "error")
FOR_MS_MAX: Final = 86_400_000
"""Maximum duration, so that a forgotten log level does not fill the disk."""


@dataclass(frozen=True, slots=True)
class ProcessLogLevel:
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

    levels = state.controls.log_levels
    obsolete = [
        key for key, setting in levels.items() if key == name or setting.until_ms <= state.time_ms
    ]
    for key in obsolete:
        del levels[key]
        changes.dirty.mark("levers", join_row_key(("log", *key)))
    if command.level:
        reason = step_records.truncate(state, command.reason)
        override = Override(state.time_ms, actor_text(command.actor), reason, state.index)
        levels[name] = LogLevel(command.level, state.time_ms + command.for_ms, override)
        changes.dirty.mark("levers", join_row_key(("log", *name)))
    return Applied()


def active_levels(state: ClusterState, *, time_ms: int) -> Iterator[ProcessLogLevel]:
    """Yield the log levels that are in effect at cluster time `time_ms`."""
    for name, setting in state.controls.log_levels.items():
        if setting.until_ms > time_ms:
            yield ProcessLogLevel("/".join(name), setting.level)
