"""Read the tables of an `sql.replicate` trigger from its groups."""

from functools import lru_cache
from typing import Final, NamedTuple

from molecule.cluster.state.cluster_state import ClusterState, DeploymentName, Group, Version
from molecule.model.errors import NotFound
from molecule.model.naming.ids import GroupId, ProcessName
from molecule.model.runtime import replicated_tables
from molecule.model.runtime.replicated_tables import Phase, SourceState, TableState
from molecule.model.runtime.versions import version_traits

# The leader reports every table's lag each second, and most tables are idle.
_CACHED_TABLES: Final = 4_096
_table_group: Final = lru_cache(_CACHED_TABLES)(replicated_tables.table_group)
_NOT_COPIED: Final = (Phase.HELD, Phase.DROPPED)


class TableProgress(NamedTuple):
    """A table, the group of its executions, and the time up to which the target is complete."""

    table: TableState
    group: Group
    current_at_ms: int

    @property
    def is_copied(self) -> bool:
        """Whether the target is expected to follow the source."""
        return self.table.phase not in _NOT_COPIED

    def lag_ms(self, now_ms: int) -> int | None:
        """Return the age of the target's data, or None if the table is not copied."""
        return max(0, now_ms - self.current_at_ms) if self.is_copied else None


class Replication(NamedTuple):
    """A deployed process and its tables, ordered by name."""

    name: DeploymentName
    version: Version
    tables: dict[str, TableProgress]

    def table(self, name: str) -> TableProgress:
        """Return one table. Raises `NotFound`."""
        if name not in self.tables:
            raise NotFound(f"{self.name[1]} replicates no table {name}")
        return self.tables[name]


def find(state: ClusterState, path: str) -> Replication:
    """Return the replication `ENVIRONMENT/PROCESS`. Raises `NotFound`."""
    environment, _, process = path.partition("/")
    name = (environment, ProcessName(process))
    deployment = state.deployments.get(name)
    if deployment is None or deployment.is_deleted:
        raise NotFound(f"no process {process} is deployed in {environment}")
    version = state.versions[deployment.process, deployment.version]
    if version_traits.REPLICATES not in version.traits:
        raise NotFound(f"{process} replicates no tables, because its trigger is not sql.replicate")
    return Replication(name, version, _tables(state, name))


def lags_ms(
    state: ClusterState, name: DeploymentName, version: Version, *, now_ms: int
) -> dict[str, int]:
    """Return the lag of each table that a deployed version copies."""
    if version_traits.REPLICATES not in version.traits:
        return {}
    return {
        table: max(0, now_ms - at_ms)
        for table, group, at_ms in _groups(state, name)
        if _phase(group.name) not in _NOT_COPIED
    }


def missing_columns(state: ClusterState, name: DeploymentName) -> dict[str, str]:
    """Return each `TABLE.COLUMN` whose loss has stopped its table, with its likely new name."""
    deployment = state.deployments[name]
    version = state.versions.get((deployment.process, deployment.version))
    if deployment.is_deleted or version is None or version_traits.REPLICATES not in version.traits:
        return {}
    return {
        f"{table}.{column}": new_name
        for table, group, _ in _groups(state, name)
        if _phase(group.name) == Phase.FAILING
        for column, new_name in TableState.decode(group.name).missing_columns.items()
    }


def _tables(state: ClusterState, name: DeploymentName) -> dict[str, TableProgress]:
    return {
        table: TableProgress(TableState.decode(group.name), group, at_ms)
        for table, group, at_ms in _groups(state, name)
    }


@lru_cache(_CACHED_TABLES)
def _phase(stored: str) -> str:
    return TableState.decode(stored).phase


def _groups(state: ClusterState, name: DeploymentName) -> list[tuple[str, Group, int]]:
    source = state.groups.get(GroupId(replicated_tables.source_group(*name)))
    listed = state.groups.get(GroupId(replicated_tables.names_group(*name)))
    stored = SourceState.decode(source.name if source else "")
    current_at_ms = stored.table_times(listed.name if listed else "")
    return [
        (table, group, at_ms)
        for table, at_ms in sorted(current_at_ms.items())
        if (group := state.groups.get(GroupId(_table_group(*name, table))))
    ]
