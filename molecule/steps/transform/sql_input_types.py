"""Choose the DuckDB type of each input field of `sql.transform` that has a type or fractions.

Invariant: the choice does not depend on how the list is divided into batches.
"""

from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Mapping
from decimal import Decimal
from typing import Any, Final, NamedTuple

from molecule.component.batches.binary_fields import with_bytes
from molecule.component.batches.decimal_keys import with_plain_amounts
from molecule.component.conversions import sql_columns
from molecule.data.rows.columns import Column, Kind
from molecule.data.rows.row_batches import Rows
from molecule.expression.expression import data_error
from molecule.model.types.exact_number import ExactNumber
from molecule.model.types.field_types import (
    BINARY,
    CALCULATED,
    Family,
    FieldType,
    have_form,
    is_binary,
    is_decimal,
    item_type,
    parse,
    unnest,
    widest,
)
from molecule.model.types.inference import Values, classify
from molecule.model.types.long_fractions import as_float, is_long_result
from molecule.model.types.quantities import MONEY, quantity
from molecule.model.types.typed_values import TypedString, unwrapped
from molecule.steps.transform.sql_output_types import marker_type, quoted

VALUE: Final = "value"
"""The column of documents that are not objects."""
_NATIVE: Final = {
    Family.BOOLEAN: "BOOLEAN",
    Family.INTEGER: "BIGINT",
    Family.DECIMAL: "DECIMAL",
    Family.FLOAT: "DOUBLE",
    Family.DATE: "DATE",
    Family.TIME: "TIME",
    Family.TIMESTAMP: "TIMESTAMP",
    Family.TIMESTAMP_WITH_ZONE: "TIMESTAMPTZ",
    Family.UUID: "UUID",
}
_DIGITS_MAX: Final = 38
_SECOND_DIGITS_MAX: Final = 6
_FIELDS_MAX: Final = 256
"""An object with more distinct keys is JSON."""
_DEPTH_MAX: Final = 16


class _Choice(NamedTuple):
    kind: str
    marked: str
    convert: Callable[[Any], Any]
    input_type: str = "VARCHAR"

    def cell(self, value: Any) -> Any:
        return None if value is None else self.convert(value)


class InputTypes:
    """The columns for the typed fields and the fractions of a list, other than the `stated` ones.

    `ordered` names fields without a type that may be timestamps, and whose order matters.
    """

    def __init__(
        self,
        batches: Callable[[], Iterable[Rows]],
        stated: Collection[str],
        ordered: Collection[str],
    ) -> None:
        self.columns: dict[str, sql_columns.Column] = {}
        self.marked: dict[str, str] = {}
        """For each column in which a string stands for another type, its type with markers."""
        self.fractions: dict[str, tuple[int, int]] = {}
        """The digits and the places of each float column whose numbers are decimals."""
        self.warnings: list[str] = []
        self.has_unbounded_decimals = self.has_floats = False
        for name, survey in _surveys(batches, stated, ordered).items():
            if name in ordered and survey.has_unlike_instants:
                survey.types = {Family.TIMESTAMP_WITH_ZONE.value}
            kind, marked, convert, input_type = self._choose(name, survey)
            if kind == "BLOB":
                input_type, convert = kind, _bytes
            elif survey.is_money and kind.startswith("DECIMAL"):
                convert = _amount
            elif kind == "DOUBLE" and not survey.declared:
                input_type, convert = kind, float
                if survey.digits:
                    self.fractions[name] = survey.digits
            self.columns[name] = sql_columns.Column(name, kind, input_type, convert)
            if marked != kind:
                self.marked[name] = marked

    def _choose(self, path: str, survey: _Survey) -> _Choice:
        if survey.is_typed and survey.is_struct:
            return _struct(
                {at: self._choose(f"{path}.{at}", one) for at, one in survey.fields.items()}
            )
        if survey.is_typed and survey.items and survey.classes == {list}:
            return _list(self._choose(path, survey.items))
        if survey.has_bytes:
            if survey.has_others:
                raise data_error(
                    f"sql.transform: {path} mixes binary values with others; remove the field, or "
                    "declare its type in `columns`",
                    field="columns",
                )
            return _Choice("BLOB", "BLOB", _escaped)
        if not survey.declared and survey.has_only_exact_strings:
            survey.types = {Family.DECIMAL.value}
        declared = survey.declared
        if kind := survey.native_type():
            self.has_floats |= kind == "DOUBLE"
            self.has_unbounded_decimals |= parse(declared) == FieldType(Family.DECIMAL)
            return _Choice(kind, kind, _CONVERTERS.get(parse(declared).family, str))
        (column,) = sql_columns.columns_of_types({path: survey.seen}, {})
        if parse(declared).family in _NATIVE:
            self.warnings.append(
                f"warning: the statement reads {path} as {column.kind}, because DuckDB's types do "
                f"not hold this {declared} exactly; cast it, or declare it in `columns`"
            )
        is_marked = declared and column.kind == "VARCHAR" and "" not in survey.types
        marked = marker_type(declared) if is_marked else column.kind
        return _Choice(column.kind, marked, column.convert or str)


