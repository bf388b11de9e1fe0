"""A whole-node world with a standby location, in which a promotion forks the log.

The checkers follow the promoted side, and forget the entries that it lacks. The former replicas
may keep running, and are then judged only by what reaches the target.

Invariant: in protected mode, no submission has a `once` effect twice, whichever side sends it.
"""

from dataclasses import replace
from typing import Any

from molecule.cluster.state.cluster_state import ClusterState
from molecule.model.effect import Effect
from molecule.raft.protocol import takeover
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import worker_pb2 as w
from tests.simulation.host import Host
from tests.simulation.invariants import Checker
from tests.simulation.whole.contract_checker import ContractChecker
from tests.simulation.whole.location_operator import LocationOperator
from tests.simulation.whole.replicated import Replicated
from tests.simulation.whole.target import Sent
from tests.simulation.whole.worker import SimWorker
from tests.simulation.whole.world import FOLDER, WholeWorld


class LocationWorld(WholeWorld):
    """One run in which the spare machines are the standby."""

    operator_type = LocationOperator

    def __init__(self, *arguments: Any, **options: Any) -> None:
        self.former: dict[str, ContractChecker] = {}
        """The replicas that a promotion left behind, and the record of their log."""
        self.fenced: set[str] = set()
        self._forks: list[ContractChecker] = []
        self._promotions: set[tuple[int, int]] = set()
        self._inherited: set[str] = set()
        """The documents that were referenced at a promotion, and so may have been lost."""
        self._in_flight: set[tuple[str, float]] = set()
        """The requests that were sent since the last promotion, on the promoted side."""
        self._paid: dict[tuple[str, str], str] = {}
        super().__init__(*arguments, **options)
        if not self.whole.is_protected:
            # Executions with one concurrency key wait for the operator's answers one by one.
            self.draining_max_s *= 4

    @property
    def state(self) -> ClusterState:
        """The latest committed state."""
        return self.promises.state

    def location_of(self, name: str) -> str:
        return "dc2" if int(name[1:]) > self.options.voters else super().location_of(name)

    def coverage(self) -> dict[str, int]:
        return {**super().coverage(), **self.operator.counts}

    def contract_for(self, host: Any, index: int, term: int, data: bytes) -> ContractChecker:
        commands = c.Entry.FromString(data).commands
        is_promotion = any(command.HasField("promote_standby") for command in commands)
        if is_promotion and (index, term) not in self._promotions:
            self._promotions.add((index, term))
            # A competing promotion is not a fork, so that the Raft checker reports it.
            if not self.former:
                self._fork(host, index)
        return self.former.get(host.name, self.promises)

    def _fork(self, promoted: Any, index: int) -> None:
        self.note("promoted", promoted.name, index)
        if promoted.member is None:  # A sole voter applies its log while it is still starting.
            alone = takeover.configuration_after(self.operator.committed, [promoted.name])
            members = replace(alone, index=index + 1)
        else:
            members = promoted.member.configuration
        self.operator.committed = members
        abandoned = self.promises
        self._forks.append(abandoned)
        self.former = {name: abandoned for name in self.hosts if not members.member(name)}
        for name in self.former:
            self.hosts[name]._checker = _Unchecked(tuple(self.hosts))
        self.promises = self._make_contract_checker()
        violation, replica = self.checker.violation, Replicated(self.limits)
        for at, entry in self.checker.forget_from(index):
            replica.apply(at, entry.term, entry.data)
            state = replica.replica.state
            self.promises.applied(at, entry.data, replica.last, replica.outcomes, state)
        # These entries were checked when they committed, against the machines as they were then.
        self.checker.violation = violation
        self._inherited.update(self.state.documents)
        self._in_flight.clear()
        self.traffic.follow_promotion(self.promises, self.former)

    def rejoin(self, host: Host) -> None:
        """Start a former replica with an empty data directory."""
        del self.former[host.name]
        self.fenced.discard(host.name)
        host._checker = self.checker
        host.empty_disk()
        host.is_enrolled = True
        host.start()
        self.reach_changed()

    def round_ended(self, host: Host) -> None:
        if host.name not in self.former:
            super().round_ended(host)

    def ended(self, host: Any, reason: str, *, restart_s: float | None) -> None:
        if host.member is not None and host.member._formation.is_expelled:
            self.fenced.add(host.name)
        super().ended(host, reason, restart_s=restart_s)

    def holders(self, digest: str) -> int:
        is_exempt = digest in self._inherited or self._is_still_moving(digest)
        return len(self.hosts) if is_exempt else super().holders(digest)

    def _is_still_moving(self, digest: str) -> bool:
        """Return whether a majority of the location that a switchover is leaving has a document.

        An attempt may store a document before a switchover and first refer to it in the middle.
        """
        locations = self.state.locations
        copies = [
            host.disk.is_durable(f"{FOLDER}/{digest}")
            for name, host in self.hosts.items()
            if self.location_of(name) == locations.standby
        ]
        return bool(locations.switchover_index) and 2 * sum(copies) > len(copies)

    def _members_changed(self) -> None:
        self.promises.recount(self.state)

    def _worker_ordered(self, worker: SimWorker, order: w.ToWorker) -> None:
        if worker.loop.node not in self.former:
            super()._worker_ordered(worker, order)

    def _leaves(self, worker: SimWorker, sent: Sent) -> None:
        if worker.loop.node not in self.former:
            self._in_flight.add((sent.process, sent.deadline_s))
            super()._leaves(worker, sent)

    def _effect(self, sent: Sent) -> None:
        if sent.effect is Effect.ONCE:
            self._check_paid_once(sent)
        if (sent.process, sent.deadline_s) in self._in_flight:
            super()._effect(sent)

    def _check_paid_once(self, sent: Sent) -> None:
        """Identify an effect by its submission, which gets a new execution if it was lost."""
        origin, _, step = sent.key.partition("/")
        if self.whole.is_protected:
            logs = (log.executions for log in (self.promises, *self._forks))
            origin = next(log[origin].key for log in logs if origin in log)
        if first := self._paid.get((origin, step)):
            self.checker.missed(
                "a once effect is never repeated",
                f"{step} of {origin} came from {first} and from {sent.process}",
            )
        self._paid[origin, step] = sent.process


class _Unchecked(Checker):
    """The Raft checker of a former replica, whose log no longer counts."""

    def _record_violation(self, invariant: str, detail: str) -> None:
        """Do nothing."""
