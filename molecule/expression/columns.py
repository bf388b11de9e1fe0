"""The interface through which an expression reads a batch of rows, and its result for the batch."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Protocol

from molecule.data.rows.columns import Column
from molecule.model.document import Document
from molecule.model.errors import StepError
from molecule.model.types.field_types import FieldTypes


class Columns(Protocol):
    """A batch of rows that can be read one field at a time."""

    def __len__(self) -> int: ...

    @property
    def names(self) -> tuple[str, ...] | None:
        """The fields of every row, or None unless all rows are objects with the same fields."""
        ...

    @property
    def columns(self) -> Mapping[str, Column] | None:
        """The column of each field in `names`, if the batch is stored by column."""
        ...

    @property
    def whole(self) -> Column | None:
        """The rows' whole values with their types, if the batch is not stored by column."""
        ...

    @property
    def own(self) -> Column | None:
        """Each row's media type and properties, or None if the rows share them."""
        ...

    def column(self, name: str) -> list[Any]:
        """Return each row's value of a field in `names`. The caller must not change the list."""
        ...

    def values(self) -> list[Any]:
        """Return each row's whole value, which is expensive unless `names` is None."""
        ...

    def row_types(self) -> list[FieldTypes]:
        """Return the field types of each row."""
        ...

    def as_column(self) -> Column:
        """Return the rows' whole values with their types, which is expensive."""
        ...

    def documents(self) -> list[Document]:
        """Return the rows as documents."""
        ...

    def take(self, indexes: Sequence[int]) -> Columns:
        """Return the rows at these indexes."""
        ...


@dataclass(slots=True)
class Evaluated:
    """The result of an expression for each row of a batch.

    The list may be one of the batch's own columns, and rows may share a value, so the caller must
    change neither.
    """

    values: list[Any]
    """The result for each row. It is `NOTHING` for a row that failed."""
    errors: dict[int, StepError]
    """The error of each row that failed, by its index."""
