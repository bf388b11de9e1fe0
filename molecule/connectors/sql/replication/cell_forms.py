"""Write the cells of a source column and of its copy as strings that are equal if the values are.

This shares no conversion with the writes, so that a fault of theirs shows as a difference.

Invariant: no value is rounded or cut to fit the target's type, unless the write declares that.
"""

import base64
import datetime as dt
import re
import struct
from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from decimal import ROUND_HALF_UP, Context, Decimal
from functools import lru_cache
from typing import Any, Final

import orjson

from molecule.connector_base.support.warehouses.conversions import EXACT, ZERO_DATE, Conversions
from molecule.connector_base.support.warehouses.target import SQL_TYPE, VERBATIM
from molecule.data.rows import json_nulls
from molecule.model.codec import lossless_json
from molecule.model.types import field_types
from molecule.model.types.exact_number import shortest_single
from molecule.model.types.field_types import Family

Cells = list[str | None]

_NANOSECONDS: Final = {"s": 10**9, "ms": 10**6, "us": 10**3, "ns": 1}
_EPOCH: Final = dt.datetime(1970, 1, 1, tzinfo=dt.UTC)
_LOCAL_EPOCH: Final = _EPOCH.replace(tzinfo=None)
_DAY_NS: Final = 86_400 * 10**9
_MICROSECOND: Final = dt.timedelta(microseconds=1)
_ROUNDING: Final = Context(prec=200, rounding=ROUND_HALF_UP)
_BELOW_MICROSECONDS: Final = re.compile(r"\.\d{6}(\d{1,3})")


@dataclass(frozen=True, slots=True)
class CellForm:
    """The conversions for one column. A copy is first cast to each Arrow type in `casts`."""

    source: Callable[[Any], str | None]
    target: Callable[[Any], str]
    casts: tuple[Any, ...] = ()
    is_verbatim: bool = False

    def of_source(self, values: Sequence[Any]) -> Cells:
        """Convert document values."""
        return _convert(self.source, values)

    def of_target(self, array: Any) -> Cells:
        """Convert an Arrow array."""
        if self.is_verbatim:
            from molecule.connector_base.support.warehouses._verbatim import decode

            return _convert(self.target, json_nulls.cells_of(decode(array)))
        for type_ in self.casts:
            array = array.cast(type_)
        return _convert(self.target, array.to_pylist())


def form_for(declared: str, field: Any, conversions: Conversions = EXACT) -> CellForm:
    """Choose by the column's SQL type at the source and its Arrow field in the target.

    `conversions` are those of this column; see `Conversions.for_column`.
    """
    from molecule.connector_base.support.warehouses._verbatim import value_type

    form, type_ = _exact_form(declared, field), value_type(field, declared)
    if conversions.clears_zero_dates(type_):
        return replace(
            form, source=lambda text: None if ZERO_DATE.fullmatch(text) else form.source(text)
        )
    if conversions.rounds(declared, type_):
        unit = Decimal(1).scaleb(-type_.scale)
        return replace(
            form, source=lambda value: _number(_ROUNDING.quantize(Decimal(str(value)), unit))
        )
    return form


def _exact_form(declared: str, field: Any) -> CellForm:
    from molecule.data.rows.arrow_arrays import pa

    types, stored = pa.types, field.type
    if VERBATIM in (field.metadata or {}):
        return _database_form(declared, field.metadata[SQL_TYPE].decode())
    if types.is_timestamp(stored) or types.is_time(stored):
        unit = _NANOSECONDS[stored.unit]
        parse = _time if types.is_time(stored) else _instant
        return CellForm(parse, lambda count: str(count * unit), (stored, f"int{stored.bit_width}"))
    if types.is_date32(stored):
        return CellForm(
            lru_cache(4_096)(_instant), lambda days: str(days * _DAY_NS), (stored, "int32")
        )
    if types.is_float32(stored):
        return CellForm(_single, _single)
    kinds = (types.is_integer, types.is_decimal, types.is_floating, types.is_boolean)
    if any(is_kind(stored) for is_kind in kinds):
        return CellForm(_number, _number)
    names = (declared, (field.metadata or {}).get(SQL_TYPE, b"").decode())
    if field_types.parse(names[1]).family is Family.DECIMAL:
        return CellForm(_number, _number)
    is_json = any(field_types.parse(name).family is Family.JSON for name in names)
    if is_json and not types.is_nested(stored):
        return CellForm(_json, lambda text: _json(lossless_json.loads(text)))
    return CellForm(_text, _text)


def _database_form(*declared: str) -> CellForm:
    """Choose by the SQL types of the source and of a database, which returns document values."""
    if "real" in declared:
        return CellForm(_single, _single, is_verbatim=True)
    families = [field_types.parse(name).family for name in declared]
    for kinds, form in (
        ({Family.INTEGER, Family.DECIMAL, Family.FLOAT, Family.BOOLEAN}, _number),
        ({Family.DATE, Family.TIMESTAMP, Family.TIMESTAMP_WITH_ZONE}, _instant),
        ({Family.TIME}, _clock),
    ):
        if kinds.intersection(families):
            return CellForm(form, form, is_verbatim=True)
    if Family.JSON not in families and families[0] is not Family.UNKNOWN:
        return CellForm(_text, _text, is_verbatim=True)
    source, target = (_json if one is Family.JSON else _json_or_its_text for one in families)
    return CellForm(source, target, is_verbatim=True)


def _clock(text: str) -> str:
    """Remove the trailing zeros of a time, which may be 24:00:00 in a database."""
    return text.rstrip("0").removesuffix(".") if "." in text else text


def _json_or_its_text(value: Any) -> str:
    try:
        return _json(lossless_json.loads(value) if type(value) is str else value)
    except ValueError:
        return _json(value)


def _convert(convert: Callable[[Any], str | None], values: Sequence[Any]) -> Cells:
    cells: Cells = []
    for value in values:
        try:
            cells.append(None if value is None else convert(value))
        except ValueError, TypeError, ArithmeticError:
            cells.append(f"invalid {value!r}")
    return cells


def _number(value: Any) -> str:
    if isinstance(value, int):
        return f"{value:d}"
    number = value if isinstance(value, Decimal) else Decimal(str(value))
    digits = f"{number:f}" if number else "0"
    return digits.rstrip("0").rstrip(".") if "." in digits else digits


def _single(value: Any) -> str:
    """Give a 32-bit float its shortest digits, and leave any other number as it is."""
    is_single = isinstance(value, float) and struct.unpack("f", struct.pack("f", value)) == (value,)
    return _number(shortest_single(value) if is_single else value)


def _instant(text: str) -> str:
    moment = dt.datetime.fromisoformat(text)
    elapsed = moment - (_EPOCH if moment.tzinfo else _LOCAL_EPOCH)
    rest = _BELOW_MICROSECONDS.search(text)
    return str(elapsed // _MICROSECOND * 1000 + (int(rest[1].ljust(3, "0")) if rest else 0))


def _time(text: str) -> str:
    return _instant(f"1970-01-01T{text}")


def _json(value: Any) -> str:
    normalized = lossless_json.normalize(value)
    return lossless_json.dumps(normalized, default=_text, option=orjson.OPT_SORT_KEYS).decode()


def _text(value: Any) -> str:
    if type(value) is str:
        return value
    if isinstance(value, bytes):
        return base64.b64encode(value).decode()
    if isinstance(value, list | dict | int | float):
        return lossless_json.dumps(value, default=_text).decode()
    return str(value)
