"""Handle the designer's requests that a worker answers, such as linting and listing components."""

from collections.abc import Callable, Mapping
from typing import Any

from molecule.access import policy
from molecule.cluster.rules.scheduling import placement
from molecule.cluster.state.cluster_state import ClusterState
from molecule.model.design_tasks import Task
from molecule.model.errors import NotFound
from molecule.model.operations import design, guidance
from molecule.node.access.request_guard import current_caller
from molecule.node.design import component_search
from molecule.node.design.worker_tasks import WorkerTasks
from molecule.node.operation_handlers import ActionCall, CatchUp, View, handles_action, handles_read
from molecule.node.queries.deployed.deployed_files import DeployedFiles


class EditingActions:
    """Adds the environment's deployed files to a request, and passes it to a worker."""

    def __init__(self, tasks: WorkerTasks, deployed: DeployedFiles) -> None:
        self._tasks, self._deployed = tasks, deployed

    @handles_read(guidance.LIST_USABLE_CONNECTIONS)
    async def _connections(self, environment: str, _query: Mapping[str, str]) -> View:
        deployed = await self._deployed.under(current_caller(), environment, {})
        if not deployed.settings:
            raise NotFound(
                f"there is no environment {environment}: list the environments, or give the "
                "draft its own connection and environment files"
            )
        return await self._tasks.run(Task.LIST_USABLE_CONNECTIONS, {}, {}, deployed)

    @handles_action(design.LINT, catch_up=CatchUp.SKIP)
    @handles_action(design.EVALUATE, catch_up=CatchUp.SKIP)
    @handles_action(design.PREVIEW_FILE, catch_up=CatchUp.SKIP)
    @handles_action(design.PREVIEW_SCHEDULE, catch_up=CatchUp.SKIP)
    @handles_action(design.LIST_IMPORTED, catch_up=CatchUp.SKIP)
    @handles_action(design.IMPORT_CONNECTOR, catch_up=CatchUp.SKIP)
    @handles_action(design.ADD_APPLICATION, catch_up=CatchUp.SKIP)
    @handles_action(design.RENDER_TEMPLATE, catch_up=CatchUp.SKIP)
    @handles_action(design.IMPORT_BOOMI, catch_up=CatchUp.SKIP)
    @handles_action(design.DESCRIBE_SCHEMAS, catch_up=CatchUp.SKIP)
    @handles_action(design.IMPORT_SCHEMA, catch_up=CatchUp.SKIP)
    @handles_action(design.RUN_DRAFT, catch_up=CatchUp.SKIP)
    @handles_action(design.TEST_DRAFT, catch_up=CatchUp.SKIP)
    async def _run(self, call: ActionCall[design.TaskArguments]) -> View:
        deployed = None
        if environment := call.arguments["environment"]:
            policy.require_somewhere(call.actor, design.DESIGN, environment)
            deployed = await self._deployed.under(call.actor, environment, call.files)
        task = Task(call.operation.name)
        return await self._tasks.run(task, call.arguments["options"], call.files, deployed)


class ComponentQueries:
    """Asks a worker once, because a node's components change only when it restarts."""

    def __init__(self, tasks: WorkerTasks, state: Callable[[], ClusterState]) -> None:
        self._tasks, self._state = tasks, state
        self._catalog: dict[str, Any] = {}
        self._applications: dict[str, Any] = {}
        self._template: dict[str, Any] = {}

    @handles_read(design.LIST_COMPONENTS)
    async def components(self, _name: str, _query: Mapping[str, str]) -> View:
        """Return the catalog. A component is installed if at least one node can run it."""
        self._catalog = self._catalog or await self._tasks.run(Task.LIST_COMPONENTS, {})
        nodes = self._state().nodes.values()
        items = [
            {
                **item,
                "installed": any(
                    not placement.missing_software(item["requires"], node) for node in nodes
                ),
            }
            for item in self._catalog["items"]
        ]
        return {**self._catalog, "items": items}

    @handles_read(design.LIST_APPLICATIONS)
    async def _list_applications(self, _name: str, _query: Mapping[str, str]) -> View:
        self._applications = self._applications or await self._tasks.run(Task.LIST_APPLICATIONS, {})
        return dict(self._applications)

    @handles_read(design.DESCRIBE_TEMPLATE)
    async def _describe_template(self, _name: str, _query: Mapping[str, str]) -> View:
        self._template = self._template or await self._tasks.run(Task.DESCRIBE_TEMPLATE, {})
        return dict(self._template)

    @handles_read(guidance.FIND_COMPONENTS)
    async def _find(self, name: str, query: Mapping[str, str]) -> View:
        return component_search.find(await self.components(name, query), query)

    @handles_read(guidance.GET_COMPONENT)
    async def _get(self, name: str, query: Mapping[str, str]) -> View:
        return component_search.describe(await self.components(name, query), name, query)
