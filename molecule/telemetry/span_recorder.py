"""Buffer finished spans in a bounded queue and export them from a background thread.

Invariant: ending a span never blocks. If the collector is slow or down, spans are dropped and
counted, and nothing else is affected.
"""

import threading
import time
from collections import deque
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from enum import Enum
from typing import Final

import structlog

from molecule.model.encoding.trace_context import Sampling, TraceContext

_log = structlog.get_logger()

QUEUE_MAX: Final = 8_192
_BATCH_MAX: Final = 512
_EXPORT_INTERVAL_S: Final = 0.5
"""The export interval. Spans that are still queued when the process is killed are lost."""

Value = str | int | bool


class Kind(Enum):
    """The OpenTelemetry span kind."""

    INTERNAL = "internal"
    SERVER = "server"
    CLIENT = "client"
    PRODUCER = "producer"


@dataclass(frozen=True, slots=True)
class Span:
    """A finished span. Attributes contain names and numbers, never document contents."""

    name: str
    context: TraceContext
    parent: bytes
    """The id of the parent span; empty for a root span."""
    started_ns: int
    ended_ns: int
    kind: Kind = Kind.INTERNAL
    attributes: Mapping[str, Value] = field(default_factory=dict)
    error: str = ""
    """The error code; empty if there was no error."""


Export = Callable[[Sequence[Span]], bool]
"""Sends spans and returns whether they were delivered. It may block, but must time out."""


class SpanRecorder:
    """Queues and exports the spans of one process. `open_export` runs in the export thread."""

    def __init__(
        self, open_export: Callable[[], Export], *, share: float = 1.0, follows: bool = True
    ) -> None:
        """Create a recorder that samples the fraction `share` of traces.

        If `follows` is true, an existing sampling decision takes precedence.
        """
        self._open_export = open_export
        self._share = int(share * 2**64)
        self._follows = follows
        self._queue: deque[Span] = deque()
        self._lock = threading.Lock()
        self._dropped = 0
        self._wake = threading.Event()
        self._is_closing = False
        self._thread = threading.Thread(target=self._run, name="spans", daemon=True)

    def start(self) -> None:
        """Start the export thread."""
        self._thread.start()

    def decide_sampling(self, context: TraceContext) -> TraceContext:
        """Return `context` with a sampling decision.

        The decision depends only on the trace id, so every node reaches the same one.
        """
        if self._follows and context.sampling is not Sampling.OPEN:
            return context
        is_sampled = int.from_bytes(context.trace[8:]) < self._share
        sampling = Sampling.YES if is_sampled else Sampling.NO
        return TraceContext(context.trace, context.span, sampling)

    def end(self, span: Span) -> None:
        """Queue a finished span. If the queue is full, drop the span and count it."""
        if len(self._queue) >= QUEUE_MAX:
            self._drop(1)
            return
        self._queue.append(span)
        if len(self._queue) >= _BATCH_MAX:
            self._wake.set()

    def take_dropped(self) -> int:
        """Return and reset the number of dropped spans."""
        with self._lock:
            dropped, self._dropped = self._dropped, 0
        return dropped

    def close(self, *, within_s: float) -> None:
        """Flush the queued spans, blocking for at most `within_s`."""
        self._is_closing = True
        self._wake.set()
        if self._thread.is_alive():
            self._thread.join(within_s)

    def _drop(self, count: int) -> None:
        with self._lock:
            self._dropped += count

    def _run(self) -> None:
        try:
            export = self._open_export()
        except Exception:  # noqa: BLE001  # error boundary, as in `_send`
            _log.exception("traces_not_sent")
            export = _discard
        while True:
            self._wake.wait(_EXPORT_INTERVAL_S)
            self._wake.clear()
            is_last = self._is_closing
            while self._queue:
                self._send(export)
            if is_last:
                return

    def _send(self, export: Export) -> None:
        batch = [self._queue.popleft() for _ in range(min(len(self._queue), _BATCH_MAX))]
        try:
            is_sent = export(batch)
        # error boundary: library errors must not end the thread
        except Exception:  # noqa: BLE001
            is_sent = False
        if not is_sent:
            self._drop(len(batch))


def _discard(_spans: Sequence[Span]) -> bool:
    return False


def now_ns() -> int:
    """Return the wall-clock time, which aligns spans from different machines."""
    return time.time_ns()
