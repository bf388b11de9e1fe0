"""Check that a server is set up for logical replication, and describe a publication's tables."""

from dataclasses import dataclass
from typing import Final

from molecule.connectors.sql.cdc import event_types
from molecule.connectors.sql.cdc.session import Session, quote, setup_error
from molecule.model.types.field_types import FieldTypes

_SERVER: Final = """
    SELECT current_setting('wal_level') AS wal_level, pg_is_in_recovery() AS is_standby,
        rolname, rolsuper OR rolreplication AS may_replicate
    FROM pg_roles WHERE rolname = current_user
"""
_KEY: Final = """
    SELECT attname, format_type(atttypid, atttypmod)
    FROM unnest((
        SELECT indkey[0:indnkeyatts - 1] FROM pg_index
        WHERE indrelid = $1 AND (indisreplident OR indisprimary)
        ORDER BY indisreplident DESC LIMIT 1
    )) WITH ORDINALITY AS part (number, rank)
    JOIN pg_attribute ON attrelid = $1 AND attnum = number
    ORDER BY rank
"""
# `to_jsonb` reads the columns that versions before 15 lack. Versions before 18 list generated
# columns but do not publish them.
_TABLES: Final = """
    SELECT c.oid, schemaname, tablename, relkind = 'p' AS is_partitioned,
        CAST(relreplident AS text) AS identity, pubupdate OR pubdelete AS needs_identity,
        to_jsonb(t) ->> 'rowfilter' AS row_filter, published.names,
        published.type_oids, published.modifiers,
        published.is_readable AND has_schema_privilege(n.oid, 'USAGE') AS is_readable
    FROM pg_publication_tables t
    JOIN pg_publication USING (pubname)
    JOIN pg_namespace n ON nspname = schemaname
    JOIN pg_class c ON relnamespace = n.oid AND relname = tablename,
    LATERAL (
        SELECT array_agg(attname ORDER BY attnum) AS names,
            array_agg(atttypid ORDER BY attnum) AS type_oids,
            array_agg(atttypmod ORDER BY attnum) AS modifiers,
            bool_and(has_column_privilege(c.oid, attnum, 'SELECT')) AS is_readable
        FROM pg_attribute
        WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped
            AND (attgenerated = '' OR current_setting('server_version_num')::int >= 180000)
            AND coalesce(to_jsonb(t) -> 'attnames' ? attname, true)
    ) published
    WHERE pubname = $1 ORDER BY c.oid
"""


@dataclass(frozen=True, slots=True)
class Table:
    """A published table, as the snapshot reads it."""

    oid: int
    name: str
    source: str
    """The table as written after FROM."""
    columns: tuple[str, ...]
    key: dict[str, str]
    """The SQL type of each key column, in index order."""
    row_filter: str | None
    event_types: FieldTypes


async def check_server(session: Session) -> None:
    """Raise `StepError` unless this user can use logical replication on this server."""
    (server,) = await session.fetch(_SERVER)
    if server["is_standby"]:
        raise setup_error(
            "the server is a standby; point the connection's url at the primary", "standby"
        )
    if server["wal_level"] != "logical":
        raise setup_error(
            f"wal_level is {server['wal_level']}, but sql.cdc requires logical; run "
            "`ALTER SYSTEM SET wal_level = logical` and restart PostgreSQL",
            "wal_level",
        )
    if not server["may_replicate"] and not await _has_rds_replication(session):
        raise setup_error(
            "the database user may not use replication slots; run "
            f"`ALTER ROLE {quote(server['rolname'])} REPLICATION`",
            "privilege",
        )


async def _has_rds_replication(session: Session) -> bool:
    """Amazon RDS grants replication through a role instead of the attribute."""
    statement = (
        "SELECT FROM pg_roles WHERE rolname = 'rds_replication' AND pg_has_role(oid, 'USAGE')"
    )
    return bool(await session.fetch(statement))


async def publication_oid(session: Session, name: str) -> int:
    """Return the OID of a publication. Raises `StepError` if it does not exist."""
    rows = await session.fetch("SELECT oid FROM pg_publication WHERE pubname = $1", name)
    if not rows:
        raise setup_error(
            f"publication {name} does not exist in this database; run "
            f"`CREATE PUBLICATION {quote(name)} FOR TABLE ...`",
            "publication",
        )
    return int(rows[0]["oid"])


async def read_key(session: Session, oid: int) -> dict[str, str]:
    """Return the columns and types of a table's replica identity index or primary key."""
    return {row[0]: row[1] for row in await session.fetch(_KEY, oid)}


async def read_tables(session: Session, publication: str, *, for_snapshot: bool) -> list[Table]:
    """Return the published tables by OID. Raises `StepError` if one cannot be captured."""
    tables = []
    for row in await session.fetch(_TABLES, publication):
        name = f"{row['schemaname']}.{row['tablename']}"
        quoted = f"{quote(row['schemaname'])}.{quote(row['tablename'])}"
        key = await read_key(session, row["oid"])
        if not key and (for_snapshot or (row["needs_identity"] and row["identity"] != "f")):
            raise setup_error(
                f"table {name} has no primary key; add one, or set `snapshot: false` and run "
                f"`ALTER TABLE {quoted} REPLICA IDENTITY FULL`",
                "no_key",
            )
        if for_snapshot and not row["is_readable"]:
            raise setup_error(
                f"the database user may not read {name} for the snapshot; run "
                f"`GRANT SELECT ON {quoted} TO ...`, and grant USAGE on its schema",
                "privilege",
            )
        # Tables that inherit from this one are published separately.
        source = quoted if row["is_partitioned"] else f"ONLY {quoted}"
        columns = tuple(row["names"])
        declared = map(event_types.postgresql_type, row["type_oids"], row["modifiers"])
        types = event_types.of_columns(zip(columns, declared, strict=True))
        tables.append(Table(row["oid"], name, source, columns, key, row["row_filter"], types))
    if not tables:
        raise setup_error(
            f"publication {publication} has no tables; run "
            f"`ALTER PUBLICATION {quote(publication)} ADD TABLE ...`",
            "publication",
        )
    return tables
