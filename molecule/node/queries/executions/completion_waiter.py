"""Let callers wait for executions to finish, and report the status of each.

If an execution finishes during the wait, its result comes from the applied log entry. Only
executions that finished earlier are read from the store.

Invariant: a completion is never reported before it is committed.
"""

import asyncio
import contextlib
from collections.abc import Collection, Mapping, Sequence
from typing import Any

from molecule.cluster.rules.executions import http_responses, stored_keys
from molecule.cluster.state.execution import Execution
from molecule.cluster.views import volatile_execution_views
from molecule.config import Limits
from molecule.model.encoding import quoted_secrets
from molecule.model.errors import LimitExceeded, NotFound, Overloaded, Purged
from molecule.model.naming.ids import ExecutionId
from molecule.model.operations.executions import GET_EXECUTION
from molecule.model.runtime.execution_states import ACTIVE, ExecutionState
from molecule.node.documents.payload_store import PayloadStore
from molecule.node.queries.router import QueryRouter
from molecule.node.replication.replica import Replica, SettledExecution
from molecule.storage.row_types import PayloadRow
from molecule.storage.state_store import StateStore
from molecule.wire.v1 import door_pb2 as d

_Waiters = dict[str, asyncio.Future[SettledExecution]]


class CompletionWaiter:
    """Waits for executions to finish on behalf of the gateway service."""

    def __init__(
        self,
        *,
        replica: Replica,
        reads: QueryRouter,
        store: StateStore,
        payloads: PayloadStore,
        limits: Limits,
    ) -> None:
        self._replica = replica
        self._reads = reads
        self._store = store
        self._payloads = payloads
        self._limits = limits

    async def wait(
        self,
        results: Sequence[d.SubmitResult],
        wait_ms: int,
        *,
        accepted: bool,
        listens: bool = False,
    ) -> None:
        """Wait until the executions finish or park, or time runs out, and fill in `results`.

        Set `listens` for a request to an HTTP listener. The wait then also ends when the execution
        sends its response, which may be before it finishes.
        """
        within_s = min(wait_ms, self._limits.wait_ms_max) / 1000
        waiters: _Waiters = {}
        pending: _Waiters = {}
        if within_s > 0:
            with contextlib.ExitStack() as stack:
                try:
                    for result in results:
                        if result.execution:
                            waiter = stack.enter_context(
                                self._replica.waiter(result.execution, or_answered=listens)
                            )
                            waiters[result.execution] = waiter
                except Overloaded:
                    if not accepted:
                        raise
                    # The caller still learns what was accepted, and can wait for it again.
                for execution, waiter in waiters.items():
                    if not waiter.done() and not await self._is_settled(execution, listens=listens):
                        pending[execution] = waiter
                if pending:
                    await _wait_for_all(pending.values(), within_s)
        bytes_max = self._limits.document_bytes_max
        for result in results:
            if result.execution:
                await self._fill_status(result, waiters, accepted=accepted, bytes_max=bytes_max)
                bytes_max -= len(result.result)
                if listens and not _ended_without_response(pending.get(result.execution)):
                    await self._fill_listener_response(result)

    async def _fill_status(
        self, result: d.SubmitResult, waiters: _Waiters, *, accepted: bool, bytes_max: int
    ) -> None:
        waiter = waiters.get(result.execution)
        settled = waiter.result() if waiter is not None and waiter.done() else None
        if settled is not None and settled.view is not None:
            await self._fill_from_view(result, settled.view, settled.result, bytes_max=bytes_max)
            return
        active = self._replica.state.executions.get(ExecutionId(result.execution))
        if active is not None and active.state in ACTIVE:
            result.state = active.state.value
            return
        try:
            view = await self._reads.read(GET_EXECUTION, result.execution, {})
        except NotFound:
            if not accepted:
                raise
            ended = stored_keys.find(self._replica.state, result.execution)
            if ended is None:
                # The leader has just accepted it, and this node's replica is lagging.
                result.state = ExecutionState.PENDING.value
                return
            # The idempotency key has outlived the execution's history.
            result.state = ended.state.value
            result.error_code, result.error = Purged.code, "the execution's history was purged"
            return
        row = None
        if view["state"] == ExecutionState.COMPLETED:
            row = await self._store.payload(result.execution, "result")
        await self._fill_from_view(result, view, row, bytes_max=bytes_max)

    async def _fill_listener_response(self, result: d.SubmitResult) -> None:
        active = self._replica.state.executions.get(ExecutionId(result.execution))
        if active is not None and not _has_responded(active):
            return
        row = await self._store.payload(result.execution, http_responses.SLOT)
        if row is not None:
            result.answer.ParseFromString(await self._payloads.read_row(row))

    async def _is_settled(self, execution: str, *, listens: bool) -> bool:
        active = self._replica.state.executions.get(ExecutionId(execution))
        if active is not None:
            return active.state not in ACTIVE or (listens and _has_responded(active))
        # The execution has either finished, or been accepted by the leader but not applied here
        # yet.
        return stored_keys.find(self._replica.state, execution) is not None or (
            await self._store.history_one(execution) is not None
        )

    async def _fill_from_view(
        self,
        result: d.SubmitResult,
        view: Mapping[str, Any],
        row: PayloadRow | None,
        *,
        bytes_max: int,
    ) -> None:
        result.state, result.caught_errors = view["state"], view.get("caught_errors", 0)
        result.has_dead_letters = bool(view.get("dead_letters"))
        if "source_warnings" in view:
            result.source_warnings[:] = view["source_warnings"]
        # The reason why an active execution waits is not an error.
        if view["state"] not in ACTIVE:
            result.error_code = view.get("error_code", "")
            result.error = view.get("error", "") or (
                view.get("reason", "") if view["state"] != ExecutionState.COMPLETED else ""
            )
        if view["state"] == ExecutionState.COMPLETED:
            if volatile_execution_views.is_volatile_id(view["id"]):
                result.error_code, result.error = (
                    Purged.code,
                    "the documents of a volatile execution are not stored",
                )
                return
            if self._reads.executions.are_documents_purged(view):
                result.error_code, result.error = (
                    Purged.code,
                    "the execution's documents were purged",
                )
                return
            if row is not None and row.size_bytes > bytes_max:
                omit_documents(result)
                return
            result.result = b"[]" if row is None else await self._payloads.read_row(row)
            if view.get("part_of"):
                result.result = quoted_secrets.redact_part(result.result)
            elif row is not None:
                await self._expand_batches(result, bytes_max=bytes_max)

    async def _expand_batches(self, result: d.SubmitResult, *, bytes_max: int) -> None:
        stored = result.result
        content = await self._payloads.expand(stored)
        if len(content) > bytes_max:
            omit_documents(result)
        elif content is not stored:
            result.result = content


async def _wait_for_all(
    waiters: Collection[asyncio.Future[SettledExecution]], within_s: float
) -> None:
    """Wait like `asyncio.wait`, but without its extra future and event loop iteration."""
    timer = asyncio.get_running_loop().call_later(within_s, _expire, waiters)
    try:
        for waiter in waiters:
            await waiter
    finally:
        timer.cancel()


def _expire(waiters: Collection[asyncio.Future[SettledExecution]]) -> None:
    for waiter in waiters:
        if not waiter.done():
            # Without a view, the actual status is read from the replica.
            waiter.set_result(SettledExecution(ExecutionState.PENDING))


def _has_responded(execution: Execution) -> bool:
    return execution.progress is not None and execution.progress.answered


def _ended_without_response(waiter: asyncio.Future[SettledExecution] | None) -> bool:
    """Return whether the execution's end woke a listener's waiter, which a response does first."""
    return waiter is not None and waiter.result().view is not None


def omit_documents(result: d.SubmitResult) -> None:
    """Replace a result's documents with an error because the reply is already too large.

    An oversized message would close the stream. The documents of a single execution always fit.
    """
    result.result, result.error_code = b"", LimitExceeded.code
    result.error = (
        "the execution's documents are too large for this response: read its result separately"
    )
