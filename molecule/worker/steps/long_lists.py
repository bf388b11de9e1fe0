"""Run the work on long lists of one attempt, in a thread of its own."""

import asyncio
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from functools import partial
from itertools import count, islice
from typing import Any

from molecule.component.contract import JointRequests, PartStore, Reply
from molecule.data.lists.list_builder import ListBuilder
from molecule.data.rows import long_results
from molecule.engine.flow.completeness.delivered_claims import DeliveredRows
from molecule.engine.protocol.events import StepOutcome
from molecule.engine.protocol.failures import Failure
from molecule.engine.protocol.instructions import (
    BatchWrite,
    Commit,
    ContinueWithBatches,
    Finish,
    MatchRows,
    PerformRequest,
    RunBatches,
    RunStep,
)
from molecule.model.document import Document, DocumentRef, Stored, is_batch
from molecule.model.errors import StepError
from molecule.model.naming.ids import EffectKey
from molecule.model.runtime import document_samples
from molecule.model.settings.batch_size import DEFAULT_BATCH_SIZE, BatchSize
from molecule.worker.node_client.chunk_upload import ChunkUploader, DocumentStore
from molecule.worker.node_client.cluster_operations import ClusterOperations
from molecule.worker.spilling.batch_store import BatchStore
from molecule.worker.spilling.spill import Spill, SpilledBytes
from molecule.worker.steps import kept_claims, step_calls, write_preparation
from molecule.worker.steps.joint_source import JointSource
from molecule.worker.steps.row_matching import RowMatching
from molecule.worker.steps.write_preparation import PreparedWrite


