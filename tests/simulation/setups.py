"""Select what to simulate: our replica or unmodified PySyncObj, and the disabled checks.

Tests, the command line and the minimiser all build their runs here. Invariant: a setup and a seed
together identify exactly one run.
"""

from dataclasses import dataclass, replace
from typing import Literal

from molecule.raft.model.settings import Guards
from tests.simulation.faults import Fault
from tests.simulation.gc_control import gc_paused
from tests.simulation.library_member import make_library_factory
from tests.simulation.options import (
    Options,
    biased_towards,
    random_options,
    with_changes,
    with_disks_that_forget,
)
from tests.simulation.replica_member import make_replica_factory
from tests.simulation.world import Report, World

# PySyncObj keeps its own timing. The replica's election timeout is at most half a second.
_LIBRARY_ELECTION_S = 1.4
_REPLICA_ELECTION_S = 0.6

# The findings of pysyncobj_adapter.py by number, each with the switch of its safety check.
GUARDS = {
    1: "durable_journal",
    2: "durable_before_sending",
    3: "one_append_in_flight",
    4: "clamp_commit",
    5: "check_sender",
    6: "pre_vote",
    7: "keepalives",
    8: "majority_rounds",
    9: "one_change_at_a_time",
    10: "own_snapshots",
}
# The epoch check belongs to the state machine, not to the replica.
EPOCH_CHECK = 15
FINDINGS = (*GUARDS, EPOCH_CHECK)
VOTERS_BY_FINDING = {5: (5,), 9: (3,)}
"""The cluster sizes that expose a finding quickly. The other findings use 3 and 5 voters."""


@dataclass(frozen=True, slots=True)
class Setup:
    """A kind of Raft run. `guards_off` and `aim` bias its options towards a finding."""

    voters: int = 3
    faults: int = 150
    member: Literal["replica", "library"] = "replica"
    guards_off: tuple[int, ...] = ()
    aim: int | None = None
    changes: bool = False
    """Whether machines join, leave and are replaced."""
    disks_forget: bool = False
    """Whether syncs fail in such a way that their data stays readable until the power is lost."""

    def command(self, seed: int) -> str:
        """Return the command that replays a seed of this setup."""
        parts = ["./dev simulate", f"--seed {seed}", f"--voters {self.voters}"]
        parts.append(f"--faults {self.faults}")
        if self.member != "replica":
            parts.append(f"--member {self.member}")
        if self.guards_off:
            parts.append(f"--guards-off {','.join(map(str, self.guards_off))}")
        if self.aim is not None:
            parts.append(f"--aim {self.aim}")
        if self.changes:
            parts.append("--changes")
        if self.disks_forget:
            parts.append("--disks-forget")
        return " ".join(parts)

    def options(self, seed: int) -> Options:
        """Return the options of a seed in this setup."""
        options = random_options(seed, self.voters, self.faults)
        finding = self.aim or next(iter(self.guards_off), None)
        if finding is not None:
            options = biased_towards(options, finding, seed)
        if self.changes:
            options = with_changes(options, seed)
        if self.disks_forget:
            options = with_disks_that_forget(options)
        return replace(
            options,
            checks_epoch=EPOCH_CHECK not in self.guards_off,
            forgives=bool(self.guards_off),
        )

    def run(self, seed: int, faults: tuple[Fault, ...] | None = None) -> Report:
        """Run a seed, optionally with a subset of its faults."""
        with gc_paused():
            return self._run(seed, faults)

    def _run(self, seed: int, faults: tuple[Fault, ...] | None) -> Report:
        if self.member == "library":
            options = self.options(seed)
            if options.changes_every_s:
                # PySyncObj makes its own membership changes, so only safety is checked.
                options = replace(options, spares=0, checks_calm=False)
            return World(
                seed,
                options,
                make_library_factory(changes=bool(options.changes_every_s)),
                election_s=_LIBRARY_ELECTION_S,
                faults=faults,
            ).run()
        off = {GUARDS[finding]: False for finding in self.guards_off if finding in GUARDS}
        return World(
            seed,
            self.options(seed),
            make_replica_factory(Guards(**off)),
            election_s=_REPLICA_ELECTION_S,
            faults=faults,
        ).run()
