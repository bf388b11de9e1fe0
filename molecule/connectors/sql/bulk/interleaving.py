"""Apply the inserts, upserts and deletes of several steps in one transaction, in a given order.

Each row is a statement of its own, so collations, constraints and triggers see exactly the sequence
that separate transactions would show them.
"""

from collections import Counter, defaultdict
from collections.abc import Sequence
from dataclasses import replace
from typing import NamedTuple

from molecule.component.contract import CallContext, Receipt, Reply, RowKeys
from molecule.connectors.sql.bulk import effect_ledger, tables, writing
from molecule.connectors.sql.bulk.fitting import TableWrite
from molecule.connectors.sql.bulk.table_writer import StepRows
from molecule.connectors.sql.bulk.target_table import TargetTable
from molecule.connectors.sql.bulk.write_counts import WriteCounts
from molecule.connectors.sql.connector import Sql
from molecule.connectors.sql.time_rules import TimeRules, with_time_rules
from molecule.data.batches.contract import blame_row, refuse_batches, refuse_rows, refused_rows
from molecule.data.batches.ordered_writes import Change, OrderedReply, OrderedRequest, WritingStep
from molecule.data.rows.row_batches import Rows
from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError


class TableAction(NamedTuple):
    """The settings of a step, which its operation provides as `table_action`."""

    table: TargetTable
    time_rules: TimeRules
    exactly_once: bool
    deletes: bool = False


class _Part:
    """The rows of one step."""

    fitted: StepRows

    def __init__(self, step: WritingStep, changes: Sequence[Change], indexes: list[int]) -> None:
        self.step, self.indexes = step, indexes
        self.action: TableAction = step.operation.table_action
        self.time_rules = self.action.time_rules
        self.owners: list[int] = []
        """The index of each row's change."""
        values = []
        for at in indexes:
            body = changes[at].body
            for row in body if isinstance(body, list) else (body,):
                values.append(row)
                self.owners.append(at)
        types = [changes[at].types for at in self.owners]
        self.rows = Rows(len(values)).with_typed_values(values, types)

    @with_time_rules
    async def fit(self, _client: Sql, write: TableWrite, _call: CallContext, /) -> Reply:
        """Convert and lock the rows, and return the warnings."""
        try:
            rows = await write.fit(self.rows)
        except StepError as error:
            if refused := sorted(refused_rows(error).items(), reverse=True):
                raise refuse_rows({self.owners[at]: one for at, one in refused}) from None
            raise
        await writing.lock_rows(write, self.rows)
        self.fitted = StepRows(write.writer, rows, write.match, self.action.deletes)
        return Reply(detail=write.detail())

    def receipts(
        self, changes: Sequence[Change], missed: Counter[int]
    ) -> dict[int, Receipt | None]:
        """Return the receipts of the changes that the database has not confirmed in full."""
        writer = self.fitted.writer
        if not writer.counts.is_known:
            return dict.fromkeys(self.owners)
        table, may_skip = writer.interception, self.action.deletes
        return {
            at: WriteCounts(uncounted=count).receipt(
                changes[at].row_count, table, may_skip=may_skip
            )
            for at, count in missed.items()
            if changes[at].step is self.step
        }


async def write(client: Sql, request: OrderedRequest, call: CallContext) -> OrderedReply:
    """Implement `OrderedOperation.perform_in_order`."""
    changes = request.changes
    try:
        return await _write(client, changes, request.later, call)
    except StepError as error:
        if len(changes) == 1 and isinstance(changes[0].body, dict):
            raise tables.with_column(error, changes[0].body) from error.__cause__
        raise


async def _write(
    client: Sql, changes: Sequence[Change], later: Sequence[Change], call: CallContext
) -> OrderedReply:
    parts, details = _parts(changes, set()), list[str]()
    for part in parts:
        if part.action.table.adapts:
            async with part.action.table.transaction(client, call, part.rows) as adapted:
                details += adapted.notes
    async with client.write_transaction(call) as connection:
        done: set[int] = set()
        has_later_write = False
        # Repeating only some of the steps would reorder them, so all use the ledger if one does.
        if any(one.table_action.exactly_once for one in changes[0].step.peers):
            for part in parts:
                keys = RowKeys(part.step.key_scope, [changes[at].effect_key for at in part.indexes])
                claims = await effect_ledger.claim_rows(
                    client, connection, replace(call, row_keys=keys), is_first=part is parts[0]
                )
                done.update(
                    at for at, new in zip(part.indexes, claims.is_new, strict=True) if not new
                )
            for keys in _keys_by_step(later) if len(done) < len(changes) else ():
                has_later_write |= await effect_ledger.is_any_claimed(client, connection, keys)
        parts = [part for part in (_parts(changes, done) if done else parts) if part.rows]
        for part in parts:
            opened = await part.action.table.join(client, connection, call)
            if len(changes) > 1 and not await opened.writer.can_roll_back():
                raise refuse_batches("the table may have no transactions")
            own = replace(call, day_first_fields=part.step.day_first_fields)
            details.append((await part.fit(client, opened, own)).detail)
        _refuse_overtaken(done, len(changes) if has_later_write else max(done, default=0))
        missed = await _apply(parts, is_one_change=len(changes) == 1)
        receipts = {at: one for part in parts for at, one in part.receipts(changes, missed).items()}
    for at in done:
        count = changes[at].row_count
        receipts[at] = Receipt(count, count, already_written=count)
    return OrderedReply(detail="; ".join(filter(None, details)), receipts=receipts)


def _parts(changes: Sequence[Change], done: set[int]) -> list[_Part]:
    """Group the changes by step, in the order in which every writer takes its locks."""
    indexes: dict[WritingStep, list[int]] = defaultdict(list)
    for at, change in enumerate(changes):
        if at not in done:
            indexes[change.step].append(at)
    parts = [_Part(step, changes, own) for step, own in indexes.items()]
    return sorted(parts, key=lambda part: (part.action.table.name, part.step.path))


def _keys_by_step(changes: Sequence[Change]) -> list[RowKeys]:
    return [
        RowKeys(step.key_scope, [one.effect_key for one in changes if one.step is step])
        for step in dict.fromkeys(one.step for one in changes)
    ]


def _refuse_overtaken(done: set[int], last_written: int) -> None:
    """Refuse the changes that an earlier attempt has left out before it wrote later ones."""
    if overtaken := set(range(last_written)) - done:
        message = (
            "the database refused this row before a failover, and later messages have been "
            "written since; redrive it to see the cause"
        )
        error = StepError(message, error_class=ErrorClass.DATA, error_code="integrity")
        raise refuse_rows(dict.fromkeys(overtaken, error))


async def _apply(parts: Sequence[_Part], *, is_one_change: bool) -> Counter[int]:
    """Write all rows, and return for each change how many have affected nothing."""
    if not parts:
        return Counter()
    rows = sorted((owner, number) for number, part in enumerate(parts) for owner in part.owners)
    steps, turns = [part.fitted for part in parts], [number for _, number in rows]
    try:
        missed = await steps[0].writer.interleave(steps, turns, may_defer=is_one_change)
    except StepError as error:
        if isinstance(row := error.facts.get("row"), int):
            blame_row(error, rows[row][0])
        raise
    return Counter(rows[turn][0] for turn in missed)
