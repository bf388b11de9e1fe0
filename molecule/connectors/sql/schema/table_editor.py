"""The `TableEditor` base class, which creates and alters tables."""

from abc import ABC, abstractmethod
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING, ClassVar

from molecule.connectors.sql.bulk import tables
from molecule.connectors.sql.schema.widening import OwnType

if TYPE_CHECKING:
    from sqlalchemy.ext.asyncio import AsyncConnection


@dataclass(frozen=True)
class TableEditor(ABC):
    """Changes one table in an open transaction."""

    connection: "AsyncConnection"
    table: str

    is_case_sensitive: ClassVar[bool] = False
    """Whether two columns may differ only in case."""
    excludes_writers: ClassVar[bool] = False
    """Whether writers must hold the table's lock, because a concurrent change would deadlock."""
    can_widen: ClassVar[bool] = True
    create_command: ClassVar[str] = "CREATE TABLE IF NOT EXISTS"
    add_command: ClassVar[str] = "ADD COLUMN"
    table_options: ClassVar[str] = ""

    @abstractmethod
    async def own_types(self) -> dict[str, OwnType]:
        """Return the columns that Molecule created, and that no user has changed since."""

    @abstractmethod
    def definition(self, name: str, type_: OwnType, key: Sequence[str] = ()) -> str:
        """Return the SQL that defines a column, given the columns of the primary key."""

    @abstractmethod
    async def widen(self, name: str, old: OwnType, new: OwnType) -> None:
        """Change a column's type, and its values to those that it would have received."""

    async def create(self, types: Mapping[str, OwnType], key: Sequence[str]) -> None:
        """Create the table."""
        parts = [self.definition(name, type_, key) for name, type_ in types.items()]
        if key:
            parts.append(f"PRIMARY KEY ({self.quoted(*key)})")
        await self._define(
            f"{self.create_command} {self.target} ({', '.join(parts)}){self.table_options}"
        )

    async def add(self, name: str, type_: OwnType) -> None:
        """Add a nullable column."""
        await self._define(
            f"ALTER TABLE {self.target} {self.add_command} {self.definition(name, type_)}"
        )

    async def _define(self, statement: str) -> None:
        await self.connection.exec_driver_sql(statement)

    async def has_value(self, name: str, condition: str) -> bool:
        """Return whether any value of a column satisfies the SQL that follows its name."""
        query = f"SELECT 1 FROM {self.target} WHERE {self.quoted(name)} {condition} LIMIT 1"  # noqa: S608 - quoted names
        return (await self.connection.exec_driver_sql(query)).first() is not None

    @property
    def target(self) -> str:
        """The table's quoted name."""
        return tables.quoted_table(self.connection, self.table)

    def quoted(self, *names: str) -> str:
        """Return quoted column names, separated by commas."""
        return tables.quoted(self.connection, *names)
