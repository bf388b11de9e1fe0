"""Create, verify and advance a logical replication slot."""

from typing import Any, Final

from molecule.connectors.sql.cdc.position import Position
from molecule.connectors.sql.cdc.session import Session, setup_error
from molecule.model.errors import StepError

_STATUS: Final = """
    SELECT confirmed_flush_lsn AS lsn, wal_status,
        plugin = 'pgoutput' AND database = current_database() AS is_usable,
        to_jsonb(s) ->> 'failover' = 'false' AS can_enable_failover,
        to_jsonb(s) ->> 'invalidation_reason' AS invalidation
    FROM pg_replication_slots s WHERE slot_name = $1
"""
START_AGAIN: Final = "set `slot` to a new name to start again with a new snapshot"


def other_database_error() -> StepError:
    """Return the error for a stored position that belongs to another kind of database."""
    return setup_error(
        f"the capture was started on another kind of database; {START_AGAIN}", "dialect"
    )


class Slot:
    """A replication slot, accessed through one session."""

    def __init__(self, session: Session, name: str) -> None:
        self._session = session
        self.name = name

    async def check_unused(self) -> None:
        """Raise `StepError` if the slot exists, because its owner would lose changes."""
        if await self._status() is not None:
            raise setup_error(
                f"replication slot {self.name} exists, but this trigger did not create it; "
                "set `slot` to another name or, if nothing else uses the slot, set "
                f"`adopt_slot: true` or run `SELECT pg_drop_replication_slot('{self.name}')`",
                "slot_exists",
            )

    async def create(self) -> int:
        """Create the slot unless it exists, and return its first LSN."""
        status = await self._status()
        if status is None:
            statement = "SELECT lsn FROM pg_create_logical_replication_slot($1, 'pgoutput')"
            (status,) = await self._session.fetch(statement, self.name)
        elif not status["is_usable"]:
            raise setup_error(
                f"replication slot {self.name} is not a pgoutput slot of this database; set "
                "`slot` to another name",
                "slot_exists",
            )
        if status["lsn"] is None:
            raise setup_error(
                f"replication slot {self.name} is still being created; PostgreSQL is waiting "
                "for older transactions to end",
                "slot_pending",
            )
        return int(status["lsn"])

    async def verify(self, position: Position) -> int:
        """Return the confirmed LSN. Raises `StepError` if changes after `position` are gone."""
        status = await self._status()
        if status is None:
            problem = "no longer exists (dropped, or lost in a database failover)"
        elif status["wal_status"] == "lost" and status["invalidation"] in (None, "wal_removed"):
            problem = "was invalidated because it exceeded max_slot_wal_keep_size"
        elif status["invalidation"]:
            problem = f"was invalidated ({status['invalidation']})"
        elif status["is_usable"] and position.first_lsn <= (status["lsn"] or 0) <= position.lsn:
            return int(status["lsn"])
        else:
            problem = "was recreated or read by another client, or the cluster was restored"
        raise setup_error(
            f"replication slot {self.name} {problem}, so changes may be missing; {START_AGAIN}",
            "slot_lost",
        )

    async def advance(self, committed: Position) -> None:
        """Release the log before a position that the cluster has committed.

        This also restores a slot that a database crash moved back.
        """
        if await self.verify(committed) < committed.lsn:
            statement = "SELECT FROM pg_replication_slot_advance($1, $2)"
            await self._session.fetch(statement, self.name, committed.lsn)

    async def can_enable_failover(self) -> bool:
        """Return whether the server could copy the slot to its standbys, but does not yet."""
        status = await self._status()
        return bool(status and status["can_enable_failover"])

    async def _status(self) -> Any:
        rows = await self._session.fetch(_STATUS, self.name)
        return rows[0] if rows else None
