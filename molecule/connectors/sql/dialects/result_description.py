"""Find the declared types of a result's columns, from the driver's description or its values."""

import datetime as dt
import uuid
from collections.abc import Sequence
from decimal import Decimal
from typing import TYPE_CHECKING, Any, Final

from molecule.connectors.sql.dialects.sqlite import column_types as sqlite_types
from molecule.model.types.field_types import Family, FieldTypes, have_form

if TYPE_CHECKING:
    from sqlalchemy import CursorResult
    from sqlalchemy.ext.asyncio import AsyncConnection

POSTGRESQL_TYPES: Final = {
    16: "boolean", 17: "bytea", 20: "bigint", 21: "smallint", 23: "integer", 25: "text",
    114: "json", 700: "real", 701: "double precision", 1007: "integer[]", 1009: "text[]",
    1016: "bigint[]", 1042: "character", 1043: "character varying", 1082: "date", 1083: "time",
    1114: "timestamp", 1184: "timestamptz", 1186: "interval", 1231: "numeric[]", 1266: "timetz",
    790: "money", 1700: "numeric", 2950: "uuid", 3802: "jsonb",
    199: "json[]", 1000: "boolean[]", 1001: "bytea[]", 1005: "smallint[]", 1014: "bpchar[]",
    1015: "character varying[]", 1021: "real[]", 1022: "double precision[]", 1115: "timestamp[]",
    1182: "date[]", 1183: "time[]", 1185: "timestamptz[]", 1187: "interval[]", 1270: "timetz[]",
    2951: "uuid[]", 3807: "jsonb[]",
}  # fmt: skip
"""Built-in types by their OID."""
_MYSQL: Final = {
    1: "smallint", 2: "integer", 3: "bigint", 4: "real", 5: "double precision",
    7: "timestamp with time zone", 9: "integer", 10: "date", 11: "time",
    12: "timestamp without time zone", 13: "smallint", 245: "jsonb",
}  # fmt: skip
"""The type that holds every value of a MySQL type code, whether signed or not."""
_MYSQL_BIGINT, _MYSQL_DECIMAL, _MYSQL_STRINGS = 8, 246, range(249, 255)
_MYSQL_UNSIGNED_FLAG, _MYSQL_BINARY_CHARSET = 32, 63
_BY_CLASS: Final[dict[type, str]] = {
    Decimal: "numeric", bytes: "bytea", uuid.UUID: "uuid",
    dt.date: "date", dt.time: "time", dt.datetime: "timestamp",
}  # fmt: skip


class ResultDescription:
    """The columns of a result. Create it before any row is fetched."""

    def __init__(self, result: "CursorResult[Any]") -> None:
        context = result.context
        self._database, self._sql = context.dialect.name, context.statement
        self._types = [""] * len(result.keys())
        if self._database == "postgresql" and result.cursor is not None:
            columns: Any = result.cursor.description
            self._types = [POSTGRESQL_TYPES.get(column[1], "") for column in columns]
        elif self._database in ("mysql", "mariadb"):
            driver: Any = context.root_connection.connection.driver_connection
            if [field.name for field in driver.result_fields] == list(result.keys()):
                self._types = list(map(_mysql_type, driver.result_fields))

    @classmethod
    def of_mysql(cls, fields: Sequence[Any]) -> "ResultDescription":
        """Describe a result that was read from the MySQL driver itself."""
        return cls._of("mysql", list(map(_mysql_type, fields)))

    @classmethod
    def of_postgresql(cls, oids: Sequence[int]) -> "ResultDescription":
        """Describe a result by the types of its columns."""
        return cls._of("postgresql", [POSTGRESQL_TYPES.get(oid, "") for oid in oids])

    @classmethod
    def _of(cls, database: str, types: list[str]) -> "ResultDescription":
        self = cls.__new__(cls)
        self._database, self._sql, self._types = database, "", types
        return self

    async def types(self, connection: "AsyncConnection", rows: Sequence[Any]) -> list[str]:
        """Return the type of each column of some of the driver's rows, or "" if it is unknown."""
        declared, check = self._types, self._checked
        if self._database == "sqlite":
            found = await sqlite_types.declared_types(connection, self._sql)
            declared = found if len(found) == len(declared) else declared
            check = sqlite_types.checked
        elif self._database == "postgresql":
            return declared
        return list(map(check, declared, zip(*rows, strict=True))) or declared

    def _checked(self, declared: str, cells: Sequence[Any]) -> str:
        if declared == "time" and not have_form(Family.TIME, cells):
            return ""  # In MySQL, this type also holds durations.
        if declared:
            return declared
        classes = set(map(type, cells)) - {type(None)}
        if Decimal in classes:
            classes -= {int, float}
        found = _BY_CLASS.get(classes.pop(), "") if len(classes) == 1 else ""
        has_zone = found.startswith("time") and any(cell and cell.tzinfo for cell in cells)
        return f"{found}tz" if has_zone else found


def postgresql_types(names: Sequence[str], attributes: Sequence[Any]) -> FieldTypes:
    """Return the types of a prepared statement's columns, under these names."""
    types = dict(
        zip(names, (POSTGRESQL_TYPES.get(one.type.oid) for one in attributes), strict=True)
    )
    return {name: declared for name, declared in types.items() if declared}


def _mysql_type(field: Any) -> str:
    is_signed = not field.flags & _MYSQL_UNSIGNED_FLAG
    if field.type_code == _MYSQL_DECIMAL:
        # The length counts the sign and the point.
        return f"numeric({field.length - is_signed - bool(field.scale)},{field.scale})"
    if field.type_code == _MYSQL_BIGINT:
        # Most unsigned columns are keys that fit a bigint, so their values decide.
        return "bigint" if is_signed else ""
    if field.type_code in _MYSQL_STRINGS:
        return "bytea" if field.charsetnr == _MYSQL_BINARY_CHARSET else "varchar"
    return _MYSQL.get(field.type_code, "")
