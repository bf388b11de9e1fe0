"""Keep a PostgreSQL publication equal to the captured tables.

Invariant: only a table with a replica identity is added, because PostgreSQL would otherwise refuse
the application's updates to it.
"""

import asyncio
from collections.abc import Collection
from contextlib import suppress
from typing import Any, Final

from molecule.component.contract import CallContext
from molecule.connectors.sql.cdc import catalog
from molecule.connectors.sql.cdc.session import open_session, quote, setup_error
from molecule.connectors.sql.connector import Sql
from molecule.connectors.sql.replication.catalog import SourceTable
from molecule.model.errors import StepError
from molecule.model.naming.ids import EffectKey

_OPTIONS: Final = (
    "(publish = 'insert, update, delete, truncate', publish_via_partition_root = true)"
)
_IS_COMPLETE: Final = """
    SELECT pubinsert AND pubupdate AND pubdelete AND pubtruncate AND pubviaroot
    FROM pg_publication WHERE pubname = $1
"""
# The view pg_publication_tables would wait for a lock on any of the tables.
_MEMBERS: Final = """
    SELECT c.oid, r.oid AS entry, format('ONLY %I.%I', nspname, relname) AS source,
        to_jsonb(r) ->> 'prqual' AS row_filter, pg_has_role(pubowner, 'USAGE') AS is_owner
    FROM pg_publication p
    CROSS JOIN pg_class c JOIN pg_namespace n ON n.oid = relnamespace
    LEFT JOIN pg_publication_rel r ON prpubid = p.oid AND prrelid = c.oid
    WHERE pubname = $1 AND relkind IN ('r', 'p') AND (puballtables OR r.oid IS NOT NULL)
"""


class Publication:
    """The publication of one trigger, which has the name of its slot."""

    def __init__(self, client: Sql, name: str, timeout_s: float) -> None:
        self._client, self._name, self._timeout_s = client, name, timeout_s
        self.needs_retry = False
        """Whether a statement of the last `publish` failed."""

    async def check_unused(self) -> None:
        """Raise `StepError` if the server cannot capture changes, or the slot has an owner."""
        async with open_session(self._client, self._timeout_s) as session:
            await catalog.check_server(session)
        if await self._fetch("SELECT FROM pg_replication_slots WHERE slot_name = $1", self._name):
            raise setup_error(
                f"replication slot {self._name} exists, but this trigger did not create it; set "
                "`slot` to another name or, if nothing else uses the slot, run "
                f"`SELECT pg_drop_replication_slot('{self._name}')`",
                "slot_exists",
            )

    async def create(self) -> None:
        """Create the publication unless it exists, and make it publish every kind of change."""
        rows = await self._fetch(_IS_COMPLETE, self._name)
        if not rows:
            await self._run(f"CREATE PUBLICATION {quote(self._name)} WITH {_OPTIONS}")
        elif not rows[0][0]:
            await self._alter(f"SET {_OPTIONS}")

    async def drop_slot(self) -> None:
        """Drop the slot if it exists in this database."""
        await self._fetch(
            "SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots "
            "WHERE slot_name = $1 AND database = current_database()",
            self._name,
        )

    async def publish(self, tables: Collection[SourceTable]) -> dict[str, str]:
        """Add and remove tables, and return the error of each table that is not published.

        The `version` of a table gains its entry, because changes are missing between two entries.
        """
        self.needs_retry = False
        errors, members = {}, await self._members()
        for oid in members.keys() - {table.oid for table in tables}:
            if members[oid]["entry"] and members[oid]["is_owner"]:
                with suppress(StepError):  # The table is locked, and the next call tries again.
                    await self._alter(f"DROP TABLE {members[oid]['source']}")
        missing = [table for table in tables if table.oid not in members]
        for table in missing:
            try:
                await self._alter(f"ADD TABLE {table.source}")
            except StepError as error:
                errors[table.name] = error.message
        members = await self._members() if missing else members
        for table in tables:
            member = members.get(table.oid)
            if member is None or member["row_filter"]:
                problem = f"publication {self._name} must have the table without a row filter"
                errors.setdefault(table.name, problem)
            else:
                table.version += f" {member['entry']}"
        return errors

    async def _members(self) -> dict[int, Any]:
        return {row["oid"]: row for row in await self._fetch(_MEMBERS, self._name)}

    async def _fetch(self, statement: str, argument: Any) -> list[Any]:
        async with open_session(self._client, self._timeout_s) as session:
            return await session.fetch(statement, argument)

    async def _alter(self, action: str) -> None:
        await self._run(f"ALTER PUBLICATION {quote(self._name)} {action}")

    async def _run(self, statement: str) -> None:
        deadline = asyncio.get_running_loop().time() + self._timeout_s
        call = CallContext(EffectKey("publication"), self._timeout_s, deadline, lambda: None)
        try:
            async with self._client.write_transaction(call) as connection:
                await connection.exec_driver_sql(statement)
        except StepError as error:
            self.needs_retry = True
            message = f"{error.message}; have an administrator run `{statement}`"
            raise setup_error(message, "publication") from error
