"""Notice when a table leaves the publication, which PostgreSQL does not report.

Membership belongs to a table and not to its name, so replacing a table silently ends its changes.
"""

from collections.abc import Mapping
from typing import Final

from molecule.connectors.sql.cdc.session import Session, quote, setup_error
from molecule.connectors.sql.cdc.slot import START_AGAIN

_PUBLISHED: Final = """
    SELECT format('%I.%I', schemaname, tablename), c.oid, coalesce(r.oid, 0)
    FROM pg_publication_tables
    JOIN pg_publication p USING (pubname)
    JOIN pg_namespace n ON nspname = schemaname
    JOIN pg_class c ON relnamespace = n.oid AND relname = tablename
    LEFT JOIN pg_publication_rel r ON prpubid = p.oid AND prrelid = c.oid
    WHERE pubname = $1
"""
_EXISTING: Final = """
    SELECT format('%I.%I', nspname, relname), c.oid
    FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
    WHERE relkind IN ('r', 'p') AND format('%I.%I', nspname, relname) = ANY($1::text[])
"""
_GONE: Final = [0, 0]
_GONE_MAX: Final = 100
"""How many names of dropped tables are remembered, in case a new table takes one."""

Members = Mapping[str, list[int]]
"""The OIDs of each table and of its entry in the publication, by the table's name."""


async def check(session: Session, publication: str, known: Members) -> tuple[Members, list[str]]:
    """Return the current members and warnings. Raises `StepError` if a table was replaced."""
    published = {name: oids for name, *oids in await session.fetch(_PUBLISHED, publication)}
    missing = [name for name in known if name not in published]
    existing = dict(map(tuple, await session.fetch(_EXISTING, missing))) if missing else {}
    return compare(publication, known, published, existing)


def compare(
    publication: str, known: Members, published: Members, unpublished: Mapping[str, int]
) -> tuple[Members, list[str]]:
    """Compare the known members with the published tables, and with other tables of their names."""
    gone, warnings = [], []
    for name, oids in known.items():
        if name in published:
            if published[name] != oids:
                warnings.append(
                    f"table {name} was replaced or added to publication {publication} again, so "
                    f"some of its rows may be missing; if they are needed, {START_AGAIN}"
                )
        elif name not in unpublished:
            gone.append(name)
            if oids != _GONE:
                warnings.append(f"table {name} was dropped or renamed, so its changes have ended")
        elif unpublished[name] == oids[0]:
            warnings.append(
                f"table {name} was removed from publication {publication}, so its changes are no "
                "longer captured"
            )
        else:
            raise setup_error(
                f"table {name} was replaced by a table that is not in publication {publication}, "
                f"so its changes are missing; run `ALTER PUBLICATION {quote(publication)} ADD "
                f"TABLE {name}` to continue without them, and {START_AGAIN} if they are needed",
                "table_replaced",
            )
    return dict.fromkeys(gone[-_GONE_MAX:], _GONE) | dict(published), warnings
