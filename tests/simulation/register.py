"""The replicated state of a simulated member, built on the product's state machine.

Leadership is a committed claim, and each leader command carries the epoch of that claim. Here a
leader command represents a job that must be assigned only once. Invariant: `apply` depends only on
the state and the entry.
"""

import json
from dataclasses import dataclass, replace
from functools import lru_cache
from typing import Any

from google.protobuf.message import DecodeError

from molecule.cluster.apply import StateMachine
from molecule.cluster.commands import VERSION
from molecule.cluster.state.command_outcome import Applied
from molecule.wire.v1 import commands_pb2 as wire


def put(identifier: str, padding: int = 0) -> bytes:
    """Return a client write, padded to a realistic size."""
    return _entry(
        submit_execution=wire.SubmitExecution(
            execution=identifier, idempotency_key=identifier, body_digest="x" * padding
        )
    )


def claim(member: str, life: str) -> bytes:
    """Return the entry with which an elected member claims the next epoch."""
    return _entry(claim_leadership=wire.ClaimLeadership(node=member, life=life))


def give_job(member: str, epoch: int, job: int, nonce: str) -> bytes:
    """Return the entry with which a leader assigns a job in the epoch it believes it holds."""
    # This unassigns a trigger that runs nowhere, so it applies exactly if the epoch is current.
    return _entry(
        assign_trigger=wire.AssignTrigger(
            epoch=epoch, environment=member, process=str(job), reason=nonce
        )
    )


def _entry(**kind: Any) -> bytes:
    return wire.Entry(commands=[wire.Command(version=VERSION, **kind)]).SerializeToString()


def show(data: bytes) -> str:
    """Return a readable summary of an entry."""
    try:
        return " ".join(str(wire.Entry.FromString(data)).split())[:120]
    except DecodeError:
        return f"garbage {data[:40]!r}"


@dataclass(frozen=True, slots=True)
class Outcome:
    """The effect of one entry: the epoch it created, or the job it assigned and by which leader."""

    epoch: int | None = None
    leader: str | None = None
    job: int | None = None


NOTHING = Outcome()


@lru_cache(maxsize=1024)
def _intended_outcome(data: bytes) -> Outcome:
    """Return the effect of an entry without its epoch. Cached, as all members apply it."""
    command = wire.Entry.FromString(data).commands[0]
    match command.WhichOneof("kind"):
        case "claim_leadership":
            return Outcome(leader=command.claim_leadership.node)
        case "assign_trigger":
            assignment = command.assign_trigger
            return Outcome(leader=assignment.environment, job=int(assignment.process))
        case _:
            return NOTHING


class StateCopy:
    """The read-only view that the world needs of a replica's state."""

    __slots__ = ("_machine",)
    _machine: StateMachine

    @property
    def applied(self) -> int:
        """The index of the last applied entry."""
        return self._machine.index

    @property
    def epoch(self) -> int:
        """The current epoch."""
        return self._machine.state.epoch

    @property
    def chain(self) -> bytes:
        """The rolling hash of all entries and outcomes so far."""
        return self._machine.rolling_hash

    def state_hash(self) -> bytes:
        """Return the hash of the whole state."""
        return self._machine.state_hash()


class Register(StateCopy):
    """One member's replica of the state. Only `apply` and `load` change it."""

    __slots__ = ("_checks_epoch", "job", "minted")

    def __init__(self, *, checks_epoch: bool = True) -> None:
        self._checks_epoch = checks_epoch
        self._machine = StateMachine()
        self.job = 0
        # The epochs created during this incarnation, by the index of their claim.
        self.minted: dict[int, int] = {}

    def apply(self, index: int, term: int, data: bytes) -> Outcome:
        """Apply one committed entry."""
        intended = _intended_outcome(data)
        if intended.job is not None and not self._checks_epoch:
            # Disable the epoch check by rewriting the command to carry the current epoch.
            command = wire.Entry.FromString(data).commands[0]
            command.assign_trigger.epoch = self.epoch
            data = wire.Entry(commands=[command]).SerializeToString()
        outcome = self._machine.apply_entry(index, term, data).outcomes[0]
        if intended is NOTHING or not isinstance(outcome, Applied):
            return NOTHING
        if intended.job is None:
            self.minted[index] = self.epoch
        else:
            self.job = max(self.job, intended.job)
        return replace(intended, epoch=self.epoch)

    def dump(self) -> bytes:
        """Serialize the state for a snapshot."""
        machine = self._machine
        rows = [(table, key, (value or b"").hex()) for table, key, value in machine.rows()]
        return json.dumps([machine.index, machine.term, self.chain.hex(), self.job, rows]).encode()

    def load(self, content: bytes) -> None:
        """Load a state written by `dump`, ignoring trailing padding."""
        index, term, chain, self.job, rows = json.loads(content)
        self._machine = StateMachine.restore(
            ((table, key, bytes.fromhex(value)) for table, key, value in rows),
            index=index,
            term=term,
            rolling_hash=bytes.fromhex(chain),
        )
