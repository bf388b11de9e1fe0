"""Send the writes of a batch in the order of their messages, in shared transactions.

The engine runs each step on the whole batch, so all its upserts would precede all its deletes. The
first request therefore sends every write of a `WritePreview`. Each step then gets the outcomes of
its own documents, and handles them like any reply.

Invariant: no request succeeds before every write of the batch is committed or refused.

Invariant: no write is tried again after a later one is committed. The target records the committed
writes. Any other outcome, such as a refusal, is checkpointed before the next write is sent.
"""

import time
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from typing import Final

from molecule.component.batches.contract import NO_BATCHES
from molecule.component.batches.ordered_writes import Change, OrderedReply, OrderedRequest
from molecule.component.contract import Receipt, Reply
from molecule.engine.operations.batching import batch_writes
from molecule.engine.protocol.events import Event, RequestDelayed, RequestFailed, RequestPerformed
from molecule.engine.protocol.failures import Failure
from molecule.engine.protocol.instructions import PerformRequest
from molecule.engine.state.message_writes import MessageWrites
from molecule.model.effect import ErrorClass
from molecule.worker.attempts.write_preview import WritePreview, document_ids
from molecule.worker.runtime.opened_process import OpenedProcess
from molecule.worker.steps.long_lists import LongLists
from molecule.worker.write_order.write_guard import Send

_GROWTH: Final = 4
_TRANSIENT: Final = (ErrorClass.TRANSIENT_DEFINITE, ErrorClass.TRANSIENT_UNKNOWN)
_UNFORESEEN: Final = Failure(
    ErrorClass.PERMANENT,
    "not_written",
    "the document was not written with its batch, because an earlier step gave it two different "
    "results, for example at a time limit; redrive it",
)


