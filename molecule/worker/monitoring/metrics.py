"""Collect this worker's metrics and report them periodically to the node process.

Recording a metric never fails and never affects an execution.

Invariant: reports are batched, never sent per request.
"""

import time
from collections.abc import Callable
from typing import Final

import structlog

from molecule.engine.protocol.events import RequestFailed, RequestPerformed
from molecule.engine.protocol.instructions import Commit, Finish, PerformRequest
from molecule.expression import expression
from molecule.model.effect import Blame, ErrorClass
from molecule.model.encoding import trace_context
from molecule.model.naming.ids import EffectKey
from molecule.model.runtime.execution_states import ExecutionState
from molecule.telemetry import activity, logs
from molecule.telemetry.metrics import worker_metric_definitions
from molecule.telemetry.metrics.label_cardinality import Labels
from molecule.telemetry.metrics.metric_buffer import MetricBuffer
from molecule.telemetry.span_recorder import SpanRecorder
from molecule.wire.v1 import worker_pb2 as w
from molecule.worker.monitoring import tracing
from molecule.worker.monitoring.tracing import AttemptTrace
from molecule.worker.runtime.process_cache import ProcessCache

_log = structlog.get_logger()

_REPORT_INTERVAL_S: Final = 0.25
"""The minimum interval between two reports."""
_REACHABILITY_REFRESH_S: Final = 60.0
_REACHABILITY_MAX_AGE_S: Final = 26 * 3_600.0
"""Reachability results older than this are discarded, because the connection may no longer
exist.
"""
_TRANSIENT: Final = (ErrorClass.TRANSIENT_DEFINITE, ErrorClass.TRANSIENT_UNKNOWN)
_LOCAL_ERROR_CODES: Final = frozenset(
    {"pool_exhausted", "credential_unavailable", "vault_unavailable"}
)
"""Error codes of unsent requests, which do not show whether the target system is reachable."""
_ROUTINE_STATES: Final = (ExecutionState.COMPLETED, ExecutionState.WAITING)
"""Routine attempt outcomes, logged only at debug level because the timeline records them."""
_LOGGED_VERSION_LENGTH: Final = 12
_FAILED_MAX: Final = 1_000
"""The limit on remembered failures, needed because most failed requests are never retried."""
_DONE: Final = "done"
_UNKNOWN: Final = "unknown"

SendMessage = Callable[[w.FromWorker], None]


def _discard(_message: w.FromWorker) -> None:
    """Discard a report; used when executions run without a node."""


class WorkerMetrics:
    """The metrics and spans of one worker process."""

    def __init__(
        self,
        send: SendMessage = _discard,
        *,
        node: str = "",
        spans: SpanRecorder | None = None,
        now_s: Callable[[], float] = time.monotonic,
        wall_s: Callable[[], float] = time.time,
    ) -> None:
        self._wall_s = wall_s
        """The wall clock, which all workers of a node share."""
        self._send = send
        self._node = node
        self._now_s = now_s
        self._reported_at_s = float("-inf")
        self._reached: dict[Labels, float] = {}
        self._calls: dict[tuple[str, str], w.Activity] = {}
        """The connections that were used since the last status."""
        self.tally = MetricBuffer()
        self._spans = spans

    def trace(self, order: w.RunExecution) -> AttemptTrace:
        """Create the span recorder for an attempt."""
        return AttemptTrace(self._spans, order, node=self._node)

    def is_traced(self, execution: str, trace: bytes) -> bool:
        """Return whether the spans of an execution are recorded."""
        if self._spans is None:
            return False
        context = self._spans.decide_sampling(trace_context.execution_context(execution, trace))
        return context.sampling is trace_context.Sampling.YES

    def ended_elsewhere(self, ended: w.EndedElsewhere) -> None:
        """Record the span of an execution that finished while no worker owned it."""
        tracing.ended_elsewhere(self._spans, ended)

    def report(self, *, is_last: bool = False) -> None:
        """Send new metrics, unless a report was sent very recently and this is not the last one."""
        if self._now_s() - self._reported_at_s < _REPORT_INTERVAL_S and not is_last:
            return
        if self._spans is not None and (dropped := self._spans.take_dropped()):
            self.tally.count(worker_metric_definitions.TELEMETRY_DROPPED, "span", by=dropped)
        if hidden := logs.take_suppressed_count():
            self.tally.count(worker_metric_definitions.TELEMETRY_DROPPED, "log_line", by=hidden)
        oldest_s = self._wall_s() - _REACHABILITY_MAX_AGE_S
        self._reached = {name: at for name, at in self._reached.items() if abs(at) >= oldest_s}
        self.tally.set_gauge(worker_metric_definitions.REACHABLE, self._reached)
        measured = self.tally.take()
        if measured is not None:
            self._reported_at_s = self._now_s()
            self._send(w.FromWorker(measured=measured))

    def record_reachability(self, environment: str, connection: str, *, is_reached: bool) -> None:
        """Record whether a request reached its target; repeat a result at most once a minute."""
        name, at_s = (environment, connection, self._node), self._wall_s()
        previous = self._reached.get(name, 0.0)
        if (previous > 0) is not is_reached or at_s - abs(previous) >= _REACHABILITY_REFRESH_S:
            self._reached[name] = at_s if is_reached else -at_s

    def calls_of(self, environment: str, connection: str) -> w.Activity:
        """Return the entry in which to record the outcome of a call at once."""
        calls = self._calls.get(name := (environment, connection))
        if calls is None:
            calls = self._calls[name] = w.Activity(name=f"{environment}/{connection}")
        return calls

    def take_activity(self) -> list[w.Activity]:
        """Return the outcomes of the calls since the last status."""
        calls, self._calls = self._calls, {}
        return list(calls.values())

    def sample_clients(self, packages: ProcessCache) -> None:
        """Sample the pool usage and credential expiry of the open clients."""
        pools = packages.clients.pools.usage()
        self.tally.set_gauge(worker_metric_definitions.POOL, pools)
        self.tally.set_gauge(
            worker_metric_definitions.CREDENTIAL_EXPIRY, packages.clients.expiries()
        )

    def record_schedule_fired(self, late_ms: int) -> None:
        """Record how late a scheduled execution was accepted."""
        self.tally.observe(
            worker_metric_definitions.SCHEDULE_LATENESS, value=max(0, late_ms) / 1_000
        )

    def record_schedule_missed(self, environment: str, process: str, times: int) -> None:
        """Count schedule occurrences that were skipped."""
        self.tally.count(worker_metric_definitions.SCHEDULE_MISSED, environment, process, by=times)


