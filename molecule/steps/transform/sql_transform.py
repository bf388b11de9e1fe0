"""The `sql.transform` step: run an SQL query over the list of documents."""

import hashlib
import math
from collections.abc import Iterator, Mapping, Sequence
from typing import Any, Final

from molecule.component import time_limit
from molecule.component.config import Config
from molecule.component.contract import Emit, StepContext
from molecule.component.registry import step
from molecule.component.spec import Example, Field, Spec
from molecule.component.sql_columns import TYPES, columns_of, table, text_columns
from molecule.expression.expression import data_error
from molecule.model.document import Document
from molecule.model.effect import ErrorClass
from molecule.model.encoding.payload import encode_value
from molecule.model.errors import InvalidConfig, StepError, invariant
from molecule.model.naming.ids import DocumentId
from molecule.steps.transform import sql_database, sql_subprocess

_DOCUMENTS: Final = "documents"
_VALUE: Final = "value"
_ROWS_DEFAULT: Final = 100_000
_ROWS_MAX: Final = 1_000_000
_COLUMNS_MAX: Final = 1_000
_DIGEST_LENGTH: Final = 16
_TIME_MS_MAX: Final = 600_000


@step(
    "sql.transform",
    Spec(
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
                "Column types, such as `{amount: 'DECIMAL(12,2)'}`. Declared columns "
                "always exist; other columns are inferred from the documents."
            ),
            "tables": Field.tables(
                "Lookup tables that the statement may also query. All their columns are text."
            ),
            "rows_max": Field.integer(
                "Maximum number of result rows. Exceeding it is a `limit` error.",
                default=_ROWS_DEFAULT,
                minimum=1,
                maximum=_ROWS_MAX,
            ),
            "time_max": Field.duration("Timeout of the statement, at most `10m`.", default="30s"),
        },
        per="list",
        errors=(
            "`data`: the database rejected the statement. `limit`: time, size or row count "
            "exceeded."
        ),
        slow=True,
        example=Example(
            config="""
                type: sql.transform
                tables: [airlines]
                columns: {price: "DECIMAL(9,2)"}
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
class SqlTransform:
    """Turns each result row into a document.

    Each row gets a child id and the properties of the first input document. Every list starts a new
    process, which costs about 0.2 seconds of CPU time, so avoid running this step on one document
    at a time.
    """

    def __init__(self, config: Config) -> None:
        self._statement = config.text("statement")
        self._columns = config.text_map("columns")
        self._tables = config.texts("tables")
        self._rows_max = config.integer("rows_max")
        self._time_ms = config.duration_ms("time_max")
        for name, kind in self._columns.items():
            if not TYPES.fullmatch(kind):
                raise InvalidConfig(
                    f"columns.{name}: {kind} is not a supported type; use one such as DECIMAL(12,2)"
                )
        if _DOCUMENTS in self._tables or len(set(self._tables)) < len(self._tables):
            raise InvalidConfig("tables: names must be unique, and `documents` is reserved")
        if not 0 < self._time_ms <= _TIME_MS_MAX:
            raise InvalidConfig("time_max: must be greater than 0 and at most 10m")
        sql_database.check(self._statement)

    def process_list(self, documents: Sequence[Document], context: StepContext) -> list[Emit]:
        """Run the statement and emit one document per row."""
        rows = _input_rows(documents)
        columns = columns_of(rows, self._columns) or text_columns([_VALUE])
        if len(columns) > _COLUMNS_MAX:
            message = f"sql.transform: the documents have more than {_COLUMNS_MAX} distinct fields"
            raise StepError(message, error_class=ErrorClass.LIMIT, field="columns")
        request = {
            "statement": self._statement,
            "rows_max": self._rows_max,
            "now_ms": context.names.now_ms,
            "seed": context.names.seed,
            "tables": [table(_DOCUMENTS, columns, rows), *self._lookup_tables(context)],
        }
        time_ms = math.ceil(min(self._time_ms, time_limit.left_s() * 1000))
        result_rows = sql_subprocess.query(request, time_ms=time_ms)
        first = documents[0]
        return [
            Emit(None, Document(id_, row, properties=dict(first.properties)))
            for id_, row in zip(_row_ids(first, result_rows), result_rows, strict=True)
        ]

    def _lookup_tables(self, context: StepContext) -> Iterator[dict[str, Any]]:
        for name in self._tables:
            invariant(
                name in context.tables, "a table that passed validation is missing", table=name
            )
            lookup_table = context.tables[name]
            yield table(name, text_columns(lookup_table.columns), list(lookup_table.rows.values()))


def _row_ids(first: Document, rows: Sequence[Mapping[str, Any]]) -> Iterator[DocumentId]:
    """Derive ids from row contents, so that effect keys do not depend on row order."""
    seen: dict[str, int] = {}
    for row in rows:
        digest = hashlib.sha256(encode_value(row)).hexdigest()[:_DIGEST_LENGTH]
        seen[digest] = count = seen.get(digest, 0) + 1
        yield DocumentId(f"{first.id}.{digest}" + (f"-{count}" if count > 1 else ""))


def _input_rows(documents: Sequence[Document]) -> list[Mapping[str, Any]]:
    rows: list[Mapping[str, Any]] = [
        item.value for item in documents if isinstance(item.value, dict)
    ]
    if not rows:
        return [{_VALUE: item.value} for item in documents]
    if len(rows) < len(documents):
        raise data_error("sql.transform: the list mixes objects with other values")
    return rows
