"""Run triggers in this worker, and give them access to the cluster.

A trigger that fails is restarted after a delay.

Invariant: a submission counts as done only when it is committed, and a rejection for a stale
fencing token stops the trigger on this worker. In protected mode, a trigger learns of a commit only
when the standby has it, so no trigger can release its input earlier.
"""

import asyncio
import hashlib
import time
from collections.abc import Awaitable, Callable, Collection, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, replace
from itertools import starmap
from typing import Any, Final

import structlog

from molecule.component.clients.queue_clients import QueuedItem
from molecule.component.contract import Table
from molecule.component.spec import Spec
from molecule.component.triggering import (
    TRIGGER_PROPERTY,
    BadRecord,
    GroupProgress,
    GroupRecord,
    Stamper,
    SubmissionRefused,
    TriggerContext,
    TriggerSubmission,
)
from molecule.data.record_journal.journal import key_digest
from molecule.definition import network_dependencies
from molecule.definition.process.model import ProcessDefinition
from molecule.definition.resources.build_results import ProcessStamper
from molecule.engine.flow import record_names
from molecule.engine.protocol.failures import escape_invalid, from_error
from molecule.model import error_text, instants
from molecule.model.codec import payload, shared_values
from molecule.model.document import Document, DocumentRef, Stored
from molecule.model.effect import ErrorClass
from molecule.model.encoding import trace_context
from molecule.model.encoding.rejected_row_cells import CELLS_PROPERTY
from molecule.model.errors import (
    InvalidConfig,
    LimitExceeded,
    MoleculeError,
    Overlap,
    Overloaded,
    StepError,
    StorageFull,
    Unavailable,
)
from molecule.model.naming import queue_names
from molecule.model.naming.ids import Digest
from molecule.model.runtime.execution_states import ExecutionState
from molecule.model.runtime.failures import error_details
from molecule.model.runtime.failures.error_details import RECORD_NAME
from molecule.model.types.typed_values import plain
from molecule.telemetry import activity, logs
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import worker_pb2 as w
from molecule.worker.attempts.runner import Services
from molecule.worker.monitoring.trigger_health import TriggerHealthTracker
from molecule.worker.network.connection_monitor import Watch
from molecule.worker.node_client import assignment_client
from molecule.worker.node_client.kernel_lease import Fenced
from molecule.worker.runtime.opened_process import OpenedProcess
from molecule.worker.services.replication.destinations import Destinations
from molecule.worker.services.trigger_throttle import HoldPoint, TriggerThrottle

_log = structlog.get_logger()

_BAD_RECORD: Final = "bad_record"
_SHARING_RULES: Final = 13
"""An older node would let one bad message fail all messages of its run."""
_PAUSE_S: Final = 0.5
_WAITS_PER_WARNING: Final = 120
_RESTART_S: Final = 5.0
_REASSIGNED_CODES: Final = frozenset({"stale_token"})
_UNSUCCESSFUL_STATES: Final = frozenset({ExecutionState.FAILED, ExecutionState.CANCELLED})
_TIMER_ERROR_S: Final = 0.005
_CAPACITY_CODES: Final = frozenset({Overloaded.code, StorageFull.code})


@dataclass(frozen=True, slots=True)
class _EncodedSubmission:
    """A trigger's submission together with its protobuf command."""

    submission: TriggerSubmission
    command: c.SubmitExecution


