"""Run one query for many sets of parameters, as a lateral join or as branches of a `UNION ALL`.

Each row has its key's number, so only the database compares keys, with its own collations.

A query holds up to 4,000 keys on PostgreSQL, and up to 100 elsewhere.

Invariant: a key gets the rows that the query would return for that key alone.
"""

import re
import time
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from itertools import islice, takewhile
from typing import Any, Final

from molecule.component.contract import CallContext
from molecule.connector_base.sql.statement import Statement
from molecule.connectors.sql.bulk.result_sink import too_many_rows
from molecule.connectors.sql.connector import Sql
from molecule.connectors.sql.dialects.postgresql.dialect import Postgresql
from molecule.connectors.sql.prepared.statements import (
    calls_only_known_functions,
    read_at_most,
    read_joined,
)
from molecule.connectors.sql.typed_rows import TypedRows, read_typed_rows
from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError
from molecule.model.types.field_types import NO_TYPES, FieldTypes, shared_fields

_Key = Mapping[str, Any]
_Rows = list[dict[str, Any]]
_NUMBER: Final = "molecule_key"
_BRANCHES_MAX: Final = 100
_FIRST_KEYS_MAX: Final = 64
_JOINED_KEYS_MAX: Final = 4_000
_PARAMETERS_MAX: Final = 2_000
"""SQL Server accepts 2,100."""
_OPTIONAL_KEYS_MAX: Final = 10_000
_GROWTH: Final = 16
_TIME_SHARE: Final = 0.2
"""The part of the timeout that a query should take, and after which optional keys are left."""
_ERRORS_OF_ANY_FORM: Final = (ErrorClass.DATA, ErrorClass.TRANSIENT_DEFINITE)
_ORDERED: Final = re.compile(r"\border\s+by\b", re.IGNORECASE)


class _NoSizesError(Exception):
    """In PostgreSQL, only a single key or a prepared join has the sizes of its types."""


@dataclass(slots=True)
class Pace:
    """The measurements of a step's previous call, which spare the next one a slow start."""

    size: int = 1
    """The number of keys that one query may have."""
    columns: list[str] = field(default_factory=list)
    has_prepared_join: bool = False
    """Whether the join is also the quickest way to fetch a single key."""


