"""List the MCP tools that a caller may use, and check the calls to processes' tools.

Workers parse the files and apply the schemas, so that users' text cannot stall the node process.
"""

from collections.abc import Callable, Mapping

from molecule.access import policy
from molecule.access.grants import Resource
from molecule.access.policy import Actor
from molecule.cluster.state.cluster_state import ClusterState, Version
from molecule.model.codec import lossless_json
from molecule.model.design_tasks import Task
from molecule.model.errors import InvalidInput, NotFound
from molecule.model.naming.ids import ProcessName
from molecule.model.operations import mcp
from molecule.model.operations.catalog import all_operations
from molecule.model.operations.declaration.base import SIGNED_IN, SUBMIT, Operation
from molecule.node.access.request_guard import current_caller
from molecule.node.design.worker_tasks import WorkerTasks
from molecule.node.operation_handlers import ActionCall, View, handles_action, handles_read
from molecule.node.queries.deployed.source_files import SourceQueries
from molecule.node.queries.deployed.version_cache import VersionCache
from molecule.node.submission.submitter import find_deployment


class ToolHandlers:
    """Caches the tool of each active version, which never changes."""

    def __init__(
        self, state: Callable[[], ClusterState], sources: SourceQueries, tasks: WorkerTasks
    ) -> None:
        self._state, self._sources, self._tasks = state, sources, tasks
        self._tools = VersionCache(state, self._tool)

    @handles_read(mcp.LIST_TOOLS)
    async def _list(self, _name: str, _query: Mapping[str, str]) -> View:
        state, actor = self._state(), current_caller()
        permitted = [
            (environment, state.versions[process, deployment.version])
            for (environment, process), deployment in sorted(state.deployments.items())
            if not deployment.is_deleted
            and state.runs_here(environment, process)
            and policy.allows(actor, SUBMIT, Resource(environment, process))
        ]
        tools = [
            {"environment": environment, "process": version.process, **tool}
            for environment, version in permitted
            if (tool := await self._tools.get(version)) is not None
        ]
        operations = sorted(each.name for each in all_operations() if _may_use(actor, each))
        return {"tools": tools, "operations": operations}

    @handles_action(mcp.CHECK_TOOL_CALL)
    async def _check(self, call: ActionCall[mcp.ToolCallArguments]) -> View:
        """Return the active version, if it is a tool and its schema accepts the input."""
        state, process = self._state(), ProcessName(call.name)
        deployment = find_deployment(state, process, call.arguments["environment"])
        version = state.versions[process, deployment.version]
        tool = await self._tools.get(version)
        if tool is None:
            raise NotFound(f"process {process} is not a tool: it needs a trigger of type mcp")
        arguments = {"schema": tool["schema"], "input": call.arguments["input"]}
        if errors := (await self._tasks.run(Task.CHECK_TOOL_INPUT, arguments))["errors"]:
            raise InvalidInput(f"the arguments do not match the schema: {'; '.join(errors)}")
        return {"version": version.id, "is_volatile": version.durability == "volatile"}

    async def _tool(self, version: Version) -> View | None:
        package = await self._sources.package(version)
        # Most processes cannot be tools, which saves parsing them.
        text = (await self._sources.describe(package)).get("tool") if b"mcp" in package else ""
        return lossless_json.loads_stored(text) if text else None


def _may_use(actor: Actor, operation: Operation) -> bool:
    """Return whether the actor has the permission for anything. Each call is still authorized."""
    caller = policy.at_any_site(actor) if operation.relay else actor
    permission = operation.permission
    return permission == SIGNED_IN or policy.allows_somewhere(caller, permission)
