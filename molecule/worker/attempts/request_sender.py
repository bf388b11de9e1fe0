"""Send the requests of one attempt and turn their outcomes into events.

`connection_gates.py` decides whether a connection admits a request.

Invariant: a `once` request is sent only while its intent is valid, because a later verification
waits no longer than that.
"""

import asyncio
import time
from collections.abc import Awaitable, Callable, Iterable, Sequence
from contextlib import AbstractContextManager, nullcontext
from dataclasses import replace
from functools import partial
from typing import Any, Final, Protocol

from molecule.component.contract import CallContext, Lineage, Reply, RowKeys
from molecule.connector_base.support.pools.callers import Caller
from molecule.connector_base.support.pools.slots import SlotPool
from molecule.definition.process.model import OnError
from molecule.engine.operations import retries
from molecule.engine.protocol import failures
from molecule.engine.protocol.events import (
    Event,
    RequestDelayed,
    RequestFailed,
    RequestHeld,
    RequestPerformed,
    ResultsKnown,
    RowsRead,
)
from molecule.engine.protocol.failures import Failure
from molecule.engine.protocol.instructions import PerformRequest, PlannedIntent
from molecule.engine.protocol.outage_waits import LoginPause
from molecule.model import error_text
from molecule.model.document import Stored
from molecule.model.effect import Blame, Effect, ErrorClass
from molecule.model.errors import CredentialUnavailable, MoleculeError, StepError
from molecule.model.naming.ids import EffectKey
from molecule.model.runtime.execution_states import WaitReason
from molecule.model.settings.connection_gate_policy import NO_GATE, GatePolicy
from molecule.support.call_timeouts import RollingTimeouts
from molecule.worker.attempts import long_waits, outage_review
from molecule.worker.attempts.block_sender import BlockSender
from molecule.worker.attempts.call_meter import CallMeter
from molecule.worker.attempts.concurrency_slots import ConcurrencySlots
from molecule.worker.attempts.connection_gates import (
    UNLIMITED_PERMIT,
    Answered,
    GateClient,
    IntentExpired,
    NotSent,
    Permit,
    PermitExpired,
    Send,
    SendGuard,
)
from molecule.worker.attempts.further_permits import FurtherPermits
from molecule.worker.attempts.intent_extension import IntentExtender
from molecule.worker.attempts.internal_clients import InternalClients
from molecule.worker.attempts.pool_queues import PoolWaiter
from molecule.worker.attempts.rerouting import Rerouter
from molecule.worker.attempts.slot_extension import ExtensibleSlot, SlotTimeouts
from molecule.worker.monitoring.metrics import AttemptMetrics
from molecule.worker.monitoring.running_steps import RunningSteps
from molecule.worker.node_client.assignment_client import AssignmentClient
from molecule.worker.node_client.kernel_lease import Lease, boottime_us
from molecule.worker.runtime.opened_process import OpenedProcess
from molecule.worker.security import login_backoff
from molecule.worker.steps import component_calls, table_checks
from molecule.worker.steps.list_reading import ListReading
from molecule.worker.steps.long_lists import LongLists
from molecule.worker.steps.write_preparation import PreparedWrite

_NO_INTENT_US: Final = 1
"""A time in the past, so that a `once` request without an intent is never sent."""


class AdmissionCheck(Protocol):
    """An admission check that a request must pass before it is sent."""

    async def __call__(
        self, item: PerformRequest, gate: GatePolicy, send: Send, *, now_ms: Callable[[], int]
    ) -> Answered | NotSent:
        """Send the request if it is admitted, and return its outcome or why it was not sent."""
        ...