class LongLists:
    """The batches of one attempt and the thread that works on them, both created on first use."""

    def __init__(
        self,
        documents: DocumentStore,
        cluster: ClusterOperations,
        spill: Spill,
        *,
        pin_ms: int,
        result_bytes_max: int,
        size: BatchSize = DEFAULT_BATCH_SIZE,
    ) -> None:
        self.size = size
        self._cluster = cluster
        self._documents, self._spill, self._pin_ms = documents, spill, pin_ms
        self._result_bytes_max = result_bytes_max
        self._store: BatchStore | None = None
        self._thread: ThreadPoolExecutor | None = None
        self._is_closed = False

    @property
    def store(self) -> BatchStore:
        """The attempt's batches."""
        if self._store is None:
            self._store = self._new_store()
        return self._store

    def _new_store(self) -> BatchStore:
        return BatchStore(self._documents, self._spill, self.size)

    def close(self) -> None:
        """Stop the thread at its next batch."""
        self._is_closed = True
        if self._store is not None:
            self._store.close()
        if self._thread is not None:
            self._thread.shutdown(wait=False, cancel_futures=True)

    async def run(self, item: RunBatches | ContinueWithBatches) -> step_calls.Outputs:
        """Carry out an instruction."""
        store = self.store
        if isinstance(item, ContinueWithBatches):
            await self.in_thread(item.work, store)
            return StepOutcome()
        parts = self._part_store()
        if isinstance(item, MatchRows):
            matching = RowMatching(item, store, self._cluster.key_sets(item.name), parts.keep)
            matched = await self.in_thread(matching.run)
            return matched if isinstance(matched, Failure) else StepOutcome(list(matched))
        item = replace(item, context=replace(item.context, parts=parts))
        exchanges = count()

        def exchange_baseline(
            name: str, content: bytes, parts: Sequence[DocumentRef], stage: str = ""
        ) -> bytes:
            # A later owner may have read other rows, so it submits its list under another key.
            key = EffectKey(f"{name}/{self._cluster.token}.{item.call}.{next(exchanges)}")
            compare = partial(
                self._cluster.compare, name, content, effect_key=key, parts=parts, stage=stage
            )
            return store.wait_for(compare)

        return await self.in_thread(
            partial(step_calls.run, cluster=self._cluster),
            item,
            store,
            parts.keep,
            lambda: self._is_closed,
            exchange_baseline,
        )

    async def keep_claims(
        self, delivered: Sequence[DeliveredRows], cluster: ClusterOperations
    ) -> None:
        """Commit the `dedup` claims of these rows."""
        await self.in_thread(kept_claims.keep, delivered, self.store, cluster)

    def with_parts(self, item: RunStep) -> RunStep:
        """Return the instruction with access to stored content, if its step uses that."""
        if not item.step.capabilities.uses_parts:
            return item
        parts = self._part_store()
        return replace(item, contexts=tuple(replace(one, parts=parts) for one in item.contexts))

    def _part_store(self) -> PartStore:
        store, uploader = self.store, ChunkUploader(self._documents, pin_ms=self._pin_ms)
        return PartStore(lambda part: store.wait_for(lambda: uploader.upload(part)), store.fetch)

    async def prepare(self, item: PerformRequest, write: BatchWrite) -> PreparedWrite:
        """Prepare the documents of a write. Raises `StepError`."""
        if isinstance(write, write_preparation.ReadyWrite):
            prepared = write.prepared
        else:
            prepared = await self.in_thread(write_preparation.prepare, item.step, write, self.store)
        if write.following is not None and self._thread is not None and not self._is_closed:
            # This runs while the target works. If it fails, the next request reports the error.
            self._thread.submit(self.store.load_ahead, write.following)
        return prepared

    def joint_requests(self, item: PerformRequest) -> JointRequests | None:
        """Return the requests of a joint write, which are prepared as they are read."""
        if item.joint is None:
            return None
        read = partial(write_preparation.joint_requests, item, item.joint, self.store)
        listed = item.joint.listed
        rows = JointSource(item.step, item.joint, listed, self.store) if listed else None
        return JointRequests(read, item.joint.is_partial, rows=rows)

    async def in_batches(self, reply: Reply, earlier: tuple[Any, ...]) -> Reply | None:
        """Return the reply with `earlier` and its values in batches, or None if they are few."""
        enough = self.size.short_list_max if reply.next_request is None else self.size.rows_min
        values = (*earlier, *reply.values)
        if reply.trigger_facts:
            return None
        if len(values) <= enough or any(isinstance(value, Stored) for value in values):
            return None
        builder = ListBuilder(self.store.store, size=self.size)

        def build() -> Reply | None:
            try:
                builder.extend(values, reply.types)
                return replace(reply, values=builder.finish())
            except StepError:
                return None  # The values stay in memory, where they are already.

        return await self.in_thread(build)

    def pending(self, item: Commit | Finish) -> list[SpilledBytes]:
        """Return the batches that must be uploaded before the instruction is carried out.

        Call this before the interpreter continues, because it may discard them.
        """
        if self._store is None or item.checkpoint is None:
            return []
        return self._store.pending(item.checkpoint.refers_to)

    async def with_samples[Report: (Commit, Finish)](self, item: Report) -> Report:
        """Return a report whose samples have the first documents of their batches."""
        if not any(is_batch(one) for output in item.outputs for one in output.documents):
            return item
        outputs = [
            replace(
                output,
                documents=await self.documents(output.documents, document_samples.DOCUMENTS_MAX),
            )
            for output in item.outputs
        ]
        return replace(item, outputs=tuple(outputs))

    async def with_result(self, item: Finish) -> Finish:
        """Return the final report with a result that can be stored, and upload its batches."""
        if not any(map(is_batch, item.documents)):
            return item
        if long_results.least_size_bytes(item.documents) > self._result_bytes_max:
            summary = long_results.summary(item.documents)
            return replace(item, documents=(summary,), summarized=item.document_count)
        if item.quoted:  # Secrets cannot be redacted from a batch.
            return replace(item, documents=await self.documents(item.documents, None))
        parts = (one.value.parts[0] for one in item.documents if is_batch(one))
        await self.store.upload(self.store.pending(dict.fromkeys(parts)))
        return item

    async def documents(
        self, documents: Sequence[Document], count: int | None = None
    ) -> tuple[Document, ...]:
        """Return the documents that a list stands for, or the first `count` of them."""
        expanded = step_calls.expanded(documents, self.store)
        return await self.in_thread(lambda: tuple(islice(expanded, count)))

    async def in_thread[Result](self, work: Callable[..., Result], *arguments: Any) -> Result:
        """Run work in the only thread that may use `store`."""
        if self._thread is None:
            self._thread = ThreadPoolExecutor(1, thread_name_prefix="batches")
        return await asyncio.get_running_loop().run_in_executor(self._thread, work, *arguments)