class OrderedSender:
    """Replaces the `RequestSender` in an attempt at a batch with ordered writes."""

    def __init__(
        self,
        send: Send,
        preview: WritePreview,
        messages: Mapping[str, int],
        outcomes: MessageWrites,
        *,
        execution: str,
        lists: LongLists,
        now_ms: Callable[[], int],
    ) -> None:
        self._send, self._requests, self._outcomes = send, preview.requests, outcomes
        self.preview, self._lists, self._now_ms = preview, lists, now_ms
        inputs = {name: index for index, name in enumerate(messages)}
        steps = len(self._requests)
        self._pending = sorted(
            (
                (messages[name], index, inputs[name]),
                change._replace(number=inputs[name] * steps + index),
            )
            for index, requests in enumerate(self._requests.values())
            for name, change in requests.items()
            if isinstance(change, Change)
        )
        """The unsent writes, each with its message, step and document as its position."""
        self._size = self._size_max = len(self._pending)
        self._suspects = 0
        """The number of leading writes among which one has failed."""
        self._is_located = False
        """Whether the last of the suspects is the probable cause."""
        self._details: dict[str, None] = {}
        self._scope = f"{execution}/:messages"
        """Empty if the target cannot record its writes. A retry has its own, and writes again."""
        self._needs_checkpoint = False

    async def perform(self, item: PerformRequest, opened: OpenedProcess) -> Event:
        """Send the remaining writes of the batch, and return the outcome of a step's request."""
        started_ns = time.perf_counter_ns()
        if opened.gate(item.step.connection).has_rate:
            self._size_max = 1
        while changes := self._next_changes():
            if self._needs_checkpoint:
                self._needs_checkpoint = False
                return RequestDelayed(item.call, self._now_ms(), needs_checkpoint=True)
            target = f"{len(changes)} writes in one transaction"
            bodies = [one.body for one in changes]
            request = OrderedRequest(target, bodies, changes, scope=self._scope)
            shared = replace(item, request=request, write=None, earlier=None)
            event = await self._send(shared, opened)
            if isinstance(event, RequestPerformed) and isinstance(event.reply, OrderedReply):
                self._on_written(changes, event.reply)
            elif not isinstance(event, RequestFailed):
                return event
            elif event.failure.error_class in _TRANSIENT or event.is_rerouted or event.is_outage:
                if not batch_writes.should_retry(event.failure):
                    self._size_max = max(len(changes) // _GROWTH, 1)
                return replace(event, failure=replace(event.failure, row=None, refused=None))
            else:
                self._on_refused(changes, event.failure)
        outcome = await self._outcome_of(item)
        spent_us = (time.perf_counter_ns() - started_ns) // 1_000
        if isinstance(outcome, Failure):
            failure = opened.redact_failure(item.step, outcome)
            return RequestFailed(item.call, self._now_ms(), spent_us, failure, sent=True)
        return RequestPerformed(item.call, self._now_ms(), spent_us, outcome)

    def _next_changes(self) -> list[Change]:
        through = self._outcomes.through
        # A refusal ends its document, but the document's writes in earlier steps still happen.
        ended: set[str] = set()
        remaining = []
        for position, change in self._pending:
            if (change.step.path, change.document) in self._outcomes.refused:
                ended.add(change.document)
            elif position > through and change.document not in ended:
                remaining.append((position, change))
        self._pending = remaining
        count = min(self._size, self._size_max)
        if self._suspects:
            count = min(count, self._suspects - 1 if self._is_located else self._suspects // 2)
        return [change for _, change in remaining[: max(count, 1)]]

    def _on_written(self, changes: Sequence[Change], reply: OrderedReply) -> None:
        self._outcomes.through = self._pending[len(changes) - 1][0]
        for at, receipt in reply.receipts.items():
            self._outcomes.receipts[changes[at].step.path, changes[at].document] = receipt
        self._details[reply.detail] = None
        self._needs_checkpoint = not self._scope
        self._suspects = max(self._suspects - len(changes), 0)
        self._size = max(self._size, len(changes) * _GROWTH)

    def _on_refused(self, changes: Sequence[Change], failure: Failure) -> None:
        """Record the writes that are certain to fail, or else narrow down the suspects."""
        self._suspects = 0
        if failure.code == NO_BATCHES and self._scope:
            self._scope, self._size_max = "", 1
            self._details[f"warning: each message is written alone: {failure.message}"] = None
        elif refused := failure.refused or ({0: failure} if len(changes) == 1 else None):
            self._needs_checkpoint = True
            for at, one in refused.items():
                path = changes[at].step.path
                self._outcomes.refused[path, changes[at].document] = replace(one, step=path)
            # If most writes fail, as with a missing table, large transactions are wasted.
            self._size = max(self._size // 2, 1) if len(changes) == 1 else self._size
        else:
            self._is_located = failure.row is not None
            self._suspects = len(changes) if failure.row is None else failure.row + 1

    async def _outcome_of(self, item: PerformRequest) -> Reply | Failure:
        path, outcomes = item.step.path, self._outcomes
        requests, left_out = self._requests[path], item.write.refused if item.write else ()
        refused: dict[int, Failure] = {}
        changes: list[Change] = []
        for at, name in enumerate(await document_ids(item, self._lists)):
            if at in left_out:
                continue
            if item.write and name not in requests:
                # The preview has no entry for a document that bypassed the step or failed alone.
                return Failure(ErrorClass.DATA, NO_BATCHES, _UNFORESEEN.message, path)
            request = outcomes.refused.get((path, name)) or requests.get(name)
            if isinstance(request, Change):
                changes.append(request)
            elif request or not item.write:
                refused[at] = request or _UNFORESEEN
        if refused:
            first = min(refused)
            return replace(refused[first], row=first, refused=refused if item.write else None)
        detail = "; ".join(filter(None, self._details))
        self._details.clear()
        return Reply(detail=detail, receipt=self._receipt_of(changes))

    def _receipt_of(self, changes: Sequence[Change]) -> Receipt | None:
        receipts, sent = self._outcomes.receipts, sum(one.row_count for one in changes)
        accepted, skipped, already_written, skipped_at = sent, 0, 0, []
        for at, change in enumerate(changes if receipts else ()):
            if (key := (change.step.path, change.document)) not in receipts:
                continue
            if (own := receipts[key]) is None:
                return None
            accepted -= own.sent - own.accepted
            skipped += own.skipped
            already_written += own.already_written
            if own.skipped and sent == len(changes):
                skipped_at.append(at)
        return Receipt(sent, accepted, skipped, already_written, skipped_at=tuple(skipped_at))
