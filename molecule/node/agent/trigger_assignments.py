"""Track the triggers assigned to this node, with the worker and the health of each.

This module is pure. Only `AgentCore` modifies the assignments.

Invariant: a trigger runs in one worker at a time, with the newest fencing token from the leader.
"""

from collections.abc import Iterable
from dataclasses import dataclass

from molecule.node.agent.assignments import AgentOutbox
from molecule.node.agent.trigger_changes import TriggerChanges, TriggerName
from molecule.node.agent.worker_pool import WorkerPool
from molecule.wire.v1 import peer_pb2 as p
from molecule.wire.v1 import worker_pb2 as w

_STABLE_MS = 60_000
"""A trigger whose worker dies twice within this time is failing, until one lasts as long."""


@dataclass(slots=True)
class AssignedTrigger:
    """A trigger that the leader assigned to this node."""

    run: w.RunTrigger
    worker: str | None = None
    health: w.TriggerHealth | None = None
    """The health last reported for this assignment, by any worker that has run it."""
    own_failures: int = 0
    """The failures in that report, which do not include deaths."""
    deaths: int = 0
    """The number of its workers that died in a row."""
    death_error: str = ""
    died_at_ms: int = 0

    def show_deaths(self) -> None:
        """Report repeated deaths as failures, which the dead workers could not do."""
        if self.deaths < 2:
            return
        health = self.health = self.health or w.TriggerHealth()
        health.failures = max(health.failures, self.deaths)
        if health.failed_at_ms <= self.died_at_ms:
            health.failed_at_ms, health.error = self.died_at_ms, self.death_error
            health.error_code = "worker_died"


class TriggerAssignments:
    """The triggers assigned to this node, keyed by environment and process."""

    def __init__(self, pool: WorkerPool) -> None:
        self._pool = pool
        self._held: dict[TriggerName, AssignedTrigger] = {}
        self._waiting: dict[TriggerName, AssignedTrigger] = {}
        """The triggers without a worker."""
        self._restarted: dict[TriggerName, AssignedTrigger] = {}
        """The triggers whose worker died recently."""
        self.changes = TriggerChanges()

    def __len__(self) -> int:
        return len(self._held)

    def run_message(self, environment: str, process: str) -> w.RunTrigger | None:
        """Return the message that starts a process's trigger, or None if not assigned here."""
        held = self._held.get((environment, process))
        return held.run if held is not None else None

    def workers(self) -> set[str]:
        """Return the workers that run a trigger."""
        return {held.worker for held in self._held.values() if held.worker is not None}

    def assign(self, run: w.RunTrigger, out: AgentOutbox) -> None:
        """Accept a trigger from the leader, first stopping one with an older fencing token."""
        held = self._held.get((run.environment, run.process))
        if held is not None:
            if held.run.token >= run.token:
                return
            self._stop(held, out)
        name = (run.environment, run.process)
        self._held[name] = self._waiting[name] = AssignedTrigger(run)
        self.changes.add(name)

    def unassign(self, stop: w.StopTrigger, out: AgentOutbox) -> None:
        """Stop a trigger that the leader has unassigned from this node."""
        held = self._held.get((stop.environment, stop.process))
        if held is not None and held.run.token <= stop.token:
            self._stop(held, out)

    def stop_all(self, out: AgentOutbox) -> None:
        """Stop all triggers, because the cluster may have reassigned them to other nodes."""
        for held in list(self._held.values()):
            self._stop(held, out)

    def _stop(self, held: AssignedTrigger, out: AgentOutbox) -> None:
        self._remove((held.run.environment, held.run.process))
        if held.worker is not None and self._pool.get(held.worker) is not None:
            stop = w.StopTrigger(
                environment=held.run.environment, process=held.run.process, token=held.run.token
            )
            out.to_workers.append((held.worker, w.ToWorker(stop_trigger=stop)))

    def _remove(self, name: TriggerName) -> None:
        del self._held[name]
        self._waiting.pop(name, None)
        self._restarted.pop(name, None)
        self.changes.add(name)

    def undelivered(self, run: w.RunTrigger) -> None:
        """Drop a trigger whose run message never reached a worker."""
        held = self.run_message(run.environment, run.process)
        if held is not None and held.token == run.token:
            self._remove((run.environment, run.process))

    def worker_died(self, worker: str, cause: str, *, time_ms: int) -> None:
        """Mark the triggers of a dead worker as waiting for another worker."""
        for name, held in self._held.items():
            if held.worker == worker:
                self._waiting[name] = self._restarted[name] = held
                self.changes.add(name)
                held.worker = None
                held.deaths, held.died_at_ms = held.deaths + 1, time_ms
                held.death_error = f"{held.deaths} workers in a row died; the last: {cause}"
                held.show_deaths()

    def place_waiting(self, out: AgentOutbox) -> None:
        """Give each trigger without a worker to a ready shared worker."""
        slot = self._pool.choose(("", 0), alone=False) if self._waiting else None
        if slot is None:
            return
        for held in self._waiting.values():
            held.worker = slot.worker
            out.to_workers.append((slot.worker, w.ToWorker(run_trigger=held.run)))
        self._waiting.clear()

    def record_health(
        self, worker: str, statuses: Iterable[w.TriggerStatus], *, time_ms: int
    ) -> None:
        """Record the health that a worker reports for its changed triggers.

        The last success, error and gap are carried over, because a new worker does not know them.
        """
        for status in statuses:
            held = self._held.get((status.environment, status.process))
            if held is None or (held.worker, held.run.token) != (worker, status.token):
                continue
            health, before = w.TriggerHealth(), held.health or w.TriggerHealth()
            health.CopyFrom(status.health)  # A part would keep the whole status in memory.
            health.succeeded_at_ms = max(health.succeeded_at_ms, before.succeeded_at_ms)
            if health.HasField("poll_due_at_ms") and not health.poll_due_at_ms:
                health.poll_due_at_ms = before.poll_due_at_ms
            if not health.failed_at_ms:
                health.failed_at_ms, health.error = before.failed_at_ms, before.error
                health.error_code = before.error_code
            if not health.gap_at_ms:
                health.gap_at_ms, health.gap = before.gap_at_ms, before.gap
                health.gap_messages = before.gap_messages
            held.health, held.own_failures = health, health.failures
            held.show_deaths()
            self.changes.add((status.environment, status.process))
        self._forget_deaths(worker, time_ms=time_ms)

    def _forget_deaths(self, worker: str, *, time_ms: int) -> None:
        for name, held in list(self._restarted.items()):
            if held.worker == worker and time_ms - held.died_at_ms >= _STABLE_MS:
                del self._restarted[name]
                held.deaths = 0
                if held.health is not None:
                    held.health.failures = held.own_failures
                self.changes.add(name)

    def heartbeat_entries(self) -> list[p.Heartbeat.HeldTrigger]:
        """Return the triggers that the next heartbeat lists."""
        names = self.changes.pending if self.changes.confirmed else self._held
        return [self._entry(name) for name in names]

    def _entry(self, name: TriggerName) -> p.Heartbeat.HeldTrigger:
        held = self._held.get(name)
        token, health = (0, None) if held is None else (held.run.token, held.health)
        return p.Heartbeat.HeldTrigger(
            environment=name[0], process=name[1], token=token, health=health
        )
