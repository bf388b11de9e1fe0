"""Convert values to the column and parameter types of SQL Server."""

from typing import TYPE_CHECKING, Any, Final

from molecule.connectors.sql.dialects import value_conversion
from molecule.connectors.sql.dialects.value_conversion import ColumnTypes, mismatch, modifiers
from molecule.model.runtime.failures.failure_causes import FailureCause

if TYPE_CHECKING:
    from sqlalchemy import ColumnElement

DECLARED_TYPE: Final = """
    CONCAT(TYPE_NAME({0}.system_type_id), CASE
        WHEN TYPE_NAME({0}.system_type_id) IN ('decimal', 'numeric', 'money', 'smallmoney')
            THEN CONCAT('(', {0}.precision, ',', {0}.scale, ')')
        WHEN TYPE_NAME({0}.system_type_id) LIKE '%datetime%'
            OR TYPE_NAME({0}.system_type_id) = 'time' THEN CONCAT('(', {0}.scale, ')')
        WHEN {0}.max_length < 0 THEN ''
        WHEN TYPE_NAME({0}.system_type_id) IN ('nchar', 'nvarchar')
            THEN CONCAT('(', {0}.max_length / 2, ')')
        WHEN TYPE_NAME({0}.system_type_id) IN ('char', 'varchar', 'binary', 'varbinary')
            THEN CONCAT('(', {0}.max_length, ')')
    END)
"""
"""The SQL for the type, with its length or scale, of a row of `sys.columns` or `sys.parameters`."""
_COLUMN_TYPES: Final = ColumnTypes(
    integers=frozenset({"tinyint", "smallint", "int", "bigint", "bit"}),
    decimals=frozenset({"decimal", "numeric", "money", "smallmoney"}),
    floats=frozenset({"float", "real"}),
    timestamps=frozenset({"datetime", "datetime2", "smalldatetime"}),
    zoned_timestamps=frozenset({"datetimeoffset"}),
    binaries=frozenset({"binary", "varbinary", "image", "timestamp"}),
    dates=frozenset({"date"}),
    json_types=frozenset({"json"}),
    long_texts=frozenset({"nvarchar"}),
)
_SIZED_TYPES: Final = ("char", "varchar", "nchar", "nvarchar", "binary", "varbinary")
_VARIABLE_TYPES: Final = {
    "varchar": "varchar(max)",
    "text": "varchar(max)",
    "nvarchar": "nvarchar(max)",
    "ntext": "nvarchar(max)",
    "varbinary": "varbinary(max)",
    "image": "varbinary(max)",
    "timestamp": "binary(8)",
}


def variable_type(declared: str) -> str:
    """Return the type of a variable for a column's values. It is empty for a CLR type."""
    kind = declared.partition("(")[0]
    if kind in ("datetime", "smalldatetime", "money", "smallmoney"):
        return kind
    return _VARIABLE_TYPES.get(declared, declared)


def is_binary_type(declared: str) -> bool:
    """Return whether a lower-case column type stores bytes."""
    return declared.partition("(")[0] in _COLUMN_TYPES.binaries


def column_value(name: str, value: Any, declared: str) -> Any:
    """Convert a value for the lower-case column type `declared`, or raise a data error."""
    converted = value_conversion.column_value(name, value, declared, _COLUMN_TYPES)
    if declared == "bit" and converted not in (None, 0, 1, -1):  # The server would store 1.
        raise mismatch(name, f"{converted!r} is not a boolean", declared)
    return converted


def argument_value(name: str, value: Any, declared: str) -> Any:
    """Convert a routine's argument and check its length, which the server truncates silently."""
    converted = column_value(name, value, declared)
    limit = modifiers(declared)[0]
    if converted is not None and limit is not None and declared.startswith(_SIZED_TYPES):
        is_utf16 = declared.startswith("n") and isinstance(converted, str)
        length = len(converted.encode("utf-16-le", "replace")) // 2 if is_utf16 else len(converted)
        if length > limit:
            raise mismatch(
                name, f"the value is too long ({length})", declared, cause=FailureCause.TOO_LONG
            )
    return converted


def watermark_text(column: "ColumnElement[Any]", declared: str) -> "ColumnElement[Any] | None":
    """Return an expression for a timestamp in ISO 8601, whose seventh digit the driver cuts."""
    from sqlalchemy import func, literal_column

    if not declared.startswith(("datetime2", "datetimeoffset")):
        return None
    return func.convert(literal_column("varchar(40)"), column, literal_column("126"))
