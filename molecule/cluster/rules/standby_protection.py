"""Decide whether effects and input wait for the standby (protected mode).

Invariant: protection belongs to one generation. A promoted or restored cluster has no standby, so
its protection is suspended, which raises an alert until an operator turns it on or off.
"""

from collections.abc import Callable
from functools import wraps
from typing import Final, Literal

from molecule.cluster.rules import replay_table
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.command_outcome import Applied, Outcome
from molecule.cluster.state.entry_changes import Changes

Mode = Literal["off", "on", "suspended"]

INPUT_FACT: Final = "awaits_standby"
"""Marks the outcome of a command whose input must stay at its source until the standby has it."""


def mode(state: ClusterState) -> Mode:
    """Return the protection mode that is in effect."""
    protection = state.controls.protection
    if protection is None:
        return "off"
    is_current = protection.generation == state.generation.number
    return "on" if is_current and protection.mode == "on" else "suspended"


def is_protected(state: ClusterState) -> bool:
    """Return whether an effect may run only after its intent has reached the standby."""
    return mode(state) == "on"


def waiting(state: ClusterState) -> int:
    """Return the number of executions that wait until the standby is reachable again."""
    return len(state.standby_waits)


def holds_input(state: ClusterState) -> bool:
    """Return whether a source may release its input only after the standby has stored it."""
    return is_protected(state) and state.rules_version >= replay_table.PROTECTED_INPUT


def accepts_input[Command](
    handler: Callable[[ClusterState, Command, Changes], Outcome],
) -> Callable[[ClusterState, Command, Changes], Outcome]:
    """Add `INPUT_FACT` to a handler's outcomes, because a worker node cannot read the mode."""

    @wraps(handler)
    def handle(state: ClusterState, command: Command, changes: Changes) -> Outcome:
        outcome = handler(state, command, changes)
        if holds_input(state) and isinstance(outcome, Applied):
            return Applied(outcome.value, {**outcome.facts, INPUT_FACT: True})
        return outcome

    return handle