class RequestSender:
    """Sends the requests of one attempt.

    The `check` callback raises if the lease has expired or the fencing token is no longer valid.
    `report` delivers an event before the request has ended.
    """

    def __init__(
        self,
        gates: GateClient,
        slots: ConcurrencySlots,
        internal_clients: InternalClients,
        running_steps: RunningSteps,
        metrics: AttemptMetrics,
        *,
        assignment: AssignmentClient,
        check: Callable[[], None],
        lease: Lease,
        now_ms: Callable[[], int],
        long_lists: LongLists,
        report: Callable[[Event], None],
        rerouter: Rerouter,
        pool_waiter: PoolWaiter,
        lineage: Lineage,
        intents: IntentExtender,
    ) -> None:
        self._intents = intents
        self._lineage = lineage
        self._pool_waiter = pool_waiter
        self._rerouter = rerouter
        self._long_lists = long_lists
        self._report = report
        self._gates = gates
        self._slots = slots
        self._internal_clients = internal_clients
        self._running_steps = running_steps
        self._metrics = metrics
        self._assignment = assignment
        self._check = check
        self._lease = lease
        self._now_ms = now_ms
        self._covered_until_us: dict[EffectKey, int] = {}
        """The time on the lease clock until which each committed intent's request may be sent."""
        self._saving: dict[int, asyncio.Event] = {}
        """The calls that wait for the checkpoint with their results."""
        self.has_left_doubt = False
        """Whether a `once` request ended with an unknown outcome and may still be in flight."""

    def register_intents(self, intents: Iterable[PlannedIntent], *, sent_us: int) -> None:
        """Register committed intents, whose command was sent no earlier than `sent_us`."""
        for intent in intents:
            until_us = sent_us + intent.leaves_within_ms * 1_000
            self._covered_until_us[intent.effect_key] = until_us

    def on_saved(self, calls: Iterable[int]) -> None:
        """Let the calls commit whose results a checkpoint has stored."""
        for call in calls:
            if saved := self._saving.get(call):
                saved.set()

    async def _save_results(
        self, item: PerformRequest, opened: OpenedProcess, write: PreparedWrite, reply: Reply
    ) -> None:
        reply, quoted = await opened.inspect_reply(item.step, write.spread(reply))
        saved = self._saving[item.call] = asyncio.Event()
        self._report(ResultsKnown(item.call, self._now_ms(), reply, tuple(quoted.items())))
        try:
            await saved.wait()
        finally:
            del self._saving[item.call]

    def cover(self, effect_key: EffectKey, *, within_ms: int) -> None:
        """Allow a `once` request whose intent its step has committed outside a checkpoint."""
        self._covered_until_us[effect_key] = boottime_us() + within_ms * 1_000

    @property
    def is_handing_back(self) -> bool:
        """Whether the attempt should end as soon as nothing is in flight."""
        return self._pool_waiter.has_given_up

    def withdraw_intents(self, intents: Iterable[PlannedIntent]) -> None:
        """Forget intents whose requests this attempt will not send."""
        for intent in intents:
            self._covered_until_us.pop(intent.effect_key, None)

    def has_intent(self, item: PerformRequest) -> bool:
        """Return True if the request has a committed intent, so the cluster expects its outcome."""
        return item.effect_key in self._covered_until_us

    async def perform(self, item: PerformRequest, opened: OpenedProcess) -> Event:
        """Send a request through its gates and return the resulting event."""
        if len(item.step.connections) > 1:
            # One partner's limits, outage or wrong password must not hold back the others.
            item = replace(item, step=item.step.narrowed_to(item.request))
        checks, has_limit = self._admission_checks(item, opened)
        holding: AbstractContextManager[None] = nullcontext()
        try:
            if (
                self._assignment.is_ahead_of_standby
                and item.step.repeats_if_forgotten
                and not await self._assignment.reach_standby()
            ):
                return RequestHeld(item.call, self._now_ms(), WaitReason.STANDBY)
            pool, caller = opened.pool(item.step.connection), opened.caller(item.step)
            if pool is not None and has_limit:
                # These limits must see every request, so that the excess releases its worker slots.
                checks.append((partial(self._send_through_pool, pool, caller), NO_GATE))
            elif pool is not None:
                if (slot := await self._pool_waiter.acquire(pool, caller)) is None:
                    return RequestDelayed(item.call, self._now_ms())
                holding = pool.holding(slot)
            with holding:
                rerouter = self._rerouter
                if rerouter.applies_to(item, opened) and (
                    refusal := await rerouter.refusal(item, opened)
                ):
                    return RequestFailed(
                        item.call, self._now_ms(), 0, refusal, sent=False, is_rerouted=True
                    )
                if not checks:
                    return await self._send(item, opened, UNLIMITED_PERMIT)
                return await self._admit_and_send(item, opened, checks, UNLIMITED_PERMIT)
        finally:
            # Remove the entry, because a large file has more records than would fit in memory.
            self._covered_until_us.pop(item.effect_key, None)

    def is_gated(self, item: PerformRequest, opened: OpenedProcess) -> bool:
        """Return whether a limit, a circuit breaker or an operator must admit the request."""
        return bool(self._admission_checks(item, opened)[0])

    def _admission_checks(
        self, item: PerformRequest, opened: OpenedProcess
    ) -> tuple[list[tuple[AdmissionCheck, GatePolicy]], bool]:
        """Return a request's checks in order, and whether any limits its concurrency or rate."""
        gates = [item.step.guard, opened.gate(item.step.connection)]
        if gates[0] is NO_GATE and not (gates[1].at_once or self._gates.is_gated(gates[1])):
            return [], False
        checks: list[tuple[AdmissionCheck, GatePolicy]] = [
            (self._slots.send_through, gate) for gate in gates if gate.at_once
        ]
        # The permit of a rate limit is short-lived, so it is acquired last.
        if gates[0].has_rate:
            gates.reverse()
        has_limit = bool(checks) or gates[-1].has_rate
        checks += [(self._gates.send_through, gate) for gate in filter(self._gates.is_gated, gates)]
        return checks, has_limit

    async def _send_through_pool(
        self,
        pool: SlotPool,
        caller: Caller,
        item: PerformRequest,
        gate: GatePolicy,
        send: Send,
        *,
        now_ms: Callable[[], int],
    ) -> Answered | NotSent:
        del gate
        if (slot := await self._pool_waiter.acquire(pool, caller)) is None:
            return RequestDelayed(item.call, now_ms())
        with pool.holding(slot):
            return await send(UNLIMITED_PERMIT)

    async def _admit_and_send(
        self,
        item: PerformRequest,
        opened: OpenedProcess,
        checks: Sequence[tuple[AdmissionCheck, GatePolicy]],
        permit: Permit,
    ) -> Answered | NotSent:
        if not checks:
            return await self._send(item, opened, permit)
        admit, gate = checks[0]
        # An operator may limit the connection of a guard that has a rate. Two permits would rarely
        # be valid at the same instant, so the guard's decides when the request leaves.
        guard = item.step.guard
        is_followed = admit == self._gates.send_through and gate is not guard and guard.has_rate

        def send(granted: Permit) -> Awaitable[Answered | NotSent]:
            granted = UNLIMITED_PERMIT if is_followed else granted
            return self._admit_and_send(item, opened, checks[1:], permit.intersect(granted))

        is_exempt = outage_review.skips_breaker(self._gates, item, opened, self._now_ms())
        asking = replace(item, waits_for_target=False) if is_exempt else item
        return await admit(asking, gate, send, now_ms=self._now_ms)

    def _intent_until_us(self, item: PerformRequest) -> int:
        if item.step.effect is not Effect.ONCE:
            return 0
        return self._covered_until_us.get(item.effect_key, _NO_INTENT_US)

    async def _send(
        self, item: PerformRequest, opened: OpenedProcess, permit: Permit
    ) -> Answered | RequestDelayed:
        gates, step = self._gates, item.step
        if (
            step.effect is Effect.ONCE
            and item.waits_for_target
            and gates.is_restricted(step.connection)
            and (
                down := await outage_review.reason_to_withhold(gates, item, opened, self._now_ms())
            )
        ):
            unsent = RequestFailed(item.call, self._now_ms(), 0, down, sent=False)
            return self._report_wait(item, await outage_review.review(gates, item, opened, unsent))
        wait = item.outage
        if wait and wait.doubts_login and await outage_review.ends_pause(gates, item, opened):
            item = replace(item, outage=wait._replace(login_pause=LoginPause()))
        event = await self._call_component(item, opened, permit)
        if item.outage is not wait and isinstance(event, RequestFailed):
            event = replace(event, login_pause=LoginPause())
        if not isinstance(event, RequestDelayed):
            self._metrics.record_request(item, event)
        if isinstance(event, RequestFailed) and self._rerouter.applies_to(item, opened):
            event = replace(await self._rerouter.review(item, opened, event), at_ms=self._now_ms())
        if isinstance(event, RequestFailed) and self._gates.suspects_outage(item, event):
            event = await outage_review.review(self._gates, item, opened, event)
            event = replace(event, at_ms=self._now_ms())
        elif item.waits_for_target and isinstance(event, RequestPerformed):
            await outage_review.record_success(self._gates, item, opened, event)
        elif isinstance(event, RequestFailed):
            event = await outage_review.review_credential(self._gates, item, opened, event)
        if isinstance(event, RequestFailed) or (
            (item.outage or item.retry or item.is_known_not_done)
            and isinstance(event, RequestPerformed)
        ):
            return self._report_wait(item, event)
        return event

    def _report_wait(self, item: PerformRequest, event: Answered) -> Answered:
        """Report the start, the continuation or the end of a long wait, and return the event."""
        names, within_ms = item.step.connections, None
        if isinstance(event, RequestFailed):
            within_ms = self._gates.next_report_ms(item, event)
            if within_ms is not None:
                names = (event.unreachable,) if event.unreachable else names[:1]
        if within_ms is not None or long_waits.may_have_waited(item):
            for name in names:
                self._metrics.record_wait(name, now_ms=event.at_ms, within_ms=within_ms)
        return event

    async def _call_component(
        self, item: PerformRequest, opened: OpenedProcess, permit: Permit
    ) -> Answered | RequestDelayed:
        await self._running_steps.begin(item.call, item.step.path)
        began = time.perf_counter_ns()
        until_us = self._intent_until_us(item)
        guard = SendGuard(self._check, permit, intent_until_us=until_us)
        intent = self._intents.slot(item, guard, until_us, permit) if until_us else None
        result: Reply | Failure
        reading = self._start_reading(item, opened, permit) if reads_batches(item) else None
        backoff = opened.login_backoff(item.step.connections)
        try:
            if backoff is not None:
                if item.outage is not None:
                    # This worker's own pause has the target's message.
                    backoff.check("" if item.outage.login_pause.rejections else item.effect_key)
                    is_isolated = self._gates.is_isolated
                    login = opened.login_id(item.step.connections, is_isolated=is_isolated)
                    login_backoff.check_pause(item.outage.login_pause, login, self._now_ms())
                await backoff.admit(item.effect_key)
            write = await self._long_lists.prepare(item, item.write) if item.write else None
            client = self._internal_clients.client(item.step) or await _open(opened, item)
        except StepError as error:
            result = failures.from_error(error).at(item.step.path)
        except CredentialUnavailable as error:
            result = Failure(
                ErrorClass.TRANSIENT_DEFINITE,
                error.code,
                error.message,
                item.step.path,
                blame=None if error.retryable else Blame.CONNECTION,
            )
        except MoleculeError as error:
            result = Failure(ErrorClass.PERMANENT, error.code, error.message, item.step.path)
        except Exception as error:  # noqa: BLE001 - third-party code may raise anything
            message = (
                f"cannot open the connection {item.step.connection}: {error_text.describe(error)}"
            )
            result = Failure(ErrorClass.TRANSIENT_DEFINITE, "open", message, item.step.path)
        else:
            timeout_s = item.timeout_ms / 1_000
            deadline = asyncio.get_running_loop().time() + timeout_s
            keep = self._internal_clients.new_uploader().upload
            trace = self._metrics.trace.headers(item.effect_key, item.retry)
            receiver = opened.receiver(item.step.connection or "")
            meter = CallMeter(
                self._assignment.sent, receiver, item.request, write.rows if write else None
            )
            timeouts = (
                reading.timeouts if reading else _transfer_timeouts(item, opened, permit, intent)
            )
            permits = None
            if permit.renewals and getattr(client, "takes_permits", False):
                timeouts = timeouts or _rolling_timeouts(item, opened, permit, intent, waits=True)
                permits = FurtherPermits(guard, permit, timeouts, deadline)
            call = CallContext(
                item.effect_key,
                timeout_s,
                deadline,
                guard,
                item.retry,
                keep=keep,
                trace=trace,
                may_repeat=item.may_repeat,
                fetch=self._internal_clients.fetch_chunk,
                report_sent=meter.report,
                read_shared_group=self._internal_clients.read_shared_group,
                rejects_records=item.step.on_error not in (OnError.FAIL, OnError.CONTINUE),
                is_once=item.step.effect is Effect.ONCE,
                checks_each_row=item.is_shared or item.checks_each_row,
                is_shared=item.is_shared,
                save_results=partial(self._save_results, item, opened, write)
                if write and item.saves_results
                else None,
                is_pure=item.step.effect is Effect.PURE,
                is_known_not_done=item.is_known_not_done,
                takes_long_lists=item.earlier is not None,
                list_builder=reading.builder if reading else None,
                rolling_timeouts=timeouts,
                permits=permits,
                upcoming=item.upcoming,
                upcoming_keys=item.upcoming_keys,
                joint=self._long_lists.joint_requests(item),
                row_keys=write.keys if write else _single_key(item),
                lineage=self._lineage,
                step_path=item.step.path,
                exchange_baseline=self._internal_clients.exchange_baseline,
                cluster=self._internal_clients.keys,
            )
            performing = (
                BlockSender(item, item.block, call).perform(client, write, self._long_lists)
                if item.block
                else _perform_write(item, client, call, write)
                if write is not None
                else component_calls.perform(item, client, call)
            )
            if self._rerouter.applies_to(item, opened):
                performing = self._rerouter.watch(item, opened, guard, performing)
            if until_us:
                self._lease.begin_request(guard, deadline_us=until_us + item.timeout_ms * 1_000)
            try:
                result = await performing
            except PermitExpired:
                self._running_steps.end(item.call)
                raise
            except IntentExpired:
                self._running_steps.end(item.call)
                return RequestDelayed(item.call, self._now_ms())
            finally:
                if intent is not None:
                    intent.release()
                self._lease.end_request(guard)
                meter.finish(may_have_sent=guard.sent)
                if reading is not None:
                    reading.builder.close()
        spent_us = (time.perf_counter_ns() - began) // 1_000
        self._running_steps.end(item.call)
        if backoff is not None:
            backoff.record(result if isinstance(result, Failure) else None)
        if isinstance(result, Failure):
            self._lineage = replace(self._lineage, may_have_failed=True)
            if item.step.effect is Effect.ONCE and not retries.is_certainly_not_done(
                result, sent=guard.sent
            ):
                self.has_left_doubt = True
            result = opened.redact_failure(item.step, result)
            return RequestFailed(item.call, self._now_ms(), spent_us, result, guard.sent)
        if reading is not None and reading.builder.types:
            result = replace(result, types=reading.builder.types)
        result, quoted = await opened.inspect_reply(item.step, result)
        quotes = tuple((quoted | reading.quoted if reading else quoted).items())
        batched = None
        if item.earlier is not None:
            batched = await self._long_lists.in_batches(result, item.earlier)
        answers = await table_checks.answer(item, client) if item.table_questions else ()
        reply, has_earlier = batched or result, batched is not None
        return RequestPerformed(
            item.call, self._now_ms(), spent_us, reply, quotes, has_earlier, table_answers=answers
        )

    def _start_reading(
        self, item: PerformRequest, opened: OpenedProcess, permit: Permit
    ) -> ListReading:
        def report(count: int, share: float) -> None:
            self._report(RowsRead(item.call, self._now_ms(), count, share))

        store, redactors = self._long_lists.store, opened.redactors_of(item.step)
        return ListReading(store, redactors, report, _rolling_timeouts(item, opened, permit))


