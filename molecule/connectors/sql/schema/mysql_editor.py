"""Create and alter tables in MariaDB and MySQL."""

import re
from collections.abc import Sequence
from typing import Any, Final

from molecule.connectors.sql.schema.column_types import Guess
from molecule.connectors.sql.schema.table_editor import TableEditor
from molecule.connectors.sql.schema.widening import OwnType

_KEY_CHARACTERS: Final = 700
"""An index entry has at most 3,072 bytes, and a character up to four."""
_IRRELEVANT: Final = re.compile(r"(?<=int)\(\d+\)| collate .*")
_PADDED: Final = (Guess.DECIMAL, Guess.LONG_DECIMAL)
"""The types that append zeros to a number."""
_ALIASES: Final = {"boolean": "tinyint", "json": "longtext"}


class MysqlEditor(TableEditor):
    """The `TableEditor` for MariaDB and MySQL."""

    excludes_writers = True
    table_options = " ENGINE = InnoDB CHARSET = utf8mb4"

    async def own_types(self) -> dict[str, OwnType]:
        """Return the columns whose comment still describes their whole definition."""
        columns, key = await self._describe()
        return {
            row["Field"]: own
            for row in columns
            if (own := OwnType.parse(row["Comment"]))
            and _normal(row["Type"]) == _normal(self._spelling(row["Field"], own, key))
            and (row["Null"] == "YES" or row["Field"] in key)
            and (row["Default"], row["Extra"]) == (None, "")
        }

    def definition(self, name: str, type_: OwnType, key: Sequence[str] = ()) -> str:
        """Return the SQL that defines a column."""
        return f"{self.quoted(name)} {self._spelling(name, type_, key)} COMMENT '{type_.comment}'"

    async def widen(self, name: str, old: OwnType, new: OwnType) -> None:
        """Change a column's type. Each statement commits, and leaves a column that can widen."""
        run, column, (_, key) = (
            self.connection.exec_driver_sql,
            self.quoted(name),
            await self._describe(),
        )
        modify, update = f"ALTER TABLE {self.target} MODIFY", f"UPDATE {self.target} SET {column} ="  # noqa: S608 - quoted names
        is_timestamp = old.name.startswith("timestamp") and isinstance(new.name, Guess)
        is_padded = old.name in _PADDED and new.spellings.mysql in ("LONGTEXT", "JSON")
        if old.name == Guess.BOOLEAN or is_timestamp or is_padded or new.name is Guess.JSON:
            await run(f"{modify} {self.definition(name, old.guessed(Guess.MIXED), key)}")
        if old.name == Guess.BOOLEAN:
            await run(f"{update} IF({column} = '1', 'true', 'false') WHERE {column} IN ('0', '1')")
        if is_padded:
            trimmed = f"TRIM(TRAILING '.' FROM TRIM(TRAILING '0' FROM {column}))"
            await run(f"{update} {trimmed} WHERE LOCATE('.', {column})")
        if is_timestamp:
            iso = f"REPLACE(REPLACE({column}, ' ', 'T'), '.000000', '')"
            await run(f"{update} CONCAT({iso}, '{'+00:00' * old.name.endswith('tz')}')")
        if new.name is Guess.JSON:
            await run(f"{update} JSON_QUOTE({column}) WHERE NOT JSON_VALID({column})")
        await run(f"{modify} {self.definition(name, new, key)}")

    async def _describe(self) -> tuple[Sequence[Any], list[str]]:
        result = await self.connection.exec_driver_sql(f"SHOW FULL COLUMNS FROM {self.target}")
        columns = result.mappings().all()
        return columns, [row["Field"] for row in columns if row["Key"] == "PRI"]

    def _spelling(self, name: str, type_: OwnType, key: Sequence[str]) -> str:
        spelling = type_.spellings.mysql
        if name not in key or spelling not in ("LONGTEXT", "LONGBLOB"):
            return spelling
        length = _KEY_CHARACTERS // len(key)
        if spelling == "LONGBLOB":
            return f"VARBINARY({length})"
        # The default collations would merge keys that differ in case, accents or trailing spaces.
        is_mariadb = getattr(self.connection.dialect, "is_mariadb", False)
        return f"VARCHAR({length}) COLLATE utf8mb4_{'nopad' if is_mariadb else '0900'}_bin"


def _normal(spelling: str) -> str:
    name = _IRRELEVANT.sub("", spelling.lower()).replace("numeric", "decimal")
    return _ALIASES.get(name, name)
