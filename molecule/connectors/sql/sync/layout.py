"""Check a side's settings against its table, and relate rows to records and their IDs."""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace
from decimal import Decimal
from itertools import repeat
from typing import Any

from molecule.component.sync.field_evidence import quoting_hint
from molecule.component.sync.field_rules import FieldTraits
from molecule.component.sync.sides import SideFields, SyncRecord
from molecule.connectors.sql.bulk.table_writer import TableWriter
from molecule.connectors.sql.schema import column_names
from molecule.connectors.sql.sync.catalog import TableCatalog
from molecule.connectors.sql.sync.cells import CellKind, kind_of, to_values, traits_of
from molecule.model.codec import lossless_json
from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError
from molecule.model.runtime.failures.failure_causes import FailureCause
from molecule.model.sync.links import RecordId


@dataclass(frozen=True, slots=True)
class TableSettings:
    """The settings of a side. `where` is escaped for `sqlalchemy.text`."""

    table: str
    key: Sequence[str]
    changed: str | None
    where: str | None
    parent: Sequence[str] = ()
    """In a child table, the columns that refer to the parent's `references`, or else to its key."""
    references: Sequence[str] = ()


class TableLayout:
    """The columns that a side uses. The constructor raises `StepError` if one is missing."""

    def __init__(
        self,
        settings: TableSettings,
        fields: SideFields,
        writer: TableWriter,
        catalog: TableCatalog,
    ) -> None:
        self.settings, self.catalog = settings, catalog
        self.columns, self._dialect = writer.columns, writer.dialect
        self.key = tuple(settings.key or catalog.primary_key)
        if not self.key and settings.parent and fields.matched:
            self.key = tuple(dict.fromkeys((*settings.parent, *fields.matched)))
        if not self.key:
            raise self.key_error("has no primary key")
        read = self.columns if fields.read is None else sorted(fields.read)
        joined = (name for child in fields.children for name in child.config.texts("references"))
        keys = (*self.key, *settings.parent, *joined, *fields.matched)
        self._keys, used = {*keys, settings.changed}, (*keys, *read)
        self.selected = tuple(dict.fromkeys((*used, *filter(None, [settings.changed]))))
        for child in fields.children:
            if child.name in (*self.key, *child.config.texts("references")):
                raise self.key_error(f"has the key `{child.name}`, which also names its children")
        # A missing column must not read as null, which would empty the other side's field.
        self._require(self.selected, only_read=set(read) - {*self.key, *fields.written})
        self.kinds = {name: kind_of(self._dialect, one) for name, one in self.columns.items()}
        self.kinds |= dict.fromkeys(catalog.json_columns, CellKind.JSON_TEXT)

    def traits(self) -> dict[str, FieldTraits]:
        """Return what each column's type says about its values."""
        traits = {
            name: traits_of(
                self._dialect,
                self.kinds[name],
                declared,
                has_null=name in self.catalog.blank_columns,
            )
            for name, declared in self.columns.items()
        }
        return traits | {name: replace(traits[name], is_key=True) for name in self.key}

    def _require(self, names: Iterable[str], *, only_read: set[str]) -> None:
        for name in names:
            if name not in self.columns:
                offered = column_names.similar_names(name, self.columns) or self.columns
                quoting = f". {quoting_hint(name)}" if name in only_read else ""
                raise StepError(
                    f"{self.settings.table} has no column `{name}`; add it, or use one of: "
                    f"{', '.join(offered)}{quoting}",
                    error_class=ErrorClass.PERMANENT,
                    cause=FailureCause.MISSING_COLUMN,
                )

    def records(self, rows: Sequence[Any]) -> list[SyncRecord]:
        """Convert the driver's rows, which have the `selected` columns."""
        if not rows:
            return []
        columns = [
            to_values(self._dialect, self.kinds[name], cells, keeps_zeros=name not in self._keys)
            for name, cells in zip(self.selected, zip(*rows, strict=True), strict=True)
        ]
        for name, column in zip(self.key, columns, strict=False):
            if None in column:
                raise self.key_error(f"has a row in which `{name}` is null")
        values = map(dict, map(zip, repeat(self.selected), zip(*columns, strict=True)))
        return list(map(SyncRecord, self.ids(columns[: len(self.key)]), values))

    def returned(self, name: str, values: Sequence[Any]) -> Sequence[Any]:
        """Convert a column of `TableWriter.insert_returning`, in which decimals are strings."""
        if self.kinds[name] is CellKind.NUMBER:
            values = [Decimal(one) if isinstance(one, str) else one for one in values]
        return to_values(self._dialect, self.kinds[name], values)

    @staticmethod
    def ids(key_columns: Sequence[Sequence[Any]]) -> Sequence[RecordId]:
        """Return each row's ID. The ID of a composite key is the JSON text of a list."""
        if len(key_columns) > 1:
            return [lossless_json.dumps(list(k)).decode() for k in zip(*key_columns, strict=True)]
        return [int(one) if isinstance(one, int) else str(one) for one in key_columns[0]]

    def key_of(self, record_id: RecordId) -> Sequence[Any]:
        """Return the values of an ID's key columns. They are null if the ID is malformed."""
        if len(self.key) == 1:
            return (record_id,)
        try:
            parts = lossless_json.loads(str(record_id))
        except ValueError:
            parts = None
        is_valid = isinstance(parts, list) and len(parts) == len(self.key)
        return list(parts) if is_valid else [None] * len(self.key)

    def by_id(self, records: Sequence[SyncRecord]) -> dict[str, SyncRecord | StepError]:
        """Index records by ID. An ID that repeats gets an error."""
        indexed: dict[str, SyncRecord | StepError] = {}
        for record in records:
            if indexed.setdefault(str(record.id), record) is not record:
                problem = f"has several rows in which `{', '.join(self.key)}` is {record.id}"
                indexed[str(record.id)] = self.key_error(problem)
        return indexed

    def key_error(self, problem: str) -> StepError:
        """Return the error for a key that does not identify every row."""
        return StepError(
            f"{self.settings.table} {problem}; set `key` to columns that are unique and never null",
            error_class=ErrorClass.PERMANENT,
            error_code="invalid_key",
        )