def fields_of(rows: Rows) -> Mapping[str, Column]:
    """Return the typed columns that a statement sees."""
    if rows.whole is None or dict in map(type, rows.whole.values):
        return rows.fields()
    return {VALUE: Column.of_typed(rows.values(), [one.declared for one in rows.documents()])}


def _surveys(
    batches: Callable[[], Iterable[Rows]], skipped: Collection[str], wanted: Collection[str]
) -> dict[str, _Survey]:
    surveys = {
        name: _Survey(0, compares_spellings=name in wanted)
        for rows in batches()
        for name, column in fields_of(rows).items()
        if name not in skipped
        and (name in wanted or column.has_types or column.has_bytes or _has_fractions(column))
    }
    for rows in batches() if surveys else ():
        for name, column in fields_of(rows).items():
            if name in surveys:
                surveys[name].add(with_plain_amounts(column))
                surveys[name].is_money |= column.declared == MONEY
    return surveys


def _has_fractions(column: Column) -> bool:
    return column.kind is Kind.ANY and bool(column.classes & (Values.FLOAT | Values.LONG_FRACTION))


class _Survey:
    """The types and forms of all values at one path."""

    def __init__(self, depth: int, *, compares_spellings: bool = False) -> None:
        self._spellings: set[tuple[int, str, str]] | None = set() if compares_spellings else None
        self._has_decimal_strings = self.is_money = False
        self.types: set[str] = set()
        self.classes: set[type] = set()
        self.seen = Values.NONE
        self.fields: dict[str, _Survey] = defaultdict(lambda: _Survey(depth + 1))
        self.items: _Survey | None = None
        self.has_others = False
        """Whether any value is neither binary nor empty."""
        self._depth = depth
        self._types_of_nulls: set[str] = set()
        self._fitting = set(_NATIVE)
        self._whole = self._scale = 0

    def add(self, column: Column) -> None:
        if column.mixed is None and {bytes, TypedString}.isdisjoint(map(type, column.values)):
            self._add(column.values, column.declared)
            return
        by_type = defaultdict(list)
        for value, declared in map(unwrapped, column.values, column.value_types()):
            by_type[BINARY if type(value) is bytes else declared].append(value)
        for declared, values in by_type.items():
            self._add(values, declared)

    def _add(self, cells: list[Any], declared: str) -> None:
        values = [cell for cell in cells if cell is not None]
        if ExactNumber in map(type, values) and not is_decimal(declared.removeprefix(CALCULATED)):
            rounds = parse(declared).family is Family.FLOAT
            values = [as_float(x) if rounds or is_long_result(x, declared) else x for x in values]
        if declared == CALCULATED:
            self._has_decimal_strings |= str in map(type, values)
            declared = ""
        (self.types if values else self._types_of_nulls).add(declared)
        self.seen |= classify(values)
        self.has_others |= not is_binary(declared) and values.count("") < len(values)
        family = parse(declared).family
        if values and family:
            self._fitting &= {family, Family.DECIMAL} if family is Family.INTEGER else {family}
        self._fitting = {one for one in self._fitting if have_form(one, values)}
        if self._spellings is not None and Family.TIMESTAMP_WITH_ZONE in self._fitting:
            self._spellings.update(
                (len(x), x[10], x[-1] if x[-1] == "Z" else x[-6:]) for x in values
            )
        for text in map(_digits, values) if Family.DECIMAL in self._fitting else ():
            whole, _, fraction = text.lstrip("-0").partition(".")
            self._whole, self._scale = max(self._whole, len(whole)), max(self._scale, len(fraction))
        if family is Family.JSON or self._depth == _DEPTH_MAX:
            self.classes.add(object)
            return
        self.classes.update(map(type, values))
        self._add_nested(values, declared)

    def _add_nested(self, values: list[Any], declared: str) -> None:
        if list in self.classes:
            self.items = self.items or _Survey(self._depth + 1)
            items = [item for one in values if type(one) is list for item in one]
            self.items.add(Column(items, declared=item_type(declared)))
        if dict in self.classes:
            objects, types = [one for one in values if type(one) is dict], unnest(declared)
            for name in dict.fromkeys(name for one in objects for name in one):
                if len(self.fields) <= _FIELDS_MAX:
                    cells = [one.get(name) for one in objects]
                    self.fields[name].add(Column(cells, declared=types.get(name, "")))

    @property
    def declared(self) -> str:
        """The type that holds all values that have one."""
        shared = widest((self.types or self._types_of_nulls) - {""})
        return widest({shared, parse(shared).family.value}) if "" in self.types else shared

    @property
    def digits(self) -> tuple[int, int] | None:
        """The digits and the places of a DuckDB decimal that holds all values, if there is one."""
        digits = self._whole + self._scale
        fits = Family.DECIMAL in self._fitting and digits <= _DIGITS_MAX
        return (digits, self._scale) if fits else None

    @property
    def has_only_exact_strings(self) -> bool:
        """Whether the values are numbers, and some are decimal strings or long fractions."""
        is_exact = self._has_decimal_strings or Values.LONG_FRACTION in self.seen
        return is_exact and self.digits is not None

    @property
    def has_unlike_instants(self) -> bool:
        """Whether the values are zoned timestamps that would sort wrongly as text."""
        is_zoned = Family.TIMESTAMP_WITH_ZONE in self._fitting
        return is_zoned and len(self._spellings or ()) > 1

    @property
    def is_typed(self) -> bool:
        return any(self.types | self._types_of_nulls) or any(one.is_typed for one in self._nested())

    @property
    def has_bytes(self) -> bool:
        own = any(map(is_binary, self.types or self._types_of_nulls))
        return own or any(one.has_bytes for one in self._nested())

    @property
    def is_struct(self) -> bool:
        names = {name.lower() for name in self.fields if name}
        return self.classes == {dict} and 0 < len(names) == len(self.fields) <= _FIELDS_MAX

    def _nested(self) -> Iterable[_Survey]:
        return filter(None, (*self.fields.values(), self.items))

    def native_type(self) -> str:
        """Return the DuckDB type that holds the declared type and all values, or ""."""
        family, size, scale = parse(self.declared)
        if family not in self._fitting:
            return "JSON" if family is Family.JSON else ""
        if family is not Family.DECIMAL:
            is_too_fine = family.startswith("time") and (size or 0) > _SECOND_DIGITS_MAX
            return "" if is_too_fine else _NATIVE[family]
        whole, scale = max(self._whole, (size or 0) - scale), max(self._scale, scale)
        if whole + scale > _DIGITS_MAX:
            return ""
        return f"DECIMAL({whole + scale if size else _DIGITS_MAX},{scale})"


