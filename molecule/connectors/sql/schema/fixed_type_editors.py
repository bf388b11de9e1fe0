"""Create tables and add columns in Oracle and SQL Server, where a column keeps its first type."""

from collections.abc import Sequence
from typing import Final, NamedTuple

from molecule.connectors.sql.dialects.base import statement_error
from molecule.connectors.sql.dialects.oracle import errors as oracle_errors
from molecule.connectors.sql.schema.column_types import Guess
from molecule.connectors.sql.schema.table_editor import TableEditor
from molecule.connectors.sql.schema.widening import OwnType
from molecule.model.types import field_types


class _Spellings(NamedTuple):
    oracle: str
    sqlserver: str


_TEXT: Final = _Spellings("VARCHAR2(4000 CHAR)", "NVARCHAR(MAX)")
_JSON: Final = _Spellings("CLOB", "NVARCHAR(MAX)")
_BYTES: Final = _Spellings("BLOB", "VARBINARY(MAX)")
_BY_POSTGRESQL_NAME: Final = {
    **dict.fromkeys(("smallint", "integer", "bigint"), _Spellings("NUMBER(19)", "BIGINT")),
    **dict.fromkeys(("real", "double precision"), _Spellings("BINARY_DOUBLE", "FLOAT")),
    "numeric": _Spellings("NUMBER(38,18)", "DECIMAL(38,18)"),
    "boolean": _Spellings("NUMBER(1)", "BIT"),
    "bytea": _BYTES,
    "date": _Spellings("DATE", "DATE"),
    "timestamp": _Spellings("TIMESTAMP(6)", "DATETIME2(6)"),
    "timestamptz": _Spellings("TIMESTAMP(6)", "DATETIMEOFFSET(6)"),
}
_DIGITS_MAX: Final = 38
_KEY_BYTES: Final = 900
"""The longest primary key in SQL Server."""


class _FixedTypeEditor(TableEditor):
    can_widen = False
    create_command = "CREATE TABLE"
    add_command = "ADD"

    async def own_types(self) -> dict[str, OwnType]:
        return {}

    async def widen(self, name: str, old: OwnType, new: OwnType) -> None:
        raise statement_error(f"{name}: change its type from {old.name} to {new.name} yourself")


class SqlServerEditor(_FixedTypeEditor):
    """The `TableEditor` for SQL Server."""

    def definition(self, name: str, type_: OwnType, key: Sequence[str] = ()) -> str:
        """Return the SQL that defines a column."""
        spelling = _spellings(type_).sqlserver
        if name in key and spelling == _BYTES.sqlserver:
            spelling = f"VARBINARY({_KEY_BYTES // len(key)})"
        elif name in key and spelling == _TEXT.sqlserver:
            # The default collation would merge keys that differ in case.
            spelling = f"NVARCHAR({_KEY_BYTES // 2 // len(key)}) COLLATE Latin1_General_100_BIN2"
        return f"{self.quoted(name)} {spelling} {'NOT NULL' if name in key else 'NULL'}"


class OracleEditor(_FixedTypeEditor):
    """The `TableEditor` for Oracle."""

    def definition(self, name: str, type_: OwnType, key: Sequence[str] = ()) -> str:
        """Return the SQL that defines a column."""
        spelling = _spellings(type_).oracle
        if name in key and spelling == _BYTES.oracle:
            spelling = f"RAW({_KEY_BYTES // len(key)})"
        elif name in key and spelling in (_TEXT.oracle, _JSON.oracle):
            spelling = f"VARCHAR2({_KEY_BYTES // 2 // len(key)} CHAR)"
        return f"{self.quoted(name)} {spelling}"

    async def _define(self, statement: str) -> None:
        from sqlalchemy import exc

        try:
            await super()._define(statement)
        except exc.DBAPIError as failure:
            # DDL commits and so releases the table's lock, which lets another writer be first.
            taken = (oracle_errors.NAME_TAKEN, oracle_errors.COLUMN_EXISTS)
            if oracle_errors.error_number(failure) not in taken:
                raise


def _spellings(type_: OwnType) -> _Spellings:
    name = "double precision" if type_.name is Guess.FRACTION else type_.spellings.postgresql
    if type_.name in (Guess.LONG_DECIMAL, Guess.LONG_NUMBER):
        return _TEXT
    if name.startswith("json") or name.endswith("[]"):
        return _JSON
    if name.startswith("numeric(") and (field_types.parse(name).size or 0) <= _DIGITS_MAX:
        return _Spellings(name.replace("numeric", "NUMBER"), name.replace("numeric", "DECIMAL"))
    return _BY_POSTGRESQL_NAME.get(name, _TEXT)
