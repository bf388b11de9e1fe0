"""Decide which worker runs each assignment, for how long, and what to report to the leader.

This module is pure: it takes messages and times and returns an `AgentOutbox`, which `Agent` carries
out.

Invariant: a lease is counted from the moment its heartbeat was *sent*, is renewed only by the
highest epoch seen so far, and is never shortened.
"""

from collections import OrderedDict
from typing import Final

from molecule.config import Limits
from molecule.model.runtime.workloads import Workload
from molecule.node.agent import assignments
from molecule.node.agent import drain as draining
from molecule.node.agent.activity_reports import NodeActivity
from molecule.node.agent.assignments import AgentOutbox, AssignedExecution, Blame, death_report
from molecule.node.agent.drain import DrainTracker
from molecule.node.agent.trigger_assignments import TriggerAssignments
from molecule.node.agent.worker_pool import WorkerPool
from molecule.node.agent.worker_slot import Assignment, WorkerSlot
from molecule.scheduler.stalled_voters import Stall, StalledVoters
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import peer_pb2 as p
from molecule.wire.v1 import worker_pb2 as w

_NOT_RUN = "its worker does not run it"

_LATE_RENEWAL_PART: Final = 10
"""A renewal in the last tenth of a lease may not reach the workers in time."""


class AgentCore:
    """The decision state of the agent for one incarnation. Use it from one event loop only."""

    def __init__(
        self, *, node: str, life: str, pool: WorkerPool, lease_us: int, limits: Limits
    ) -> None:
        self._node = node
        self._life = life
        self.lease_us = lease_us
        self._heartbeats_max = limits.heartbeats_remembered_max
        self._sent: OrderedDict[int, int] = OrderedDict()
        self._number = 0
        self._last_reply_number = 0
        self.incarnation = 0
        self._replied_incarnation = 0
        """The incarnation in the last heartbeat reply, to which the current assignments
        were given.
        """
        self.epoch = 0
        self.lease_until_us = 0
        self._lapse_suspected_until_us = 0
        """Until when a death may be due to a late renewal. The supervisor reports it afterwards."""
        self._last_reply = p.HeartbeatReply()
        """The latest accepted heartbeat reply."""
        self.cluster_time_ms = 0
        self.set_forward_ms = 0
        """The part of `cluster_time_ms` that came from a clock jump not yet recorded in the log."""
        self.cluster_disk_level = (0, "")
        """The disk pressure level and ID of the fullest voter, as last reported by the leader."""
        self.stalled_voters: StalledVoters = {}
        """The voters that cannot be relied on to commit, as last reported by the leader."""
        self.held: dict[str, AssignedExecution] = {}
        self._waiting: dict[str, AssignedExecution] = {}
        self._releasing: dict[str, int] = {}
        """The fencing tokens of executions that this node gave up but whose release has not
        committed yet. They must not run here again.
        """
        self._past = assignments.PastAssignments(limits)
        self.pool = pool
        self.triggers = TriggerAssignments(pool)
        self.activity = NodeActivity()
        self.worker_wanted = False
        self.draining = DrainTracker(grace_us=lease_us)

    # ---- Events from the leader

    def heartbeat(self, *, now_us: int, slots: int, wall_clock_ms: int) -> p.Heartbeat:
        """Return the next heartbeat. The lease that it renews is counted from `now_us`."""
        self._number += 1
        self.triggers.changes.heartbeat_sent(self._number)
        self._sent[self._number] = now_us
        while len(self._sent) > self._heartbeats_max:
            self._sent.popitem(last=False)
        return p.Heartbeat(
            number=self._number,
            heard=self._last_reply_number,
            life=self._life,
            incarnation=self.incarnation,
            slots_free=max(0, slots - len(self.held)),
            held=[
                p.Heartbeat.Held(execution=execution, token=held.run.token)
                for execution, held in self.held.items()
            ],
            triggers=self.triggers.heartbeat_entries(),
            triggers_since=self.triggers.changes.confirmed,
            wall_clock_ms=wall_clock_ms,
            worker_start_error=self.pool.start_error or self.pool.starvation(now_us=now_us),
            sessions=[slot.sessions for slot in self.pool if slot.sessions is not None],
            activity=self.activity.for_heartbeat(self._number),
            suspected_connections=sorted({name for slot in self.pool for name in slot.suspected}),
        )

    def handle_leader_message(self, message: p.ToAgent, *, now_us: int) -> AgentOutbox:
        """Handle a message from the leader and return the resulting actions."""
        out = AgentOutbox()
        match message.WhichOneof("kind"):
            case "heartbeat":
                if self._renew(message.heartbeat, out, now_us=now_us):
                    self.draining.update(message.heartbeat, now_us=now_us)
            case "run":
                self._handle_run(message.run, out, now_us=now_us)
            case "stop":
                self._handle_stop(message.stop, out, now_us=now_us)
            case "run_trigger":
                self.triggers.assign(message.run_trigger, out)
            case "stop_trigger":
                self.triggers.unassign(message.stop_trigger, out)
        self._drain(out, now_us=now_us)
        self._place_waiting(out, now_us=now_us)
        return out

    def registered(self, incarnation: int) -> None:
        """Record the incarnation that this process was given when its registration committed."""
        self.incarnation = incarnation

    def _renew(self, reply: p.HeartbeatReply, out: AgentOutbox, *, now_us: int) -> bool:
        """Renew the lease; return whether the reply is for this incarnation and latest epoch."""
        self._last_reply_number = max(self._last_reply_number, reply.number)
        sent_us = self._sent.pop(reply.number, None)
        # A deposed leader may still reply, and must not extend a lease that the new leader has
        # ended.
        if sent_us is None or reply.epoch < self.epoch:
            return False
        self.epoch = reply.epoch
        self.triggers.changes.handle_reply(reply)
        self.activity.confirm(reply.number, epoch=reply.epoch)
        self.cluster_disk_level = (reply.headroom_level, reply.fullest_node)
        if not reply.keeps_stalled_voters:
            self.stalled_voters = {
                voter.node: Stall(voter.cause, voter.detail) for voter in reply.stalled_voters
            }
        out.cluster_time = (reply.cluster_time_ms, sent_us)
        if reply.superseded:
            out.fatal = (
                f"another process is running as node {self._node}: a newer incarnation is "
                "registered. Stop one of the two; each node needs its own ID and data "
                "directory"
            )
            return False
        if reply.incarnation != self.incarnation:
            out.register = True
        before, self._replied_incarnation = self._replied_incarnation, reply.incarnation
        if reply.incarnation == 0 or before not in (0, reply.incarnation):
            # The node was declared lost, for example while it was frozen. Drop its work now, or the
            # next lease would let a worker run what another node owns until a stop arrives.
            self.triggers.stop_all(out)
            for slot in self.pool:
                slot.has_stale_work |= bool(slot.executions)
            for held in list(self.held.values()):
                self._stop_held(held, "given_up", out, now_us=now_us)
        if reply.incarnation == 0 or reply.incarnation != self.incarnation:
            return False
        if reply.cluster_time_ms > self.cluster_time_ms:
            self.cluster_time_ms, self.set_forward_ms = reply.cluster_time_ms, reply.set_forward_ms
        self._last_reply = reply
        # Use the shorter lease, because the settings of the leader and this node may differ during
        # a change.
        until = sent_us + min(reply.lease_ms * 1000, self.lease_us)
        if until > self.lease_until_us:
            if 0 < self.lease_until_us <= now_us + self.lease_us // _LATE_RENEWAL_PART:
                self._lapse_suspected_until_us = now_us + self.lease_us
            self.lease_until_us = until
            lease = assignments.lease_message(until, self.cluster_time_ms, self._last_reply)
            out.to_workers += [(slot.worker, lease) for slot in self.pool if slot.ready]
        return True

    def _handle_run(self, run: w.RunExecution, out: AgentOutbox, *, now_us: int) -> None:
        # The leader may not know yet that the worker died. That worker's requests may still reach
        # their target, so no other worker may continue with the same fencing token.
        if self._releasing.get(run.execution, 0) >= run.token or self._past.has(run):
            return
        held = self.held.get(run.execution)
        if held is not None:
            if held.run.token >= run.token:
                return
            self._stop_held(held, "superseded", out, now_us=now_us)
        self.held[run.execution] = self._waiting[run.execution] = AssignedExecution(run, now_us)
        if run.workload == Workload.INTERACTIVE:
            self.pool.record_caller(now_us=now_us)

    def _handle_stop(self, stop: w.StopExecution, out: AgentOutbox, *, now_us: int) -> None:
        held = self.held.get(stop.execution)
        if stop.gives_back:
            # If the execution is still waiting for a worker, the leader repeats the request later.
            if held is not None and held.run.token == stop.token and held.worker is not None:
                if held.is_stopping_now:
                    return
                # Send an immediate stop only once, since a repeat would cancel the worker's final
                # report of in-flight effects.
                held.is_stopping_now = stop.at_once
                order = w.HandBack(execution=stop.execution, token=stop.token, at_once=stop.at_once)
                out.to_workers.append((held.worker, w.ToWorker(hand_back=order)))
            return
        if held is not None and held.run.token <= stop.token:
            if stop.key_waits and held.worker is not None:
                # Keep the assignment until the worker acknowledges the stop, because an effect may
                # be in flight.
                out.to_workers.append((held.worker, w.ToWorker(stop=stop)))
                return
            self._stop_held(held, stop.reason, out, now_us=now_us)
        elif any(one.run.token == stop.token for one in self.held.values()):
            # The request shares an attempt, which may still write it. The leader repeats the stop.
            return
        if stop.key_waits and self._releasing.get(stop.execution, 0) < stop.token:
            # No worker has the execution, so acknowledge the stop here and block later deliveries.
            self._releasing[stop.execution] = stop.token
            out.groups.append([draining.release_command(stop)])

    def _stop_held(
        self, held: AssignedExecution, reason: str, out: AgentOutbox, *, now_us: int
    ) -> None:
        self.held.pop(held.run.execution, None)
        self._waiting.pop(held.run.execution, None)
        slot = self.pool.get(held.worker) or self.pool.dedicated_slot(
            held.run.execution, held.run.token
        )
        if slot is None:
            return
        slot.executions.pop(held.run.execution, None)
        if not slot.is_shared:
            # The worker is dedicated to this execution, so it is safe to kill.
            slot.mark_leaving(now_us=now_us)
            out.kill_workers.append(slot.worker)
            return
        stop = w.StopExecution(execution=held.run.execution, token=held.run.token, reason=reason)
        out.to_workers.append((slot.worker, w.ToWorker(stop=stop)))

    def _drain(self, out: AgentOutbox, *, now_us: int) -> None:
        """While draining, release unstarted assignments and ask workers to release the rest."""
        if not self.draining.is_on:
            return
        for execution, held in self._waiting.items():
            dedicated = self.pool.dedicated_slot(held.run.execution, held.run.token)
            if dedicated is not None:
                dedicated.mark_leaving(now_us=now_us)
                out.kill_workers.append(dedicated.worker)
            # Block this fencing token until the release commits, because the leader may deliver it
            # again.
            del self.held[execution]
            self._releasing[execution] = held.run.token
            out.groups.append([draining.release_command(held.run)])
        self._waiting.clear()
        tokens = {name: held.run.token for name, held in self.held.items()}
        for name, token, at_once in self.draining.due_stops(tokens, now_us=now_us):
            slot = self.held[name].worker
            order = w.HandBack(execution=name, token=token, at_once=at_once)
            if slot is not None:
                out.to_workers.append((slot, w.ToWorker(hand_back=order)))
        if self.draining.is_overdue(now_us=now_us):
            busy = {held.worker for held in self.held.values() if held.worker is not None}
            out.kill_workers.extend(sorted(busy))
            for busy_slot in filter(None, map(self.pool.get, busy)):
                busy_slot.is_drain_overdue = True

    # ---- Events from workers

    def request_worker(self, *, now_us: int) -> AgentOutbox:
        """Request a shared worker for tasks other than executions, such as validating files."""
        out = AgentOutbox()
        self.worker_wanted = True
        self._place_waiting(out, now_us=now_us)
        return out

    def load_worker(self, out: AgentOutbox, *, now_us: int) -> str | None:
        """Return the worker for a long request, or None while one is starting."""
        slot = self.pool.choose(("", 0), alone=False, workload=Workload.LOAD)
        if slot is None:
            self._place_waiting(out, now_us=now_us, wanted=(Workload.LOAD,))
            return None
        slot.assigned_at_us = now_us
        return slot.worker

    def worker_ready(self, worker: str, *, now_us: int) -> AgentOutbox:
        """Handle a worker that has opened its stream."""
        out = AgentOutbox()
        slot = self.pool.mark_ready(worker, now_us=now_us)
        if slot is None:
            return out
        self.worker_wanted = self.worker_wanted and not self.pool.takes_requests(worker)
        if slot.is_leaving:
            out.to_workers.append((worker, w.ToWorker(shutdown=w.Shutdown())))
        elif self.lease_until_us > now_us:
            lease = assignments.lease_message(
                self.lease_until_us, self.cluster_time_ms, self._last_reply
            )
            out.to_workers.append((worker, lease))
        self._place_waiting(out, now_us=now_us)
        return out

    def worker_status(self, worker: str, status: w.WorkerStatus, *, now_us: int) -> AgentOutbox:
        """Record a worker's running steps, and reconcile them with the assignments.

        The steps are the evidence that is reported if the worker dies.
        """
        out = AgentOutbox()
        slot = self.pool.mark_alive(worker, now_us=now_us)
        if slot is None:
            return out
        for running in status.running:
            held = self.held.get(running.execution)
            if held is not None and held.run.token == running.token:
                held.running_step = running.step
                slot.reported.add((running.execution, running.token))
        if status.complete:
            slot.requests, slot.has_stale_work = status.requests, False
            slot.record_cpu(status.cpu_us, now_us=now_us)
            slot.sessions = status.sessions if status.sessions.ByteSize() else None
            slot.suspected = tuple(status.suspected_connections)
            self.activity.add(status.activity)
            self.triggers.record_health(worker, status.triggers, time_ms=self.cluster_time_ms)
            self._reconcile(slot, status, out, now_us=now_us)
        return out

    def _reconcile(
        self, slot: WorkerSlot, status: w.WorkerStatus, out: AgentOutbox, *, now_us: int
    ) -> None:
        """Stop what a worker should not run, and report what it has lost.

        Lost executions are not counted against the crash budget.
        """
        runs = {(running.execution, running.token) for running in status.running}
        for execution, token in sorted(runs):
            held = self.held.get(execution)
            if held is None or held.run.token != token or held.worker != slot.worker:
                stop = w.StopExecution(execution=execution, token=token, reason="not_held")
                out.to_workers.append((slot.worker, w.ToWorker(stop=stop)))
        tokens = {execution: self.held[execution].run.token for execution in slot.executions}
        gone = [
            self.held[name] for name in self.pool.remove_lost(slot, runs, tokens, now_us=now_us)
        ]
        for held in gone:
            self._release(held)
        if gone:
            self._report_lost(slot, gone, _NOT_RUN, out, Blame.NONE)

    def _release(self, held: AssignedExecution) -> None:
        """Drop an assignment and block its fencing token from running here again."""
        del self.held[held.run.execution]
        self._releasing[held.run.execution] = held.run.token

    def worker_died(
        self,
        worker: str,
        *,
        evidence: str,
        counts_as_crash: bool,
        now_us: int,
        cause: str = "",
        is_starved: bool = False,
    ) -> AgentOutbox:
        """Handle a reaped worker and report the executions that it was running.

        `counts_as_crash` is False if the executions are not at fault, as when the lease expired.
        """
        out = AgentOutbox()
        slot = self.pool.mark_dead(worker, now_us=now_us, evidence=evidence)
        slot.cause = slot.cause or cause
        if is_starved and slot.cause in ("starved", "silent") and not counts_as_crash:
            self.pool.record_starved(now_us=now_us)
        lost = [held for held in self.held.values() if held.worker == worker]
        for held in lost:
            self._release(held)
        self.triggers.worker_died(worker, slot.cause or evidence, time_ms=self.cluster_time_ms)
        if lost:
            blame = Blame.CRASH if counts_as_crash else Blame.IF_REPEATED
            is_planned = self.draining.is_overdue(now_us=now_us)
            self._report_lost(slot, lost, evidence, out, Blame.NONE if is_planned else blame)
        self._place_waiting(out, now_us=now_us)
        return out

    def report_committed(self, command: c.Command) -> None:
        """Stop blocking the executions that this node gave up, once `command` has committed.

        `command` reports a worker's death or the end of an attempt. The fencing tokens that it
        names are now stale.
        """
        released: list[c.ReportWorkerDeath.Held | c.EndAttempt] = [
            *command.report_worker_death.held,
            command.end_attempt,
        ]
        for entry in released:
            if self._releasing.get(entry.execution) == entry.token:
                del self._releasing[entry.execution]
                self._past.add(entry.execution, entry.token)

    def _report_lost(
        self,
        slot: WorkerSlot,
        lost: list[AssignedExecution],
        evidence: str,
        out: AgentOutbox,
        blame: Blame,
    ) -> None:
        report = death_report(slot, lost, blame)
        report.node, report.incarnation, report.evidence = self._node, self.incarnation, evidence
        out.groups.append([c.Command(version=1, report_worker_death=report)])

    def assignment_ended(self, execution: str, token: int, *, now_us: int) -> AgentOutbox:
        """Release an assignment whose final command was committed or rejected as stale."""
        out = AgentOutbox()
        held = self.held.get(execution)
        if held is None or held.run.token != token:
            return out
        del self.held[execution]
        self._past.add(execution, token)
        self._waiting.pop(execution, None)
        slot = self.pool.get(held.worker) or self.pool.dedicated_slot(
            held.run.execution, held.run.token
        )
        if slot is not None:
            slot.executions.pop(execution, None)
            if not slot.is_shared:
                slot.mark_leaving(now_us=now_us)
                out.to_workers.append((slot.worker, w.ToWorker(shutdown=w.Shutdown())))
        self._place_waiting(out, now_us=now_us)
        return out

    def record_memory(self, worker: str, memory_bytes: int, *, now_us: int) -> AgentOutbox:
        """Record a worker's memory usage, and kill the worker if it exceeds its limit."""
        is_over = self.pool.record_memory(worker, memory_bytes, now_us=now_us)
        return AgentOutbox(kill_workers=[worker] if is_over else [])

    def is_at_fault(
        self, worker: str, *, by_lease: bool, now_us: int, is_starved: bool, was_busy: bool = False
    ) -> bool:
        """Return whether the executions in a worker are at fault for its death.

        `by_lease` means that the worker's lease timer killed it. If that happens while the node
        still has its lease, the worker was not reading renewals. Like a silent worker, it was
        stuck, unless it was starved of CPU. Starvation does not excuse a dedicated worker that
        spent the CPU time that it got (`was_busy`) in one step, while its node kept the lease.
        """
        slot = self.pool.get(worker)
        if slot is None or slot.is_leaving:
            return False
        has_lease = self._lapse_suspected_until_us <= now_us < self.lease_until_us
        if is_starved and (by_lease or slot.cause == "silent"):
            is_in_step = any(self.held[name].running_step for name in slot.executions)
            return not slot.is_shared and is_in_step and was_busy and has_lease
        return not by_lease or has_lease

    def undelivered(self, order: w.ToWorker, *, now_us: int) -> AgentOutbox:
        """Drop an assignment that never reached a worker, so that the leader delivers it again."""
        self.triggers.undelivered(order.run_trigger)
        out = self.assignment_ended(order.run.execution, order.run.token, now_us=now_us)
        self._past.forget(order.run)
        return out

    @property
    def is_empty(self) -> bool:
        """Whether the agent has no executions, triggers or uncommitted releases."""
        return not (self.held or self._releasing or self.triggers)

    def holds(self, execution: str, token: int) -> bool:
        """Return whether the agent has `execution` assigned with fencing token `token`."""
        held = self.held.get(execution)
        return held is not None and held.run.token == token

    def tick(self, *, now_us: int) -> AgentOutbox:
        """Handle the passage of time: kill silent workers, drain, and start delayed workers."""
        out = AgentOutbox()
        for slot in self.pool.unresponsive(now_us=now_us):
            out.kill_workers.append(slot.worker)
            if self.pool.is_kill_overdue(slot, now_us=now_us):
                # Stop the node, or its heartbeats would keep work assigned here that no worker is
                # running.
                out.fatal = (
                    f"worker {slot.worker} is unresponsive and the supervisor has not killed it"
                )
        for worker in self.pool.to_stop(now_us=now_us):
            out.to_workers.append((worker, w.ToWorker(shutdown=w.Shutdown())))
        self._drain(out, now_us=now_us)
        self._place_waiting(out, now_us=now_us)
        return out

    def _place_waiting(
        self, out: AgentOutbox, *, now_us: int, wanted: tuple[Workload, ...] = ()
    ) -> None:
        """Give waiting assignments to ready workers, and start more workers if needed."""
        waiting_alone: list[Assignment] = []
        waiting: set[Workload] = set()
        # Without a valid lease, workers may start but receive no work.
        is_lease_expired = 0 < self.lease_until_us <= now_us
        for execution, held in list(self._waiting.items()):
            name = (execution, held.run.token)
            slot, workload = None, held.workload
            if not is_lease_expired and (held.run.alone or workload not in waiting):
                slot = self.pool.choose(name, alone=held.run.alone, workload=workload)
            if slot is not None:
                del self._waiting[execution]
                slot.executions[execution] = slot.assigned_at_us = now_us
                held.assign_worker(slot.worker, now_us=now_us)
                out.to_workers.append((slot.worker, w.ToWorker(run=held.run)))
            elif held.run.alone:
                waiting_alone.append(name)
            elif not is_lease_expired:
                waiting.add(workload)
        if not is_lease_expired:
            self.triggers.place_waiting(out)
        shared = any(not held.run.alone for held in self.held.values())
        is_needed = bool(shared or self.triggers or self.worker_wanted)
        for worker in self.pool.to_start(
            waiting_alone, waiting=waiting.union(wanted), is_needed=is_needed, now_us=now_us
        ):
            slot = self.pool.get(worker)
            if slot is not None:
                out.start_workers.append((worker, self.pool.memory_max(slot)))
