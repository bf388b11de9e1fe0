"""Operator controls: pause, fire or rewind triggers, pause or purge queues, set maintenance mode.

Overrides on connections are in `connections.py`. When an action is not possible, the error says
what to do instead.
"""

from collections.abc import Callable
from typing import Final

from molecule.access.policy import Actor
from molecule.cluster.state.cluster_state import ClusterState, Group
from molecule.cluster.state.command_outcome import Applied
from molecule.config import Limits
from molecule.model.errors import Conflict, MoleculeError, NotFound, OutcomeUnknown
from molecule.model.naming.ids import GroupId, ProcessName
from molecule.model.operations import tables_queues_triggers
from molecule.model.operations.administration.cluster import (
    GET_CLUSTER,
    SET_MAINTENANCE,
    MaintenanceArguments,
)
from molecule.model.operations.declaration.base import ReasonArguments
from molecule.model.runtime import trigger_offsets
from molecule.node.actions import change_reason
from molecule.node.operation_handlers import ActionCall, View, handles_action
from molecule.node.queries.deployed.source_files import SourceQueries
from molecule.node.replication import protobuf_conversion, rejections
from molecule.node.replication.forwarder import Forwarder
from molecule.wire.v1 import commands_pb2 as c

_PURGE_BATCH_SIZE: Final = 500


