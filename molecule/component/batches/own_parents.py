"""Evaluate the fields that read `$parent`, for a batch whose rows have different parents."""

from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass, fields
from itertools import groupby
from typing import Any

from molecule.data.rows.columns import Column
from molecule.data.rows.row_batches import Rows
from molecule.expression.expression import NOTHING, Expression, result_column
from molecule.expression.names import NOT_KEPT, Names
from molecule.model.document import Document
from molecule.model.errors import StepError


@dataclass(frozen=True, slots=True, kw_only=True)
class OwnParents(Names):
    """The variables that a batch shares, and the source of each row's `$parent`.

    Only `map_rows` uses that source. Reading `$parent` in any other way raises an error.
    """

    names_of: Callable[[Document], Names]

    @classmethod
    def of(cls, shared: Names, names_of: Callable[[Document], Names]) -> OwnParents:
        values = {one.name: getattr(shared, one.name) for one in fields(Names)}
        values["parent"] = NOT_KEPT
        return cls(**values, names_of=names_of)

    def evaluate(
        self, expressions: Mapping[str, Expression], rows: Rows
    ) -> dict[str, tuple[Column, Mapping[int, StepError]]]:
        """Return the results and errors of those expressions that read `$parent`."""
        readers = {name: one for name, one in expressions.items() if "parent" in one.program.names}
        values: dict[str, list[Any]] = {name: [] for name in readers}
        types: dict[str, list[str]] = {name: [] for name in readers}
        errors: dict[str, dict[int, StepError]] = {name: {} for name in readers}
        is_alike = rows.own is None and all(one.is_constant for one in readers.values())
        runs = _siblings(rows) if is_alike else ((one, 1) for one in rows.documents())
        start = 0
        for document, count in runs if readers else ():
            names = self.names_of(document)
            for name, expression in readers.items():
                try:
                    value, declared = expression.typed(document, names)
                except StepError as error:
                    value, declared = NOTHING, ""
                    failed = range(start, start + count)
                    errors[name] |= dict.fromkeys(failed, error.with_traceback(None))
                values[name] += [value] * count
                types[name] += [declared] * count
            start += count
        return {name: (result_column(values[name], types[name]), errors[name]) for name in readers}


def _siblings(rows: Rows) -> Iterator[tuple[Document, int]]:
    """Yield an empty stand-in for each run of rows with the same parent, and the run's length."""
    for _, run in groupby(rows.document_ids(), lambda name: name.rpartition(".")[0]):
        ids = list(run)
        yield Document(ids[0], {}, properties=rows.properties), len(ids)
