"""Read the large (TOAST) columns that the log omits from a row that appears under a new key.

A consumer has no earlier value under that key to keep. The table may already hold a newer value,
or no longer hold the row. A later change then follows, so a copy still converges.
"""

import asyncio
from typing import Final

from molecule.connectors.sql.cdc.pgoutput import Relation, RowChange, Texts
from molecule.connectors.sql.cdc.session import Session, quote

_IS_RUNNING: Final = """
    SELECT FROM pg_locks
    WHERE locktype = 'transactionid' AND mode = 'ExclusiveLock' AND transactionid::text = $1
"""
_NAMES: Final = """
    SELECT CASE relkind WHEN 'p' THEN '' ELSE 'ONLY ' END || oid::regclass::text,
        ARRAY(SELECT format_type(each, -1) FROM unnest($2::oid[]) each)
    FROM pg_class WHERE oid = $1
"""
_VISIBILITY_POLL_S: Final = 0.05


def are_needed(change: RowChange, relation: Relation) -> bool:
    """Return whether a row lacks columns, although its key is new to the consumer."""
    new, old = change.new, change.old or {}
    if new is None or len(new) == len(relation.columns) or relation.has_full_identity:
        return False
    # An update that moves a row into the publication's row filter arrives as an insert.
    return change.operation == "insert" or any(
        relation.columns[at].is_identity and new.get(at, text) != text for at, text in old.items()
    )


async def wait_until_visible(session: Session, transaction_id: int) -> None:
    """Wait for a decoded commit to become visible, which a synchronous standby can delay."""
    async with asyncio.timeout(session.timeout_s):
        while await session.fetch(_IS_RUNNING, str(transaction_id)):  # noqa: ASYNC110 - the server has no event for it
            await asyncio.sleep(_VISIBILITY_POLL_S)


async def read(session: Session, change: RowChange, relation: Relation) -> Texts | None:
    """Return the omitted columns, nothing if the row is gone, or None if they cannot be read."""
    columns = relation.columns
    old = {at: text for at, text in (change.old or {}).items() if columns[at].is_identity}
    known = old | (change.new or {})
    omitted = [at for at in range(len(columns)) if at not in known]
    key = [at for at in known if columns[at].is_identity]
    if not omitted:
        return {}
    names = await session.fetch(_NAMES, relation.oid, [columns[at].type_oid for at in key])
    if not names or not key:
        return None
    ((source, types),) = names
    # Unlike a cast to text, `format` gives the form that the log has.
    texts = ", ".join(
        f"CASE num_nulls({name}) WHEN 0 THEN format('%s', {name}) END"
        for name in (quote(columns[at].name) for at in omitted)
    )
    condition = " AND ".join(
        f"{quote(columns[at].name)} = CAST(${number}::text AS {type_})"
        for number, (at, type_) in enumerate(zip(key, types, strict=True), start=1)
    )
    statement = f"SELECT {texts} FROM {source} WHERE {condition}"  # noqa: S608 - quoted names from the catalog
    rows = await session.try_fetch(statement, *(known[at] for at in key))
    if rows is None:
        return None
    return dict(zip(omitted, rows[0], strict=True)) if rows else {}
