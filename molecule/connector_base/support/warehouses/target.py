"""The interface between the shared table operations and one platform.

Schemas and batches are those of `pyarrow`, which this module does not import.
"""

from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import AbstractAsyncContextManager
from dataclasses import dataclass, field
from enum import StrEnum
from itertools import compress
from typing import Any, Final, Protocol

from molecule.component.contract import CallContext
from molecule.connector_base.support.target_errors import refused
from molecule.connector_base.support.warehouses.rejections import Rejections
from molecule.data.lists.list_builder import InMemory, Spilled
from molecule.model.errors import StepError
from molecule.model.types.field_types import Family

DELETED: Final = "_molecule_deleted"
"""The column after the values in a merge's batches, which is true for a key to delete."""
SQL_TYPE: Final = b"molecule.type"
"""The metadata key with which an Arrow field narrows its type: `jsonb` for a string of JSON text,
`varchar(20)` or `bytea(20)` for a length, and `timestamp(2)` for fractional digits. A string
with the type `numeric` is a decimal of any size.
"""
HAS_DEFAULT: Final = b"molecule.default"
"""The metadata key, with any value, of a column that the table fills if a new row omits it."""
RESETTABLE: Final = b"molecule.resettable"
"""The metadata key, with any value, of such a column if the target can also set it to its default;
see `WritePlan.resets`. In any other such column, a merge omits an absent value.
"""
GENERATED: Final = b"molecule.generated"
"""The metadata key, with any value, of a column that the table always computes. A plan has such a
column only if it is part of a merge's key.
"""
VERBATIM: Final = b"molecule.verbatim"
"""The metadata key, with any value, of each column of a target that `converts_values`."""


def omitted_flag(column: str) -> str:
    """Return the name of the boolean column that is true in the rows that omit `column`."""
    return f"_molecule_omitted_{column}"


class WriteMode(StrEnum):
    """The way in which a write treats the rows that a table already has."""

    APPEND = "append"
    REPLACE = "replace"
    MERGE = "merge"


@dataclass(frozen=True, slots=True)
class TypeTable:
    """The types of a platform, from which those of new columns are chosen."""

    as_text: Collection[Family] = (Family.UUID, Family.JSON)
    """The families that become plain strings. Intervals and times with a zone always do."""
    decimal_digits_max: int = 38
    has_nanoseconds: bool = False
    text_bytes_max: int | None = None
    binary_bytes_max: int | None = None
    has_empty_partitions: bool = True
    """False if an empty string in a partition column would become null."""
    needs_whole_rows: bool = False
    """If True, batches have all columns of the table. A merge reads missing values with `scan`."""
    converts_values: bool = field(default=False, kw_only=True)
    """If True, columns hold unconverted values and state the source's SQL type; see `_verbatim`.
    Every reload then `resets_schema`, and the target decides which columns to change.
    """
    takes_partial_rows: bool = False
    """If True, the target handles `WritePlan.partial`, and a merge reads only keys with `scan`."""
    has_unbounded_decimals: bool = False
    """If True, a decimal without a precision gets a string column whose `SQL_TYPE` is `numeric`."""
    has_zero_dates: bool = False
    """If True, the date columns of a target that `converts_values` hold `0000-00-00`."""