class AttemptMetrics:
    """Records the metrics, spans and log lines of one attempt."""

    def __init__(self, metrics: WorkerMetrics, order: w.RunExecution) -> None:
        self._metrics = metrics
        self._order = order
        self._deployment = (order.environment, order.process)
        self.trace = metrics.trace(order)
        self._failed: dict[EffectKey, str] = {}
        """The last error class of each request that may be retried."""

    def bind_log_context(self) -> None:
        """Attach the attempt's identifiers to all further log lines of this task."""
        order = self._order
        logs.set_context(
            environment=order.environment,
            process=order.process,
            version=order.version[:_LOGGED_VERSION_LENGTH],
            execution=order.execution,
            attempt=order.attempt,
            token=order.token,
            trace_id=self.trace.id,
        )

    def record_steps(self, instruction: Commit | Finish) -> None:
        """Record the steps and dead letters that a commit is about to report."""
        process, tally = self._order.process, self._metrics.tally
        trace = self.trace.id
        self.trace.record_steps(instruction)
        for note in instruction.steps:
            seconds = note.duration_us / 1_000_000
            tally.observe(
                worker_metric_definitions.STEP_DURATION,
                *self._deployment,
                note.type,
                value=seconds,
                trace=trace,
            )
            if note.error_code == expression.TIMEOUT:
                tally.count(worker_metric_definitions.EXPRESSION_TIMEOUTS, *self._deployment)

        if logs.is_debug_enabled(self._order.environment, process):
            for note in instruction.steps:
                _log.debug(
                    "step_ran",
                    step=note.step,
                    type=note.type,
                    duration_us=note.duration_us,
                    documents_in=note.documents_in,
                    documents_out=note.documents_out,
                    code=note.error_code,
                )
        if instruction.dead_letters:
            tally.count(
                worker_metric_definitions.DOCUMENTS,
                *self._deployment,
                "failed",
                by=sum(one.count for one in instruction.dead_letters),
            )

    def record_finish(self, finish: Finish) -> None:
        """Record the end of the attempt before it is reported.

        An isolated worker is stopped right afterwards, so it sends its metrics immediately.
        """
        self.record_steps(finish)
        self.trace.record_finish(finish)
        code = finish.failure.code if finish.failure is not None else ""
        if finish.state not in _ROUTINE_STATES:
            _log.info("attempt_ended", state=finish.state.value, step=finish.step, code=code)
        elif logs.is_debug_enabled(self._order.environment, self._order.process):
            _log.debug("attempt_ended", state=finish.state.value, step=finish.step, code=code)
        if finish.state is ExecutionState.COMPLETED and finish.documents:
            labels = (*self._deployment, "completed")
            self._metrics.tally.count(
                worker_metric_definitions.DOCUMENTS, *labels, by=finish.document_count
            )
        self._metrics.report(is_last=self._order.alone)

    def record_wait(self, connection: str, *, now_ms: int, within_ms: int | None) -> None:
        """Record that a request keeps waiting for its target, or with None that it has stopped."""
        calls = self._metrics.calls_of(self._order.environment, connection)
        activity.record_wait(calls, now_ms=now_ms, within_ms=within_ms)

    def record_request(self, item: PerformRequest, event: RequestPerformed | RequestFailed) -> None:
        """Record the outcome of a request."""
        self.trace.record_request(item, event)
        connection, order, tally = item.step.connection, self._order, self._metrics.tally
        if not connection:
            return  # the target is the cluster itself
        if item.retry:
            before = self._failed.pop(item.effect_key, _UNKNOWN)
            tally.count(worker_metric_definitions.RETRIES, *self._deployment, connection, before)
        outcome, is_reached = _DONE, True
        calls = self._metrics.calls_of(order.environment, connection)
        if not isinstance(event, RequestFailed):
            activity.record_success(calls, now_ms=event.at_ms)
        else:
            failure = event.failure
            is_isolated = failure.error_class is ErrorClass.DATA or failure.blame is Blame.RECORD
            activity.record_error(
                calls, failure.code, failure.message, now_ms=event.at_ms, is_isolated=is_isolated
            )
            outcome = self._failed[item.effect_key] = failure.error_class.value
            if len(self._failed) > _FAILED_MAX:
                del self._failed[next(iter(self._failed))]
            is_reached = event.sent or failure.error_class not in _TRANSIENT
        name = (order.environment, connection)
        seconds = event.duration_us / 1_000_000
        tally.count(worker_metric_definitions.REQUESTS, *name, outcome)
        tally.observe(
            worker_metric_definitions.REQUEST_DURATION, *name, value=seconds, trace=self.trace.id
        )
        if not isinstance(event, RequestFailed) or event.failure.code not in _LOCAL_ERROR_CODES:
            self._metrics.record_reachability(*name, is_reached=is_reached)