class TriggerRunner(TriggerContext):
    """Runs one trigger under one fencing token, and serves as its context."""

    client: Any
    stamper: Stamper
    _process_stamper: ProcessStamper | None = None
    _definition: ProcessDefinition
    _has_external_source = True
    _polls_queue = False
    _repeats_keys = _takes_tags = False
    _source: str | None = None
    _refusal: c.ReportRefusal | None = None
    """The refusals of which the cluster has not been notified yet."""
    _predecessor_query = ""
    """Set until the executions of any version with another `per` have finished."""

    def __init__(
        self, order: w.RunTrigger, services: Services, submitting: asyncio.Semaphore | None = None
    ) -> None:
        self._submitting = submitting or asyncio.Semaphore()
        self._order = order
        self._calls = services.calls
        self._metrics = services.metrics
        self._lease = services.lease
        self._packages = services.packages
        self._limits = services.limits
        self._clock = services.clock
        self._connections = services.connections
        self._watch: Watch | None = None
        self.finish_input: Callable[[], Awaitable[None]] | None = None
        """The function that the running trigger has passed to `on_drain`."""
        self._throttle = TriggerThrottle("", Spec(""), services.limits)
        self._now_s = time.monotonic
        self.tables: Mapping[str, Table] = {}
        self.on_since_ms = order.on_since_ms
        self.first_position = order.first_position
        self.activated_at_ms = order.activated_at_ms
        self.process = order.process
        self.environment = order.environment
        self.health = TriggerHealthTracker(
            error_length_max=services.limits.trigger_error_length_max,
            redact=lambda text: services.packages.credentials.redact(order.environment, text),
        )

    @property
    def token(self) -> int:
        """The fencing token of this assignment."""
        return self._order.token

    async def run(self) -> None:
        """Run until cancelled or reassigned, restarting the trigger after a delay if it fails."""
        logs.set_context(environment=self.environment, process=self.process, token=self.token)
        while True:
            try:
                await self._run_once()
            except Fenced:
                _log.info("trigger_fenced")
                return
            except MoleculeError as error:
                _log.warning("trigger_failed", code=error.code, error=error.message)
                self._record_failure(error, error.message)
            except Exception as error:  # noqa: BLE001
                # Error boundary: a broken trigger must not end the worker.
                _log.exception("trigger_broken")
                self._record_failure(error, error_text.describe(error))
            else:
                self.health.record_end()
                return
            await asyncio.sleep(_RESTART_S)
            self.health.record_restart()

    def _record_failure(self, error: Exception, message: str) -> None:
        self.health.record_failure(error, message, now_ms=self.now_ms())
        if self._source and not isinstance(error, SubmissionRefused):
            self.health.copy_last_error(self._metrics.calls_of(self.environment, self._source))

    def _record_source_success(self) -> None:
        if self._source:
            calls = self._metrics.calls_of(self.environment, self._source)
            activity.record_success(calls, now_ms=self.now_ms())

    async def _run_once(self) -> None:
        with self._packages.using(self._order.version, self._order.environment) as opened:
            if opened.process.hold:
                raise Unavailable(opened.process.hold)
            node = opened.process.definition.trigger
            self._takes_tags = node.capabilities.takes_tagged_values
            # A listener's polls make no calls, so they prove nothing about its connection.
            connection = opened.process.connections.get(node.connection or "")
            is_called = connection is not None and not network_dependencies.listener_of(connection)
            self._source = node.connection if is_called else None
            is_batched = node.config.has("per") and node.config.anything("per") == "batch"
            self._throttle = TriggerThrottle(
                node.type, node.spec, self._limits, is_batched=is_batched
            )
            # Any other trigger may block until its next event.
            if node.capabilities.polls_regularly:
                self.health.expect_poll(at_ms=0)
            backoff = opened.login_backoff((node.connection,) if node.connection else ())
            if backoff is not None:
                backoff.check()
            stamper = opened.process.stamper
            if node.has_messages:
                if opened.process.definition.batching.orders_writes:
                    stamper = replace(stamper, may_reorder=False)
                if self._order.rules < _SHARING_RULES:
                    stamper = replace(stamper, sharing="none")
                self._repeats_keys = is_batched and not stamper.may_reorder
                per = "batch" if is_batched else "message"
                self._predecessor_query = queue_names.PREDECESSOR_QUERY_PREFIX + per
            self.stamper = self._process_stamper = stamper
            self._definition = opened.process.definition
            self._polls_queue = node.capabilities.polls_cluster_queue
            self._has_external_source = not (self._polls_queue or node.capabilities.is_schedule)
            self.tables = opened.process.tables
            destinations = Destinations(opened.process)
            self.destinations = destinations.addresses()
            self.column_uses_of = destinations.column_uses
            if opened.process.definition.row_shape:
                self.destinations_of = destinations.of_table
            self.connection_key = _connection_key(opened, node.connection)
            try:
                with self._watching(opened, node.connection):
                    self.client = await opened.client(node.connection)
                    if node.more_connections:
                        others = await self._more_clients(opened, node.more_connections)
                        self.client = {node.connection: self.client, **others}
                    await node.component.run(self)
            except StepError as error:
                if backoff is not None:
                    backoff.record(from_error(error))
                raise
            finally:
                self.finish_input = None

    async def _more_clients(self, opened: OpenedProcess, names: Sequence[str]) -> dict[str, Any]:
        """Open further connections, leaving out invalid ones so that the others are served."""
        clients = {}
        for name in names:
            try:
                clients[name] = await opened.client(name)
            except MoleculeError as error:
                # Only a changed setting or credential restarts the trigger, so retry other errors.
                is_refused = (
                    isinstance(error, StepError) and error.error_class is ErrorClass.PERMANENT
                )
                if not (
                    is_refused or isinstance(error, InvalidConfig) or "is_unset" in error.facts
                ):
                    raise
                self.report_warning(f"the connection {name} is not served: {error.message}")
        return clients

    @contextmanager
    def _watching(self, opened: OpenedProcess, source: str | None) -> Iterator[None]:
        """Have the trigger's source checked when a poll stalls or fails."""
        if source is None or network_dependencies.listener_of(
            opened.process.connections.get(source)
        ):
            yield
            return
        self.health.record_source(source)
        now_s = asyncio.get_running_loop().time()
        watch = self._watch = Watch(opened, self._order.version, (source,), now_s)
        self._connections.watches[watch] = None
        try:
            yield
        except Exception as error:
            is_login_rejected = isinstance(error, StepError) and error.is_login_rejected
            if not is_login_rejected and not isinstance(error, SubmissionRefused):
                self._connections.start_check(opened, source)
            raise
        finally:
            del self._connections.watches[watch]

    def _restart_watch(self, *, idle_s: float = 0.0) -> None:
        if self._watch is not None:
            self._watch.since_s = asyncio.get_running_loop().time() + idle_s

    async def _hold_back(self, point: HoldPoint) -> None:
        if not self._throttle.must_check(point):
            return
        try:
            await self._throttle.hold(self._read_backlog, self._report_throttled)
        finally:
            self.health.record_throttled(is_throttled=False)

    async def _wait_for_predecessors(self) -> None:
        waits = 0
        while execution := (await self.group(self._predecessor_query)).name:
            self._report_throttled()
            if (waits := waits + 1) % _WAITS_PER_WARNING == 0:
                self.report_warning(
                    "this version batches messages differently, so it waits for execution "
                    f"{execution} of an earlier version; let that finish, or cancel it"
                )
            await asyncio.sleep(_PAUSE_S)
        self._predecessor_query = ""
        self.health.record_throttled(is_throttled=False)

    async def submitted_keys(self, keys: Sequence[str]) -> Collection[str]:
        """Return those of the idempotency keys that have an execution."""
        known = await self.group(queue_names.KEYS_QUERY_PREFIX + "\n".join(keys))
        return set(known.name.splitlines())

    async def _read_backlog(self, limit: int) -> w.GroupState:
        request = w.GroupGet(group=f"{queue_names.BACKLOG_QUERY_PREFIX}{limit}", token=self.token)
        return (await self._call_with_retry(w.FromWorker(group_get=request))).group

    def _report_throttled(self) -> None:
        self.health.record_throttled(is_throttled=True)
        self.health.record_progress(now_ms=self.now_ms())
        self._restart_watch(idle_s=_PAUSE_S)

    async def submit(
        self, submissions: Sequence[TriggerSubmission], group: GroupRecord | None = None
    ) -> Sequence[str]:
        """Commit the submissions in batches, with the progress record `group` in the last one.

        Returns the ids of existing executions with the same idempotency keys that had failed or
        were cancelled.
        """
        await self._send_refusals()
        if self._predecessor_query and any(one.stamp.concurrency_key for one in submissions):
            await self._wait_for_predecessors()
        # Uploaded parts expire unless an execution refers to them, so `keep` waits for those.
        values = (document.value for one in submissions for document in one.documents[:1])
        if submissions and not any(isinstance(value, Stored) for value in values):
            await self._hold_back("submit")
        self._throttle.spend(len(submissions))
        try:
            unsuccessful = await self._submit(submissions, group)
        except TriggerRefused as refused:
            # Some triggers skip the rejected event and continue, but operators should still see the
            # error.
            self.health.record_failure(refused, refused.message, now_ms=self.now_ms())
            raise
        self.health.record_progress(now_ms=self.now_ms())
        if submissions:
            self._restart_watch()
            self.health.record_accepted(now_ms=self.now_ms())
            self._record_source_success()
        if group is not None and (bad := group.bad_records):
            # The commit has notified the failure routes.
            cause = f"{bad[-1].place}: {bad[-1].reason}"
            self.health.record_refusals(
                _BAD_RECORD, cause, len(bad), now_ms=self.now_ms(), is_kept=True
            )
        return unsuccessful

    async def _submit(
        self, submissions: Sequence[TriggerSubmission], group: GroupRecord | None
    ) -> list[str]:
        self._lease.check()
        unsuccessful: list[str] = []
        put_s = self._now_s()
        name = group.group if group is not None else ""
        parts = self._batches([await self._encode(one, name) for one in submissions])
        for number, part in enumerate(parts, start=1):
            # Each batch records its progress, because its idempotency keys may expire before a
            # successor takes over.
            reported = (
                group if number == len(parts) else _group_up_to(group, part[-1].submission.through)
            )
            for outcome in await self._submit_batch(part, reported, put_s=put_s):
                if outcome.code == Overlap.code:
                    # A definite rejection that the process's overlap policy requested, so the event
                    # is skipped.
                    _log.info("event_skipped", why=outcome.message)
                elif not outcome.applied:
                    _raise_rejection(outcome.code, outcome.message)
                elif outcome.answer in _UNSUCCESSFUL_STATES:
                    unsuccessful.append(outcome.execution)
            group = _without_reported(group, reported)
        return unsuccessful

    async def _submit_batch(
        self, part: list[_EncodedSubmission], group: GroupRecord | None, *, put_s: float
    ) -> list[w.WordOutcome]:
        """Submit a batch, retrying rejections for lack of capacity, and return all outcomes.

        A rejected submission waits here, and the progress record `group` does not count it as
        submitted. An accepted one is not resent, because it may have finished and its idempotency
        key may have expired.
        """
        outcomes: list[w.WordOutcome] = []
        while True:
            if self._now_s() - put_s > self._limits.document_pin_ms / 2_000:
                # Upload the documents again, because unreferenced documents would be deleted.
                put_s = self._now_s()
                part = [await self._encode(one.submission, one.command.group) for one in part]
            answer = await self._call_with_retry(
                await self._submit_message(part, group), passing=_CAPACITY_CODES
            )
            if answer.done:
                self._report_repeated_keys(part, answer.outcomes)
                outcomes += [one for one in answer.outcomes if one.code not in _CAPACITY_CODES]
                full = [one.code in _CAPACITY_CODES for one in answer.outcomes]
                if not any(full):
                    return outcomes
                before = part[: full.index(True)]
                accepted = _group_up_to(group, before[-1].submission.through) if before else None
                if accepted is not None:
                    await self._call_with_retry(await self._submit_message((), accepted))
                    group = _without_reported(group, accepted)
                part = [one for one, is_full in zip(part, full, strict=False) if is_full]
            await asyncio.sleep(_PAUSE_S)

    def _report_repeated_keys(
        self, part: Sequence[_EncodedSubmission], outcomes: Sequence[w.WordOutcome]
    ) -> None:
        # Only the outcome of a repeated key has an answer: the state of the earlier execution.
        repeated = [
            (one.submission, outcome.execution)
            for one, outcome in zip(part, outcomes, strict=False)
            if outcome.applied and outcome.answer
        ]
        if repeated:
            submission, execution = repeated[-1]
            self._record_duplicates(_describe_duplicate(submission, execution), len(repeated))

    def _record_duplicates(self, last: str, count: int) -> None:
        _log.info("duplicates_skipped", count=count, reason=last)
        self.duplicate_count += count
        self.health.record_duplicates(last, count, now_ms=self.now_ms())

    async def _submit_message(
        self, part: Sequence[_EncodedSubmission], group: GroupRecord | None
    ) -> w.FromWorker:
        request = w.TriggerSubmit(
            environment=self.environment,
            process=self.process,
            token=self.token,
            submissions=[one.command for one in part],
        )
        if group is not None:
            request.group.CopyFrom(await self._group_record(group))
            request.group.is_conditional = group.is_conditional
            for command in request.submissions if group.is_conditional else ():
                command.next_through = group.through
                request.group.required_keys.append(command.idempotency_key)
        return w.FromWorker(trigger_submit=request)

    def _batches(self, submissions: Sequence[_EncodedSubmission]) -> list[list[_EncodedSubmission]]:
        """Split submissions into batches that each fit in a log entry, by their encoded size."""
        limits = self._limits
        # A batch becomes one log entry, which every voter applies without yielding.
        together_max = min(limits.submissions_per_batch_max, limits.entry_commands_gathered_max)
        parts: list[list[_EncodedSubmission]] = [[]]
        size_bytes = 0
        for one in submissions:
            size_bytes += one.command.ByteSize()
            is_full = len(parts[-1]) >= together_max
            # The other half is reserved for the group's progress and the fields that the node adds.
            if parts[-1] and (is_full or size_bytes > limits.entry_bytes_max // 2):
                parts.append([])
                size_bytes = one.command.ByteSize()
            parts[-1].append(one)
        return parts

    async def keep(self, content: bytes) -> DocumentRef:
        """Store one part of a `Stored` value on a majority of voters."""
        await self._hold_back("submit")
        reference = await self._put(content)
        self.health.record_progress(now_ms=self.now_ms())
        return DocumentRef(Digest(reference.digest), reference.size_bytes)

    async def group(self, group: str) -> GroupProgress:
        """Return the committed progress of a submission group, such as the records of one file."""
        answer = await self._call_with_retry(
            w.FromWorker(group_get=w.GroupGet(group=group, token=self.token))
        )
        progress = answer.group
        return GroupProgress(
            progress.known,
            progress.through,
            progress.closed,
            progress.open,
            progress.failed,
            progress.rejected,
            progress.done,
            progress.name,
            progress.fire,
            progress.round,
            progress.accepted,
            progress.cancelled,
        )

    async def settle_group(self, group: str) -> None:
        """Allow the cluster to delete the progress record of a finished submission group."""
        body = c.SettleGroup(group=group, trigger_token=self.token)
        await self._send_command(c.Command(version=1, settle_group=body))

    async def _send_command(self, command: c.Command) -> None:
        answer = await self._call_with_retry(w.FromWorker(word=w.Word(commands=[command])))
        for outcome in answer.outcomes:
            if not outcome.applied and outcome.code in _REASSIGNED_CODES:
                raise Fenced

    async def waiting(self, queue: str) -> Sequence[QueuedItem]:
        """Return the next items of a queue."""
        prefix = queue_names.REPEATED_KEYS_PREFIX if self._repeats_keys else ""
        request = w.GroupGet(
            group=prefix + queue_names.query_name(self.environment, queue), token=self.token
        )
        answer = await self._call_with_retry(w.FromWorker(group_get=request))
        items = []
        for one in answer.group.items:
            value, types = shared_values.decode_item(one.value, one.tags)
            value = value if self._takes_tags else plain(value)
            items.append(QueuedItem(one.serial, value, one.key, one.put_at_ms, types))
        return items

    async def set_aside(self, queue: str, item: int) -> None:
        """Move an item to the queue of failed items."""
        await self._send_refusals()
        body = c.SetItemAside(
            environment=self.environment,
            process=self.process,
            trigger_token=self.token,
            item=c.QueueItem(queue=queue, serial=item),
        )
        await self._send_command(c.Command(version=1, set_item_aside=body))

    async def wait(self, seconds: float) -> None:
        """Sleep between two polls, which also marks the current poll as finished."""
        await self._send_refusals()
        if self.health.end_poll(now_ms=self.now_ms()):
            self._record_source_success()
        self.health.expect_poll(at_ms=int(min(self.now_ms() + seconds * 1000, instants.MS_MAX)))
        self._restart_watch(idle_s=seconds)
        if self._polls_queue and 0 < seconds <= 1:
            # Polls at the same instant share one quorum round, however many queues are idle.
            elapsed_s = (asyncio.get_running_loop().time() + _TIMER_ERROR_S) % seconds
            seconds += _TIMER_ERROR_S - elapsed_s
        await asyncio.sleep(seconds)
        await self._hold_back("poll")

    def on_drain(self, finish: Callable[[], Awaitable[None]]) -> None:
        """Have a stopping node await `finish` before it gives up the trigger."""
        self.finish_input = finish

    def report_lag(self, messages: int) -> None:
        """Report the number of messages waiting at the source."""
        self.health.record_lag(messages, now_ms=self.now_ms())

    def report_warning(self, message: str) -> None:
        """Log a doubt about an accepted event, and show it with the trigger's status."""
        _log.warning("input_may_be_misread", reason=message)
        self.health.record_warning(message, now_ms=self.now_ms())

    def report_refusal(self, message: str, code: str = "input_refused") -> None:
        """Log refused input, show it with the trigger's status, and notify the failure routes."""
        _log.warning("input_refused", code=code, reason=message)
        latest = self.health.record_refusals(code, message, 1, now_ms=self.now_ms())
        self._refusal = c.ReportRefusal(
            environment=self.environment,
            process=self.process,
            count=self._refusal.count + 1 if self._refusal else 1,
            error_code=latest.error_code,
            error=latest.error,
        )

    async def _send_refusals(self) -> None:
        """Commit the notification before the trigger moves past the input, so it is never lost."""
        refusal, self._refusal = self._refusal, None
        if refusal is not None:
            word = w.Word(commands=[c.Command(version=1, report_refusal=refusal)])
            await self._call_with_retry(w.FromWorker(word=word))

    def report_gap(self, message: str, count: int = 1) -> None:
        """Log lost input, show it with the trigger's status, and raise the `SourceGap` alert."""
        _log.error("source_gap", count=count, reason=message)
        self.health.record_gap(message, count, now_ms=self.now_ms())

    def report_duplicate(self, source: str) -> None:
        """Log skipped input, and count it in the trigger's status."""
        self._record_duplicates(source, 1)

    def report_fired(self, late_ms: int) -> None:
        """Report that a scheduled execution was accepted, and how late."""
        self._metrics.record_schedule_fired(late_ms)

    def report_missed(self, times: int) -> None:
        """Report schedule occurrences that were skipped."""
        self._metrics.record_schedule_missed(self.environment, self.process, times)

    def now_ms(self) -> int:
        """Return the cluster time."""
        return self._clock.now_ms()

    async def _encode(self, submission: TriggerSubmission, group: str) -> _EncodedSubmission:
        content = payload.encode_documents(submission.documents)
        compared = submission.content.encode() or payload.canonical_documents(submission.documents)
        parent_trace = trace_context.parse_header(submission.traceparent)
        body = f"{self.environment}\n{self.process}\n".encode() + compared
        command = c.SubmitExecution(
            idempotency_key=submission.idempotency_key,
            body_digest=hashlib.sha256(body).hexdigest(),
            environment=self.environment,
            process=self.process,
            # Pin the version that read the event, because the node's view of deployments may be
            # stale.
            version=self._order.version,
            input=await self._payload(content),
            concurrency_key=submission.stamp.concurrency_key,
            track=dict(submission.stamp.track),
            group=group,
            trigger_token=self.token,
            trace=parent_trace.packed if parent_trace is not None else b"",
            # Clamp the time: a sender may supply any number, as in a Redis entry id, and that must
            # not stop the trigger.
            came_at_ms=min(max(submission.came_at_ms, 0), instants.MS_MAX),
            names_event=submission.names_event,
            rerun_failed_before_ms=submission.rerun_failed_before_ms,
            file_modified_ms=submission.file_modified_ms,
            file=submission.file,
        )
        if submission.file_name:
            name = submission.file_name.encode(errors="surrogatepass")
            command.file_name_digest = hashlib.sha256(name).digest()
        for document in submission.documents:
            if isinstance(document.value, Stored):
                for part in document.value.parts:
                    command.input.refers_to.add(digest=part.digest, size_bytes=part.size_bytes)
        if submission.queue:
            command.item.CopyFrom(c.QueueItem(queue=submission.queue, serial=submission.item))
            command.more_items.extend(submission.more_items)
        return _EncodedSubmission(submission, command)

    async def _group_record(self, group: GroupRecord) -> c.RecordGroup:
        return c.RecordGroup(
            group=group.group,
            environment=self.environment,
            process=self.process,
            trigger_token=self.token,
            through=group.through,
            closed=group.closed,
            rejected=group.rejected,
            name=group.name,
            bad_records=[await self._bad_record(one, group.group) for one in group.bad_records],
            next_ms=group.next_ms,
            fired=group.fired,
        )

    async def _bad_record(self, bad: BadRecord, group: str) -> c.DeadLetter:
        properties: dict[str, Any] = {"place": bad.place}
        if bad.fields:
            properties["fields"] = bad.fields
        if bad.cells:
            properties[CELLS_PROPERTY] = bad.cells
        if bad.facts is not None:
            properties[TRIGGER_PROPERTY] = bad.facts
            if "line" in bad.facts:  # A redrive must tell this line's file from later ones.
                properties["group"] = group
        document = Document(bad.id, bad.content, properties=properties)
        content, bytes_max = payload.encode_documents([document]), self._limits.document_bytes_max
        if len(content) > bytes_max and isinstance(bad.content, bytes):
            # A record that cannot be stored whole must not block the records after it.
            start = document.with_properties({}, without=(CELLS_PROPERTY,))
            content = payload.encode_documents([start.with_typed(bad.content[: bytes_max // 2])])
        keys, record = b"", document.with_typed(dict(bad.fields)) if bad.fields else document
        if self._process_stamper is not None:
            tracked = self._process_stamper.readable_keys(record, now_ms=self.now_ms())
            keys = b"".join(starmap(key_digest, tracked.items()))
            if name := record_names.name_of_input(self._definition, record, tracked):
                content = error_details.attach(content, {RECORD_NAME: name}, escape_invalid)
        return c.DeadLetter(
            keys=keys,
            document=bad.id,
            step="trigger",
            error_class="data",
            error_code=_BAD_RECORD,
            error=escape_invalid(f"{bad.place}: {bad.reason}")[
                : self._limits.timeline_text_length_max
            ],
            payload=await self._payload(content),
        )

    async def _payload(self, content: bytes) -> c.Payload:
        if len(content) <= self._limits.payload_inline_bytes_max:
            return c.Payload(inline=content)
        return c.Payload(stored=await self._put(content))

    async def _put(self, content: bytes) -> c.DocumentRef:
        try:
            assignment_client.check_size(content, self._limits)
        except LimitExceeded as error:
            _raise_rejection(error.code, error.message)
        put = w.DocumentPut(token=self.token, content=content)
        answer = await self._call_with_retry(w.FromWorker(document_put=put))
        return answer.reference

    async def _call_with_retry(
        self, message: w.FromWorker, *, passing: Collection[str] = ()
    ) -> w.CallAnswer:
        """Resend a message to the node process until it succeeds or is rejected permanently.

        Idempotency keys and fencing tokens make repeats harmless. `passing` lists temporary
        rejection codes that are returned to the caller instead of being retried.
        """
        while True:
            again = w.FromWorker()
            again.CopyFrom(message)
            answer = await self._call(again)
            if answer.done or (answer.definite and answer.code in passing):
                index = answer.standby_index or answer.group.standby_index
                if index and self._has_external_source:
                    await self._wait_for_standby(index)
                return answer
            if answer.definite and answer.code in _PERMANENT_CODES:
                _raise_rejection(answer.code, answer.message)
            await asyncio.sleep(_PAUSE_S)

    async def _call(self, message: w.FromWorker) -> w.CallAnswer:
        if self._has_external_source or not message.HasField("trigger_submit"):
            return await self._calls.call(message)
        async with self._submitting:
            return await self._calls.call(message)

    async def _wait_for_standby(self, index: int) -> None:
        ask, has_warned = w.StandbyAsk(input_index=index), False
        while not (answer := await self._calls.call(w.FromWorker(standby_ask=ask))).standby.stored:
            if answer.done and not has_warned:
                has_warned = True
                self.health.record_warning(
                    "protected mode leaves input at its source until the standby has caught up; "
                    "see `molecule standby status`",
                    now_ms=self.now_ms(),
                )
            self.health.record_progress(now_ms=self.now_ms())
            self._restart_watch(idle_s=_PAUSE_S)
            await asyncio.sleep(_PAUSE_S)


_PERMANENT_CODES: Final = frozenset(
    {"stale_token", "invalid_input", "limit_exceeded", "forbidden", "key_conflict", "not_found"}
)


def _connection_key(opened: OpenedProcess, name: str | None) -> tuple[object, ...] | None:
    connection = opened.process.connections.get(name or "")
    if connection is None:
        return None
    environment = opened.process.environment.name
    settings = repr(list(map(connection.config.anything, connection.connector.spec.fields)))
    versions = opened.credentials.versions(environment, connection.credentials)
    return environment, name, hashlib.sha256(settings.encode()).digest(), versions


def _describe_duplicate(submission: TriggerSubmission, execution: str) -> str:
    """Name the file or message that repeats an execution, without quoting its data."""
    documents = submission.documents
    match documents[0].properties.get(TRIGGER_PROPERTY) if documents else None:
        case {"file": name}:
            return (
                f"the file {name}, which has the same content as the file of execution {execution}"
            )
        case {"message": {"id": name}}:
            return f"the message {name}, which repeats execution {execution}"
        case _:
            return f"an event, which repeats execution {execution}"


def _group_up_to(group: GroupRecord | None, through: int) -> GroupRecord | None:
    """Return the progress record `group`, reduced to the records numbered below `through`.

    Returns None if `group` is None or `through` is 0.
    """
    if group is None or not through:
        return None
    bad = tuple(one for one in group.bad_records if one.number < through)
    rejected = group.rejected - len(group.bad_records) + len(bad)
    return replace(group, through=through, closed=False, rejected=rejected, bad_records=bad)


def _without_reported(
    group: GroupRecord | None, reported: GroupRecord | None
) -> GroupRecord | None:
    """Return the progress record `group` without the bad records that `reported` contains."""
    if group is None or reported is None:
        return group
    remaining = tuple(one for one in group.bad_records if one not in reported.bad_records)
    return replace(group, bad_records=remaining)


class TriggerRefused(SubmissionRefused):
    """The cluster rejected a trigger's request; the message gives the reason."""

    code = "trigger_refused"


def _raise_rejection(code: str, message: str) -> None:
    if code in _REASSIGNED_CODES:
        raise Fenced
    raise TriggerRefused(code, message)
