"""Apply the inserts, upserts and deletes of several steps in one transaction, in a given order.

Each row is a statement of its own, so collations, constraints and triggers see exactly the sequence
that separate transactions would show them. The transaction claims its changes in the effect ledger,
because a constraint may judge them differently if they are repeated on their own result.
"""

from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import replace
from itertools import chain
from typing import TYPE_CHECKING, NamedTuple

from molecule.component.batches.contract import blame_row, refuse_batches, refuse_rows, refused_rows
from molecule.component.batches.ordered_writes import (
    Change,
    OrderedReply,
    OrderedRequest,
    WritingStep,
)
from molecule.component.contract import CallContext, Receipt, Reply, RowKeys
from molecule.connectors.sql import table_rules
from molecule.connectors.sql.bulk import effect_ledger, tables
from molecule.connectors.sql.bulk.fitting import TableWrite
from molecule.connectors.sql.bulk.table_writer import StepRows
from molecule.connectors.sql.bulk.target_table import TargetTable
from molecule.connectors.sql.bulk.write_counts import WriteCounts
from molecule.connectors.sql.connector import Sql
from molecule.connectors.sql.removal import outcome
from molecule.connectors.sql.time_rules import TimeRules, with_time_rules
from molecule.data.rows.row_batches import Rows
from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError

if TYPE_CHECKING:
    from sqlalchemy.ext.asyncio import AsyncConnection


class TableAction(NamedTuple):
    """The settings of a step, which its operation provides as `table_action`."""

    table: TargetTable
    time_rules: TimeRules
    exactly_once: bool
    match: tuple[str, ...]
    table_rules: str = ""
    deletes: bool = False


class _Part:
    """The rows of one step."""

    table: TableWrite
    fitted: StepRows

    def __init__(self, step: WritingStep, changes: Sequence[Change], indexes: list[int]) -> None:
        self.step, self.indexes = step, indexes
        self.action: TableAction = step.operation.table_action
        self.time_rules = self.action.time_rules
        self._kept = Counter[int]()
        """For each change, the rows that have survived their deletion unexplained."""
        self.owners: list[int] = []
        """The index of each row's change."""
        values = []
        for at in indexes:
            for row in changes[at].rows:
                values.append(row)
                self.owners.append(at)
        types = [changes[at].types for at in self.owners]
        self.rows = Rows(len(values)).with_typed_values(values, types)

    @with_time_rules
    async def fit(self, _client: Sql, write: TableWrite) -> Reply:
        """Convert and lock the rows, and return the warnings."""
        try:
            rows = await write.fit(self.rows)
        except StepError as error:
            if refused := sorted(refused_rows(error).items(), reverse=True):
                raise refuse_rows({self.owners[at]: one for at, one in refused}) from None
            raise
        await write.lock(self.rows)
        self.table = write
        self.fitted = StepRows(write.writer, rows, write.match, self.action.deletes)
        return Reply(detail=write.detail())

    @with_time_rules
    async def check_deleted(
        self, _client: Sql, parts: Sequence["_Part"], missed: Counter[int]
    ) -> Reply:
        """Find the rows that the table has kept, and return the warnings."""
        writer, keys = self.fitted.writer, self.fitted.rows
        # Another change of the request may have written the row after its deletion.
        written = {
            key
            for other in parts
            if other.action.table.name == self.action.table.name and not other.action.deletes
            for key in other.keys(self.action.match)
        }
        by_owner: dict[int, list[int]] = defaultdict(list)
        for at, (owner, key) in enumerate(
            zip(self.owners, self.keys(self.action.match), strict=False)
        ):
            if owner in missed and key not in written:
                by_owner[owner].append(at)
        writer = replace(writer, counts=WriteCounts(uncounted=len(by_owner)))
        if await outcome.count_survivors(writer, keys.take([*chain(*by_owner.values())])):
            for owner, own in by_owner.items():
                rules = self.action.table_rules
                self._kept[owner] = await outcome.count_kept(writer, keys.take(own), rules)
        return Reply()

    def keys(self, names: Sequence[str]) -> Iterator[tuple[str, ...]]:
        """Yield each row's values for these columns, or nothing if the rows lack one."""
        columns = {name.lower(): one for name, one in self.fitted.rows.columns.items()}
        if columns.keys() >= set(map(str.lower, names)):
            yield from zip(*(map(str, columns[x.lower()].values) for x in names), strict=True)

    def receipts(
        self, changes: Sequence[Change], missed: Counter[int]
    ) -> dict[int, Receipt | None]:
        """Return the receipts of the changes that the database has not confirmed in full."""
        writer = self.fitted.writer
        if not writer.counts.is_known:
            return dict.fromkeys(self.owners)
        table, may_skip = writer.interception, self.action.deletes or bool(writer.version)
        receipts = {
            at: WriteCounts(uncounted=count, kept=self._kept[at]).receipt(
                changes[at].row_count, table, may_skip=may_skip
            )
            for at, count in missed.items()
            if changes[at].step is self.step
        }
        rules = self.action.table_rules
        if refused := [at for at, one in receipts.items() if table_rules.refuses(rules, one)]:
            raise refuse_rows({min(refused): table_rules.refusal(writer.table)})
        return {at: table_rules.explained(rules, one) for at, one in receipts.items()}


