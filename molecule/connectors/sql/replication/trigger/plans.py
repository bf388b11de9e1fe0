"""Choose how a table is kept current, given its columns and the trigger's method.

A table is loaded in full if its primary key is missing, or if a key column is excluded, held,
dropped or computed. With `cursor`, so is one whose cursor column is missing, excluded, hashed or
held. With `cdc`, so is a system-versioned table of MariaDB, and a PostgreSQL table that is
unlogged, has a deferrable or generated key or no replica identity, or hides rows from the user.
"""

import hashlib
from dataclasses import dataclass, field, replace
from functools import partial
from typing import Any

from molecule.connectors.sql.replication.catalog import SourceTable
from molecule.connectors.sql.replication.trigger.settings import Method, Settings
from molecule.model.codec.payload import encode_value
from molecule.model.runtime.replicated_tables import Destination, TableState


@dataclass(frozen=True, slots=True)
class Plan:
    """The method for one table."""

    source: SourceTable
    method: Method
    note: str = ""
    """The reason for loading the table periodically, if the trigger's method is another one."""
    cursor: dict[str, Any] = field(default_factory=dict)
    """The fields `cursor` and `lookback`."""
    digest: str = ""
    """Changes whenever the target's rows may no longer fit the source."""
    destination: Destination | None = None
    """None if the steps see change events."""


def for_destination(plan: Plan, destination: Destination) -> Plan:
    """Return the plan of one copy of a table."""
    if plan.method is not Method.FULL and not destination.key:
        reason = f"its key does not reach step {destination.step} unchanged"
        plan = _reloading(plan.source, reason)
    return replace(plan, destination=destination)


def _reloading(source: SourceTable, reason: str) -> Plan:
    return Plan(source, Method.FULL, f"is loaded in full every `reload_every`, because {reason}")


def choose(settings: Settings, source: SourceTable, state: TableState) -> Plan:
    """Return the plan without its digest."""
    reloading = partial(_reloading, source)
    if settings.method is Method.FULL:
        return Plan(source, Method.FULL)
    if not state.key:
        return reloading("its key is excluded or held" if source.key else "it has no primary key")
    if settings.method is Method.CURSOR:
        for name in state.columns:
            if name.lower() == settings.cursor.lower() and name not in state.hashed:
                cursor = {"cursor": name, "lookback": settings.lookback}
                return Plan(source, Method.CURSOR, cursor=cursor)
        return reloading(f"its column {settings.cursor} is missing, excluded, hashed or held")
    if source.capture_obstacle:
        return reloading(source.capture_obstacle)
    return Plan(source, Method.CDC)


def digest(plan: Plan, state: TableState, *others: object) -> str:
    """Return the digest of everything that the target's rows depend on."""
    columns = [(*column, state.column_ids.get(column[0])) for column in state.columns.items()]
    parts = [state.target, columns, state.key, state.hashed, plan.cursor.get("cursor"), *others]
    if plan.method is not Method.FULL:
        parts += [plan.method.value, plan.source.version]
    return hashlib.sha256(encode_value(parts)).hexdigest()[:16]
