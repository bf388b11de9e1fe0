"""Collect this worker's metrics and report them periodically to the node process.

Recording a metric never fails and never affects an execution.

Invariant: reports are batched, never sent per request.
"""

import time
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager
from typing import Final

import structlog

from molecule.engine.events import RequestFailed, RequestPerformed
from molecule.engine.instructions import Commit, Finish, PerformRequest
from molecule.expression import expression
from molecule.model.effect import ErrorClass
from molecule.model.execution import ExecutionState
from molecule.model.ids import EffectKey
from molecule.telemetry import families, logs
from molecule.telemetry.labels import Labels
from molecule.telemetry.spans import Spans
from molecule.telemetry.tally import Tally
from molecule.wire.v1 import worker_pb2 as w
from molecule.worker import tracing
from molecule.worker.packages import Packages
from molecule.worker.tracing import AttemptTrace

_log = structlog.get_logger()

_TELL_S: Final = 0.25
"""The minimum interval between two reports."""
_SAME_NEWS_S: Final = 60.0
_NEWS_S: Final = 26 * 3_600.0
"""Reachability results older than this are discarded, because the connection may no longer
exist.
"""
_TRANSIENT: Final = (ErrorClass.TRANSIENT_DEFINITE, ErrorClass.TRANSIENT_UNKNOWN)
_NOT_OF_THE_NETWORK: Final = frozenset({"pool_exhausted", "credential_unavailable"})
"""Error codes of unsent requests, which do not show whether the target system is reachable."""
_AS_USUAL: Final = (ExecutionState.COMPLETED, ExecutionState.WAITING)
"""Routine attempt outcomes, logged only at debug level because the timeline records them."""
_VERSION_SHOWN: Final = 12
_FAILED_MAX: Final = 1_000
"""The limit on remembered failures, needed because most failed requests are never retried."""
_DONE: Final = "done"
_UNKNOWN: Final = "unknown"

Tell = Callable[[w.FromWorker], None]


def _to_nobody(_message: w.FromWorker) -> None:
    """Discard a report; used when executions run without a node."""


class Counting:
    """The metrics and spans of one worker process."""

    def __init__(
        self,
        tell: Tell = _to_nobody,
        *,
        node: str = "",
        spans: Spans | None = None,
        now_s: Callable[[], float] = time.monotonic,
        wall_s: Callable[[], float] = time.time,
    ) -> None:
        self._wall_s = wall_s
        """The wall clock, which all workers of a node share."""
        self._tell = tell
        self._node = node
        self._now_s = now_s
        self._told_s = float("-inf")
        self._reached: dict[Labels, float] = {}
        self._under_way: Counter[tuple[str, str]] = Counter()
        self.tally = Tally()
        self._spans = spans

    def trace(self, order: w.RunExecution) -> AttemptTrace:
        """Create the span recorder for an attempt."""
        return AttemptTrace(self._spans, order, node=self._node)

    def ended_elsewhere(self, ended: w.EndedElsewhere) -> None:
        """Record the span of an execution that finished while no worker owned it."""
        tracing.ended_elsewhere(self._spans, ended)

    def tell(self, *, is_last: bool = False) -> None:
        """Send new metrics, unless a report was sent very recently and this is not the last one."""
        if self._now_s() - self._told_s < _TELL_S and not is_last:
            return
        if self._spans is not None and (dropped := self._spans.take_dropped()):
            self.tally.count(families.TELEMETRY_DROPPED, "span", by=dropped)
        if hidden := logs.take_hidden():
            self.tally.count(families.TELEMETRY_DROPPED, "log_line", by=hidden)
        oldest_s = self._wall_s() - _NEWS_S
        self._reached = {name: at for name, at in self._reached.items() if abs(at) >= oldest_s}
        self.tally.show(families.REACHABLE, self._reached)
        measured = self.tally.take()
        if measured is not None:
            self._told_s = self._now_s()
            self._tell(w.FromWorker(measured=measured))

    def reached(self, environment: str, connection: str, *, is_reached: bool) -> None:
        """Record whether a request reached its target; repeat a result at most once a minute."""
        name, at_s = (environment, connection, self._node), self._wall_s()
        told = self._reached.get(name, 0.0)
        if (told > 0) is not is_reached or at_s - abs(told) >= _SAME_NEWS_S:
            self._reached[name] = at_s if is_reached else -at_s

    @contextmanager
    def under_way(self, environment: str, connection: str) -> Iterator[None]:
        """Count a request as using its connection's pool for the duration of the block."""
        self._under_way[environment, connection] += 1
        try:
            yield
        finally:
            self._under_way[environment, connection] -= 1

    def look(self, packages: Packages) -> None:
        """Sample the pool usage and credential expiry of the open clients."""
        pools: dict[Labels, float] = {}
        for name, size in packages.pools().items():
            used = min(size, self._under_way[name])
            pools[*name, "used"], pools[*name, "free"] = used, size - used
        self.tally.show(families.POOL, pools)
        self.tally.show(families.CREDENTIAL_EXPIRY, packages.expiries())

    def fired(self, late_ms: int) -> None:
        """Record how late a scheduled execution was accepted."""
        self.tally.observe(families.SCHEDULE_LATENESS, value=max(0, late_ms) / 1_000)

    def missed(self, process: str, times: int) -> None:
        """Count schedule occurrences that were skipped."""
        self.tally.count(families.SCHEDULE_MISSED, process, by=times)


