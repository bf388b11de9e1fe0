"""Operator actions on processes: pause, resume, set the log level, release a concurrency key."""

from collections.abc import Callable

from molecule.access.policy import Actor
from molecule.cluster.state.cluster_state import ClusterState
from molecule.config import Limits
from molecule.model.errors import Conflict
from molecule.model.naming.ids import ProcessName
from molecule.model.operations import processes
from molecule.model.runtime.versions import hold_actors
from molecule.node.access.records import hold_records
from molecule.node.actions import change_reason
from molecule.node.operation_handlers import ActionCall, CatchUp, View, handles_action
from molecule.node.replication import protobuf_conversion, rejections
from molecule.node.replication.forwarder import Forwarder
from molecule.node.submission.submitter import find_deployment
from molecule.wire.v1 import commands_pb2 as c


class ProcessActions:
    """Authorizes and proposes operator actions on processes.

    The handlers first bring this node's replica up to date if possible. The environment is inferred
    from where the process is deployed, which may have just changed.
    """

    def __init__(
        self,
        *,
        forwarder: Forwarder,
        state: Callable[[], ClusterState],
        limits: Limits,
    ) -> None:
        self._forwarder = forwarder
        self._state = state
        self._limits = limits

    @handles_action(processes.PAUSE_PROCESS, catch_up=CatchUp.IF_POSSIBLE)
    @handles_action(processes.FREEZE_PROCESS, catch_up=CatchUp.IF_POSSIBLE)
    @handles_action(processes.STOP_PROCESS, catch_up=CatchUp.IF_POSSIBLE)
    @handles_action(processes.RESUME_PROCESS, catch_up=CatchUp.IF_POSSIBLE)
    async def _handle_pause(self, call: ActionCall[processes.PauseArguments]) -> View:
        """Stop or resume starting the process's executions. This is idempotent.

        `how` decides what happens to running executions: `pause` lets them continue, `freeze` stops
        them before their next step, and `stop` stops them immediately, cancelling them if the field
        `cancel` is set. `resume` lifts all three.
        """
        process, fields, how = call.name, call.arguments, call.operation.name
        mode = how if how in ("freeze", "stop") else ""
        command = c.PauseProcess(
            environment=self._environment(process, fields),
            process=process,
            paused=how != "resume",
            mode=mode,
            cancel=mode == "stop" and bool(fields.get("cancel")),
            actor=protobuf_conversion.actor_to_wire(call.actor),
            reason=change_reason.read(fields, self._limits),
        )
        if not command.paused:
            await self._release_hold(command, call.within_s)
        await self._propose(c.Command(version=1, pause_process=command), process, call.within_s)
        return await call.read_back(processes.GET_PROCESS, call.name)

    async def _release_hold(self, resume: c.PauseProcess, within_s: float) -> None:
        """Let the executions of a replaced version continue, if they have paused the process."""
        deployment = self._state().deployments[resume.environment, ProcessName(resume.process)]
        if not (held := hold_records.paused_for(deployment)) or deployment.pause is None:
            return
        is_replaced = deployment.activated_at_ms > deployment.pause.at_ms
        if held == hold_actors.ACTIVE_VERSION and not is_replaced:
            raise Conflict(f"the process cannot be resumed, because {deployment.pause.reason}")
        release = hold_records.release(resume.environment, resume.process, resume.actor)
        await self._propose(release, resume.process, within_s)

    @handles_action(processes.SET_LOG_LEVEL, catch_up=CatchUp.IF_POSSIBLE)
    async def _handle_set_log_level(self, call: ActionCall[processes.LogLevelArguments]) -> View:
        """Temporarily change the log level that workers use for a process."""
        process, fields = call.name, call.arguments
        level = str(fields.get("level", ""))
        command = c.SetLogLevel(
            environment=self._environment(process, fields),
            process=process,
            level="" if level == "off" else level,
            for_ms=int(fields.get("for_ms") or 0),
            actor=protobuf_conversion.actor_to_wire(call.actor),
            reason=change_reason.read(fields, self._limits),
        )
        await self._propose(c.Command(version=1, set_log_level=command), process, call.within_s)
        return await call.read_back(processes.GET_PROCESS, call.name)

    @handles_action(processes.SETTLE_KEY, catch_up=CatchUp.IF_POSSIBLE)
    async def _handle_settle_key(self, call: ActionCall[processes.SettleKeyArguments]) -> View:
        await self.settle_key(call.actor, call.name, call.arguments, within_s=call.within_s)
        return await call.read_back(processes.GET_PROCESS, call.name)

    async def settle_key(
        self, actor: Actor, process: str, fields: processes.SettleKeyArguments, *, within_s: float
    ) -> None:
        """Release a concurrency key that dead letters block, so that its executions run."""
        command = c.SettleKey(
            environment=self._environment(process, fields),
            process=process,
            concurrency_key=str(fields.get("concurrency_key", "")),
            actor=protobuf_conversion.actor_to_wire(actor),
        )
        await self._propose(c.Command(version=1, settle_key=command), process, within_s)

    def _environment(self, process: str, fields: processes.ProcessArguments) -> str:
        environment = str(fields.get("environment", ""))
        # The remaining executions of a deleted process can still be paused and resumed.
        name = ProcessName(process)
        return find_deployment(self._state(), name, environment, or_deleted=True).environment

    async def _propose(self, command: c.Command, process: str, within_s: float) -> None:
        # Retrying `settle_key` after an unknown outcome could release the key from dead letters
        # that were created in between.
        result = await self._forwarder.propose_with_retry(
            [command], within_s=within_s, repeat_unknown=not command.HasField("settle_key")
        )
        rejections.require_applied(result, process=process)
