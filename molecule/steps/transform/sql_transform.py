"""The `sql.transform` step: run an SQL query over the list of documents."""

import hashlib
import importlib.util
import math
import tempfile
from collections import deque
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from itertools import groupby
from operator import itemgetter
from typing import Any, Final

from molecule.component import time_limit
from molecule.component.batches.contract import LongList
from molecule.component.batches.decimal_keys import instant_key
from molecule.component.batches.external_sort import ExternalSort
from molecule.component.batches.list_step import BatchListStep, reject_rows
from molecule.component.batches.mapping import without_failed
from molecule.component.capabilities import CoreCapabilities
from molecule.component.config import Config
from molecule.component.contract import StepContext
from molecule.component.conversions.sql_columns import (
    Column,
    columns_of_types,
    json_text,
    read_types,
    table,
    text_columns,
    with_scales,
)
from molecule.component.data_flow import MERGES
from molecule.component.purposes import Purpose
from molecule.component.registry import step
from molecule.component.spec import Example, Field, FieldKind, Spec
from molecule.data.lists.list_builder import Spilled
from molecule.data.rows import json_nulls
from molecule.data.rows.columns import Kind
from molecule.data.rows.row_batches import Rows
from molecule.expression.expression import data_error
from molecule.model.codec.payload import decode_value, encode_value
from molecule.model.document import Document
from molecule.model.effect import ErrorClass
from molecule.model.errors import InvalidConfig, StepError, invariant
from molecule.model.types.field_types import NO_TYPES, not_null
from molecule.model.types.inference import Values, classify
from molecule.steps.transform import sql_database, sql_subprocess
from molecule.steps.transform.sql_input_types import (
    VALUE,
    InputTypes,
    fields_of,
)

_DOCUMENTS: Final = "documents"
_ROWS_DEFAULT: Final = 100_000
_ROWS_MAX: Final = 1_000_000_000
_TIME_MS_DEFAULT: Final = 30_000
_IN_MEMORY_BYTES_MAX: Final = 256 * 1024 * 1024
_COLUMNS_MAX: Final = 1_000
_DIGEST_LENGTH: Final = 16
_TIME_MS_MAX: Final = 600_000


