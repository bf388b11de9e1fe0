"""Decide which worker runs each assignment, for how long, and what to report to the leader.

This module is pure: it takes messages and times and returns an `AgentOutbox`, which `Agent` carries
out.

Invariant: a lease is counted from the moment its heartbeat was *sent*, is renewed only by the
highest epoch seen so far, and is never shortened.
"""

from collections import OrderedDict

from molecule.config import Limits
from molecule.node import agent_draining as draining
from molecule.node import holdings
from molecule.node.agent_draining import Draining
from molecule.node.held_triggers import HeldTriggers
from molecule.node.holdings import AgentOutbox, Held, death_report
from molecule.node.seats import Assignment, Seat, Seats
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import peer_pb2 as p
from molecule.wire.v1 import worker_pb2 as w

_NOT_RUN = "its worker does not run it"


class AgentRounds:
    """The decision state of the agent for one incarnation. Use it from one event loop only."""

    def __init__(
        self, *, node: str, life: str, seats: Seats, lease_us: int, limits: Limits
    ) -> None:
        self._node = node
        self._life = life
        self.lease_us = lease_us
        self._beats_max = limits.heartbeats_remembered_max
        self._sent: OrderedDict[int, int] = OrderedDict()
        self._number = 0
        self._heard = 0
        self.incarnation = 0
        self._incarnation_told = 0
        """The incarnation in the last heartbeat reply, to which the current assignments
        were given.
        """
        self.epoch = 0
        self.lease_until_us = 0
        self._said = p.HeartbeatReply()
        """The latest accepted heartbeat reply."""
        self.cluster_time_ms = 0
        self.set_forward_ms = 0
        """The part of `cluster_time_ms` that came from a clock jump not yet recorded in the log."""
        self.headroom_heard = (0, "")
        """The disk pressure level and ID of the fullest voter, as last reported by the leader."""
        self.held: dict[str, Held] = {}
        self._waiting: dict[str, Held] = {}
        self._spent: dict[str, int] = {}
        """The fencing tokens of executions that this node gave up but whose release has not
        committed yet. They must not run here again.
        """
        self._over = holdings.PastAssignments(limits)
        self.seats = seats
        self.triggers = HeldTriggers(seats)
        self.worker_wanted = False
        self.draining = Draining(grace_us=lease_us)

    # ---- Events from the leader

    def heartbeat(self, *, now_us: int, slots: int, wall_clock_ms: int) -> p.Heartbeat:
        """Return the next heartbeat. The lease that it renews is counted from `now_us`."""
        self._number += 1
        self._sent[self._number] = now_us
        while len(self._sent) > self._beats_max:
            self._sent.popitem(last=False)
        return p.Heartbeat(
            number=self._number,
            heard=self._heard,
            life=self._life,
            incarnation=self.incarnation,
            slots_free=max(0, slots - len(self.held)),
            held=[
                p.Heartbeat.Held(execution=execution, token=held.run.token)
                for execution, held in self.held.items()
            ],
            triggers=self.triggers.for_leader(),
            wall_clock_ms=wall_clock_ms,
        )

    def heard_leader(self, message: p.ToAgent, *, now_us: int) -> AgentOutbox:
        """Handle a message from the leader and return the resulting actions."""
        out = AgentOutbox()
        match message.WhichOneof("kind"):
            case "heartbeat":
                if self._renew(message.heartbeat, out, now_us=now_us):
                    self.draining.heard(message.heartbeat, now_us=now_us)
            case "run":
                self._take(message.run, out, now_us=now_us)
            case "stop":
                self._drop(message.stop, out, now_us=now_us)
            case "run_trigger":
                self.triggers.take(message.run_trigger, out)
            case "stop_trigger":
                self.triggers.drop(message.stop_trigger, out)
        self._hand_back(out, now_us=now_us)
        self._seat_waiting(out, now_us=now_us)
        return out

    def registered(self, incarnation: int) -> None:
        """Record the incarnation that this process was given when its registration committed."""
        self.incarnation = incarnation

    def _renew(self, reply: p.HeartbeatReply, out: AgentOutbox, *, now_us: int) -> bool:
        """Renew the lease; return whether the reply is for this incarnation and latest epoch."""
        self._heard = max(self._heard, reply.number)
        sent_us = self._sent.pop(reply.number, None)
        # A deposed leader may still reply, and must not extend a lease that the new leader has
        # ended.
        if sent_us is None or reply.epoch < self.epoch:
            return False
        self.epoch = reply.epoch
        self.headroom_heard = (reply.headroom_level, reply.fullest_node)
        if reply.superseded:
            out.fatal = (
                f"another process is running as node {self._node}: a newer incarnation is "
                "registered. Stop one of the two; each node needs its own ID and data "
                "directory"
            )
            return False
        if reply.incarnation != self.incarnation:
            out.register = True
        before, self._incarnation_told = self._incarnation_told, reply.incarnation
        if reply.incarnation == 0 or before not in (0, reply.incarnation):
            # The node was declared lost, for example while it was frozen. Drop its work now, or the
            # next lease would let a worker run what another node owns until a stop arrives.
            self.triggers.lose(out)
            for held in list(self.held.values()):
                self._stop_held(held, "given_up", out, now_us=now_us)
        if reply.incarnation == 0 or reply.incarnation != self.incarnation:
            return False
        if reply.cluster_time_ms > self.cluster_time_ms:
            self.cluster_time_ms, self.set_forward_ms = reply.cluster_time_ms, reply.set_forward_ms
        self._said = reply
        # Use the shorter lease, because the settings of the leader and this node may differ during
        # a change.
        until = sent_us + min(reply.lease_ms * 1000, self.lease_us)
        if until > self.lease_until_us:
            self.lease_until_us = until
            lease = holdings.lease_message(until, self.cluster_time_ms, self._said)
            out.to_workers += [(seat.worker, lease) for seat in self.seats if seat.ready]
        return True

    def _take(self, run: w.RunExecution, out: AgentOutbox, *, now_us: int) -> None:
        # The leader may not know yet that the worker died. That worker's requests may still reach
        # their target, so no other worker may continue with the same fencing token.
        if self._spent.get(run.execution, 0) >= run.token or self._over.has(run):
            return
        held = self.held.get(run.execution)
        if held is not None:
            if held.run.token >= run.token:
                return
            self._stop_held(held, "superseded", out, now_us=now_us)
        self.held[run.execution] = self._waiting[run.execution] = Held(run, now_us)

    def _drop(self, stop: w.StopExecution, out: AgentOutbox, *, now_us: int) -> None:
        held = self.held.get(stop.execution)
        if stop.gives_back:
            # If the execution is still waiting for a worker, the leader repeats the request later.
            if held is not None and held.run.token == stop.token and held.worker is not None:
                if held.is_cut_off:
                    return
                # Send an immediate stop only once, since a repeat would cancel the worker's final
                # report of in-flight effects.
                held.is_cut_off = stop.at_once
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
        if stop.key_waits and self._spent.get(stop.execution, 0) < stop.token:
            # No worker has the execution, so acknowledge the stop here and block later deliveries.
            self._spent[stop.execution] = stop.token
            out.groups.append([draining.given_back(stop)])

    def _stop_held(self, held: Held, reason: str, out: AgentOutbox, *, now_us: int) -> None:
        self.held.pop(held.run.execution, None)
        self._waiting.pop(held.run.execution, None)
        seat = self.seats.get(held.worker) or self.seats.own(held.run.execution, held.run.token)
        if seat is None:
            return
        seat.executions.pop(held.run.execution, None)
        if not seat.is_shared:
            # The worker is dedicated to this execution, so it is safe to kill.
            seat.leave(now_us=now_us)
            out.kill_workers.append(seat.worker)
            return
        stop = w.StopExecution(execution=held.run.execution, token=held.run.token, reason=reason)
        out.to_workers.append((seat.worker, w.ToWorker(stop=stop)))

    def _hand_back(self, out: AgentOutbox, *, now_us: int) -> None:
        """While draining, release unstarted assignments and ask workers to release the rest."""
        if not self.draining.is_on:
            return
        for execution, held in self._waiting.items():
            own = self.seats.own(held.run.execution, held.run.token)
            if own is not None:
                own.leave(now_us=now_us)
                out.kill_workers.append(own.worker)
            # Block this fencing token until the release commits, because the leader may deliver it
            # again.
            del self.held[execution]
            self._spent[execution] = held.run.token
            out.groups.append([draining.given_back(held.run)])
        self._waiting.clear()
        tokens = {name: held.run.token for name, held in self.held.items()}
        for name, token, at_once in self.draining.due(tokens, now_us=now_us):
            seat = self.held[name].worker
            order = w.HandBack(execution=name, token=token, at_once=at_once)
            if seat is not None:
                out.to_workers.append((seat, w.ToWorker(hand_back=order)))
        if self.draining.is_overdue(now_us=now_us):
            busy = {held.worker for held in self.held.values() if held.worker is not None}
            out.kill_workers.extend(sorted(busy))

    # ---- Events from workers

    def want_worker(self, *, now_us: int) -> AgentOutbox:
        """Request a shared worker for unassigned work, such as validation or admission checks."""
        out = AgentOutbox()
        self.worker_wanted = True
        self._seat_waiting(out, now_us=now_us)
        return out

    def worker_ready(self, worker: str, *, now_us: int) -> AgentOutbox:
        """Handle a worker that has opened its stream."""
        out = AgentOutbox()
        seat = self.seats.ready(worker, now_us=now_us)
        if seat is None:
            return out
        self.worker_wanted = self.worker_wanted and not seat.is_shared
        if seat.is_leaving:
            out.to_workers.append((worker, w.ToWorker(shutdown=w.Shutdown())))
        elif self.lease_until_us > now_us:
            lease = holdings.lease_message(self.lease_until_us, self.cluster_time_ms, self._said)
            out.to_workers.append((worker, lease))
        self._seat_waiting(out, now_us=now_us)
        return out

    def worker_status(self, worker: str, status: w.WorkerStatus, *, now_us: int) -> AgentOutbox:
        """Record a worker's running steps, and reconcile them with the assignments.

        The steps are the evidence that is reported if the worker dies.
        """
        out = AgentOutbox()
        seat = self.seats.heard(worker, now_us=now_us)
        if seat is None:
            return out
        for running in status.running:
            held = self.held.get(running.execution)
            if held is not None and held.run.token == running.token:
                held.running_step = running.step
                seat.seen.add((running.execution, running.token))
        if status.complete:
            self.triggers.note(worker, status.triggers)
            self._compare(seat, status, out, now_us=now_us)
        return out

    def _compare(
        self, seat: Seat, status: w.WorkerStatus, out: AgentOutbox, *, now_us: int
    ) -> None:
        """Stop what a worker should not run, and report what it has lost.

        Lost executions are not counted against the crash budget.
        """
        runs = {(running.execution, running.token) for running in status.running}
        for execution, token in sorted(runs):
            held = self.held.get(execution)
            if held is None or held.run.token != token or held.worker != seat.worker:
                stop = w.StopExecution(execution=execution, token=token, reason="not_held")
                out.to_workers.append((seat.worker, w.ToWorker(stop=stop)))
        tokens = {execution: self.held[execution].run.token for execution in seat.executions}
        gone = [self.held[name] for name in self.seats.gone(seat, runs, tokens, now_us=now_us)]
        for held in gone:
            self._let_go(held)
        if gone:
            self._report(seat, gone, _NOT_RUN, out, charges=False)

    def _let_go(self, held: Held) -> None:
        """Drop an assignment and block its fencing token from running here again."""
        del self.held[held.run.execution]
        self._spent[held.run.execution] = held.run.token

    def worker_died(
        self, worker: str, *, evidence: str, charges: bool, now_us: int, cause: str = ""
    ) -> AgentOutbox:
        """Handle a reaped worker and report the executions that it was running.

        `counts_as_crash` is False if the executions are not at fault, as when the lease expired.
        """
        out = AgentOutbox()
        seat = self.seats.died(worker, now_us=now_us)
        seat.cause = seat.cause or cause
        lost = [held for held in self.held.values() if held.worker == worker]
        for held in lost:
            self._let_go(held)
        self.triggers.worker_died(worker)
        charges = charges and not self.draining.is_overdue(now_us=now_us)
        if lost:
            self._report(seat, lost, evidence, out, charges=charges)
        self._seat_waiting(out, now_us=now_us)
        return out

    def told(self, command: c.Command) -> None:
        """Unblock the executions in a report that has committed.

        Their fencing tokens are now stale.
        """
        given: list[c.ReportWorkerDeath.Held | c.EndAttempt] = [
            *command.report_worker_death.held,
            command.end_attempt,
        ]
        for word in given:
            if self._spent.get(word.execution) == word.token:
                del self._spent[word.execution]
                self._over.note(word.execution, word.token)

    def _report(
        self, seat: Seat, lost: list[Held], evidence: str, out: AgentOutbox, *, charges: bool
    ) -> None:
        report = death_report(seat, lost, charges=charges)
        report.node, report.incarnation, report.evidence = self._node, self.incarnation, evidence
        out.groups.append([c.Command(version=1, report_worker_death=report)])

    def ended(self, execution: str, token: int, *, now_us: int) -> AgentOutbox:
        """Release an assignment whose final command was committed or rejected as stale."""
        out = AgentOutbox()
        held = self.held.get(execution)
        if held is None or held.run.token != token:
            return out
        del self.held[execution]
        self._over.note(execution, token)
        self._waiting.pop(execution, None)
        seat = self.seats.get(held.worker) or self.seats.own(held.run.execution, held.run.token)
        if seat is not None:
            seat.executions.pop(execution, None)
            if not seat.is_shared:
                seat.leave(now_us=now_us)
                out.to_workers.append((seat.worker, w.ToWorker(shutdown=w.Shutdown())))
        self._seat_waiting(out, now_us=now_us)
        return out

    def measured(self, worker: str, memory_bytes: int, *, now_us: int) -> AgentOutbox:
        """Record a worker's memory usage, and kill the worker if it exceeds its limit."""
        is_over = self.seats.measure(worker, memory_bytes, now_us=now_us)
        return AgentOutbox(kill_workers=[worker] if is_over else [])

    def is_to_blame(self, worker: str, *, by_lease: bool, now_us: int, is_starved: bool) -> bool:
        """Return whether the executions in a worker are at fault for its death.

        `by_lease` means that the worker's lease timer killed it. If that happens while the node
        still has its lease, the worker was not reading renewals. Like a silent worker, it was
        stuck, unless it was starved of CPU.
        """
        seat = self.seats.get(worker)
        if seat is None or seat.is_leaving or (is_starved and (by_lease or seat.cause == "silent")):
            return False
        return not by_lease or now_us < self.lease_until_us

    def undelivered(self, order: w.ToWorker, *, now_us: int) -> AgentOutbox:
        """Drop an assignment that never reached a worker, so that the leader delivers it again."""
        self.triggers.undelivered(order.run_trigger)
        out = self.ended(order.run.execution, order.run.token, now_us=now_us)
        self._over.forget(order.run)
        return out

    @property
    def is_empty(self) -> bool:
        """Whether the agent has no executions, triggers or uncommitted releases."""
        return not (self.held or self._spent or self.triggers)

    def holds(self, execution: str, token: int) -> bool:
        """Return whether the agent has `execution` assigned with fencing token `token`."""
        held = self.held.get(execution)
        return held is not None and held.run.token == token

    def round(self, *, now_us: int) -> AgentOutbox:
        """Handle the passage of time: kill silent workers, drain, and start delayed workers."""
        out = AgentOutbox()
        for seat in self.seats.silent(now_us=now_us):
            out.kill_workers.append(seat.worker)
            if self.seats.outlives_its_end(seat, now_us=now_us):
                # Stop the node, or its heartbeats would keep work assigned here that no worker is
                # running.
                out.fatal = (
                    f"worker {seat.worker} is unresponsive and the supervisor has not killed it"
                )
        self._hand_back(out, now_us=now_us)
        self._seat_waiting(out, now_us=now_us)
        return out

    def _seat_waiting(self, out: AgentOutbox, *, now_us: int) -> None:
        """Give waiting assignments to ready workers, and start more workers if needed."""
        waiting_alone: list[Assignment] = []
        # Without a valid lease, workers may start but receive no work.
        is_over = 0 < self.lease_until_us <= now_us
        for execution, held in list(self._waiting.items()):
            name = (execution, held.run.token)
            seat = None if is_over else self.seats.choose(name, alone=held.run.alone)
            if seat is not None:
                del self._waiting[execution]
                seat.executions[execution] = now_us
                held.give(seat.worker, now_us=now_us)
                out.to_workers.append((seat.worker, w.ToWorker(run=held.run)))
            elif held.run.alone:
                waiting_alone.append(name)
        if not is_over:
            self.triggers.seat_waiting(out)
        shared = any(not held.run.alone for held in self.held.values())
        is_needed = bool(shared or self.triggers or self.worker_wanted)
        for worker in self.seats.to_start(waiting_alone, is_needed=is_needed, now_us=now_us):
            seat = self.seats.get(worker)
            if seat is not None:
                out.start_workers.append((worker, self.seats.memory_max(seat)))
