"""Authorize the design tasks that call real systems, and hand them to a worker.

A draft can name any address, file and credential, so such a task is as powerful as a deployment.

Invariant: a task runs only for a caller who could deploy the same files to the environment now.
"""

from collections.abc import Mapping
from typing import Any, Final

from molecule.access import policy
from molecule.access.grants import Resource
from molecule.access.policy import Actor
from molecule.cluster.state.cluster_state import ClusterState
from molecule.definition.resources import environment_codec
from molecule.model.design_tasks import Task
from molecule.model.errors import Conflict, InvalidInput
from molecule.model.operations import design
from molecule.model.operations.declaration.base import USE_CONNECTION
from molecule.model.operations.deployments import APPLY
from molecule.node.access import apply_checks, promotion_rules, version_permissions
from molecule.node.access.payloads.payload_guard import READ_PAYLOADS
from molecule.node.access.records import site_attachment_records
from molecule.node.design.worker_tasks import WorkerTasks
from molecule.node.operation_handlers import ActionCall, View, handles_action
from molecule.node.queries.deployed.deployed_files import DeployedFiles
from molecule.node.tenants.grant_store import GrantStore
from molecule.wire.v1 import worker_pb2 as w

_SHARED_FOLDERS: Final = ("connections/", "connectors/", "environments/")


class LiveTasks:
    """Reads the triggers and syncs of drafts, and lets other handlers use their connections."""

    def __init__(self, tasks: WorkerTasks, deployed: DeployedFiles, grants: GrantStore) -> None:
        self._tasks, self._deployed, self._grants = tasks, deployed, grants

    @handles_action(design.READ_TRIGGER)
    @handles_action(design.PLAN_SYNC_DRAFT)
    async def _read(self, call: ActionCall[design.TaskArguments]) -> View:
        deployed = await self.admit_process(call)
        task = Task(call.operation.name)
        return await self._tasks.run(task, call.arguments["options"], call.files, deployed)

    @handles_action(design.READ_SYNC_SIDE)
    async def _read_side(self, call: ActionCall[design.TaskArguments]) -> View:
        environment, _ = _authorized_process(call)
        options = call.arguments["options"]
        return await self.run_on_connection(
            call.actor,
            Task.READ_SYNC_SIDE,
            environment=environment,
            connection=options["connection"],
            files=call.files,
            options=options,
        )

    async def run_on_connection(
        self,
        actor: Actor,
        task: Task,
        *,
        environment: str,
        connection: str,
        files: Mapping[str, bytes],
        options: Mapping[str, Any],
    ) -> dict[str, Any]:
        """Run a task that uses only `connection`, which it finds in its argument of that name.

        Processes in `files` are ignored. The caller checks `payload.read` if it returns data.
        """
        policy.require_somewhere(actor, APPLY.permission, environment)
        version_permissions.require_connections(actor, environment, [connection])
        files = {path: text for path, text in files.items() if path.startswith(_SHARED_FOLDERS)}
        deployed = await self._admit(actor, environment, files, process="")
        return await self._tasks.run(task, {**options, "connection": connection}, files, deployed)

    async def admit_process(self, call: ActionCall[design.TaskArguments]) -> w.Deployed:
        """Authorize a task on the call's process, and return what its files are laid over."""
        environment, process = _authorized_process(call)
        return await self._admit(call.actor, environment, call.files, process=process)

    async def _admit(
        self, actor: Actor, environment: str, files: Mapping[str, bytes], *, process: str
    ) -> w.Deployed:
        """Make the checks of a deployment, and return what the files are laid over."""
        state = self._grants.state()
        site_attachment_records.require_unmanaged(state, actor, environment)
        if not state.runs_here(environment):
            raise Conflict(
                f"environment {environment} runs only at sites, so this hub cannot use its "
                "connections: use a site, or an environment that runs here"
            )
        require_unguarded(state, actor, Resource(environment, process))
        deployed = await self._deployed.under(actor, environment, files)
        if not self._grants.may_grant(actor, environment):
            deployed.grants = (await self._grants.current(environment)).encode()
        if apply_checks.may_change_everything(actor, environment):
            return deployed
        built = await self._tasks.build(files, deployed)
        changes = apply_checks.ApplyChanges(state, environment, deployed.settings, built)
        changes.require_apply(actor, ())
        # An unchanged version needs no permission to deploy, but this call uses its connections.
        gates = [gate for each in built.versions for gate in each.options.gates]
        version_permissions.require_connections(actor, environment, {g.connection for g in gates})
        if process and all(each.process != process for each in built.versions):
            # A called process has no version that lists its connections.
            policy.require(actor, USE_CONNECTION, Resource(environment))
        return deployed


def require_unguarded(
    state: ClusterState, actor: Actor, target: Resource, *, place: str = ""
) -> None:
    """Raise `Conflict` if the actor's changes to the target need an approval or checks."""
    if promotion_rules.is_guarded(state, actor, target):
        raise Conflict(
            f"environment {target.environment} has a promotion rule{place} that a draft has not "
            "met, so drafts cannot use its connections: design in a development environment"
        )


def _authorized_process(call: ActionCall[design.TaskArguments]) -> tuple[str, str]:
    environment, process = call.arguments["environment"], call.arguments["options"]["process"]
    if call.name != f"{environment}/{process}":
        raise InvalidInput("the request names two different processes", field="process")
    for permission in (APPLY.permission, READ_PAYLOADS):
        policy.require(call.actor, permission, Resource(environment, process))
    return environment, process


def allows_writes(deployed: w.Deployed) -> bool:
    """Return the stored switch. The draft's own environment file must not be able to set it."""
    return bool(deployed.settings and environment_codec.decode(deployed.settings).draft_writes)