@step(
    "sql.transform",
    Spec(
        title="Transform with SQL",
        icon="sigma",
        search_terms=("duckdb", "select"),
        summary=(
            "Build a new list with one SELECT over the documents and the repository's lookup "
            "tables."
        ),
        fields={
            "statement": Field.text(
                "DuckDB SELECT over the table `documents`, which has one column per "
                "field (or `value` for non-objects). Use ORDER BY if order matters; "
                "`rowid` is the document's position in the input."
            ),
            "columns": Field.text_map(
                "Column types, such as `{amount: 'decimal(12,2)'}`. Declared columns "
                "always exist. Any other column has its field's type, such as `DECIMAL`."
            ),
            "tables": Field.tables(
                "Lookup tables that the statement may also query. All their columns are text."
            ),
            "rows_max": Field(
                FieldKind.INTEGER,
                "Maximum number of result rows. Exceeding it is a `limit` error. Default: "
                "100,000, and no limit for a long list.",
                required=False,
                minimum=1,
                maximum=_ROWS_MAX,
            ),
            "time_max": Field.duration(
                "Timeout of the statement, at most `10m`. Default: `30s`, and none for a long list."
            ),
        },
        per="list",
        errors=(
            "`data`: the database rejected the statement. `limit`: time, size or row count "
            "exceeded."
        ),
        slow=True,
        may_block=True,
        example=Example(
            config="""
                type: sql.transform
                tables: [airlines]
                columns: {price: "decimal(9,2)"}
                statement: >
                  SELECT name AS airline, sum(price) AS total
                  FROM documents JOIN airlines USING (carrier)
                  GROUP BY name ORDER BY name
            """,
            given=(
                {"carrier": "UA", "price": 0.1},
                {"carrier": "B6", "price": "5"},
                {"carrier": "UA", "price": 0.2},
            ),
            gives=(
                (None, {"airline": "JetBlue", "total": "5.00"}),
                (None, {"airline": "United", "total": "0.30"}),
            ),
            tables={"airlines": "carrier,name\nUA,United\nB6,JetBlue\n"},
        ),
    ),
)
class SqlTransform(BatchListStep, CoreCapabilities, standard=True):
    """Turns each result row into a document.

    Each row gets a child id and the properties of the first input document. Every list starts a new
    process, which costs about 0.2 seconds of CPU time, so avoid running this step on one document
    at a time.
    """

    data_flow = MERGES
    purpose = Purpose.CONVERT
    extras = ("transform",)

    def __init__(self, config: Config) -> None:
        self._statement = config.text("statement")
        self._columns = read_types(config.text_map("columns"), "columns")
        self._tables = config.texts("tables")
        self._rows_max = config.integer("rows_max") if config.has("rows_max") else None
        self._time_ms = config.duration_ms("time_max") if config.has("time_max") else None
        if _DOCUMENTS in self._tables or len(set(self._tables)) < len(self._tables):
            raise InvalidConfig("tables: names must be unique, and `documents` is reserved")
        if self._time_ms is not None and not 0 < self._time_ms <= _TIME_MS_MAX:
            raise InvalidConfig("time_max: must be greater than 0 and at most 10m")
        sql_database.check(self._statement)

    def process_long_list(self, source: LongList) -> Iterator[Rows]:
        """Read the list for its column types, and again to send it to the database."""
        columns, rejected = self._checked_columns(source)
        head = next(source.batches())
        context, time_ms = source.context(head), self._time_ms

        def valid() -> Iterator[Rows]:
            return map(without_failed, source.batches(), rejected)

        typed = InputTypes(valid, self._columns, self._ordered_times(columns, valid))
        columns = [typed.columns.get(column.name, column) for column in columns]
        request = self._request(columns, context)
        has_floats = typed.has_floats or any(
            one.kind == "DOUBLE" and one.name in self._columns for one in columns
        )
        request["source_types"] = [typed.marked, typed.has_unbounded_decimals, has_floats]
        for warning in typed.warnings:
            context.log(warning)
        if typed.fractions:
            request["calculated"] = typed.fractions
        if source.is_in_memory:
            request["rows_max"] = self._rows_max or max(_ROWS_DEFAULT, source.count)
            request["bytes_max"] = _IN_MEMORY_BYTES_MAX
            time_ms = time_ms or _TIME_MS_DEFAULT
        elif importlib.util.find_spec("fsspec"):
            request["spill_folder"] = tempfile.gettempdir()
        if (left_ms := time_limit.left_s() * 1000) < (time_ms or math.inf):
            time_ms = math.ceil(left_ms)
        cells = (_cells(columns, rows) for rows in valid())
        parts = sql_subprocess.stream(
            request, cells, time_ms=time_ms, is_cancelled=source.is_cancelled
        )
        return _result_rows(parts, head.slice(0, 1).documents()[0], source)

    def _ordered_times(
        self, columns: Sequence[Column], batches: Callable[[], Iterable[Rows]]
    ) -> list[str]:
        """Return the text columns that start with a timestamp, and that the statement orders."""
        first = next(filter(None, batches()), None)
        fields = {} if first is None else fields_of(first)
        names = [
            one.name
            for one in columns
            if one.kind == "VARCHAR" and one.name in fields and one.name not in self._columns
            if not fields[one.name].declared
            and instant_key(next(filter(None, fields[one.name].values), None))
        ]
        return sql_database.ordered_columns(self._statement, names) if names else []

    def _checked_columns(self, source: LongList) -> tuple[list[Column], list[set[int]]]:
        """Return the list's columns, and the rows of each batch that do not fit `columns`."""
        kinds: dict[str, Values] = {}
        stated = with_scales(self._columns, source.batches)
        declared = columns_of_types({}, stated)
        rejected, objects = [], 0
        for rows in source.batches():
            is_table = rows.names is not None
            objects += len(rows) if is_table else sum(isinstance(v, dict) for v in rows.values())
            errors = _misfits(declared, rows)
            reject_rows(source, rows, errors)
            rejected.append(set(errors))
            for name, values in _by_field(without_failed(rows, errors)).items():
                if name not in self._columns and len(kinds) <= _COLUMNS_MAX:
                    kinds[name] = kinds.get(name, Values.NONE) | classify(values)
        if 0 < objects < source.count:
            raise data_error("sql.transform: the list mixes objects with other values")
        columns = _table_columns(columns_of_types(kinds, stated))
        return columns, rejected

    def _request(self, columns: list[Column], context: StepContext) -> dict[str, Any]:
        return {
            "statement": self._statement,
            "rows_max": self._rows_max,
            "now_ms": context.names.now_ms,
            "seed": context.names.seed,
            "tables": [table(_DOCUMENTS, columns, []), *self._lookup_tables(context)],
        }

    def _lookup_tables(self, context: StepContext) -> Iterator[dict[str, Any]]:
        for name in self._tables:
            invariant(
                name in context.tables, "a table that passed validation is missing", table=name
            )
            lookup_table = context.tables[name]
            yield table(name, text_columns(lookup_table.columns), list(lookup_table.rows.values()))


