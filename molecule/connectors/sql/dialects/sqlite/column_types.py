"""Find the declared types of a query's columns, which Python's SQLite driver does not report.

The query becomes a view in an empty copy of the schema. SQLite enforces no declared type, so one
counts only for values that have its form.
"""

import asyncio
from collections.abc import Sequence
from contextlib import closing, suppress
from typing import TYPE_CHECKING, Any, Final

from molecule.model.types.field_types import CALCULATED, Family, have_form, parse
from molecule.support import sql_tokens

if TYPE_CHECKING:
    from sqlalchemy.ext.asyncio import AsyncConnection

_SCHEMA: Final = "SELECT sql FROM sqlite_master WHERE sql LIKE 'CREATE TABLE%' OR type = 'view'"
_CACHE: Final = "molecule_declared_types"
_CACHED_MAX: Final = 256


async def declared_types(connection: "AsyncConnection", sql: str) -> list[str]:
    """Return the type of each column, or no types if the statement cannot be a view."""
    driver: Any = (await connection.get_raw_connection()).driver_connection
    ((schema_version,),) = await driver.execute_fetchall("PRAGMA schema_version")
    key = schema_version, sql
    cache: dict[tuple[int, str], list[str]] = connection.info.setdefault(_CACHE, {})
    if key not in cache:
        if len(cache) >= _CACHED_MAX:
            cache.clear()
        schema = (await connection.exec_driver_sql(_SCHEMA)).scalars().all()
        cache[key] = await asyncio.to_thread(_view_types, schema, sql)
    return cache[key]


def _view_types(schema: Sequence[str], sql: str) -> list[str]:
    import sqlite3

    bare = sql_tokens.read(sql, "sqlite").bare if "?" in sql else sql
    query = "".join("NULL" if code == "?" else own for own, code in zip(sql, bare, strict=True))
    with closing(sqlite3.connect(":memory:")) as copy, suppress(sqlite3.Error):
        for definition in schema:
            with suppress(sqlite3.Error):
                copy.execute(definition)
        copy.execute(f"CREATE VIEW molecule_result AS {query}")
        columns = copy.execute("SELECT lower(type) FROM pragma_table_info('molecule_result')")
        return [kind.replace("datetime", "timestamp") for (kind,) in columns]
    return []


def checked(declared: str, cells: Sequence[Any]) -> str:
    """Return the type that these values of a column have, or "" if they contradict `declared`."""
    family, size, scale = parse(declared)
    classes = set(map(type, cells)) - {type(None)}
    match family:
        case Family.INTEGER | Family.FLOAT:
            return family.value if classes <= {int if family is Family.INTEGER else float} else ""
        case Family.TEXT if classes <= {str}:
            return "varchar"
        case Family.BINARY:  # A view also reports this type for a column that has none.
            return family.value if classes == {bytes} else ""
        case Family.DECIMAL if classes <= {int, float}:
            bound = 10 ** min((size or 0) - scale, 308)
            fits = all(round(one, scale) == one and abs(one) < bound for one in filter(None, cells))
            return f"numeric({size},{scale})" if size and fits else CALCULATED
        case Family.TIMESTAMP | Family.TIMESTAMP_WITH_ZONE:
            forms = (family, Family.TIMESTAMP_WITH_ZONE)
            return next((form.value for form in forms if have_form(form, cells)), "")
        case Family.DATE | Family.TIME | Family.UUID if have_form(family, set(cells)):
            return family.value
    return ""
