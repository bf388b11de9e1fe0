"""Convert values to the column types of Oracle."""

from typing import Any, Final

from molecule.connectors.sql_values import Kinds
from molecule.connectors.sql_values import column_value as _column_value

_KINDS: Final = Kinds(
    whole=frozenset({"integer"}),
    exact=frozenset({"number"}),
    floats=frozenset({"float", "binary_float", "binary_double"}),
    instants=frozenset({"date", "timestamp"}),
    zoned=frozenset({"timestamp with time zone", "timestamp with local time zone"}),
    truths=frozenset({"boolean"}),
    objects=frozenset({"json"}),
)


def column_value(name: str, value: Any, declared: str) -> Any:
    """Convert a value for a column type from `read_columns`, or raise a data error."""
    before, _, rest = declared.partition("(")  # Such as `timestamp(6) with time zone`.
    return _column_value(name, value, before + rest.partition(")")[2], _KINDS)
