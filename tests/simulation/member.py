"""The interface between the simulated world and the Raft implementation under test.

Adapters implement `Member`, and the world implements `Port`. Invariant: a member accesses time, the
network, the disk and randomness only through its port.
"""

import enum
import random
from collections.abc import Callable
from typing import NamedTuple, Protocol

from molecule.raft.model.configuration import Configuration
from molecule.raft.model.membership_changes import Change
from tests.simulation.disk import Disk
from tests.simulation.register import Register


class Role(enum.Enum):
    """The role that a member believes it has."""

    FOLLOWER = "follower"
    CANDIDATE = "candidate"
    LEADER = "leader"


class View(NamedTuple):
    """The observable state of a member. It is built and compared after every round."""

    role: Role
    term: int
    leader: str | None
    log_first: int
    log_last: int
    # The member lost part of its log that may have mattered, so it needs every other vote.
    has_doubts: bool = False
    # On a leader, the match index of each other voter.
    matched: tuple[tuple[str, int], ...] = ()
    # The member's current configuration, and the latest one that it knows is committed.
    configuration: Configuration | None = None
    committed: Configuration | None = None
    # On a leader, the learners that can be promoted.
    ready: tuple[str, ...] = ()


class MemberStopped(Exception):
    """Raised when a member refuses to continue, which ends its process."""


class Port(Protocol):
    """The services that the world provides to one incarnation of a member."""

    @property
    def name(self) -> str: ...

    @property
    def voters(self) -> tuple[str, ...]:
        """The founding voters. A joining member is not among them."""

    @property
    def birth(self) -> str:
        """The ID that a new data directory gets."""

    @property
    def disk(self) -> Disk: ...

    @property
    def rng(self) -> random.Random: ...

    @property
    def register(self) -> Register: ...

    def now_s(self) -> float:
        """Return the time of the member's monotonic clock."""

    def send(self, peer: str, connection: int, frame: object, size_bytes: int) -> None: ...

    def wake_at(self, local_s: float) -> None:
        """Schedule `wake` at this local time, replacing the previous wake-up time."""

    def run_later(self, delay_s: float, action: Callable[[], None]) -> None:
        """Run an action after a delay in true time, unless this incarnation has ended."""

    def applied(self, index: int, term: int, data: bytes, *, in_term: int) -> None:
        """Report that a committed entry was applied while the member was in term `in_term`."""

    def loaded(self, index: int) -> None:
        """Report that the register was loaded from a snapshot."""

    def settled(self, ticket: int, index: int | None, *, definite: bool) -> None:
        """Report a proposal as committed at `index`, or as failed, definitely or not."""

    def read_from(self, ticket: int, index: int | None) -> None:
        """Report the index at which a read barrier completed, or None if it failed."""

    def spoke(self, term: int) -> None:
        """Report that the process sent a message in this term."""

    def voted(self, term: int, candidate: str) -> None:
        """Report that the process sent a vote."""

    def promised(self, term: int, index: int) -> None:
        """Report that the process acknowledged the log up to `index`."""

    def cut(self, index: int, term: int, *, in_term: int) -> None:
        """Report that an entry was truncated while the member was in term `in_term`."""

    def restart(self) -> None:
        """End this incarnation and start the next at once, as after installing a snapshot."""


class Member(Protocol):
    """One incarnation of a Raft implementation."""

    def link_up(self, peer: str, connection: int) -> None: ...

    def link_down(self, peer: str, connection: int) -> None: ...

    def receive(self, peer: str, connection: int, frame: object) -> None: ...

    def wake(self) -> None: ...

    def settle(self) -> None:
        """Run one round after all inputs of this instant have been delivered."""

    def propose(self, data: bytes, ticket: int) -> None:
        """Propose an entry. The result is reported through `Port.settled`."""

    def barrier(self, ticket: int) -> None:
        """Request a read barrier. The result is reported through `Port.read_from`."""

    def change(self, change: Change, ticket: int) -> None:
        """Propose a membership change. The result is reported through `Port.settled`."""

    def transfer_leadership(self, to: str) -> None:
        """Transfer leadership to another member."""

    def snapshot(self) -> None:
        """Save the state and compact the journal, if that is possible now."""

    def view(self) -> View: ...

    def log_term(self, index: int) -> int | None:
        """Return the term of the entry at `index`, or None if it is not in the in-memory log."""
