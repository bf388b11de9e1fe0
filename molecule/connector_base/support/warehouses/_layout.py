"""Match the fields of a write to the columns of its table, and plan the new ones."""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

from molecule.connector_base.support.warehouses._column_types import (
    UNIT_DIGITS,
    TypeChoice,
    holds,
    sql_type,
)
from molecule.connector_base.support.warehouses.survey import Survey, TableInput
from molecule.connector_base.support.warehouses.target import (
    TypeTable,
    WriteMode,
    match_column,
    table_error,
)
from molecule.data.rows.arrow_arrays import pa
from molecule.model.types import field_types
from molecule.model.types.exact_number import FLOATS, ExactNumber

_RESERVED = "_molecule_"


@dataclass(frozen=True, slots=True)
class Layout:
    """The columns of a write; see `WritePlan`."""

    schema: Any
    fields: Mapping[str, list[str]]
    """The fields of each column, which are several if their names differ in case."""
    unknown: tuple[str, ...]
    """The fields whose values make a row fail."""
    key: tuple[str, ...]
    partition_by: tuple[str, ...]
    creates: bool
    added: tuple[str, ...]
    resets_schema: bool


def plan_layout(survey: Survey, table: TableInput, existing: Any, types: TypeTable) -> Layout:
    """Return the layout for a table whose schema is `existing`, which is None for a new one."""
    settings = survey.settings
    columns = {} if existing is None else {one.name: one for one in existing}
    fields: dict[str, list[str]] = {}
    serves_many = table.source is not None or settings.name_reads_rows
    stated = [one for one in settings.columns if not serves_many or match_column(one, table.fields)]
    for name in (*table.fields, *stated):
        column = match_column(name, columns) or match_column(name, fields) or name
        if name not in fields.setdefault(column, []):
            fields[column].append(name)
    is_replacement = table.mode is WriteMode.REPLACE
    is_reload = is_replacement and table.source is not None and bool(table.source.columns)
    is_foreign = table.fields and not any(match_column(one, columns) for one in table.fields)
    if is_replacement and not is_reload and columns and is_foreign:
        raise table_error(table.name, "the rows have none of its columns, so it was not replaced")
    may_add = existing is None or settings.new_columns == "add"
    new = [name for name in fields if name not in columns]
    addable = [one for one in new if may_add and one and not one.lower().startswith(_RESERVED)]
    wanted = [name for name in fields if name in addable or (is_reload and name in columns)]
    chosen = _choose(survey, table, {name: fields[name] for name in wanted}, types)
    resets = is_reload and any(
        name not in fields or (name in chosen and not holds(one, chosen[name]))
        for name, one in columns.items()
    )
    takes_all = (types.needs_whole_rows or not fields) and not resets
    kept = {
        name: _with_unit(one, table, fields.get(name, []))
        for name, one in columns.items()
        if takes_all or name in fields
    }
    planned = kept | {name: one for name, one in chosen.items() if resets or name not in kept}
    unknown = [] if settings.new_columns == "ignore" else [one for one in new if one not in addable]
    key = tuple(dict.fromkeys(match_column(one, [*planned, *columns]) or one for one in table.key))
    if table.mode is WriteMode.MERGE:
        planned |= {one: columns[one] for one in key if one in columns and one not in planned}
        _check_key(table, key, planned)
    return Layout(
        pa.schema(planned.values()),
        fields,
        tuple(name for column in unknown for name in fields[column]),
        key if planned.keys() >= set(key) else (),
        tuple(match_column(name, planned) or name for name in settings.partition_by),
        existing is None,
        tuple(name for name in planned if columns and name not in columns),
        resets,
    )


def _with_unit(column: Any, table: TableInput, fields: list[str]) -> Any:
    """Use nanoseconds, and their narrower range, if both a column and its source have them."""
    if not pa.types.is_timestamp(column.type) or not _is_fine(sql_type(column)):
        return column
    is_needed = any(_is_fine(one) for name in fields for one in table.fields.get(name, ()))
    return column.with_type(pa.timestamp("ns", column.type.tz)) if is_needed else column


def _is_fine(declared: str) -> bool:
    family, digits, _ = field_types.parse(declared)
    return family.startswith("time") and (digits or 0) > UNIT_DIGITS["us"]


def _check_key(table: TableInput, key: tuple[str, ...], planned: Mapping[str, Any]) -> None:
    for name in key if table.fields else ():
        if name not in planned:
            raise table_error(table.name, f"the key {name} is not among {', '.join(planned)}")
        if pa.types.is_nested(planned[name].type):
            raise table_error(table.name, f"the nested column {name} cannot be a key")


def _choose(
    survey: Survey, table: TableInput, fields: Mapping[str, list[str]], types: TypeTable
) -> dict[str, Any]:
    """Return an Arrow field for each of these columns whose type can be known."""
    stated = (survey.settings.columns, table.source.columns if table.source else {})
    choices, computed = {}, _computed_classes(survey, table, fields)
    for column, names in fields.items():
        given = [each[name] for each in stated for name in names if each.get(name)]
        seen = {declared for name in names for declared in table.fields.get(name, ())}
        if column in computed and not given and not any(seen):
            if not computed[column]:
                continue
            if computed[column] <= {int, *FLOATS, ExactNumber}:
                given = [field_types.CALCULATED]
        choices[column] = TypeChoice(
            types, set(given[:1]) or seen, survey.conversions(table, column)
        )
    open_ = {name: one for at, one in choices.items() if one.needs_values for name in fields[at]}
    for changes in survey.changes(table) if open_ else ():
        for name, values in changes.rows.fields().items():
            if name in open_:
                open_[name].observe(values)
    chosen = {column: choice.field(column) for column, choice in choices.items()}
    return {column: one for column, one in chosen.items() if one is not None}


def _computed_classes(
    survey: Survey, table: TableInput, fields: Mapping[str, list[str]]
) -> dict[str, set[type]]:
    """Return the classes of the values of each computed column, apart from null.

    An expression has one type of number, so whole results do not rule out later fractions.
    """
    computed = table.source.computed if table.source else ()
    columns = {name: at for at, names in fields.items() for name in names if name in computed}
    classes: dict[str, set[type]] = {column: set() for column in columns.values()}
    for changes in survey.changes(table) if columns else ():
        for name, cells in changes.rows.fields().items():
            if name in columns:
                classes[columns[name]] |= set(map(type, cells.values)) - {type(None)}
    return classes
