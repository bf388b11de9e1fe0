"""Divide the documents of a write by table, and find the fields that each table receives."""

from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass, field, replace
from typing import Final

from molecule.component.contract import JointPart, JointRows
from molecule.component.mappings import empty_fields
from molecule.component.triggering import TRIGGER_PROPERTY
from molecule.connector_base.support.warehouses.changes import ChangeReader, Changes, failed_record
from molecule.connector_base.support.warehouses.conversions import EXACT, Conversions
from molecule.connector_base.support.warehouses.replication import ReplicatedTable
from molecule.connector_base.support.warehouses.target import WriteMode
from molecule.data.lists.list_builder import BATCH_BYTES, BATCH_ROWS
from molecule.data.rows.row_batches import Rows
from molecule.expression.names import Names, error_in
from molecule.model.document import Document
from molecule.model.errors import StepError

_CACHED_BYTES_MAX: Final = BATCH_BYTES


@dataclass(frozen=True, slots=True)
class WriteSettings:
    """The fields of a step. `mode` is None if a replicated table may supply it."""

    table_name: Callable[[Document, Names], str]
    name_reads_rows: bool
    reader: ChangeReader
    mode: WriteMode | None
    key: tuple[str, ...]
    partition_by: tuple[str, ...]
    columns: Mapping[str, str]
    new_columns: str
    conversions: Conversions = field(default=EXACT, kw_only=True)


@dataclass(slots=True)
class TableInput:
    """The facts about all changes of one table."""

    name: str
    mode: WriteMode
    key: tuple[str, ...]
    source: ReplicatedTable | None
    fields: dict[str, set[str]] = field(default_factory=dict)
    """The declared types of each field."""
    count: int = field(default=0, kw_only=True)
    gap: str = ""
    """The reason why rows may be missing."""
    cached: list[Changes] | None = field(default_factory=list)
    defaulted: set[str] = field(default_factory=set, kw_only=True)
    """The fields whose nulls all stand for absent values, and so for their columns' defaults."""


class Survey:
    """Reads the input once when it is created, and again on request unless it is small."""

    def __init__(self, settings: WriteSettings, rows: JointRows, check: Callable[[], None]) -> None:
        self.settings, self.rows, self.check = settings, rows, check
        self.tables: dict[str, TableInput] = {}
        size_bytes = count = 0
        for name, part in self._parts():
            table = self.tables[name] = self.tables.get(name) or self._new_table(name, part)
            table.gap = table.gap or rows.gap or _gap(part)
            for changes in settings.reader.read(part, merges=table.mode is WriteMode.MERGE):
                table.key = table.key or changes.key
                table.defaulted.update(empty_fields.defaulted(changes.rows))
                for column, values in empty_fields.with_all_columns(changes.rows).fields().items():
                    table.fields.setdefault(column, set()).add(values.declared)
                for omitted in changes.unchanged.values():
                    for column in omitted:
                        table.fields.setdefault(column, set())
                count, table.count = count + changes.count, table.count + changes.count
                size_bytes += changes.rows.content_bytes if count <= BATCH_ROWS else 0
                if table.cached is None or count > BATCH_ROWS or size_bytes > _CACHED_BYTES_MAX:
                    table.cached = None
                else:
                    table.cached.append(changes)
        for table in self.tables.values():
            for changes in self.changes(table) if table.defaulted else ():
                table.defaulted -= _with_explicit_nulls(changes.rows, table.defaulted)

    def changes(self, table: TableInput) -> Iterator[Changes]:
        """Yield the changes of one table, in order."""
        if table.cached is not None:
            yield from table.cached
            return
        for name, part in self._parts():
            if name == table.name:
                yield from self.settings.reader.read(part, merges=table.mode is WriteMode.MERGE)

    def conversions(self, table: TableInput, column: str) -> Conversions:
        """Return the conversions that apply to one column."""
        source_key = table.source.key if table.source else ()
        return self.settings.conversions.for_column(column, (*table.key, *source_key))

    def _new_table(self, name: str, part: JointPart) -> TableInput:
        settings, source = self.settings, ReplicatedTable.of(part.rows.properties)
        if source is None:
            return TableInput(name, settings.mode or WriteMode.APPEND, settings.key, None)
        fields = {column: {declared} - {""} for column, declared in source.columns.items()}
        mode, key = settings.mode or source.mode, settings.key or source.key
        return TableInput(name, mode, key, source, fields)

    def _parts(self) -> Iterator[tuple[str, JointPart]]:
        for part in self.rows.parts():
            self.check()
            varies = self.settings.name_reads_rows
            indexes: dict[str, list[int]] = {}
            for at, document in enumerate((part.rows if varies else _head(part)).documents()):
                try:
                    name = self.settings.table_name(document, part.names)
                except StepError as error:
                    for position in [part.positions[at]] if varies else part.positions:
                        record = failed_record(position, error.message)
                        self.rows.refuse(position, record, is_member=False)
                else:
                    indexes.setdefault(name, []).append(at)
            for name, own in indexes.items():
                if not varies or len(own) == len(part.rows):
                    yield name, part
                else:
                    positions = [part.positions[at] for at in own]
                    yield name, JointPart(part.rows.take(own), positions, part.names)


def _with_explicit_nulls(rows: Rows, names: set[str]) -> set[str]:
    absent, values = empty_fields.defaulted(rows), rows.values()
    return {
        name
        for name in names
        if sum(row.get(name, True) is None for row in values) > len(absent.get(name, ()))
    }


def _head(part: JointPart) -> Rows:
    """Return one row without a value, so that no column has to be decoded."""
    return replace(Rows.of_values([{}]), properties=part.rows.properties)


def _gap(part: JointPart) -> str:
    trigger = part.rows.properties.get(TRIGGER_PROPERTY)
    if isinstance(trigger, dict) and trigger.get("continues_sync"):
        return "an earlier execution had the first rows of this sync"
    return "a document failed in an earlier step" if error_in(part.rows.properties) else ""