class AttemptCounting:
    """Records the metrics, spans and log lines of one attempt."""

    def __init__(self, counting: Counting, order: w.RunExecution) -> None:
        self._counting = counting
        self._order = order
        self.trace = counting.trace(order)
        self._failed: dict[EffectKey, str] = {}
        """The last error class of each request that may be retried."""

    def names_lines(self) -> None:
        """Attach the attempt's identifiers to all further log lines of this task."""
        order = self._order
        logs.about(
            environment=order.environment,
            process=order.process,
            version=order.version[:_VERSION_SHOWN],
            execution=order.execution,
            attempt=order.attempt,
            token=order.token,
            trace_id=self.trace.id,
        )

    def says(self, word: Commit | Finish) -> None:
        """Record the steps and dead letters that a commit is about to report."""
        process, tally = self._order.process, self._counting.tally
        trace = self.trace.id
        self.trace.says(word)
        for note in word.steps:
            seconds = note.duration_us / 1_000_000
            tally.observe(families.STEP_DURATION, process, note.type, value=seconds, trace=trace)
            if note.error_code == expression.TIMEOUT:
                tally.count(families.EXPRESSION_TIMEOUTS, process)

        if logs.tells_debug(self._order.environment, process):
            for note in word.steps:
                _log.debug(
                    "step_ran",
                    step=note.step,
                    type=note.type,
                    duration_us=note.duration_us,
                    documents_in=note.documents_in,
                    documents_out=note.documents_out,
                    code=note.error_code,
                )
        if word.dead_letters:
            tally.count(families.DOCUMENTS, process, "failed", by=len(word.dead_letters))

    def ends(self, finish: Finish) -> None:
        """Record the end of the attempt before it is reported.

        An isolated worker is stopped right afterwards, so it sends its metrics immediately.
        """
        self.says(finish)
        self.trace.ends(finish)
        code = finish.failure.code if finish.failure is not None else ""
        if finish.state not in _AS_USUAL:
            _log.info("attempt_ended", state=finish.state.value, step=finish.step, code=code)
        elif logs.tells_debug(self._order.environment, self._order.process):
            _log.debug("attempt_ended", state=finish.state.value, step=finish.step, code=code)
        if finish.state is ExecutionState.COMPLETED and finish.documents:
            told = (self._order.process, "completed")
            self._counting.tally.count(families.DOCUMENTS, *told, by=len(finish.documents))
        self._counting.tell(is_last=self._order.alone)

    def under_way(self, item: PerformRequest) -> AbstractContextManager[None]:
        """Return a context manager that counts the request as in flight."""
        return self._counting.under_way(self._order.environment, item.step.connection or "")

    def request(self, item: PerformRequest, event: RequestPerformed | RequestFailed) -> None:
        """Record the outcome of a request."""
        self.trace.request(item, event)
        connection, order, tally = item.step.connection, self._order, self._counting.tally
        if not connection:
            return  # the target is the cluster itself
        if item.retry:
            before = self._failed.pop(item.effect_key, _UNKNOWN)
            tally.count(families.RETRIES, order.process, connection, before)
        outcome, is_reached = _DONE, True
        if isinstance(event, RequestFailed):
            failure = event.failure
            outcome = self._failed[item.effect_key] = failure.error_class.value
            if len(self._failed) > _FAILED_MAX:
                del self._failed[next(iter(self._failed))]
            is_reached = event.sent or failure.error_class not in _TRANSIENT
        name = (order.environment, connection)
        seconds = event.duration_us / 1_000_000
        tally.count(families.REQUESTS, *name, outcome)
        tally.observe(families.REQUEST_DURATION, *name, value=seconds, trace=self.trace.id)
        if not isinstance(event, RequestFailed) or event.failure.code not in _NOT_OF_THE_NETWORK:
            self._counting.reached(*name, is_reached=is_reached)
