"""Query deployed processes, their connections and the credentials of their environments."""

from collections.abc import Callable, Iterable, Mapping, Sequence

from molecule.cluster.rules.data import version_numbers
from molecule.cluster.state.cluster_state import ClusterState, DeploymentName
from molecule.cluster.views import connection_views, core_views, credential_views
from molecule.model.errors import NotFound
from molecule.model.naming.ids import ProcessName
from molecule.model.operations.connections import GET_CONNECTION, LIST_CONNECTIONS, LIST_CREDENTIALS
from molecule.model.operations.processes import GET_PROCESS, LIST_PROCESSES
from molecule.node.access import version_permissions, visibility
from molecule.node.clocks.cluster_clock import wall_ms
from molecule.node.clocks.time_slices import in_slices
from molecule.node.leader.trigger_health import TriggerHealthClient
from molecule.node.operation_handlers import View, handles_read
from molecule.node.queries.connection_sessions import SessionsClient, sessions_view, with_health
from molecule.node.queries.deployed import version_origin
from molecule.node.queries.list_pages import page_bounds


class DeploymentQueries:
    """Reads processes, connections and credentials. Trigger health comes from the leader."""

    def __init__(
        self,
        *,
        state: Callable[[], ClusterState],
        triggers: TriggerHealthClient,
        sessions: SessionsClient | None = None,
        confirmed_leader: Callable[[], str | None],
    ) -> None:
        self._state = state
        self._sessions = sessions
        self._triggers = triggers
        self._confirmed_leader = confirmed_leader

    @handles_read(LIST_PROCESSES)
    async def _processes(self, _name: str, query: Mapping[str, str]) -> View:
        return await self._page(await self._select(query), query)

    async def with_trigger(self, query: Mapping[str, str]) -> View:
        """Return a page of the deployments that have a trigger and match the query."""
        return await self._page(await self._select(query, needs_trigger=True), query)

    async def _select(
        self, query: Mapping[str, str], *, needs_trigger: bool = False
    ) -> list[DeploymentName]:
        state, search = self._state(), query.get("search", "").strip().lower()
        environment, process = query.get("environment", ""), query.get("process", "")

        def is_listed(name: DeploymentName) -> bool:
            deployment = state.deployments[name]
            if deployment.is_deleted or not visibility.includes(*name):
                return False
            version = state.versions[deployment.process, deployment.version]
            return not needs_trigger or version.has_trigger or version.listener is not None

        names = sorted(
            name
            for name in state.deployments
            if environment in ("", name[0]) and process in ("", name[1]) and search in name[1]
        )
        return [name async for name in in_slices(names) if is_listed(name)]

    async def _page(self, names: Sequence[DeploymentName], query: Mapping[str, str]) -> View:
        """Build the views of only the requested page."""
        state = self._state()
        start, end = page_bounds(query, default_limit=len(names))
        views = (
            core_views.deployment_view(state, state.deployments[name]) for name in names[start:end]
        )
        items = await self._with_triggers(views)
        return {"items": items, "next": str(end) if end < len(names) else None}

    @handles_read(GET_PROCESS)
    async def _process(self, name: str, _query: Mapping[str, str]) -> View:
        state = self._state()
        hidden = version_permissions.hidden_versions(state, name)
        versions = [
            {
                "version": version.id,
                "version_number": number,
                "put_at_ms": version.put_at_ms,
                "actor": version.actor,
            }
            for number, version in version_numbers.numbered(state, ProcessName(name))
            if version.id not in hidden
        ]
        if not versions:
            raise NotFound(f"process {name} has never been applied")
        deployments = visibility.filter_views(core_views.list_deployments(state, process=name))
        held = [view for view in core_views.list_held_keys(state) if view["process"] == name]
        return {
            "process": name,
            "deployments": await self._with_triggers(deployments),
            "versions": versions,
            "held_keys": visibility.filter_views(held),
        }

    async def _with_triggers(self, deployments: Iterable[View]) -> list[View]:
        state = self._state()
        sourced = [
            {
                **view,
                "source": version_origin.source_of(state, view["version"]),
                "trigger_held": state.deployments[view["environment"], view["process"]].held
                is not None,
                "sites_only": not state.runs_here(view["environment"], view["process"]),
            }
            async for view in in_slices(deployments)
        ]
        return await self._triggers.add_to(sourced, self._confirmed_leader())

    @handles_read(LIST_CONNECTIONS)
    async def _connections(self, _name: str, query: Mapping[str, str]) -> View:
        wanted = query.get("environment", "")
        connections = visibility.filter_views(connection_views.list_connections(self._state()))
        items = [view for view in connections if wanted in ("", view["environment"])]
        if self._sessions is not None and items:
            reports = await self._sessions.fetch("", self._confirmed_leader())
            items = [*with_health(items, reports, now_ms=wall_ms())]
        return {"items": items, "next": None}

    @handles_read(GET_CONNECTION)
    async def _connection(self, name: str, _query: Mapping[str, str]) -> View:
        environment, _, connection = name.partition("/")
        state = self._state()
        connection_state = state.connections.get((environment, connection))
        if connection_state is None:
            raise NotFound(f"no process deployed in {environment} uses the connection {connection}")
        view = connection_views.connection_view(state, connection_state)
        if self._sessions is None or connection.startswith("guard:"):
            return view
        reports = await self._sessions.fetch(name, self._confirmed_leader())
        (view,) = with_health([view], reports, now_ms=wall_ms())
        return {**view, "sessions": None if reports is None else sessions_view(reports)}

    @handles_read(LIST_CREDENTIALS)
    async def _credentials(self, _name: str, query: Mapping[str, str]) -> View:
        credentials = credential_views.list_credentials(self._state(), query.get("environment", ""))
        return {"items": visibility.filter_views(credentials), "next": None}