class OperatorControls:
    """Controls triggers, queues and maintenance mode."""

    def __init__(
        self,
        *,
        forwarder: Forwarder,
        state: Callable[[], ClusterState],
        sources: SourceQueries,
        limits: Limits,
        now_ms: Callable[[], int],
    ) -> None:
        self._forwarder = forwarder
        self._state = state
        self._sources = sources
        self._limits = limits
        self._now_ms = now_ms

    @handles_action(tables_queues_triggers.PAUSE_TRIGGER)
    async def _handle_pause_trigger(self, call: ActionCall[ReasonArguments]) -> View:
        await self.pause_trigger(
            call.actor, call.name, call.arguments, paused=True, within_s=call.within_s
        )
        return await call.read_back(tables_queues_triggers.GET_TRIGGER, call.name)

    @handles_action(tables_queues_triggers.RESUME_TRIGGER)
    async def _handle_resume_trigger(self, call: ActionCall[ReasonArguments]) -> View:
        await self.pause_trigger(
            call.actor, call.name, call.arguments, paused=False, within_s=call.within_s
        )
        if not self.has_trigger(call.name):
            environment, _, process = call.name.partition("/")
            return {"environment": environment, "process": process, "state": "off", "paused": False}
        return await call.read_back(tables_queues_triggers.GET_TRIGGER, call.name)

    async def pause_trigger(
        self,
        actor: Actor,
        name: str,
        fields: ReasonArguments,
        *,
        paused: bool,
        within_s: float,
    ) -> None:
        """Pause or resume the trigger `ENVIRONMENT/PROCESS`."""
        environment, _, process = name.partition("/")
        body = c.PauseTrigger(
            environment=environment,
            process=process,
            paused=paused,
            actor=protobuf_conversion.actor_to_wire(actor),
            reason=change_reason.read(fields, self._limits),
        )
        await self._propose(c.Command(version=1, pause_trigger=body), within_s, process=process)

    def has_trigger(self, name: str) -> bool:
        """Return whether the process's active version, if any, has a trigger or a listener."""
        environment, _, process = name.partition("/")
        state = self._state()
        deployment = state.deployments.get((environment, ProcessName(process)))
        if deployment is None or deployment.is_deleted:
            return False
        version = state.versions[deployment.process, deployment.version]
        return version.has_trigger or version.listener is not None

    @handles_action(tables_queues_triggers.FIRE_TRIGGER)
    async def _handle_fire(self, call: ActionCall[ReasonArguments]) -> View:
        """Fire a schedule once now, without changing its regular times."""
        environment, _, process = call.name.partition("/")
        kind = (await self._describe(environment, process))["trigger"]
        trigger_offsets.check_can_fire(process, kind)
        body = self._trigger_command(call.actor, call.name, kind, call.arguments)
        body.fire = True
        # A retry after an unknown outcome could fire it twice.
        command = c.Command(version=1, order_trigger=body)
        await self._propose(command, call.within_s, repeat_unknown=False, process=process)
        return await call.read_back(tables_queues_triggers.GET_TRIGGER, call.name)

    @handles_action(tables_queues_triggers.REWIND_TRIGGER)
    async def _handle_rewind(
        self, call: ActionCall[tables_queues_triggers.RewindArguments]
    ) -> View:
        """Move a trigger back to an earlier position. Raises `Conflict` if it cannot rewind."""
        environment, _, process = call.name.partition("/")
        description = await self._describe(environment, process)
        kind, to = description["trigger"], str(call.arguments.get("to", ""))
        body = self._trigger_command(call.actor, call.name, kind, call.arguments)
        if watches_files := description["watches_files"]:
            body.group = trigger_offsets.rereads_group(environment, process)
        group = self._state().groups.get(GroupId(body.group), _empty_group(environment, process))
        if watches_files:
            self._check_is_moved(environment, process, to)
            body.name, body.through = trigger_offsets.with_reread(group.name, to), self._now_ms()
        else:
            body.name, body.through = trigger_offsets.rewind(
                process, kind, name=group.name, through=group.through, to=to, now_ms=self._now_ms()
            )
        command = c.Command(version=1, order_trigger=body)
        await self._propose(command, call.within_s, repeat_unknown=False, process=process)
        return await call.read_back(tables_queues_triggers.GET_TRIGGER, call.name)

    def _check_is_moved(self, environment: str, process: str, file: str) -> None:
        """Raise `Conflict` if the file with this name or digest is still in progress."""
        for group in self._state().groups.values():
            is_own = (group.environment, group.process) == (environment, process)
            if is_own and file in (group.name, group.id.rpartition("/")[2]):
                raise Conflict(
                    f"the trigger of {process} has not finished with this file; try again when "
                    "the file is in the `failed` folder"
                )

    @handles_action(tables_queues_triggers.PAUSE_QUEUE)
    @handles_action(tables_queues_triggers.RESUME_QUEUE)
    async def _handle_pause_queue(self, call: ActionCall[ReasonArguments]) -> View:
        paused = call.operation is tables_queues_triggers.PAUSE_QUEUE
        await self.pause_queue(
            call.actor, call.name, call.arguments, paused=paused, within_s=call.within_s
        )
        environment, _, queue = call.name.partition("/")
        return {"environment": environment, "queue": queue, "paused": paused}

    async def pause_queue(
        self,
        actor: Actor,
        name: str,
        fields: ReasonArguments,
        *,
        paused: bool,
        within_s: float,
    ) -> None:
        """Pause or resume delivery from the queue `ENVIRONMENT/NAME`."""
        environment, _, queue = name.partition("/")
        body = c.PauseQueue(
            environment=environment,
            queue=queue,
            paused=paused,
            actor=protobuf_conversion.actor_to_wire(actor),
            reason=change_reason.read(fields, self._limits),
        )
        await self._propose(
            c.Command(version=1, pause_queue=body), within_s, environment=environment
        )

    @handles_action(tables_queues_triggers.PURGE_QUEUE)
    async def _handle_purge_queue(self, call: ActionCall[ReasonArguments]) -> View:
        """Remove the unclaimed items that are in a queue now, and return how many were removed.

        Once some items have been removed, any error is raised as `OutcomeUnknown`.
        """
        environment, _, queue = call.name.partition("/")
        body = c.PurgeQueue(
            environment=environment,
            queue=queue,
            through=self._state().serial_last,
            items_max=_PURGE_BATCH_SIZE,
            actor=protobuf_conversion.actor_to_wire(call.actor),
            reason=change_reason.read(call.arguments, self._limits),
        )
        removed = 0
        while True:
            command = c.Command(version=1, purge_queue=body)
            try:
                outcome = await self._propose(command, call.within_s, queue=queue)
            except MoleculeError as error:
                if not removed:
                    raise
                message = f"the purge failed after removing {removed} items: {error.message}"
                raise OutcomeUnknown(message) from error
            removed += outcome.value
            if not outcome.facts.get("left"):
                return {"environment": environment, "queue": queue, "removed": removed}

    @handles_action(SET_MAINTENANCE)
    async def _handle_set_maintenance(self, call: ActionCall[MaintenanceArguments]) -> View:
        """Enter maintenance mode, or leave it if `mode` is `off`.

        In maintenance no execution starts. Depending on `mode`, submissions are rejected too.
        """
        fields = call.arguments
        mode = str(fields.get("mode", ""))
        body = c.SetMaintenance(
            mode="" if mode == "off" else mode,
            for_ms=int(fields.get("for_ms") or 0),
            actor=protobuf_conversion.actor_to_wire(call.actor),
            reason=change_reason.read(fields, self._limits),
        )
        await self._propose(c.Command(version=1, set_maintenance=body), call.within_s)
        return await call.read_back(GET_CLUSTER, "")

    def _trigger_command(
        self, actor: Actor, name: str, kind: str, fields: ReasonArguments
    ) -> c.OrderTrigger:
        environment, _, process = name.partition("/")
        return c.OrderTrigger(
            environment=environment,
            process=process,
            group=trigger_offsets.offset_group(environment, process, kind),
            actor=protobuf_conversion.actor_to_wire(actor),
            reason=change_reason.read(fields, self._limits),
        )

    async def _describe(self, environment: str, process: str) -> View:
        """Return the description of the active version, which a worker reads from the package."""
        state, name = self._state(), ProcessName(process)
        deployment = state.deployments.get((environment, name))
        if deployment is None or deployment.is_deleted:
            raise NotFound(f"no process {process} is deployed in {environment}")
        package = await self._sources.package(state.versions[name, deployment.version])
        return await self._sources.describe(package)

    async def _propose(
        self, command: c.Command, within_s: float, *, repeat_unknown: bool = True, **about: str
    ) -> Applied:
        result = await self._forwarder.propose_with_retry(
            [command], within_s=within_s, repeat_unknown=repeat_unknown
        )
        return rejections.require_applied(result, **about)


def _empty_group(environment: str, process: str) -> Group:
    return Group(GroupId(""), environment, ProcessName(process))
