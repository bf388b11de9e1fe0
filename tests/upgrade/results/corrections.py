"""The only differences that the current code may have from the last release.

Where an upgrade step of the changelog restores a result, the workload takes that step instead.
"""

import re
from collections.abc import Callable
from datetime import datetime
from decimal import Context, Decimal
from typing import Final

from tests.upgrade.results.comparison import Change, Correction, changes
from tests.upgrade.results.workloads import Outcome

_Check = Callable[[Change, Outcome], bool]


def _keeps_last_zero(digits: str) -> _Check:
    def check(change: Change, _: Outcome) -> bool:
        if not isinstance(change.after, str):
            return False
        shorter = change.after.replace(digits, digits.removesuffix("0"))
        shorter = re.sub(r"(?<=content-length: )\d+", lambda at: str(int(at[0]) - 1), shorter)
        return not any(changes({"": change.before}, {"": shorter}))

    return check


def _column_type(change: Change, outcome: Outcome) -> str:
    """Return the type of the table's cell that changed, or an empty string for another change."""
    match change.path:
        case (str(table), "rows", _, column) if change.before and change.after:
            return dict(outcome[table]["columns"])[column]
    return ""


def _is_exact_third(change: Change, outcome: Outcome) -> bool:
    read = {"numeric": Decimal, "double precision": float}.get(_column_type(change, outcome))
    if read is None:
        return False
    net = round(Decimal(change.before) * 3, 2)
    was_third = float(change.before) == float(net) / 3
    return was_third and read(change.after) == read(Context(prec=34).divide(net, 3))


def _has_microseconds(change: Change, outcome: Outcome) -> bool:
    if _column_type(change, outcome) != "timestamp with time zone":
        return False
    before, after = map(datetime.fromisoformat, (change.before, change.after))
    return before == after.replace(microsecond=after.microsecond // 1000 * 1000)


def _asks_for_zone(_: Change, outcome: Outcome) -> bool:
    is_refused = outcome["state"] == "FAILED" and outcome.keys() == {"state", "error", "result"}
    return is_refused and "`time_zone: UTC`" in outcome["error"]["message"]


def _retypes(column: str, before: str, after: str) -> _Check:
    def check(change: Change, outcome: Outcome) -> bool:
        match change.path:
            case (str(target), "columns", int(at), 1):
                name = outcome[target]["columns"][at][0]
                return (name, change.before, change.after) == (column, before, after)
        return False

    return check


def _has_number_cell(change: Change, _: Outcome) -> bool:
    """Return whether a sheet's row has the number that its third cell had as text."""
    row = re.fullmatch(r"(\(\d+, [^,]+, )'([-\d.]+)'(,.*)", str(change.before))
    return row is not None and change.after == f"{row[1]}{Decimal(row[2]).normalize():f}{row[3]}"


def _has_decimal_cells(change: Change, _: Outcome) -> bool:
    """Return whether a Parquet row has the same `gross` and `half` as decimals."""
    return change.after == re.sub(
        r"('gross'|'half'): '?([-\d.]+)'?",
        lambda cell: f"{cell[1]}: {Decimal(f'{Decimal(cell[2]):.18f}')!r}",
        str(change.before),
    )


_DIGITS: Final = "A number that was only copied lost its trailing zeros."
_TEXT: Final = "A calculated number was stored as text, so it sorted and summed wrongly."
_FLOAT: Final = "A calculated number was stored as a float."
_PARQUET: Final = ("exports-*/parquet/* mapped",)
_DECIMAL: Final = "decimal128(38, 18)"

CORRECTIONS: Final = (
    Correction(_DIGITS, ("database-copy/*",), _keeps_last_zero("1.50")),
    Correction(_DIGITS, ("folder-to-api/*",), _keeps_last_zero("12.50")),
    Correction(
        "A quotient was calculated with floats.",
        ("writes-*/numbers/* $number(net) / 3 as *", "writes-*/numbers/*, all"),
        _is_exact_third,
    ),
    Correction(
        "`$instant` cut a time to milliseconds.",
        ("writes-*/times/* $instant(zoned) as *", "writes-*/times/*, all"),
        _has_microseconds,
    ),
    Correction(
        "A time without a zone got the session's.", ("writes-*/zoneless/*",), _asks_for_zone
    ),
    Correction(_TEXT, ("quickstart/shop-orders/*",), _retypes("total", "text", "numeric")),
    Correction(_TEXT, ("exports-*/table/* mapped",), _retypes("gross", "text", "numeric")),
    Correction(_TEXT, ("exports-*/excel/* mapped",), _has_number_cell),
    Correction(_TEXT, _PARQUET, _retypes("gross", "string", _DECIMAL)),
    Correction(_FLOAT, _PARQUET, _retypes("half", "double", _DECIMAL)),
    Correction("The rows have those columns' former types.", _PARQUET, _has_decimal_cells),
)


def _became_number(column: str) -> _Check:
    """Return the check for a column of `by_column_name` whose decimals were text."""

    def check(change: Change, _: Outcome) -> bool:
        if change.path[-1] != column:
            return False
        if "columns" in change.path:
            return (change.before, change.after) in (("text", "numeric"), ("string", _DECIMAL))
        if not (text := re.fullmatch(r"'(\d+\.\d+)'", str(change.before))):
            return False
        is_sheet = str(change.path[0]).endswith(".xlsx")
        number = float(text[1]) if is_sheet else Decimal(f"{Decimal(text[1]):.18f}")
        return change.after == repr(number)

    return check


ROUTE_CORRECTIONS: Final = (
    Correction(_TEXT, ("merge-rounded*",), _became_number("amount")),
    Correction(_TEXT, ("object-computed*", "split-computed"), _became_number("photo")),
    Correction(_TEXT, ("fields-computed*", "aggregate-to*", "sql-values"), _became_number("a")),
)
"""The corrections for `type_routes`, which are all results of `$round_half_up`."""
