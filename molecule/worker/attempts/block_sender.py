"""Send the request of an operation with nested steps, and theirs through its open transaction."""

from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from functools import partial
from typing import Any

from molecule.component.batches.block_requests import BlockRequest
from molecule.component.batches.contract import NO_BATCHES
from molecule.component.contract import CallContext, Reply
from molecule.engine.protocol.failures import Failure
from molecule.engine.protocol.instructions import BlockInput, PerformRequest
from molecule.model.document import Document
from molecule.model.types.field_types import FieldTypes
from molecule.worker.steps import component_calls, write_preparation
from molecule.worker.steps.block_steps import BlockFailed, BlockRun
from molecule.worker.steps.long_lists import LongLists
from molecule.worker.steps.write_preparation import PreparedWrite, ReadyWrite
from molecule.worker.write_order.block_guard import GuardedBlock


@dataclass(slots=True)
class BlockSender:
    """Sends one request of a block."""

    item: PerformRequest
    block: BlockInput
    call: CallContext
    _documents: Sequence[Document] = ()
    _failure: Failure | None = None
    _warnings: dict[str, None] = field(default_factory=dict)

    async def perform(
        self, client: Any, write: PreparedWrite | None, lists: LongLists
    ) -> Reply | Failure:
        """Return the outcome for the block's document, or for those of `write`."""
        if write is None or self.item.write is None:
            self._documents = [self.block.document]
            result = await self._transact(client, batches=True)
            if isinstance(result, Failure) and result.code == NO_BATCHES:
                result = await self._transact(client, batches=False)
            return replace(result, row=None) if isinstance(result, Failure) else result
        if not write.rows:
            return Reply()
        rows = await lists.in_thread(write_preparation.load, self.item.write, lists.store)
        self._documents = await lists.in_thread(lambda: rows.take(write.indexes).documents())
        result = await self._transact(client, batches=True)
        return write.located(result) if isinstance(result, Failure) else write.spread(result)

    async def _transact(self, client: Any, *, batches: bool) -> Reply | Failure:
        item, self._failure = self.item, None
        request = BlockRequest(
            item.request.target,
            item.request.body,
            count=len(self._documents),
            is_batch=item.write is not None,
            run=partial(self._run, batches=batches),
        )
        result = await component_calls.perform(replace(item, request=request), client, self.call)
        if isinstance(result, Reply):
            return replace(result, detail="; ".join((result.detail, *self._warnings)))
        return self._detailed(result)

    def _detailed(self, reported: Failure) -> Failure:
        """Prefer the nested step's failure, unless the rollback has found something worse."""
        own = self._failure
        return own if own is not None and own.code == reported.code else reported

    async def _run(
        self, client: Any, indexes: Sequence[int], *, batches: bool
    ) -> list[tuple[Any, FieldTypes]]:
        documents = [self._documents[at] for at in indexes]
        send = partial(self._send, client)
        if isinstance(self.block, GuardedBlock):
            send = partial(self.block.send, client, send)
        nested = BlockRun(self.item, self.block, documents, send, batches=batches)
        try:
            results = await nested.run()
        except BlockFailed as error:
            row = error.failure.row
            self._failure = replace(error.failure, row=None if row is None else indexes[row])
            raise
        return results

    async def _send(self, client: Any, item: PerformRequest) -> Reply | Failure:
        call = replace(self.call, row_keys=None, takes_long_lists=False)
        if item.step.timeout_ms and not item.step.has_default_timeout:
            call = replace(call, timeout_s=min(call.timeout_s, item.step.timeout_ms / 1_000))
        write = item.write.prepared if isinstance(item.write, ReadyWrite) else None
        result = await component_calls.perform(item, client, call, write.rows if write else None)
        if isinstance(result, Failure):
            return write.located(result) if write else result
        receipt = result.receipt
        if receipt and (missing := receipt.sent - receipt.accepted - receipt.skipped) > 0:
            note = f"the database has not confirmed {missing} rows; check the table's triggers"
            self._warnings[f"warning: step {item.step.id}: {note}"] = None
        if warning := result.detail.partition("warning: ")[2]:
            self._warnings[f"warning: step {item.step.id}: {warning}"] = None
        return write.spread(result) if write else result
