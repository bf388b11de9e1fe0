"""Define the fault interface and the fault kinds that users can request.

Invariant: a fault counts only if its effect was observed; a successful injection command is not
enough. `end` undoes everything that `begin` did, even if `begin` stopped halfway.
"""

import enum
from typing import Any, Final, Protocol


class NotConfirmed(Exception):
    """The fault was injected, but its effect was not observed."""


class NotHealed(Exception):
    """A victim did not resume accepting work; the message says what was tried."""


class Kind(enum.StrEnum):
    """Fault kinds, by the names that `--faults` accepts."""

    KILL = "kill"
    KILL_WORKER = "kill_worker"
    FREEZE = "freeze"
    PARTITION = "partition"


DESCRIPTIONS: Final = {
    Kind.KILL: "kills a node and restarts it later",
    Kind.KILL_WORKER: "kills a worker; its supervisor starts a new one",
    Kind.FREEZE: "pauses a node and resumes it later",
    Kind.PARTITION: "isolates a node from the other nodes",
}


class VictimRole(enum.StrEnum):
    """The role of the nodes that a fault targets."""

    LEADER = "leader"
    FOLLOWER = "follower"
    WORKER_NODE = "worker node"
    MAJORITY = "majority"


class Fault(Protocol):
    """One fault, bound to the nodes that it targets (its victims)."""

    async def begin(self) -> None:
        """Inject the fault. Raises `NotConfirmed` if that is not possible."""

    async def confirm(self) -> dict[str, Any]:
        """Wait out the fault and return evidence of its effect, or raise `NotConfirmed`."""

    async def end(self) -> None:
        """Heal the fault and wait until the victims accept work, or raise `NotHealed`.

        Safe to call again, even after a call was cancelled halfway.
        """
