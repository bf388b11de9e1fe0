"""Replicated records of concurrency keys that are blocked by dead letters or stragglers.

`run_queues.py` decides which execution gets a key next. `straggler_key_locks.py` decides how long
a key stays blocked after its execution has finished.
"""

from dataclasses import dataclass
from typing import NamedTuple

from molecule.model.naming.ids import ExecutionId, NodeId, ProcessName, Token


class KeyName(NamedTuple):
    """A concurrency key, scoped to an environment and a process."""

    environment: str
    process: ProcessName
    key: str


class HeldFor(NamedTuple):
    """A finished execution whose open dead letters block its concurrency key."""

    execution: ExecutionId
    dead_letters: int
    key_serial: int
    """The execution's position in the key's queue, which redrives of its dead letters inherit; 0 if
    unknown.
    """


@dataclass(frozen=True, slots=True)
class KeyHold:
    """A concurrency key that is blocked by open dead letters.

    `execution` is the first of the executions that produced them.
    """

    execution: ExecutionId
    dead_letters: int
    held_at_ms: int
    held_for: tuple[HeldFor, ...] = ()
    """The blocking executions in the order they finished; empty if only the first is known."""

    @property
    def key_serial(self) -> int:
        """The earliest position in the key's queue that is reserved for a redrive.

        Executions after it must wait.
        """
        return min((blocker.key_serial for blocker in self.held_for), default=0)


@dataclass(frozen=True, slots=True)
class Straggler:
    """A finished execution whose last owner or last request may still be running."""

    execution: ExecutionId
    key: KeyName
    """Its key string is empty if the execution has only queue items or claims to keep."""
    token: Token
    """Fencing token of the last assignment."""
    node: NodeId
    """The node that has not yet confirmed that it stopped; empty if only `until_ms` is awaited."""
    until_ms: int
    """Cluster time at which the last in-doubt effect can no longer be in flight; 0 if none."""
    ended_at_ms: int
