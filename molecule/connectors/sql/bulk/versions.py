"""Build the conditions under which a write leaves alone a row that has a newer source version.

Invariant: the condition is part of the statement that writes, so it holds against every writer.
"""

from typing import Final

from molecule.component.spec import Field
from molecule.connectors.sql.dialects.postgresql.catalog_types import PostgresqlType
from molecule.expression.expression import data_error
from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError
from molecule.model.records import source_versions

SOURCE_VERSION: Final = Field.text(
    "Column with the source's version of the row, such as `updated_at`: a number or a time. "
    "A stored row that has a newer version is left alone, whichever process has written it.",
    required=False,
)
SQLITE_FUNCTION: Final = "molecule_is_replaceable"
LEFT_OUT: Final = "left out {} rows whose stored source version is newer"

_ORDERED: Final = (
    *("int", "tinyint", "smallint", "mediumint", "bigint", "decimal", "numeric", "number"),
    *("float", "double", "real", "date", "smalldate", "timestamp"),
)
_POSTGRESQL_ORDERED: Final = frozenset(
    {"int2", "int4", "int8", "numeric", "float4", "float8", "date", "timestamp", "timestamptz"}
    | {"pg_lsn"}
)
POSTGRESQL_TEXT: Final = frozenset({"text", "varchar", "bpchar"})
# As strings, "9" would follow "10", and times with different offsets would be out of order.
_AS_NUMBER: Final = """
    CASE WHEN btrim({0}) ~ '^-?[0-9]+([.][0-9]+)?$' THEN CAST({0} AS numeric)
    WHEN btrim({0}) ~ ':.*(Z|UTC|[-+][0-9:]+)$'
        THEN CAST(extract(epoch FROM CAST({0} AS timestamptz)) AS numeric)
    ELSE CAST(extract(epoch FROM CAST(nullif(btrim({0}), '') AS timestamp)) AS numeric) END
"""


def condition(stored: str, given: str) -> str:
    """Return the SQL for whether a row may be replaced, given the SQL of both versions."""
    return f"({stored} IS NULL OR {stored} <= {given})"


def postgresql_rank(version: str, *, is_text: bool) -> str:
    """Return the SQL for a value that orders versions, even if their column holds strings."""
    return f"({_AS_NUMBER.format(version)})" if is_text else version


def is_replaceable(stored: object, given: object) -> bool:
    """Implement `SQLITE_FUNCTION`. SQLite's own comparison depends on how a value was stored."""
    if stored is None or stored == "":
        return True
    old, new = source_versions.parse(stored), source_versions.parse(given)
    if not source_versions.are_comparable(old, new):
        raise data_error(
            f"the stored source version {str(stored)[:60]!r} cannot be compared with {given!r}; "
            "make both numbers, or both ISO 8601 times",
            field=source_versions.FIELD,
        )
    return source_versions.may_replace(old, new)


def check_column(name: str, declared: str | PostgresqlType) -> None:
    """Raise `StepError` unless the database orders the values of a column as versions."""
    if isinstance(declared, str):
        label, is_ordered = declared, declared.lower().startswith(_ORDERED)
    else:
        label, is_ordered = declared.label, declared.name in _POSTGRESQL_ORDERED | POSTGRESQL_TEXT
    if not is_ordered:
        raise StepError(
            f"source_version: the column {name} has the type {label}, which this database cannot "
            "compare as a version; change it to a numeric or a timestamp type",
            error_class=ErrorClass.PERMANENT,
            error_code="statement",
        )


def checked(name: str, value: object) -> object:
    """Return a value for a column that accepts any string, or raise a data error."""
    if not source_versions.parse(value):
        raise data_error(f"{name}: {source_versions.why_invalid(value)}", field=name)
    return value