async def _open(opened: OpenedProcess, item: PerformRequest) -> Any:
    """Return the step's client. No record takes part in this, so none causes a lasting error."""
    try:
        return await opened.client_of(item.step)
    except StepError as error:
        if error.error_class is ErrorClass.PERMANENT and error.blame is None:
            error.blaming(Blame.CONNECTION)
        raise
    except CredentialUnavailable:
        raise
    except MoleculeError as error:
        raise StepError(
            error.message, error_class=ErrorClass.PERMANENT, error_code=error.code
        ).blaming(None if error.retryable else Blame.CONNECTION) from error


def reads_batches(item: PerformRequest) -> bool:
    """Return whether the request's operation gets a list builder, and may report progress."""
    return item.earlier is not None and item.step.reads_batches


def _rolling_timeouts(
    item: PerformRequest,
    opened: OpenedProcess,
    permit: Permit,
    intent: ExtensibleSlot | None = None,
    *,
    waits: bool = False,
) -> RollingTimeouts | None:
    """Return timeouts that start again whenever the call makes progress, if the call may have them.

    An intent or a concurrency slot promises the cluster when the call ends. Only a transfer extends
    them, because a database may continue a statement after it has lost its client. So does an HTTP
    call that `waits` for further permits.
    """
    step = item.step
    if not step.has_default_timeout or (step.effect is Effect.ONCE and intent is None):
        return None
    intents = (intent,) if intent else ()
    if not (step.guard.at_once or opened.gate(step.connection).at_once):
        return SlotTimeouts(intents) if intents else RollingTimeouts()
    is_extensible = permit.slots and (waits or step.capabilities.transfers)
    return SlotTimeouts(permit.slots + intents) if is_extensible else None


def _transfer_timeouts(
    item: PerformRequest, opened: OpenedProcess, permit: Permit, intent: ExtensibleSlot | None
) -> RollingTimeouts | None:
    body = item.request.body
    is_stored = type(body) is dict and type(body.get("content")) is Stored
    is_long = is_stored or item.step.joins_rows or item.step.capabilities.transfers
    return _rolling_timeouts(item, opened, permit, intent) if is_long else None


def _single_key(item: PerformRequest) -> RowKeys | None:
    return None if item.key_scope is None else RowKeys(item.key_scope, (item.effect_key,))


async def _perform_write(
    item: PerformRequest, client: Any, call: CallContext, write: PreparedWrite
) -> Reply | Failure:
    if not write.rows:
        return Reply()
    result = await component_calls.perform(item, client, call, write.rows)
    return write.located(result) if isinstance(result, Failure) else write.spread(result)
