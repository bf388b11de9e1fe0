"""Turn the messages of a slot into batches of documents."""

from collections import defaultdict
from collections.abc import AsyncIterator, Callable, Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import UTC, datetime, timedelta
from functools import lru_cache
from typing import Any, Final

from molecule.connectors.sql.cdc import catalog, event_types, large_columns, pgoutput
from molecule.connectors.sql.cdc.pgoutput import Begin, Commit, Relation, RowChange, Texts
from molecule.connectors.sql.cdc.position import BATCH_BYTES, Batch, Position, format_lsn
from molecule.connectors.sql.cdc.replication_protocol import Page
from molecule.connectors.sql.cdc.session import Session
from molecule.connectors.sql.cdc.timelines import diverged_error
from molecule.model.types.field_types import FieldTypes

_UNIX_EPOCH: Final = datetime(1970, 1, 1, tzinfo=UTC)

_Values = Mapping[int, Mapping[str, Any]]
"""Document values by type OID and text form."""


@dataclass(frozen=True, slots=True)
class _Change:
    content: RowChange
    relation: Relation
    key: Sequence[str]
    types: FieldTypes
    transaction: Begin


class ChangeReader:
    """Reads the messages that follow a committed position.

    `branch_lsn` is where the server's log differs from the log that the position refers to.
    """

    def __init__(
        self,
        position: Position,
        rows_max: int,
        warn: Callable[[str], None],
        branch_lsn: int | None = None,
    ) -> None:
        if branch_lsn is not None and position.lsn > branch_lsn:
            raise diverged_error()
        self._rows_max = rows_max
        self._warn = warn
        self._branch_lsn = branch_lsn
        self._start = position
        """The position before the pending changes."""
        self._pending: list[_Change] = []
        self._pending_bytes = 0
        self._held: Batch | None = None
        """The last batch, which waits for the extent of the next so that one commit has both."""
        self._relations: dict[int, tuple[Relation, list[str], FieldTypes]] = {}
        self._transaction = Begin(0, 0, 0)
        self._is_in_transaction = False
        self._visible: Begin | None = None
        self._partial_changes = 0
        self._current_at_ms = position.current_at_ms
        self._to_skip = position.partial_changes
        self.lsn = position.lsn
        """Every transaction that committed before this LSN has been read."""

    async def read(self, session: Session, page: Page) -> AsyncIterator[Batch]:
        """Yield the batches that a page completes, in commit order."""
        for item in page:
            if isinstance(item, int):
                if not self._is_in_transaction:
                    self.lsn = max(self.lsn, item)
                continue
            for message in pgoutput.parse(item):
                # Cutting before the next change includes the commit of the previous one.
                is_cut = isinstance(message, RowChange) and self._is_full()
                if is_cut and (batch := await self._cut(session)):
                    yield batch
                await self._read(session, message, len(item))

    async def flush(self, session: Session, caught_up_at_ms: int | None) -> list[Batch]:
        """Return the remaining batches. The last one may have a position and no changes."""
        if self._is_rereading():
            if caught_up_at_ms is None:
                return []
            if self._branch_lsn is not None:
                raise diverged_error()
        self._current_at_ms = caught_up_at_ms or self._current_at_ms
        batches = (await self._cut(session), self._held)
        self._held = None
        return [batch for batch in batches if batch is not None]

    def _is_rereading(self) -> bool:
        """Return whether the next change may have been submitted by an earlier run."""
        is_planned = len(self._pending) < self._start.planned_changes
        return is_planned or self._partial_changes < self._to_skip

    def _is_full(self) -> bool:
        if self._start.planned_changes:
            return len(self._pending) >= self._start.planned_changes
        return len(self._pending) >= self._rows_max or self._pending_bytes >= BATCH_BYTES

    async def _read(self, session: Session, message: pgoutput.Message, size: int) -> None:
        match message:
            case RowChange():
                self._partial_changes += 1
                if self._partial_changes > self._to_skip:
                    await self._add(session, message, size)
            case Begin():
                self._transaction, self._is_in_transaction = message, True
                is_new = self._branch_lsn is not None and message.commit_lsn >= self._branch_lsn
                if is_new and self._is_rereading():
                    raise diverged_error()
            case Commit():
                self._is_in_transaction = False
                self.lsn, self._partial_changes, self._to_skip = message.end_lsn, 0, 0
                self._current_at_ms = self._transaction.committed_at_ms
            case Relation():
                key = await _key_of(session, message)
                self._relations[message.oid] = message, key, _types_of(message)

    async def _add(self, session: Session, change: RowChange, size: int) -> None:
        relation, key, types = self._relations[change.oid]
        if large_columns.are_needed(change, relation):
            if self._visible is not self._transaction:
                await large_columns.wait_until_visible(session, self._transaction.transaction_id)
                self._visible = self._transaction
            texts = await large_columns.read(session, change, relation)
            if texts is None:
                self._warn(
                    f"a row of {relation.name} has a new key, but its large columns cannot be "
                    "read and are listed in `unchanged`; grant SELECT on the table, or set its "
                    "REPLICA IDENTITY to FULL"
                )
            elif texts:
                change = replace(change, new=dict(sorted(((change.new or {}) | texts).items())))
                size += sum(len(text or "") for text in texts.values())
        if self._pending and self._pending[-1].types is not types:
            size += event_types.size_bytes(types)
        self._pending.append(_Change(change, relation, key, types, self._transaction))
        self._pending_bytes += size

    async def _cut(self, session: Session) -> Batch | None:
        """Hold the pending changes as a batch, and return the batch that was held before."""
        changes, self._pending, self._pending_bytes = self._pending, [], 0
        plan = replace(self._start, planned_changes=len(changes))
        self._start = replace(
            self._start,
            lsn=self.lsn,
            partial_changes=self._partial_changes,
            current_at_ms=self._current_at_ms,
            batches=self._start.batches + bool(changes),
            planned_changes=0,
        )
        values = await self._convert(session, changes)
        previous = self._held and replace(self._held, after=plan)
        documents = [_document(change, values) for change in changes]
        types = map(event_types.settle_nulls, documents, (change.types for change in changes))
        self._held = Batch(documents, plan, self._start, list(types))
        return previous

    async def _convert(self, session: Session, changes: Sequence[_Change]) -> _Values:
        texts: dict[int, set[str]] = defaultdict(set)
        for change in changes:
            for row in (change.content.old, change.content.new):
                for index, text in (row or {}).items():
                    if text is not None:
                        texts[change.relation.columns[index].type_oid].add(text)
        values = {}
        for type_oid, distinct in texts.items():
            converted = await session.convert(type_oid, distinct)
            if converted is None:
                self._warn(
                    f"values of the type with OID {type_oid} are delivered as strings, because "
                    "the type was altered or dropped, or is not supported"
                )
            values[type_oid] = converted or {text: text for text in distinct}
        return values


