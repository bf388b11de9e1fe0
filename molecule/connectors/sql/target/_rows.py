"""Send record batches through a `TableWriter`, and leave out the rows that the table rejects."""

# ruff: noqa: S608  # The statements contain only quoted names.

import re
from collections.abc import Awaitable, Callable, Collection, Iterator, Sequence
from dataclasses import dataclass, field, replace
from functools import partial
from typing import Any, Final, NamedTuple

from molecule.component.batches.contract import refuse_rows, refused_rows
from molecule.connector_base.support.warehouses import _verbatim
from molecule.connector_base.support.warehouses.target import omitted_flag, table_error
from molecule.connectors.sql.bulk import tables
from molecule.connectors.sql.bulk.fitting import TableWrite
from molecule.connectors.sql.bulk.replacement import data_error_of
from molecule.connectors.sql.bulk.table_rows import TableRows
from molecule.connectors.sql.bulk.write_counts import WriteCounts
from molecule.connectors.sql.dialects.base import row_error
from molecule.connectors.sql.dialects.mysql.dialect import Mysql
from molecule.connectors.sql.dialects.mysql.errors import error_number
from molecule.connectors.sql.dialects.mysql.values import is_rounded_as_json
from molecule.connectors.sql.dialects.postgresql.dialect import Postgresql
from molecule.connectors.sql.removal import outcome
from molecule.connectors.sql.removal.references import read_references
from molecule.connectors.sql.removal.strategies import Removal
from molecule.data.rows.arrow_arrays import integers, pc
from molecule.data.rows.columns import Column
from molecule.data.rows.row_batches import Rows
from molecule.expression.expression import data_error
from molecule.model.codec import lossless_json
from molecule.model.errors import StepError

Action = Callable[[Any], Awaitable[None]]

_REJECTED_MAX: Final = 10_000
_REJECTED_BYTES_MAX: Final = 128 * 1024 * 1024
_RETRIES_MAX: Final = 8
_KEYS_PER_QUERY: Final = 200
_REASON_LENGTH_MAX: Final = 500
_ROW_STATES: Final = ("P0001", "54000")
"""PostgreSQL's states for a trigger's own error, and for a value that is too large for an index."""
_ROW_NUMBERS: Final = (1118, 1526, 1644)
"""MySQL's errors for a row that is too large, has no partition, or makes a trigger signal."""
_NAMED_COLUMN: Final = re.compile(r"""(?:[Cc]olumn|Field) (?:`[^`]*`\.)*["'`](.+?)["'`]""")
_DISCARDED: Final = "a trigger, rule or policy of the table has discarded the row"
_RENUMBERED: Final = (
    "the server would replace 0 with the next number; remove AUTO_INCREMENT from the column, or "
    "add NO_AUTO_VALUE_ON_ZERO to the server's sql_mode"
)
_ROUNDED_JSON: Final = (
    "MySQL would round a number in this JSON value; use a LONGTEXT column, or set `rounding: allow`"
)
_COLLIDES: Final = (
    "the column's collation takes this key for that of another row; give the column a binary "
    "collation without padding, such as utf8mb4_nopad_bin or utf8mb4_0900_bin"
)


class RejectedRow(NamedTuple):
    """A record batch of one row, for which an action has failed."""

    row: Any
    action: Action
    error: StepError

    @property
    def problem(self) -> tuple[str, str]:
        """The column, if it is known, and the reason with a fix."""
        error = tables.with_column(self.error, self.row.to_pylist()[0])
        column = str(error.facts.get("column") or error.facts.get("field") or "")
        if not column and (named := _NAMED_COLUMN.search(error.message)):
            column = named[1] if named[1] in self.row.schema.names else ""
        reason = error.message.removeprefix(f"{column}: ")[:_REASON_LENGTH_MAX]
        fix = "" if "; " in reason else "; correct the row, or change the table to accept it"
        return column, reason + fix


