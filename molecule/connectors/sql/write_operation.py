"""The implementation that `sql.insert`, `sql.upsert`, `sql.delete` and `sql.execute` share.

A request writes the rows of one or more documents in one transaction.

Invariant: a request that reports refused rows has written nothing.
"""

import asyncio
from abc import ABC, abstractmethod
from collections.abc import Collection, Sequence
from dataclasses import replace
from itertools import compress
from typing import Final

from molecule.component.batches.contract import (
    BatchReply,
    blame_row,
    refuse_batches,
    refuse_rows,
    refused_rows,
)
from molecule.component.batches.ordered_writes import OrderedReply, OrderedRequest
from molecule.component.capabilities import CoreCapabilities
from molecule.component.config import Config
from molecule.component.contract import CallContext, Receipt, Reply, Request, StepContext
from molecule.component.purposes import TransactionRole
from molecule.connectors.sql import stored_results, table_rules
from molecule.connectors.sql.bulk import (
    effect_ledger,
    interleaving,
    table_links,
    tables,
    versions,
    writing,
)
from molecule.connectors.sql.bulk.claims import Claims
from molecule.connectors.sql.bulk.fitting import TableWrite
from molecule.connectors.sql.bulk.request_rows import RequestRows, bodies_of
from molecule.connectors.sql.bulk.table_writer import Refusals
from molecule.connectors.sql.bulk.target_table import TargetTable
from molecule.connectors.sql.bulk.writing import Written
from molecule.connectors.sql.connector import Sql
from molecule.connectors.sql.prepared import table_writes
from molecule.connectors.sql.row_source import RowSource
from molecule.connectors.sql.stored_results import TypedResult
from molecule.connectors.sql.time_rules import TimeRules, with_time_rules
from molecule.data.rows.row_batches import Rows
from molecule.model.errors import StepError

_ROW_CODES: Final = frozenset({"value", "integrity", "statement"})
"""The errors that a row can cause. A trigger's own error counts as a rejected statement."""
_LISTED_ROWS_MAX: Final = 100
"""If the documents have more rows on average, each is worth a transaction of its own."""


