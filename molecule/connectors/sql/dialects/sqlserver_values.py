"""Convert values to the column types of SQL Server."""

from typing import Any, Final

from molecule.connectors.sql.dialects.value_conversion import ColumnTypes
from molecule.connectors.sql.dialects.value_conversion import column_value as _column_value

_COLUMN_TYPES: Final = ColumnTypes(
    integers=frozenset({"tinyint", "smallint", "int", "bigint", "bit"}),
    decimals=frozenset({"decimal", "numeric", "money", "smallmoney"}),
    floats=frozenset({"float", "real"}),
    timestamps=frozenset({"datetime", "datetime2", "smalldatetime"}),
    zoned_timestamps=frozenset({"datetimeoffset"}),
    dates=frozenset({"date"}),
    json_types=frozenset({"json"}),
)


def column_value(name: str, value: Any, declared: str) -> Any:
    """Convert a value for the lower-case column type `declared`, or raise a data error."""
    return _column_value(name, value, declared, _COLUMN_TYPES)
