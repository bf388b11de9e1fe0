"""Convert values to the column types of Oracle."""

from typing import Any, Final

from molecule.connectors.sql.dialects.value_conversion import ColumnTypes
from molecule.connectors.sql.dialects.value_conversion import column_value as _column_value

_COLUMN_TYPES: Final = ColumnTypes(
    integers=frozenset({"integer"}),
    decimals=frozenset({"number"}),
    floats=frozenset({"float", "binary_float", "binary_double"}),
    timestamps=frozenset({"date", "timestamp"}),
    zoned_timestamps=frozenset({"timestamp with time zone", "timestamp with local time zone"}),
    booleans=frozenset({"boolean"}),
    json_types=frozenset({"json"}),
)


def column_value(name: str, value: Any, declared: str) -> Any:
    """Convert a value for a column type from `read_columns`, or raise a data error."""
    before, _, rest = declared.partition("(")  # Such as `timestamp(6) with time zone`.
    return _column_value(name, value, before + rest.partition(")")[2], _COLUMN_TYPES)
