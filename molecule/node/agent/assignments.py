"""Define the agent's records of its assignments, and the actions that its core returns."""

from collections import OrderedDict
from dataclasses import dataclass, field
from enum import Enum, auto

from molecule.config import Limits
from molecule.model.runtime.execution_states import BETWEEN_STEPS
from molecule.model.runtime.workloads import Workload
from molecule.node.agent.worker_slot import WorkerSlot
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import peer_pb2 as p
from molecule.wire.v1 import worker_pb2 as w

_WORKLOADS = {one.value: one for one in Workload}


@dataclass(slots=True)
class AssignedExecution:
    """An execution assigned to this node. `worker` is None until a worker is ready for it."""

    run: w.RunExecution
    received_us: int
    """When the assignment arrived from the leader, by the agent's clock."""
    worker: str | None = None
    running_step: str = ""
    is_stopping_now: bool = False
    """Whether the worker was already asked to release the execution immediately."""

    @property
    def workload(self) -> Workload:
        """The class of the execution. Without a known one, it runs in the node's first worker."""
        return _WORKLOADS.get(self.run.workload, Workload.PINNED)

    def assign_worker(self, worker: str, *, now_us: int) -> None:
        """Give the execution to `worker`.

        The cluster time and the deadline in the assignment are adjusted for the time that it waited
        for a worker.
        """
        self.worker = worker
        waited_ms = (now_us - self.received_us) // 1_000
        self.run.cluster_time_ms += waited_ms
        if self.run.deadline_in_ms:
            self.run.deadline_in_ms = max(1, self.run.deadline_in_ms - waited_ms)


class PastAssignments:
    """Assignments that recently ended here, kept so that late duplicate deliveries are ignored."""

    def __init__(self, limits: Limits) -> None:
        self._tokens: OrderedDict[str, int] = OrderedDict()
        # A session cannot queue more deliveries than this.
        self._kept_max = limits.session_messages_max

    def add(self, execution: str, token: int) -> None:
        """Record that an assignment has ended on this node."""
        self._tokens[execution] = token
        self._tokens.move_to_end(execution)
        if len(self._tokens) > self._kept_max:
            self._tokens.popitem(last=False)

    def forget(self, run: w.RunExecution) -> None:
        """Forget an assignment that never started, unless a later one has replaced its record."""
        if self._tokens.get(run.execution) == run.token:
            del self._tokens[run.execution]

    def has(self, run: w.RunExecution) -> bool:
        """Return whether `run` is a late delivery of an assignment that has already ended."""
        return self._tokens.get(run.execution, 0) >= run.token


def lease_message(until_us: int, cluster_time_ms: int, reply: p.HeartbeatReply) -> w.ToWorker:
    """Return a worker's lease renewal, with the operator overrides from the leader's reply."""
    renewal = w.LeaseRenewal(
        until_boottime_us=until_us,
        cluster_time_ms=cluster_time_ms,
        steered=reply.steered,
        routes=reply.routes if reply.HasField("routes") else None,
        sessions=reply.sessions if reply.HasField("sessions") else None,
        log_levels=reply.log_levels,
        outbound=reply.outbound,
        is_encrypted_at_rest=reply.is_encrypted_at_rest,
    )
    return w.ToWorker(lease=renewal)


@dataclass(slots=True)
class AgentOutbox:
    """The actions that the agent must perform now, in field order."""

    start_workers: list[tuple[str, int]] = field(default_factory=list)
    """The workers to start, each with its memory limit in bytes."""
    kill_workers: list[str] = field(default_factory=list)
    to_workers: list[tuple[str, w.ToWorker]] = field(default_factory=list)
    groups: list[list[c.Command]] = field(default_factory=list)
    """Groups of commands to propose, each retried until it has an outcome."""
    cluster_time: tuple[int, int] | None = None
    """The cluster time in a heartbeat reply, and when that heartbeat was sent."""
    register: bool = False
    fatal: str | None = None


class Blame(Enum):
    """Whether a worker's loss is attributed to the executions that were running a step in it."""

    NONE = auto()
    IF_REPEATED = auto()
    """The death has another explanation. An execution that lost its previous worker too is still
    moved out of the shared worker, which does not count against its crash budget.
    """
    CRASH = auto()


def death_report(
    slot: WorkerSlot, lost: list[AssignedExecution], blame: Blame
) -> c.ReportWorkerDeath:
    """Return the report of the executions that a worker lost, by dying or otherwise.

    The running steps are included only for the executions that are blamed.
    """
    report = c.ReportWorkerDeath(
        worker=slot.worker, cause=slot.cause, memory_bytes=slot.memory_bytes
    )
    for held in lost:
        # In a dedicated worker the execution is the only suspect, even between two steps.
        step = held.running_step or ("" if slot.is_shared else BETWEEN_STEPS)
        is_repeated = blame is Blame.IF_REPEATED and slot.is_shared and held.run.careful
        report.held.add(
            execution=held.run.execution,
            token=held.run.token,
            running_step=step if blame is Blame.CRASH or is_repeated else "",
            alone=not slot.is_shared,
        )
    return report
