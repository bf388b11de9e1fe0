"""Convert values to the column types of SQL Server."""

from typing import Any, Final

from molecule.connectors.sql_values import Kinds
from molecule.connectors.sql_values import column_value as _column_value

_KINDS: Final = Kinds(
    whole=frozenset({"tinyint", "smallint", "int", "bigint", "bit"}),
    exact=frozenset({"decimal", "numeric", "money", "smallmoney"}),
    floats=frozenset({"float", "real"}),
    instants=frozenset({"datetime", "datetime2", "smalldatetime"}),
    zoned=frozenset({"datetimeoffset"}),
    days=frozenset({"date"}),
    objects=frozenset({"json"}),
)


def column_value(name: str, value: Any, declared: str) -> Any:
    """Convert a value for the lower-case column type `declared`, or raise a data error."""
    return _column_value(name, value, declared, _KINDS)
