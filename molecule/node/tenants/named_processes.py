"""Deploy the named processes over an environment's current files, leaving the others alone."""

import re
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from typing import Final

import orjson

from molecule.access import policy
from molecule.access.grants import Resource
from molecule.cluster.handlers.deployments import deployment_commands
from molecule.cluster.state.cluster_state import ClusterState, Deployment
from molecule.model.errors import Conflict, InvalidInput
from molecule.model.naming.ids import ProcessName
from molecule.model.operations.deployments import ApplyArguments
from molecule.node.access.records.promotion_records import settings_digest
from molecule.node.operation_handlers import ActionCall
from molecule.node.queries.deployed.deployed_files import DeployedFiles
from molecule.node.queries.deployed.source_files import short_version
from molecule.wire.v1 import worker_pb2 as w

_NEW_ENVIRONMENT: Final = re.compile(r"[A-Za-z0-9][A-Za-z0-9_.-]{0,62}")


@dataclass(frozen=True, slots=True)
class NamedProcesses:
    """The processes to deploy, what their files are laid over, and what the caller expects."""

    processes: tuple[str, ...]
    deployed: w.Deployed
    changes_settings: bool
    """Whether the environment is new, or the request has an environment file."""
    settings_digest: str
    instead_of: str
    trigger_on: bool | None

    def check(self, state: ClusterState, versions: Iterable[w.BuiltVersion]) -> None:
        """Raise `Conflict` if an active version or the settings are not the expected ones."""
        environment = self.deployed.environment
        for built in versions:
            active = self._active(state, built.process)
            version = active.version if active else deployment_commands.NOT_DEPLOYED
            # A request that is sent again after it has succeeded finds its own version.
            if not version.startswith(self.instead_of) and version != built.version:
                now = "is not deployed"
                if active:
                    now = f"runs version {short_version(version)}, deployed by {active.actor},"
                raise Conflict(
                    f"{built.process} {now} in {environment}, but the request expected "
                    f"{short_version(self.instead_of)}: review the difference and deploy again",
                    active=active.version if active else "",
                )
        if self.changes_settings and settings_digest(state, environment) != self.settings_digest:
            raise Conflict(f"the settings of {environment} changed in the meantime: try again")

    def replaces(self, state: ClusterState, process: str) -> str:
        """Return the condition under which the state machine activates a checked version."""
        if not self.instead_of:
            return ""
        if active := self._active(state, process):
            return active.version
        return deployment_commands.NOT_DEPLOYED

    def narrow(self, state: ClusterState, reply: w.WorkerReply) -> w.WorkerReply:
        """Return a build with only these processes, and with their triggers switched as wanted."""
        by_name = {each.process: each for each in reply.versions}
        if missing := [process for process in self.processes if process not in by_name]:
            raise InvalidInput(
                f"the files have no process {missing[0]} that can be deployed; a process with "
                "the trigger `called` is deployed as part of the processes that call it",
                field="process",
            )
        versions = [by_name[process] for process in self.processes]
        self.check(state, versions)
        before = self.deployed.settings
        settings = reply.environment_settings if self.changes_settings else before
        for built in versions:
            active, wanted = self._active(state, built.process), self.trigger_on
            if wanted is None and active and _switch(before, built) == _switch(settings, built):
                wanted = active.trigger_on
            if wanted is not None:
                has_trigger = built.options.has_trigger or built.options.HasField("listener")
                built.trigger_on = wanted and has_trigger
        return w.WorkerReply(
            versions=versions, environment_settings=settings, warnings=reply.warnings
        )

    def _active(self, state: ClusterState, process: str) -> Deployment | None:
        deployment = state.deployments.get((self.deployed.environment, ProcessName(process)))
        return None if deployment is None or deployment.is_deleted else deployment


def _switch(settings: bytes, built: w.BuiltVersion) -> object:
    return orjson.loads(settings)["triggers"].get(built.process)


@dataclass(frozen=True, slots=True)
class SettingsChange(NamedProcesses):
    """A deployment of no process. `edit` turns the built settings into those to store."""

    edit: Callable[[bytes], bytes]

    def narrow(self, state: ClusterState, reply: w.WorkerReply) -> w.WorkerReply:
        self.check(state, ())
        return w.WorkerReply(environment_settings=self.edit(reply.environment_settings))


async def of_call(
    call: ActionCall[ApplyArguments], state: ClusterState, deployed_files: DeployedFiles
) -> NamedProcesses | None:
    """Return the request's processes, or None if it applies a whole repository."""
    environment, fields = call.name, call.arguments
    _check_request(state, environment, fields)
    if not fields.get("process"):
        return None
    processes = tuple(dict.fromkeys(fields["process"].split(",")))
    for process in processes:
        policy.require(call.actor, call.operation.permission, Resource(environment, process))
    digest = settings_digest(state, environment)
    return NamedProcesses(
        processes,
        await deployed_files.under(call.actor, environment, call.files),
        changes_settings=not digest or f"environments/{environment}.yaml" in call.files,
        settings_digest=digest,
        instead_of=fields.get("instead_of", ""),
        trigger_on=fields.get("trigger_on"),
    )


def _check_request(state: ClusterState, environment: str, fields: ApplyArguments) -> None:
    if not fields.get("process"):
        if "instead_of" in fields or "trigger_on" in fields:
            raise InvalidInput("instead_of and trigger_on need `process`", field="process")
    elif fields.get("prune") or fields.get("settings_only"):
        raise InvalidInput(
            "process cannot be combined with prune or settings_only", field="process"
        )
    elif "," in fields["process"] and fields.keys() & {"base_version", "base_files"}:
        raise InvalidInput("a base belongs to one process, so name only that one", field="process")
    else:
        check_environment_name(state, environment)


def check_environment_name(state: ClusterState, environment: str) -> None:
    """Raise `InvalidInput` if the environment does not exist and cannot have this name."""
    if environment not in state.environments and not _NEW_ENVIRONMENT.fullmatch(environment):
        raise InvalidInput(
            "the name of a new environment may have up to 63 letters, digits, `_`, `.` and `-`",
            field="environment",
        )