@dataclass(slots=True)
class RowSender:
    """Writes `columns` in an open transaction. Without a `key`, it can only insert."""

    write: TableWrite
    columns: Sequence[str]
    key: Sequence[str]
    collated: Sequence[str] = ()
    """The columns of the key that must be compared more exactly than the table does."""
    on_progress: Callable[[], None] = lambda: None
    renumbered: Collection[str] = ()
    resets: Collection[str] = ()
    """The columns in which a null stands for an absent value."""
    rejected: list[RejectedRow] = field(default_factory=list)
    _rejected_bytes: int = 0

    async def send(self, action: Action, batch: Any) -> None:
        """Apply an action to all rows that the table accepts."""
        while len(batch):
            error = await data_error_of(self.write.writer, partial(self._run, action, batch))
            self.on_progress()
            if error is None:
                return
            refused = refused_rows(error) or ({0: error} if len(batch) == 1 else {})
            for at, own in refused.items():
                self._reject(RejectedRow(batch.take(integers([at])), action, own))
            if refused:
                batch = batch.take(integers([at for at in range(len(batch)) if at not in refused]))
            else:
                await self.send(action, batch[: len(batch) // 2])
                batch = batch[len(batch) // 2 :]

    async def retry(self) -> None:
        """Try rows again whose constraint may have depended on a row that came later."""
        for _ in range(_RETRIES_MAX):
            earlier, self.rejected, self._rejected_bytes = self.rejected, [], 0
            for one in reversed(earlier):
                if one.error.error_code == "integrity":
                    await self.send(one.action, one.row)
                else:
                    self.rejected.append(one)
            if len(self.rejected) == len(earlier):
                return

    async def upsert(self, batch: Any) -> None:
        """Update or insert rows."""
        rows = await self._fit(batch, self.columns)
        if isinstance(self.write.writer.dialect, Mysql):
            await tables.computed(rows.count, partial(self._check_for_mysql, rows))
        writer = replace(self.write.writer, counts=WriteCounts())
        await writer.write(rows, self.key)
        receipt = writer.receipt(rows.count)
        if receipt is not None and receipt.accepted + receipt.skipped < rows.count:
            raise row_error(_DISCARDED, "discarded", None)
        if self.collated and not all(are_stored := await self.are_stored(batch)):
            error = data_error(_COLLIDES, field=self.collated[0])
            raise refuse_rows({at: error for at, is_own in enumerate(are_stored) if not is_own})

    def _check_for_mysql(self, rows: TableRows) -> None:
        """Refuse the values that even a strict server would change without an error."""
        for name in filter(rows.columns.__contains__, self.renumbered):
            if zeros := [at for at, value in enumerate(rows.columns[name].values) if value == 0]:
                raise refuse_rows(dict.fromkeys(zeros, data_error(_RENUMBERED, field=name)))
        for name, column in rows.columns.items():
            if self.write.writer.columns[name] == "json" and self.write.rounding == "fail":
                texts = enumerate(column.values)
                if long := [at for at, text in texts if text and is_rounded_as_json(text)]:
                    raise refuse_rows(dict.fromkeys(long, data_error(_ROUNDED_JSON, field=name)))

    async def delete(self, batch: Any) -> None:
        """Delete the rows that have these keys."""
        keys = await self._fit(batch, self.key)
        if self.collated:
            keys = keys.take(
                [at for at, is_own in enumerate(await self.are_stored(batch)) if is_own]
            )
        writer = replace(self.write.writer, counts=WriteCounts())
        writes = await outcome.count_trigger_writes(writer)
        await writer.delete(keys)
        if await outcome.count_survivors(writer, keys):
            is_blocked = await outcome.is_blocked(writer, keys, writes)
            if is_blocked or (await read_references(writer)).policy_may_keep:
                raise row_error(
                    f"{outcome.KEPT} the row; let the user delete it", "discarded", None
                )
            outcome.warn_kept(writer)

    async def keep(self, removal: Removal, batch: Any) -> None:
        """Pass the keys of a reload's rows to the removal of the old ones."""
        await removal.keep(await self._fit(batch, removal.key))

    async def are_stored(self, batch: Any) -> list[bool]:
        """Return for each row whether the table has its key."""
        writer, answers = self.write.writer, list[bool]()
        table = tables.quoted_table(writer.connection, writer.table)
        fitted = await self._fit(batch, self.key)
        columns = [fitted.columns[name].values for name in (*self.key, *self.collated)]
        if isinstance(writer.dialect, Postgresql):
            columns = [list(map(str, values)) for values in columns]
        keys = list(zip(*columns, strict=True))
        for start in range(0, len(keys), _KEYS_PER_QUERY):
            some = keys[start : start + _KEYS_PER_QUERY]
            conditions = (" AND ".join(self._equalities(at)) for at in range(len(some)))
            tests = ", ".join(f"EXISTS (SELECT 1 FROM {table} WHERE {one})" for one in conditions)
            values = tuple(value for key in some for value in key)
            result = await writer.connection.exec_driver_sql(f"SELECT {tests}", values)
            answers += map(bool, result.one())
        return answers

    def _equalities(self, row: int) -> Iterator[str]:
        writer = self.write.writer
        for number, name in enumerate(self.key, row * len(self.key) + 1):
            mark = "%s" if isinstance(writer.dialect, Mysql) else "?"
            if isinstance(writer.dialect, Postgresql):
                mark = f"CAST(CAST(${number} AS text) AS {writer.columns[name].cast_target})"
            yield f"{tables.quoted(writer.connection, name)} = {mark}"
        for name in self.collated:
            stored = f"CONVERT({tables.quoted(writer.connection, name)} USING utf8mb4)"
            given = "rtrim(%s)" if writer.columns[name].startswith("char") else "%s"
            yield f"CAST({stored} AS BINARY) = CAST({given} AS BINARY)"

    async def _fit(self, batch: Any, names: Sequence[str]) -> TableRows:
        flags = set(batch.schema.names)
        omits = {name: batch[omitted_flag(name)] for name in names if omitted_flag(name) in flags}
        given = [name for name in names if name not in omits or omits[name].false_count]
        if not given:
            raise data_error("the row has none of the table's columns")
        columns = await tables.computed(
            len(batch), lambda: {name: self._decode(batch[name]) for name in given}
        )
        present = {
            name: pc.invert(flag).to_pylist()
            for name, flag in omits.items()
            if flag.true_count and flag.false_count
        }
        rows = replace(await self.write.fit(Rows(len(batch), columns)), present=present)
        absent = {
            name: [
                at
                for at, value in enumerate(columns[name].values)
                if value is None and (name not in present or present[name][at])
            ]
            for name in given
            if name in self.resets
        }
        if not any(absent.values()):
            return rows
        return await self.write.with_defaults(rows, absent, self.key)

    def _decode(self, array: Any) -> Column:
        column = _verbatim.decode(array)
        if column.declared != "bytea[]" or isinstance(self.write.writer.dialect, Postgresql):
            return column
        # Other databases keep an array as JSON, in which bytes are base64.
        return Column(lossless_json.loads(lossless_json.dumps_outgoing(column.values)))

    async def _run(self, action: Action, batch: Any) -> None:
        try:
            await action(batch)
        except Exception as failure:
            state = getattr(getattr(failure, "orig", failure), "sqlstate", None)
            if state not in _ROW_STATES and error_number(failure) not in _ROW_NUMBERS:
                raise
            error = self.write.writer.dialect.classify_error(failure, committing=False)
            raise row_error(error.message, "value", None) from None

    def _reject(self, rejected: RejectedRow) -> None:
        rejected.error.__traceback__ = None  # Its frames hold the whole batch.
        self.rejected.append(rejected)
        self._rejected_bytes += rejected.row.nbytes
        if len(self.rejected) > _REJECTED_MAX or self._rejected_bytes > _REJECTED_BYTES_MAX:
            raise self.failure("too many rows")

    def failure(self, amount: str) -> StepError:
        """Return the error that ends the write because of the rejected rows."""
        first = ": ".join(filter(None, self.rejected[0].problem))
        problem = f"{amount} were refused, so it was not changed: {first}"
        return table_error(self.write.writer.table, problem)
