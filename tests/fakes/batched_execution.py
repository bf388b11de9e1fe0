"""Run an execution in memory with the worker's list code, at any batch size."""

from dataclasses import replace

from molecule.component.contract import CallContext, Reply
from molecule.engine.protocol import failures
from molecule.engine.protocol.events import BatchesRan, RequestFailed, RequestPerformed
from molecule.engine.protocol.failures import Failure
from molecule.engine.protocol.instructions import ContinueWithBatches, RunBatches
from molecule.model.errors import StepError
from molecule.worker.spilling.spill import Spill
from molecule.worker.steps import step_calls
from molecule.worker.steps.in_memory import InMemoryDocuments, InMemoryLists, result_of
from tests.fakes.executions import ANSWER_MS, Execution
from tests.fakes.target import now

UNLIMITED = 1_000_000
BATCH_SIZES = (1, 2, 7, UNLIMITED)


class BatchedExecution(Execution):
    """An execution whose reads, such as `target.rows`, output batches of `batch_rows` rows.

    The result is expanded into documents. A crash loses the batches that no checkpoint refers to.
    """

    _calls = None
    """The cluster operations, if a subclass is also a `KeyedExecution`."""

    def __init__(self, *arguments, batch_rows, **options):
        super().__init__(*arguments, **options)
        window = min(batch_rows, self.limits.effects_per_checkpoint_max)
        sizes = {"batch_rows": batch_rows, "effects_per_checkpoint_max": window}
        self.limits = self.limits.model_copy(update=sizes)
        self.documents = InMemoryDocuments()
        self.documents.contents = self.stored.contents
        self.batch_calls = []
        """Every `RunBatches` so far."""

    def facts(self):
        return replace(super().facts(), batches=True)

    def _started(self):
        started = super()._started()
        self.lists = InMemoryLists(
            self.documents,
            self._calls,
            Spill(),
            pin_ms=self.limits.document_pin_ms,
            result_bytes_max=self.limits.document_bytes_max,
            size=self.limits.batch_size,
        )
        return started

    def _event(self, item):
        if not isinstance(item, RunBatches | ContinueWithBatches):
            return super()._event(item)
        self.batch_calls += [item] if isinstance(item, RunBatches) else []
        outputs = result_of(self.lists.run(item))
        lines = tuple(item.context.lines) if isinstance(item, RunBatches) else ()
        return BatchesRan(item.call, self.now_ms + ANSWER_MS, 10, outputs, lines)

    def _perform(self, item, at_ms):
        if item.write is not None:
            return self._write(item, at_ms)
        event = super()._perform(item, at_ms)
        if item.earlier is None or not isinstance(event, RequestPerformed):
            return event
        batched = result_of(self.lists.in_batches(event.reply, item.earlier))
        return replace(event, reply=batched, has_earlier=True) if batched else event

    def _write(self, item, at_ms):
        try:
            write = result_of(self.lists.prepare(item, item.write))
        except StepError as error:
            return RequestFailed(item.call, at_ms, 10, failures.from_error(error), False)
        call = CallContext(item.effect_key, 1.0, 1.0, lambda: None, row_keys=write.keys)
        perform = item.step.component.perform_rows
        result = now(perform(self.client(item), write.rows, call)) if write.rows else Reply()
        if isinstance(result, Failure):
            return RequestFailed(item.call, at_ms, 10, write.located(result), True)
        return RequestPerformed(item.call, at_ms, 10, result)

    def _issued(self, item):
        self._uploads = self.lists.pending(item)

    def _checkpoint(self, item):
        result_of(self.lists.store.upload(self._uploads))
        super()._checkpoint(item)

    def _finish(self, item):
        result = tuple(step_calls.expanded(item.documents, self.lists.store))
        return super()._finish(replace(item, documents=result))