async def _key_of(session: Session, relation: Relation) -> list[str]:
    identity = [column.name for column in relation.columns if column.is_identity]
    if relation.has_full_identity:
        return list(await catalog.read_key(session, relation.oid)) or identity
    return identity


def _types_of(relation: Relation) -> FieldTypes:
    return event_types.of_columns(
        (column.name, event_types.postgresql_type(column.type_oid, column.type_modifier))
        for column in relation.columns
    )


def _document(change: _Change, values: _Values) -> dict[str, Any]:
    content, columns = change.content, change.relation.columns

    def named(texts: Texts) -> dict[str, Any]:
        return {
            columns[index].name: None if text is None else values[columns[index].type_oid][text]
            for index, text in texts.items()
        }

    old = row = None
    unchanged = []
    if content.old is not None:
        # The server sends null for the columns outside the replica identity.
        old = named({at: text for at, text in content.old.items() if columns[at].is_identity})
    if content.new is not None:
        row = (old or {}) | named(content.new)
        if len(row) < len(columns):
            unchanged = [column.name for column in columns if column.name not in row]
    keyed = row or old
    lsn, committed_at = _format_commit(
        change.transaction.commit_lsn, change.transaction.committed_at_ms
    )
    return {
        "op": content.operation,
        "table": change.relation.name,
        "key": keyed and {name: keyed[name] for name in change.key if name in keyed},
        "row": row,
        "old": old,
        "unchanged": unchanged,
        "lsn": lsn,
        "committed_at": committed_at,
    }


@lru_cache(maxsize=1)
def _format_commit(lsn: int, at_ms: int) -> tuple[str, str]:
    """Format a commit's LSN and time, which consecutive changes usually share."""
    committed_at = _UNIX_EPOCH + timedelta(milliseconds=at_ms)
    return format_lsn(lsn), committed_at.isoformat(timespec="milliseconds")