@dataclass(frozen=True, slots=True)
class WritePlan:
    """One atomic change to one table."""

    mode: WriteMode
    effect_key: str
    """Identifies the change within its table. It may be any string."""
    schema: Any
    """The columns of the batches, without `DELETED`, with the names and types that `describe` gave.
    The table's other columns keep their values in updated rows, and get their defaults in new rows.
    """
    batches: Callable[[], Iterator[Any]]
    """Yields the record batches, if there are any, and may be called repeatedly from any thread.
    If it raises, commit nothing. In a merge, each key occurs once and has no null, and the other
    columns of a deleted key may be null.
    """
    before_commit: Callable[[], None] = lambda: None
    """Raises if the step has ended or moved to another node. Call it before each attempt."""
    key: tuple[str, ...] = ()
    partition_by: tuple[str, ...] = ()
    """The partitions for a table that is created, as the step lists them."""
    creates: bool = False
    """Whether `describe` found no table."""
    added: tuple[str, ...] = ()
    """The columns of `schema` that the existing table lacks."""
    resets_schema: bool = False
    """Whether a replacement drops or retypes columns, so that the table must get `schema`."""
    checksum: int = 1
    """A positive 63-bit digest of the rows, to be recorded with the effect key."""
    spill: Callable[[bytes], Spilled] = InMemory
    """Keeps temporary bytes outside memory, until the result is no longer referenced."""
    rejections: Rejections = field(default_factory=Rejections, kw_only=True)
    """Takes the rows that the target leaves out of its commit, which are then set aside."""
    report_rejections: Callable[[], None] = field(default=lambda: None, kw_only=True)
    """Raises if those rows fail the step. Call it from a thread, after storing `rejections` and
    just before a commit that can reject no further row.
    """
    partial: tuple[str, ...] = ()
    """The columns that some rows may omit, in any mode, if the target `takes_partial_rows`.
    The batches end with an `omitted_flag` for each, and an omitted value is null. Leave the column
    out of that row's UPDATE or INSERT. A deleted key omits nothing. Nor does a row that follows a
    delete of its key in the same write: it has nulls instead.
    """
    resets: tuple[str, ...] = field(default=(), kw_only=True)
    """The `RESETTABLE` columns in which a null that is not omitted stands for the default, unless
    it updates a row and the column is nullable.
    """

    @property
    def batch_schema(self) -> Any:
        """The schema of the batches, in which partial columns and all of a merge are nullable."""
        from molecule.data.rows.arrow_arrays import pa

        merges = self.mode is WriteMode.MERGE
        flags = [*([DELETED] if merges else []), *map(omitted_flag, self.partial)]
        if not flags:
            return self.schema
        fields = [
            field.with_nullable(field.nullable or merges or field.name in self.partial)
            for field in self.schema
        ]
        return pa.schema([*fields, *(pa.field(name, pa.bool_()) for name in flags)])

    def omissions(self, batch: Any) -> set[frozenset[str]]:
        """Return each set of columns that a row of a batch omits, which may be the empty set."""
        names = [name for name in self.partial if batch[omitted_flag(name)].true_count]
        flags = set(zip(*(batch[omitted_flag(name)].to_pylist() for name in names), strict=True))
        return {frozenset(compress(names, row)) for row in flags} or {frozenset()}


class TableTarget(Protocol):
    """One table, for the duration of one call. Its methods block, and raise `StepError`."""

    def describe(self) -> Any | None:
        """Return the table's Arrow schema, or None if the table does not exist."""
        ...

    def commit(self, plan: WritePlan) -> bool:
        """Apply the plan and record its effect key atomically.

        Returns False, and changes nothing, if the table has that key already. This must also hold
        if another writer commits the same key concurrently.
        """
        ...

    def checksum_of(self, effect_key: str) -> int | None:
        """Return the checksum of a key that `commit` has just found, or None if it is unknown."""
        ...

    def scan(
        self, columns: Sequence[str] = (), among: Mapping[str, Any] | None = None
    ) -> Iterable[Any]:
        """Yield the record batches of one version of the table, with all columns by default.

        `among` maps columns to Arrow arrays of equal length, which list the wanted keys. It only
        saves work, so other rows may be returned too.
        """
        ...


class Warehouse(Protocol):
    """The part of a connector that the shared operations use."""

    type_table: TypeTable

    def open_table(self, name: str, call: CallContext) -> AbstractAsyncContextManager[TableTarget]:
        """Give access to a table, which need not exist. The name may come from a document."""
        ...


def match_column(field: str, columns: Collection[str]) -> str | None:
    """Return the column with a field's name, or else one whose name differs only in case."""
    if field in columns:
        return field
    return next((name for name in columns if name.lower() == field.lower()), None)


def table_error(table: str, problem: str, code: str = "table_mismatch") -> StepError:
    """Return the error for a fault that concerns a whole table, and not single rows."""
    return refused(f"table {table}: {problem}", code)
