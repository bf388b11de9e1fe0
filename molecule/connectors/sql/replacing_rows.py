"""Determine the rows and the parents of the documents that `sql.replace` writes."""

from collections.abc import Callable, Iterable, Iterator, Sequence
from itertools import accumulate
from typing import NamedTuple

from molecule.component.config import Config
from molecule.component.contract import JointPart, StepContext
from molecule.connectors.sql.bulk.replacement import Portion
from molecule.connectors.sql.bulk.tables import FEW_ROWS
from molecule.connectors.sql.dialects.base import check_column_name
from molecule.connectors.sql.row_source import Row, RowSource
from molecule.connectors.sql.schema import column_names
from molecule.data.lists.list_builder import BATCH_ROWS
from molecule.data.rows.row_batches import Rows
from molecule.expression.expression import data_error
from molecule.model.document import Document
from molecule.model.errors import InvalidConfig, StepError
from molecule.model.types.field_types import FieldTypes

Refuse = Callable[[int, StepError], None]
"""Sets aside the document at a position, or raises."""


class DocumentRows(NamedTuple):
    """The rows of one document, and the values of `where`."""

    rows: list[Row]
    parent: Row
    types: FieldTypes


class ReplacingRows:
    """The `values`, `children` and `where` settings of a step."""

    def __init__(self, config: Config) -> None:
        self.has_children = config.has("children")
        self.where = config.expressions("where").items if config.has("where") else {}
        for name in self.where:
            check_column_name(name, "where")
        if self.has_children and config.has("values"):
            raise InvalidConfig("children: cannot be combined with `values`; remove one of them")
        if self.has_children and not self.where:
            raise InvalidConfig("children: requires `where`, which names the parent of the rows")
        self._rows = RowSource(
            config, has_match=False, field="children" if self.has_children else "values"
        )
        self._parents = RowSource(config, has_match=False, field="where")

    def of_document(self, document: Document, context: StepContext) -> DocumentRows:
        """Return a document's rows, with the columns of `where`. Raises a data error."""
        rows, types = ([], {}) if document.value == [] else self._rows.rows(document, context)
        listed = rows if isinstance(rows, list) else [rows]
        if not self.where:
            return DocumentRows(listed, {}, types)
        values, parent_types = self._parents.rows(document, context)
        parent = {
            name: values.get(name) if isinstance(values, dict) else None for name in self.where
        }
        for name, value in parent.items():
            if value is None:
                raise data_error(f"where: {name} has no value", field=name)
        return DocumentRows(
            [_with_parent(row, parent) for row in listed], parent, {**types, **parent_types}
        )

    def portions(self, parts: Iterable[JointPart], refuse: Refuse) -> Iterator[Portion]:
        """Yield the rows in order. With `children`, no portion has a parent twice."""
        pending: dict[int, DocumentRows] = {}
        parents, size = set[str](), 0
        for part in parts:
            context = StepContext("", part.names)
            if not pending and (whole := self._by_column(part, context)):
                yield whole
                continue
            for position, document in zip(part.positions, part.rows.documents(), strict=True):
                try:
                    own = self.of_document(document, context)
                except StepError as error:
                    if document.value != []:  # An empty list may have no parent either.
                        refuse(position, error)
                    continue
                parent = "\0".join(map(str, own.parent.values())).casefold()
                if size >= BATCH_ROWS or (self.has_children and parent in parents):
                    yield portion_of(list(pending), list(pending.values()))
                    pending, parents, size = {}, set(), 0
                pending[position], size = own, size + max(len(own.rows), 1)
                parents.add(parent)
            # Short parts are combined, because each row of a watched file is a part of its own.
            if pending and len(part.rows) > FEW_ROWS:
                yield portion_of(list(pending), list(pending.values()))
                pending, parents, size = {}, set(), 0
        if pending:
            yield portion_of(list(pending), list(pending.values()))

    def _by_column(self, part: JointPart, context: StepContext) -> Portion | None:
        """Return a part whose documents are certainly one valid row each, or else None."""
        if self.has_children or len(part.rows) <= FEW_ROWS:
            return None
        rows, parents = self._rows.rows_of_batch(part.rows, context), None
        if rows is None or rows.columns is None:
            return None
        if self.where:
            parents = self._parents.rows_of_batch(part.rows, context)
            if parents is None or not parents.columns or len(parents.columns) < len(self.where):
                return None
            columns, fields = dict(rows.columns), column_names.resolve(self.where, rows.columns)
            for name, column in parents.columns.items():
                own = columns.setdefault(fields.get(name, name), column)
                if None in column.values or own.values != column.values:
                    return None
            rows = rows.with_columns(columns)
        return Portion(part.positions, rows, range(len(rows) + 1), parents)


def portion_of(positions: Sequence[int], documents: Sequence[DocumentRows]) -> Portion:
    """Combine the rows of several documents."""
    return Portion(
        positions,
        _typed([(row, one.types) for one in documents for row in one.rows]),
        [0, *accumulate(len(one.rows) for one in documents)],
        _typed([(one.parent, one.types) for one in documents]) if documents[0].parent else None,
    )


def _typed(rows: Sequence[tuple[Row, FieldTypes]]) -> Rows:
    if not rows:
        return Rows.of_values([])
    return Rows(len(rows)).with_typed_values([row for row, _ in rows], [types for _, types in rows])


def _with_parent(row: Row, parent: Row) -> Row:
    completed, fields = dict(row), column_names.resolve(parent, row)
    for name, value in parent.items():
        own = completed.setdefault(fields.get(name, name), value)
        if own != value and str(own) != str(value):
            raise data_error(
                f"{name}: the row has {own!r}, but `where` replaces the rows with {value!r}; "
                "filter the row out, or remove its field",
                field=name,
            )
    return completed