class Lookups:
    """The rows that one call has fetched, by key."""

    def __init__(
        self,
        client: Sql,
        statement: Statement,
        call: CallContext,
        pace: Pace,
        *,
        with_sizes: bool = False,
    ) -> None:
        """`with_sizes` is that of `read_at_most`."""
        self._with_sizes = with_sizes
        self._client, self._statement, self._call = client, statement, call
        self._rows: dict[str, _Rows] = {}
        self._pace, self._columns = pace, pace.columns
        self._are_columns_current = False
        self.types = NO_TYPES
        """The declared types of the rows' fields."""
        self._own_types: dict[int, tuple[object, FieldTypes]] = {}
        """The rows that hold JSON's `null`, and their types, by the row's identity."""
        self._queries = self._row_count = 0
        self._branches_max = min(
            _BRANCHES_MAX, _PARAMETERS_MAX // (len(statement.placeholders) or 1)
        )
        self._joins = client.dialect.can_join_keys(statement)
        self._size_max = _JOINED_KEYS_MAX if self._joins else self._branches_max

    @property
    def summary(self) -> str:
        """The work done, for the timeline."""
        return f"{len(self._rows)} keys in {self._queries} queries"

    def rows(self, key: _Key) -> _Rows:
        """Return a key's rows. Raises `KeyError` if they were not fetched."""
        return self._rows[repr(key)]

    def types_of(self, result: Any) -> FieldTypes:
        """Return the field types of a fetched row, or those that a list of them shares."""
        if self._own_types and result and isinstance(result, list | tuple):
            return shared_fields(list(map(self.types_of, result)), result)
        own = self._own_types.get(id(result))
        return self.types if own is None else own[1]

    async def fetch(self, required: list[_Key], optional: Iterable[_Key]) -> None:
        """Fetch the required keys, and then optional ones until one fails or a limit is near."""
        distinct = {repr(key): key for key in required}
        required_count = len(distinct)
        distinct |= {repr(key): key for key in islice(optional, _OPTIONAL_KEYS_MAX)}
        await self._fetch(list(distinct.values()), required_count)

    async def fetch_each(self, keys: list[_Key]) -> tuple[list[_Rows], dict[int, StepError]]:
        """Return the rows of each key, and the errors of the invalid keys by their index."""
        names, errors = list(map(repr, keys)), dict[str, StepError]()
        distinct = list(dict(zip(names, keys, strict=True)).values())
        await self._fetch(distinct, len(distinct), errors)
        invalid = {index: errors[name] for index, name in enumerate(names) if name in errors}
        return list(map(self._rows.__getitem__, names)), invalid

    async def _fetch(
        self, keys: list[_Key], required_count: int, invalid: dict[str, StepError] | None = None
    ) -> None:
        rows_max, suspects_end = self._client.rows_max, 0
        budget_s, started_s = self._call.timeout_s * _TIME_SHARE, time.monotonic()
        size = max(self._pace.size, min(required_count, _FIRST_KEYS_MAX))
        while (done := len(self._rows)) < len(keys):
            now_s, is_required = time.monotonic(), done < required_count
            if not is_required and (now_s - started_s > budget_s or self._row_count > rows_max):
                return
            if self._row_count > rows_max + done:
                raise too_many_rows(rows_max)
            if done < suspects_end:
                size = (suspects_end - done) // 2
            # Only a single key shows the names that the columns of a union must have.
            size_max = self._size_max if self._joins or self._columns else 1
            batch = keys[done : done + max(min(size, size_max), 1)]
            batch = batch if self._joins else _of_same_types(batch)
            # A single key uses the join too if it is prepared, or if the next keys will need it.
            wants_join = self._pace.has_prepared_join or done + 1 < len(keys)
            is_numbered = len(batch) > 1 or (self._joins and size_max > 1 and wants_join)
            self._pace.has_prepared_join = False
            try:
                await (self._fetch_many(batch) if is_numbered else self._fetch_one(batch[0]))
            except _NoSizesError:
                self._joins, self._size_max = False, 1
            except StepError as error:
                self._pace.size = 1
                is_data = error.error_class is ErrorClass.DATA
                if is_data and len(batch) > 1:
                    suspects_end = done + len(batch)
                elif is_data and invalid is not None:
                    invalid[repr(batch[0])], suspects_end = error, 0
                    self._keep(batch[0], [])
                elif is_numbered and error.error_class not in _ERRORS_OF_ANY_FORM:
                    # The rows are too many, or the statement cannot be such a subquery.
                    self._size_max = self._branches_max if self._joins else len(batch) // 2
                    self._joins = False
                elif is_required:
                    raise
                else:
                    return
            else:
                size = self._pace.size = self._next_size(size, len(batch), time.monotonic() - now_s)

    def _next_size(self, size: int, count: int, spent_s: float) -> int:
        budget_s = self._call.timeout_s * _TIME_SHARE
        work_s = spent_s - self._client.network_allowance_s
        if work_s > budget_s / _GROWTH:
            return round(count * budget_s / work_s)
        return max(size, count * _GROWTH)

    async def _fetch_one(self, key: _Key) -> None:
        self._columns, rows = await self._run([key], is_numbered=False)
        self._pace.columns, self._are_columns_current = self._columns, True
        self._keep(key, rows)

    async def _fetch_many(self, keys: list[_Key]) -> None:
        columns, rows = await self._run(keys, is_numbered=True)
        # A union can rename computed or repeated columns.
        if not self._joins and columns[1:] != self._columns:
            self._columns = []
            if self._are_columns_current:
                self._size_max = 1
            return
        groups: list[_Rows] = [[] for _ in keys]
        for row in rows:
            groups[int(row.pop(columns[0]))].append(row)
        for key, group in zip(keys, groups, strict=True):
            if len(group) > 1 and _ORDERED.search(self._statement.text.bare):
                self._size_max = 1  # A subquery does not keep its order.
                return
            self._keep(key, group)

    def _keep(self, key: _Key, rows: _Rows) -> None:
        self._rows[repr(key)] = rows
        self._row_count += len(rows)

    async def _run(self, keys: list[_Key], *, is_numbered: bool) -> tuple[list[str], _Rows]:
        rows_max = self._client.rows_max
        self._queries += 1
        size_bytes = sum(len(str(value)) for key in keys for value in key.values())
        self._call.report_sent(size_bytes=size_bytes)
        if not is_numbered:
            rows = await read_at_most(
                self._client,
                self._statement,
                keys[0],
                self._call,
                rows_max,
                with_sizes=self._with_sizes,
            )
        else:
            rows = await self._read_together(keys)
        if rows is None:
            raise too_many_rows(rows_max)
        if rows:
            self.types = {
                name: one for name, one in {**rows.types, **self.types}.items() if name != _NUMBER
            }
        for row, own in zip(rows, rows.row_types(), strict=True):
            if own is not rows.types:
                self._own_types[id(row)] = row, {name: own[name] for name in own if name != _NUMBER}
        return list(rows.names), list(rows)

    async def _read_together(self, keys: list[_Key]) -> TypedRows | None:
        dialect, rows_max, query = self._client.dialect, self._client.rows_max, self._statement
        if self._joins and (
            outcome := await read_joined(
                self._client, query, keys, _NUMBER, self._call, with_sizes=self._with_sizes
            )
        ):
            self._pace.has_prepared_join = True
            return outcome[0]
        if self._with_sizes and isinstance(dialect, Postgresql):
            raise _NoSizesError
        async with self._client.read_only(self._call) as connection:
            if self._joins:
                statement, values = await dialect.join_keys(connection, query, keys, _NUMBER)
            else:
                statement, values = query.union(keys, _NUMBER)
            result = await dialect.run_statement(connection, statement, values, rows_max + 1)
            return await read_typed_rows(connection, result, dialect, rows_max=rows_max)


def may_serve_several_callers(statement: Statement) -> bool:
    """Return whether callers with equal parameters may get the same rows from one query."""
    return (
        statement.is_select
        and bool(statement.placeholders)
        and calls_only_known_functions(statement)
    )


def _of_same_types(keys: list[_Key]) -> list[_Key]:
    """Return the leading keys whose values agree in type, since a union unifies column types."""
    types: dict[str, type] = {}

    def agrees(key: _Key) -> bool:
        present = ((name, type(value)) for name, value in key.items() if value is not None)
        return all(types.setdefault(name, kind) is kind for name, kind in present)

    return list(takewhile(agrees, keys))
