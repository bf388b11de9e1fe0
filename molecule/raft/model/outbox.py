"""The output of a replica: plain values that describe what its shell must do.

The replica decides, and the driver or the simulator acts. Everything in an outbox may leave the
process immediately, because the journal records it depends on are already durable.
"""

from dataclasses import dataclass, field
from typing import Literal

from molecule.raft.model.configuration import Configuration


@dataclass(frozen=True, slots=True, order=True)
class SnapshotMark:
    """Identifies a snapshot by the index and term of the last entry that it includes."""

    index: int
    term: int
    configuration: Configuration | None = field(default=None, compare=False)
    """The latest configuration at or below `index`, or None if membership has never changed."""


@dataclass(frozen=True, slots=True)
class Committed:
    """A committed, locally durable entry. Entries are delivered in order, each index once.

    Empty `data` means that the entry has nothing for the state machine.
    """

    index: int
    term: int
    data: bytes


@dataclass(frozen=True, slots=True)
class Role:
    """The current term and leader, as far as this node knows."""

    term: int
    leader: str | None
    is_leader: bool


@dataclass(frozen=True, slots=True)
class Frame:
    """A serialized `RaftFrame` to send to a peer.

    Drop it if `connection` is no longer the current link to that peer.
    """

    peer: str
    connection: int
    data: bytes


Failure = Literal["definite", "indefinite"]
"""How a proposal failed. `definite`: it will never be committed. `indefinite`: it may have been
committed, or may be committed later.
"""


@dataclass(frozen=True, slots=True)
class ProposalResult:
    """The result of a proposal: its log index, or how it failed."""

    ticket: int
    index: int | None
    failure: Failure | None = None


@dataclass(frozen=True, slots=True)
class BarrierResult:
    """The result of a read barrier: the read may proceed once `index` is applied locally.

    `index` is None if this node is not, or is no longer, the leader.
    """

    ticket: int
    index: int | None


@dataclass(slots=True)
class Outbox:
    """The output of one tick. The shell does everything in it, in any order, and then waits."""

    frames: list[Frame] = field(default_factory=list)
    committed: list[Committed] = field(default_factory=list)
    proposal_results: list[ProposalResult] = field(default_factory=list)
    barriers: list[BarrierResult] = field(default_factory=list)
    role: Role | None = None
    """The new role, if it changed."""
    configuration: Configuration | None = None
    """The configuration in effect, committed or not, if it changed."""
    sync_to: int | None = None
    """If set, run `journal.take_write()` off the event loop, then call `synced`."""
    allocate: bool = False
    """If true, run `journal.take_allocation()` off the event loop, then call `allocated`."""
    snapshots_wanted: list[str] = field(default_factory=list)
    """Peers that need a snapshot. Call `snapshot_sent` when each transfer ends."""
    save_formation: bool = False
    """If true, durably save `formation.record()`, then call `formation_saved`."""
    wake_at: float = 0.0
    is_refused: bool = False
    """Whether `fatal` is set because peers rejected this node, so that a restart would not help."""
    fatal: str | None = None
    """If set, the reason why the node must stop. The replica must not be called again."""
