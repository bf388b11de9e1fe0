"""Detect changes to PostgreSQL's catalog with one short query.

Every change to a definition writes a new version of a catalog row, which has another position or
transaction. Temporary tables are left out, because applications create them all the time.

Invariant: the query covers every catalog that `catalog` and `publication` read. A row of
`pg_depend` changes only together with its expression in `pg_attrdef`.
"""

from typing import Final

from molecule.connectors.sql.cdc.session import open_session
from molecule.connectors.sql.connector import Sql
from molecule.connectors.sql.dialects.postgresql.dialect import Postgresql

_FINGERPRINT: Final = """
    WITH schemas AS (SELECT oid, ctid, xmin FROM pg_namespace WHERE nspname !~ '^pg_'),
    tables AS (
        SELECT oid, ctid, xmin, relrowsecurity FROM pg_class
        WHERE relkind IN ('r', 'p', 'f') AND relpersistence <> 't'
    )
    SELECT count(*), sum(hashtidextended(ctid, xmin::text::bigint)), current_schemas(false),
        ARRAY(SELECT oid FROM tables WHERE relrowsecurity AND row_security_active(oid) ORDER BY 1),
        ARRAY(SELECT oid FROM pg_publication WHERE pg_has_role(pubowner, 'USAGE') ORDER BY 1)
    FROM (
        SELECT ctid, xmin FROM schemas
        UNION ALL SELECT ctid, xmin FROM tables
        UNION ALL SELECT ctid, xmin FROM pg_attribute
            WHERE attnum > 0 AND attrelid IN (SELECT oid FROM tables)
        UNION ALL SELECT ctid, xmin FROM pg_attrdef WHERE adrelid IN (SELECT oid FROM tables)
        UNION ALL SELECT ctid, xmin FROM pg_index WHERE indrelid IN (SELECT oid FROM tables)
        UNION ALL SELECT ctid, xmin FROM pg_type WHERE typnamespace IN (SELECT oid FROM schemas)
        UNION ALL SELECT ctid, xmin FROM pg_enum
        UNION ALL SELECT ctid, xmin FROM pg_inherits
        UNION ALL SELECT ctid, xmin FROM pg_publication
        UNION ALL SELECT ctid, xmin FROM pg_publication_rel
    ) versions
"""


async def read_fingerprint(client: Sql, timeout_s: float) -> str:
    """Return a value that changes with any table's definition, or "" if there is none."""
    if not isinstance(client.dialect, Postgresql):
        return ""
    async with open_session(client, timeout_s) as session:
        rows = await session.try_fetch(_FINGERPRINT)
    return repr(tuple(rows[0])) if rows else ""