def _misfits(columns: Sequence[Column], rows: Rows) -> dict[int, StepError]:
    errors: dict[int, StepError] = {}
    objects = _objects(rows) if columns else []
    for column in columns:
        for index, row in enumerate(objects):
            try:
                if column.convert and (value := row.get(column.name)) is not None:
                    column.convert(value)
            except StepError as error:
                errors.setdefault(index, error.with_traceback(None))
    return errors


def _digest(row: Mapping[str, Any]) -> str:
    return hashlib.sha256(encode_value(row)).hexdigest()[:_DIGEST_LENGTH]


def _result_rows(
    parts: Iterable[Mapping[str, Any]], first: Document, source: LongList
) -> Iterator[Rows]:
    """Yield the rows with ids from their contents, so that effect keys do not depend on order."""
    types = NO_TYPES
    digests, repeats = ExternalSort(source.spill), ExternalSort(source.spill)
    kept, start = deque[Spilled](), 0
    for response in parts:
        part, types = response["rows"], response["types"]
        names = list(map(_digest, part))
        digests.add(zip(names, range(start, start + len(part)), strict=True), 0)
        kept.append(
            source.spill(encode_value([names, part, response["json_nulls"]], in_order=True))
        )
        start += len(part)
    for _, records in groupby(digests, itemgetter(0)):
        for count, (_, position) in enumerate(records, 1):
            if count > 1:
                repeats.add(((position, count),), 0)
    remaining, start = iter(repeats), 0
    repeat = next(remaining, None)
    while kept:
        names, part, nulls = decode_value(kept.popleft().read())
        while repeat is not None and repeat[0] < start + len(part):
            names[repeat[0] - start] += f"-{repeat[1]}"
            repeat = next(remaining, None)
        start += len(part)
        own = [types] * len(part)
        for index, name in nulls:
            own[index] = {**own[index], name: not_null(types[name])}
        rows = (
            Rows(len(part))
            .with_typed_values(part, own)
            .with_ids([f"{first.id}.{name}" for name in names])
        )
        yield replace(rows, properties=first.properties)


def _objects(rows: Rows) -> list[Mapping[str, Any]]:
    return [value if isinstance(value, dict) else {VALUE: value} for value in rows.values()]


def _by_field(rows: Rows) -> dict[str, list[Any]]:
    """Return the values of each field, with the fields in order of appearance."""
    fields = {name: rows.column(name) for name in rows.names or ()}
    for row in () if fields else _objects(rows):
        for name, value in row.items():
            fields.setdefault(name, []).append(value)
    return fields


def _table_columns(columns: list[Column]) -> list[Column]:
    if len(columns) > _COLUMNS_MAX:
        message = f"sql.transform: the documents have more than {_COLUMNS_MAX} distinct fields"
        raise StepError(message, error_class=ErrorClass.LIMIT, field="columns")
    return columns or text_columns([VALUE])


def _cells(columns: Sequence[Column], rows: Rows) -> list[list[Any]]:
    fields = fields_of(rows)

    def cells(column: Column) -> list[Any]:
        source = fields.get(column.name)
        if source is None:
            return [None] * len(rows)
        if source.kind is Kind.TEXT and column.kind == "VARCHAR":
            return source.values
        is_json = column.convert is json_text
        return column.converted(json_nulls.cells_of(source) if is_json else source.values)

    return list(map(cells, columns))
