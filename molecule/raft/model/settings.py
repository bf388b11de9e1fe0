"""The timeouts, limits and library workaround switches of a replica.

`molecule.config` reads the settings, and this module converts durations to seconds. `Guards` exists
only for the simulator: production code must always use its defaults.
"""

from dataclasses import dataclass
from typing import Self

from molecule import config


@dataclass(frozen=True, slots=True)
class Timing:
    """Raft timeouts and intervals, in seconds of the monotonic clock."""

    election_min: float = 0.3
    election_max: float = 0.6
    step_down: float = 0.6
    keepalive: float = 0.1
    campaigns_last: bool = False
    """Whether this voter's election timer expires after the timers of the other voters, so that it
    normally wins only if their logs are behind.
    """

    def scaled(self, factor: float) -> Self:
        """Return a copy with every duration multiplied by `factor`. Profile `relaxed` uses 4."""
        return type(self)(
            election_min=self.election_min * factor,
            election_max=self.election_max * factor,
            step_down=self.step_down * factor,
            keepalive=self.keepalive * factor,
            campaigns_last=self.campaigns_last,
        )

    @classmethod
    def from_config(cls, timing: config.Timing, *, campaigns_last: bool = False) -> Self:
        """Convert the timing section of the node configuration."""
        return cls(
            election_min=timing.election_min_ms / 1000,
            election_max=timing.election_max_ms / 1000,
            step_down=timing.step_down_ms / 1000,
            keepalive=timing.raft_keepalive_ms / 1000,
            campaigns_last=campaigns_last,
        )


@dataclass(frozen=True, slots=True)
class RaftLimits:
    """The size and count limits of the Raft implementation."""

    entry_bytes_max: int = config.Limits().entry_bytes_max
    append_bytes_max: int = 1024 * 1024
    """An append ends with the first entry that takes it past this size."""
    append_entries_max: int = 1024
    segment_bytes: int = 16 * 1024 * 1024
    entries_kept: int = 4096
    """How many entries to retain below a snapshot, so that a slightly lagging follower does not
    need the snapshot.
    """
    bytes_kept: int = 32 * 1024 * 1024
    """The maximum size of the entries retained below a snapshot, which stay in memory."""
    bytes_kept_for_snapshots: int = 256 * 1024 * 1024
    """The maximum retained size while a follower is being sent a snapshot and needs the later
    entries.
    """
    bytes_kept_for_archive: int = 64 * 1024 * 1024
    """The maximum retained size for the log archive, which limits how far the archive may lag."""
    reserve_bytes: int = 64 * 1024
    """Journal space that log entries may not use. It is reserved for terms, votes and the MARK
    record that starts each write.
    """
    voters_max: int = 7
    learners_max: int = 8
    removed_kept: int = 64
    """How many of the most recently removed members are remembered."""


@dataclass(frozen=True, slots=True)
class Guards:
    """One switch for the workaround of each PySyncObj finding in `pysyncobj_adapter.py`.

    Turning a switch off restores the library's own behaviour. Only the simulator does so, to prove
    that it detects the resulting bug.
    """

    durable_journal: bool = True
    """Finding 1: sync the journal, and count the vote of a node that lost entries only in a
    unanimous election. If off, nothing is ever synced.
    """
    durable_before_sending: bool = True
    """Finding 2: hold back output until the journal records that it depends on are synced."""
    one_append_in_flight: bool = True
    """Finding 3: allow one unanswered append per follower, and never truncate matching entries."""
    clamp_commit: bool = True
    """Finding 4: a follower commits only entries that it knows to match the leader's."""
    check_sender: bool = True
    """Finding 5: drop duplicate frames, and frames from old links or terms."""
    pre_vote: bool = True
    """Finding 6: use pre-vote and `TermTooLow`, and refuse votes while a leader is alive."""
    keepalives: bool = True
    """Finding 7: send keep-alives that do not wait for the disk."""
    majority_rounds: bool = True
    """Finding 8: step down without a majority, and confirm leadership before each read."""
    one_change_at_a_time: bool = True
    """Finding 9: a membership change requires the previous one to be committed, a commit in the
    current term, and a live majority.
    """
    own_snapshots: bool = True
    """Finding 10: keep the entries after a snapshot across restarts and snapshot installations."""