class WriteOperation(CoreCapabilities, ABC):
    """Runs the transaction and the effect ledger. A subclass supplies the action on the rows."""

    default_output = "keep"
    writes_batches = True
    transaction_role = TransactionRole.JOINS
    check_tables = staticmethod(table_links.are_independent)

    def __init__(self, config: Config, target: TargetTable) -> None:
        self.time_rules = TimeRules.of(config)
        self._target = target
        self._exactly_once = config.boolean("exactly_once")
        self.reapplies_writes = not self._exactly_once
        self.adapts_target = target.adapts
        self._table_rules = table_rules.of(config)
        self.table_action = interleaving.TableAction(
            target, self.time_rules, self._exactly_once, tuple(target.key), self._table_rules
        )

    def all_tables(self) -> Collection[str] | None:
        """Return the step's table. A statement may use any."""
        return [self._target.name] if self._target.name else None

    @with_time_rules
    async def perform(self, client: Sql, request: Request, call: CallContext) -> Reply:
        """Write the row or the list of rows of one document."""
        return self._reply(request, await self._write(client, bodies_of(request), call, alone=True))

    @with_time_rules
    async def perform_rows(self, client: Sql, rows: Rows, call: CallContext) -> Reply:
        """Write the rows of several documents."""
        written = await self._write(client, rows, call, alone=False)
        reply = BatchReply(
            detail=written.detail(),
            receipt=written.receipt,
            network_s=client.network_allowance_s,
        )
        return _with_results(reply, written.results)

    async def perform_in_order(
        self, client: Sql, request: OrderedRequest, call: CallContext
    ) -> OrderedReply:
        """Write the documents of several steps in the given order."""
        return await interleaving.write(client, request, call)

    @abstractmethod
    async def _apply(self, write: TableWrite, rows: Rows) -> list[TypedResult] | None:
        """Write the rows. With `returns_results`, return the result of each."""

    async def _apply_with_results(
        self, _client: Sql, write: TableWrite, rows: Rows, /
    ) -> list[TypedResult] | None:
        """Write the rows of a batch, and return the result of each."""
        return await self._apply(write, rows)

    @abstractmethod
    async def _find_refused(
        self, write: TableWrite, rows: Rows, cause: StepError, /
    ) -> Refusals | None:
        """Try each row in order; see `TableWriter` for the result."""

    async def _run_prepared(
        self, _client: Sql, _rows: Rows, _call: CallContext, /
    ) -> Written | None:
        """Write the rows with a prepared statement, or return None without any effect."""
        return None

    async def _returned_rows(
        self,
        _client: Sql,
        _write: TableWrite,
        _call: CallContext,
        /,
        *,
        alone: bool,  # noqa: ARG002
    ) -> list[TypedResult]:
        """Return the rows that the statement of a single document has returned, as one result."""
        return []

    async def _can_roll_back(self, write: TableWrite) -> bool:
        return await write.writer.can_roll_back()

    async def _receipt(self, write: TableWrite, sent: int) -> Receipt | None:
        return write.writer.receipt(sent)

    def _reply(self, _request: Request, written: Written, /) -> Reply:
        """Return the reply for a document that was written alone."""
        summary = "already done" if written.is_repeat else f"{written.changed} rows"
        result = {"rows": written.changed, "repeated": written.is_repeat}
        detail = written.detail(summary)
        return Reply((result,), detail, receipt=written.receipt)

    async def _write(self, client: Sql, bodies: Rows, call: CallContext, *, alone: bool) -> Written:
        """Write the documents. `alone` means that `call.effect_key` is that of the only one."""
        if bodies.count <= tables.FEW_ROWS or bodies.whole is None:
            given = RequestRows.of(bodies)
        else:
            given = await asyncio.to_thread(RequestRows.of, bodies)
        if not alone and len(given.rows) > _LISTED_ROWS_MAX * len(bodies):
            raise refuse_batches("each document is a long list of rows already")
        # A prepared statement claims only the call's own effect key.
        may_prepare = (alone or not self._exactly_once) and self._table_rules != "trust"
        may_prepare = may_prepare and call.save_results is None
        if may_prepare and (written := await self._run_prepared(client, given.rows, call)):
            return written
        try:
            return await self._transact(client, given, call, alone=alone)
        except StepError as cause:
            if alone or cause.error_code not in _ROW_CODES or "row" in cause.facts:
                raise
            return await self._transact(client, given, call, alone=False, cause=cause)

    async def _transact(
        self,
        client: Sql,
        given: RequestRows,
        call: CallContext,
        *,
        alone: bool,
        cause: StepError | None = None,
    ) -> Written:
        """Commit one transaction. With the `cause` of an earlier failure, it tries each row."""
        batched = self._exactly_once and not alone
        has_results = self.returns_results or call.save_results is not None
        async with self._target.transaction(client, call, given.rows, claims_rows=batched) as write:
            connection, counts = write.writer.connection, write.writer.counts
            if not alone and not await self._can_roll_back(write):
                raise refuse_batches("the table may have no transactions")
            if call.checks_each_row:
                await write.writer.check_constraints_at_once()
            claims, new, results = None, given, None
            if self._exactly_once:
                claim = effect_ledger.claim if alone else effect_ledger.claim_rows
                claims = await claim(client, connection, call)
                new = given.where(claims.is_new)
                counts.is_new = claims.is_new
                counts.already_written = len(given.rows) - len(new.rows)
            try:
                if new.rows and cause is not None:
                    await self._try_each(write, new.rows, cause)
                    if has_results:  # The search fetches no results.
                        raise cause
                elif new.rows and has_results:
                    results = await self._apply_with_results(client, write, new.rows)
                elif new.rows:
                    results = await self._apply(write, new.rows)
            except StepError as error:
                if not (refused := refused_rows(error)):
                    raise
                if alone:
                    raise refused[min(refused)] from None
                raise _of_documents(dict(refused), new, claims) from None
            results = new.by_document(results or []) if has_results else []
            if self.returns_results and claims is not None:
                results = await stored_results.complete(client.dialect, connection, claims, results)
            if self.returned_columns and not has_results:
                results = await self._returned_rows(client, write, call, alone=alone)
            receipt = await self._receipt(write, len(given.rows))
            if table_rules.refuses(self._table_rules, receipt):
                # The engine divides a batch until it has found the document.
                raise table_rules.refusal(self._target.name or "the table")
            receipt = table_rules.explained(self._table_rules, receipt)
            is_mixed = receipt is not None and 0 < receipt.skipped < receipt.sent
            if call.is_shared and is_mixed and not (receipt and receipt.skipped_at):
                raise refuse_batches("each caller's balance needs to know which rows were left out")
            if call.save_results is not None:
                await call.save_results(_with_results(Reply(), results))
        is_repeat = not new.bodies
        notes = write.detail()
        if self._target.key and write.writer.version and counts.uncounted:
            notes = write.detail(versions.LEFT_OUT.format(counts.uncounted))
        return Written(receipt, counts.changed, counts.updated, notes, is_repeat, results)

    async def _try_each(self, write: TableWrite, rows: Rows, cause: StepError) -> None:
        """Write the rows strictly in order, or raise an error with all that are refused."""
        refused = await self._find_refused(write, rows, cause)
        if refused:
            pairs = zip(refused.values(), rows.take(list(refused)).values(), strict=True)
            named = (tables.with_column(*pair, write.writer.columns) for pair in pairs)
            raise refuse_rows(dict(zip(refused, named, strict=True)))
        if refused is None:
            raise cause


