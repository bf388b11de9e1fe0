"""Create and alter tables in SQLite, which changes a type only by copying the table."""

# ruff: noqa: S608  # The statements contain only quoted names.

import re
from collections.abc import Sequence
from typing import Any, Final

from molecule.connectors.sql.dialects.base import split_table_name, statement_error
from molecule.connectors.sql.dialects.value_conversion import json_text
from molecule.connectors.sql.schema.column_types import Guess
from molecule.connectors.sql.schema.table_editor import TableEditor
from molecule.connectors.sql.schema.widening import OwnType

_COMMENTED: Final = re.compile(r'"((?:[^"]|"")*)"(?: /\* (molecule: [^*]*) \*/)?')
_COPY: Final = 'temp."molecule copied rows"'
_DEFINITIONS: Final = """
    SELECT sql FROM sqlite_master WHERE tbl_name = ? COLLATE NOCASE AND sql IS NOT NULL
    ORDER BY type <> 'table', rowid
"""


class SqliteEditor(TableEditor):
    """The `TableEditor` for SQLite, which keeps the comments in a table's definition."""

    async def own_types(self) -> dict[str, OwnType]:
        """Return the columns whose comment still describes their whole definition."""
        table = next(iter(await self._definitions()), "")
        named = ((name.replace('""', '"'), text) for name, text in _COMMENTED.findall(table))
        return {
            name: own
            for name, comment in named
            if (own := OwnType.parse(comment))
            and any(self.definition(name, own) + end in table for end in ",)")
        }

    def definition(self, name: str, type_: OwnType, key: Sequence[str] = ()) -> str:  # noqa: ARG002
        """Return the SQL that defines a column. SQLite would drop a comment at its end."""
        return f"{self.quoted(name)} /* {type_.comment} */ {type_.spellings.sqlite or 'NULL'}"

    async def widen(self, name: str, old: OwnType, new: OwnType) -> None:
        """Create the table again, with its rows, indexes and triggers."""

        def convert(value: Any) -> Any:
            if value is not None and new.name is Guess.JSON:
                return json_text(name, bool(value) if old.name == Guess.BOOLEAN else value)
            is_text = new.spellings.sqlite == "TEXT"
            return repr(value) if is_text and isinstance(value, float) else value

        run, (table, *dependents) = self.connection.exec_driver_sql, await self._definitions()
        if (await run("PRAGMA foreign_keys")).scalar():
            raise statement_error("copying the table would run the actions of its foreign keys")
        driver: Any = (await self.connection.get_raw_connection()).driver_connection
        await driver.create_function("molecule_widened", 1, convert)
        listed = await run(
            "SELECT name FROM pragma_table_info(?)", split_table_name(self.table)[1:]
        )
        columns = {column: self.quoted(column) for column in listed.scalars()}
        values = columns | {name: f"molecule_widened({columns[name]})"}
        await run(f"CREATE TABLE {_COPY} AS SELECT {', '.join(values.values())} FROM {self.target}")
        await run(f"DROP TABLE {self.target}")
        await run(table.replace(self.definition(name, old), self.definition(name, new)))
        await run(f"INSERT INTO {self.target} ({self.quoted(*columns)}) SELECT * FROM {_COPY}")
        for statement in (f"DROP TABLE {_COPY}", *dependents):
            await run(statement)

    async def _definitions(self) -> Sequence[str]:
        schema, table = split_table_name(self.table)
        if schema not in (None, "main"):
            return ()
        return (await self.connection.exec_driver_sql(_DEFINITIONS, (table,))).scalars().all()
