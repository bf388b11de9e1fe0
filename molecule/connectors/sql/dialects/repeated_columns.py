"""Refuse a result in which a column would replace another one of the same name."""

from collections.abc import Iterable, Sequence
from typing import Any

from molecule.data.rows.columns import Column
from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError


def by_name(columns: Iterable[tuple[str, Column]]) -> dict[str, Column]:
    """Return the columns of a page. Those that share a name must have equal values."""
    named: dict[str, Column] = {}
    for name, column in columns:
        if name in named and named[name].values != column.values:
            raise _error(name)
        named[name] = column
    return named


def check_row(names: Sequence[str], values: Iterable[Any]) -> None:
    """Raise `StepError` unless the columns that share a name have equal values."""
    first: dict[str, Any] = {}
    for name, value in zip(names, values, strict=True):
        if first.setdefault(name, value) != value:
            raise _error(name)


def _error(name: str) -> StepError:
    columns = f"several columns named `{name}`" if name else "several columns without a name"
    return StepError(
        f"the result has {columns}, and their values differ; list the columns, and rename them "
        "with `AS`",
        error_class=ErrorClass.PERMANENT,
        error_code="statement",
    )