class _Ledger:
    """The claims of one request."""

    def __init__(self, client: Sql, request: OrderedRequest) -> None:
        self._client, self._request = client, request
        # Repeating only some of the steps would reorder them, so all use their keys if one does.
        peers = request.changes[0].step.peers
        self._uses_effect_keys = any(one.table_action.exactly_once for one in peers)
        self.is_optional_claim_open = False
        """Whether an error is that of a claim which no step has asked for."""

    async def claim(self, connection: "AsyncConnection", call: CallContext) -> set[int]:
        """Claim the changes, and return the indexes of those that were written before."""
        client, changes, done = self._client, self._request.changes, set[int]()
        if self._uses_effect_keys:
            for number, (keys, indexes) in enumerate(self._keys(changes)):
                own = replace(call, row_keys=keys)
                claims = await effect_ledger.claim_rows(
                    client, connection, own, is_first=not number
                )
                done.update(at for at, new in zip(indexes, claims.is_new, strict=True) if not new)
        elif self._request.scope:
            ((keys, _),) = self._keys(changes)
            self.is_optional_claim_open = True
            done = await effect_ledger.claim_numbers(client, connection, keys, call)
            self.is_optional_claim_open = False
        return done

    def _keys(self, changes: Sequence[Change]) -> list[tuple[RowKeys, Sequence[int]]]:
        """Return the keys of each scope with the indexes of their changes, in lock order."""
        if not self._uses_effect_keys:
            scope, numbers = self._request.scope, [one.number for one in changes]
            keys = RowKeys(scope, head=f"{scope}/", numbers=numbers)
            return [(keys, range(len(changes)))] if scope else []
        indexes: dict[str, list[int]] = defaultdict(list)
        for at, change in enumerate(changes):
            indexes[change.step.key_scope].append(at)
        return [
            (RowKeys(scope, [changes[at].effect_key for at in own]), own)
            for scope, own in sorted(indexes.items())
        ]


async def write(client: Sql, request: OrderedRequest, call: CallContext) -> OrderedReply:
    """Implement `OrderedOperation.perform_in_order`."""
    changes, ledger = request.changes, _Ledger(client, request)
    try:
        return await _write(client, changes, ledger, call)
    except StepError as error:
        if ledger.is_optional_claim_open and error.error_class in (
            ErrorClass.DATA,
            ErrorClass.PERMANENT,
        ):
            raise refuse_batches(error.message) from error
        if len(changes) == 1 and isinstance(changes[0].body, dict):
            raise tables.with_column(error, changes[0].body) from error.__cause__
        raise


async def _write(
    client: Sql, changes: Sequence[Change], ledger: _Ledger, call: CallContext
) -> OrderedReply:
    parts, details = _parts(changes, set()), list[str]()
    for part in parts:
        if part.action.table.adapts:
            async with part.action.table.transaction(client, call, part.rows) as adapted:
                details += adapted.notes
    async with client.write_transaction(call) as connection:
        done = await ledger.claim(connection, call)
        parts = [part for part in (_parts(changes, done) if done else parts) if part.rows]
        for part in parts:
            opened = await part.action.table.join(client, connection, call)
            if len(changes) > 1 and not await opened.writer.can_roll_back():
                raise refuse_batches("the table may have no transactions")
            details.append((await part.fit(client, opened)).detail)
        missed = await _apply(parts, is_one_change=len(changes) == 1)
        for part in (one for one in parts if missed and one.action.deletes):
            details.append((await part.check_deleted(client, parts, missed)).detail)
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