def _struct(fields: Mapping[str, _Choice]) -> _Choice:
    def spelled(part: Callable[[_Choice], str]) -> str:
        return f"STRUCT({', '.join(f'{quoted(at)} {part(one)}' for at, one in fields.items())})"

    return _Choice(
        spelled(lambda one: one.kind),
        spelled(lambda one: one.marked),
        lambda value: {name: one.cell(value.get(name)) for name, one in fields.items()},
        spelled(lambda one: one.input_type),
    )


def _list(item: _Choice) -> _Choice:
    return _Choice(
        f"{item.kind}[]",
        f"{item.marked}[]",
        lambda value: list(map(item.cell, value)),
        f"{item.input_type}[]",
    )


def _digits(value: Any) -> str:
    return format(Decimal(repr(value)).normalize(), "f") if isinstance(value, float) else str(value)


def _amount(value: Any) -> str:
    amount = quantity(value, MONEY)
    return _digits(value) if amount is None else format(amount, "f")


def _bytes(value: Any) -> Any:
    return with_bytes(value, BINARY)


def _escaped(value: Any) -> str:
    """Return bytes as the string that DuckDB casts to a BLOB."""
    return f" {_bytes(value).hex(' ')}".replace(" ", r"\x") if value else ""


_CONVERTERS: Final[Mapping[Family, Callable[[Any], str]]] = {
    Family.DECIMAL: _digits,
    Family.JSON: sql_columns.json_text,
}
