"""Describe how a table's triggers, rules and policies change the meaning of its row counts.

`Dialect.read_columns` finds this out in the query that every write needs anyway.
"""

from typing import TYPE_CHECKING, NamedTuple

if TYPE_CHECKING:
    from sqlalchemy.ext.asyncio import AsyncConnection


class Interception(NamedTuple):
    """The ways in which a table intercepts writes."""

    may_skip_updates: bool = False
    """Whether an UPDATE can report no row although one matches."""
    hides_counts: bool = False
    """Whether written rows can go uncounted, as when a trigger routes them to child tables."""
    ignores_duplicates: bool = False
    has_rules: bool = False
    is_readable: bool = True
    """Whether the user may read all columns."""
    overrides_identity: bool = False
    """Set by a writer whose values must replace those of an identity that is GENERATED ALWAYS."""
    may_skip_deletes: bool = False
    may_skip_inserts: bool = False

    @classmethod
    def of(cls, connection: "AsyncConnection", table: str) -> "Interception":
        """Return what the connection found when it last read the table's columns."""
        return connection.info.get((cls, table)) or cls()

    def remember(self, connection: "AsyncConnection", table: str) -> None:
        """Keep this description for `of`."""
        connection.info[Interception, table] = self
