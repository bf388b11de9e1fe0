"""Write a sample of volatile executions to the history, many per log entry.

Each node records the executions that were submitted to it.

Invariant: recording never delays a caller, and its rate and size are limited under any load.
Records over the limit are dropped and counted.
"""

import asyncio
from collections import deque

import structlog

from molecule.config import Limits
from molecule.model.errors import MoleculeError
from molecule.model.runtime.execution_states import ExecutionState
from molecule.node.workers.gate_reports import CommandProposer
from molecule.telemetry.metrics.volatile_metrics import VolatileMetrics
from molecule.wire.v1 import commands_pb2 as c

_log = structlog.get_logger()


class VolatileRecorder:
    """Buffers sampled history records of volatile executions and commits them in batches."""

    def __init__(
        self, *, node: str, forwarder: CommandProposer, metrics: VolatileMetrics, limits: Limits
    ) -> None:
        self._node = node
        self._forwarder = forwarder
        self._metrics = metrics
        self._limits = limits
        self._counts_by_process: dict[str, int] = {}
        self._buffer: deque[c.VolatileRecord] = deque()
        self._has_records = asyncio.Event()

    def add(self, record: c.VolatileRecord) -> None:
        """Buffer the record if it is sampled.

        The sample contains every Nth execution of each process, failed executions and all dry runs.
        """
        # A user started the dry run manually and expects to find it in the history.
        if record.dry_run or self.is_sampled(record.process, record.state):
            self.keep(record)

    def keep(self, record: c.VolatileRecord) -> None:
        """Buffer a record of the sample."""
        limits = self._limits
        if len(self._buffer) >= limits.volatile_records_max:
            self._metrics.dropped(1)
            return
        record.error = record.error[: limits.volatile_record_bytes_max // 4]
        if record.ByteSize() > limits.volatile_record_bytes_max:
            del record.steps[:]
        self._buffer.append(record)
        self._has_records.set()

    def is_sampled(self, process: str, state: str) -> bool:
        """Count a finished execution, and return whether it belongs to the sample."""
        counts, every = self._counts_by_process, self._limits.volatile_sample_every
        if not every:
            return False
        if process not in counts and len(counts) >= self._limits.metric_process_labels_max:
            counts.clear()
        count = counts[process] = counts.get(process, -1) + 1
        return count % every == 0 or state == ExecutionState.FAILED

    async def run(self) -> None:
        """Flush the buffered records periodically, until cancelled."""
        while True:
            await self._has_records.wait()
            self._has_records.clear()
            await asyncio.sleep(self._limits.volatile_report_ms / 1_000)
            await self.flush()

    async def flush(self) -> None:
        """Commit the buffered records in one entry. Drop them if no leader accepts them in time."""
        records = list(self._buffer)
        self._buffer.clear()
        if not records:
            return
        command = c.RecordVolatile(node=self._node, records=records)
        try:
            await self._forwarder.propose_with_retry(
                [c.Command(version=1, record_volatile=command)],
                within_s=self._limits.report_ms_max / 1_000,
            )
        except MoleculeError as error:
            _log.info("volatile_records_dropped", count=len(records), reason=error.message)
            self._metrics.dropped(len(records))