class TableWriteOperation(WriteOperation):
    """Inserts the rows of `values`, or upserts them if the step has `match`."""

    session_state = "generates"
    writes_in_order = batches_lists = adapts_only_alone = True

    def __init__(self, config: Config, source: RowSource) -> None:
        super().__init__(config, TargetTable.of(config, source.match, source.version))
        self._source = source
        self.row_mapping = source.mapping

    def prepare_rows(self, rows: Rows, context: StepContext) -> Rows | None:
        """Return the row or the list of rows of each document."""
        return self._source.rows_of_batch(rows, context, allows_lists=True)

    async def _run_prepared(self, client: Sql, rows: Rows, call: CallContext, /) -> Written | None:
        if self.returns_results:
            return None
        return await table_writes.write_rows(
            client, self._target, rows, call, exactly_once=self._exactly_once
        )

    async def _apply(self, write: TableWrite, rows: Rows) -> list[TypedResult] | None:
        await writing.write_list(write, rows)
        return None

    async def _find_refused(
        self, write: TableWrite, rows: Rows, cause: StepError, /
    ) -> Refusals | None:
        return await writing.find_refused(write, rows, cause)


def _with_results(reply: Reply, results: Sequence[TypedResult]) -> Reply:
    """Return a batch's reply with the result of each document, if they have any."""
    if not results:
        return reply
    _, types = results[0]
    return replace(
        reply,
        upcoming=tuple((value,) for value, _ in results),
        types=types,
        upcoming_types={at: own for at, (_, own) in enumerate(results) if own != types},
    )


def _of_documents(refused: Refusals, new: RequestRows, claims: Claims | None) -> StepError:
    """Return the error of a batch, given the refused rows of its documents that are new."""
    is_new = claims.is_new if claims else [True] * len(new.bodies)
    indexes = list(compress(range(len(is_new)), is_new))
    if new.sizes is None:
        return refuse_rows({indexes[at]: error for at, error in refused.items()})
    # A later row may conflict only with the other rows of the first refused list.
    first = min(refused)
    blame_row(refused[first], indexes[new.document_of(first)])
    return refused[first]
