"""Dispatch each API action to its handler, and then read back what it changed.

Invariant: a failure after the action has been carried out is reported as an unknown outcome, never
as a definite failure.
"""

import asyncio
import contextlib
from collections.abc import Awaitable, Callable, Iterator, Mapping
from dataclasses import dataclass
from typing import Any

import orjson

from molecule.access import policy
from molecule.access.policy import Action, Actor
from molecule.model.errors import MoleculeError, NoLeader, OutcomeUnknown
from molecule.node.actions import control_dispatch
from molecule.node.actions.alerts import VERBS, AlertActions
from molecule.node.actions.apply_plan import ApplyPlanner
from molecule.node.actions.approvals import ApprovalActions
from molecule.node.actions.backup_restore import BackupRestoreActions
from molecule.node.actions.connections import ConnectionActions
from molecule.node.actions.control_dispatch import ControlDispatcher
from molecule.node.actions.credentials import CredentialActions
from molecule.node.actions.dead_letters import DeadLetterActions
from molecule.node.actions.deploy import Deployer
from molecule.node.actions.drain import DrainActions
from molecule.node.actions.executions import ExecutionActions
from molecule.node.actions.membership import MembershipActions
from molecule.node.actions.processes import ProcessActions
from molecule.node.actions.signals import SignalActions
from molecule.node.actions.tables import TableActions
from molecule.node.actions.upgrades import UpgradeActions
from molecule.node.actions.versions import VersionActions
from molecule.node.queries.dispatch import QueryDispatcher
from molecule.node.retention.operator_api import RetentionApi
from molecule.wire.v1 import door_pb2 as d


class ReadBarrier:
    """Brings this node's replica up to date with the committed log, within the request timeout."""

    def __init__(self, read_behind: Callable[[], Awaitable[None]], within_s: float) -> None:
        self._read_behind = read_behind
        self.within_s = within_s

    async def catch_up(self) -> None:
        """Wait until everything committed before this call is applied. Raises `NoLeader`."""
        try:
            async with asyncio.timeout(self.within_s):
                await self._read_behind()
        except TimeoutError:
            raise NoLeader("the read was not confirmed by a majority of voters in time") from None
        except MoleculeError as error:
            if error.definite:
                raise
            # Asking a leader for its commit index changes nothing, so the failure is definite.
            raise NoLeader(
                f"the read was not confirmed by a majority of voters: {error.message}"
            ) from None

    async def catch_up_if_possible(self) -> None:
        """Catch up if a majority is available. Otherwise leave the replica as it is."""
        with contextlib.suppress(MoleculeError):
            await self.catch_up()


@dataclass(frozen=True, slots=True, kw_only=True)
class ActionDispatcher:
    """Routes each action from the gateway service to the handler that carries it out."""

    fresh: ReadBarrier
    reads: QueryDispatcher
    deploy: Deployer
    apply_plan: ApplyPlanner
    versions: VersionActions
    executions: ExecutionActions
    nodes: DrainActions
    processes: ProcessActions
    tables: TableActions
    credentials: CredentialActions
    signals: SignalActions
    approvals: ApprovalActions
    members: MembershipActions
    upgrades: UpgradeActions
    generations: BackupRestoreActions
    alerts: AlertActions
    dead_letters: DeadLetterActions
    retention: RetentionApi
    controls: ControlDispatcher

    async def act(self, actor: Actor, request: d.ActRequest) -> Mapping[str, Any]:
        """Carry out the action and return a view of what it changed."""
        fields = orjson.loads(request.json) if request.json else {}
        name, within_s = request.id, self.fresh.within_s
        view: Mapping[str, Any]
        match request.action:
            case "apply" | "plan_apply":
                view = await self._act_on_files(actor, request, fields)
            case "cancel":
                await self.executions.cancel(actor, name, fields, within_s=within_s)
                view = await self._read_back_execution(name)
            case "release" | "fail" as verb:
                handler = self.executions.release if verb == "release" else self.executions.fail
                await handler(actor, name, fields, within_s=within_s)
                view = await self._read_back_execution(name)
            case "resolve":
                # `all` refers to the in-doubt effects in this node's replica, so it must be
                # current.
                await self.fresh.catch_up()
                await self.executions.resolve(actor, name, fields, within_s=within_s)
                view = await self._read_back_execution(name)
            case "plan_drain" | "drain" | "undrain" as verb:
                view = await self._act_on_node(verb, actor, name, fields)
            case "promote" | "rollback":
                await self.fresh.catch_up()
                versions = self.versions
                act = versions.promote if request.action == "promote" else versions.roll_back
                view = await act(actor, name, fields, within_s=within_s)
            case "pause" | "freeze" | "stop" | "resume" | "settle_key" | "log_level":
                view = await self._act_on_process(actor, request, fields)
            case "credential_set" | "credential_delete" | "credential_wrap" as verb:
                await self.fresh.catch_up()
                view = await self.credentials.act(verb, actor, name, fields, within_s=within_s)
            case "steer" | "test_connection" | "test_route" if (
                connections := self.processes.connections
            ) is not None:
                view = await self._act_on_connection(connections, actor, request, fields)
            case "table_put" | "table_delete":
                view = await self._act_on_row(actor, request, fields)
            case "signal":
                view = await self.signals.send(actor, name, fields, within_s=within_s)
            case "decide":
                await self.fresh.catch_up()
                view = await self.approvals.decide(actor, name, fields, within_s=within_s)
            case "discard" | "redrive":
                await self.fresh.catch_up()
                view = await self._act_on_dead_letter(actor, request, fields)
            case "dry_run" if (dry_runs := self.processes.dry_runs) is not None:
                await self.fresh.catch_up()
                view = await dry_runs.run(actor, name, fields, wait_ms=request.wait_ms)
            case "purge":
                await self.fresh.catch_up()
                view = await self.retention.purge(actor, fields)
            case action if action in control_dispatch.VERBS:
                view = await self._act_on_control(actor, request, fields)
            case action:
                view = await self._act_on_members(action, actor, name, fields)
        return view

    async def _act_on_control(
        self, actor: Actor, request: d.ActRequest, fields: Mapping[str, Any]
    ) -> Mapping[str, Any]:
        await self.fresh.catch_up()
        within_s = self.fresh.within_s
        resource, name, view = await self.controls.act(
            request.action, actor, request.id, fields, within_s=within_s
        )
        if not resource:
            return view
        with _after_commit():
            await self.fresh.catch_up_if_possible()
            return await self.reads.read(resource, name, {})

    async def _act_on_files(
        self, actor: Actor, request: d.ActRequest, fields: Mapping[str, Any]
    ) -> Mapping[str, Any]:
        files, settings_only = dict(request.files), bool(fields.get("settings_only"))
        if request.action == "plan_apply" or settings_only:
            # Both depend on what is currently active.
            await self.fresh.catch_up()
        if request.action == "plan_apply":
            return await self.apply_plan.plan(actor, request.id, files, settings_only=settings_only)
        return await self.deploy.apply(
            actor, request.id, files, within_s=self.fresh.within_s, settings_only=settings_only
        )

    async def _act_on_process(
        self, actor: Actor, request: d.ActRequest, fields: Mapping[str, Any]
    ) -> Mapping[str, Any]:
        actions, name, within_s = self.processes, request.id, self.fresh.within_s
        # The environment is inferred from where the process is deployed, which may have just
        # changed.
        await self.fresh.catch_up_if_possible()
        if request.action == "settle_key":
            await actions.settle_key(actor, name, fields, within_s=within_s)
        elif request.action == "log_level":
            await actions.set_log_level(actor, name, fields, within_s=within_s)
        else:
            await actions.pause(actor, name, fields, how=request.action, within_s=within_s)
        with _after_commit():
            await self.fresh.catch_up_if_possible()
            return await self.reads.read("process", name, {})

    async def _act_on_connection(
        self,
        connections: ConnectionActions,
        actor: Actor,
        request: d.ActRequest,
        fields: Mapping[str, Any],
    ) -> Mapping[str, Any]:
        if request.action == "test_connection":
            await self.fresh.catch_up()
            return await connections.test(actor, request.id)
        if request.action == "test_route":
            await self.fresh.catch_up()
            return await connections.test_route(actor, request.id)
        await connections.set_override(actor, request.id, fields, within_s=self.fresh.within_s)
        with _after_commit():
            await self.fresh.catch_up_if_possible()
            return await self.reads.read("connection", request.id, {})

    async def _act_on_dead_letter(
        self, actor: Actor, request: d.ActRequest, fields: Mapping[str, Any]
    ) -> Mapping[str, Any]:
        letters, name, within_s = self.dead_letters, request.id, self.fresh.within_s
        if fields.get("plan"):
            planned = await letters.plan(actor, name, fields)
            return {**await self.reads.read("deadletter", name, {}), "plan": planned}
        if request.action == "discard":
            await letters.discard(actor, name, fields, within_s=within_s)
        else:
            await letters.redrive(actor, name, fields, within_s=within_s)
        with _after_commit():
            await self.fresh.catch_up_if_possible()
            return await self.reads.read("deadletter", name, {})

    async def _act_on_row(
        self, actor: Actor, request: d.ActRequest, fields: Mapping[str, Any]
    ) -> Mapping[str, Any]:
        name, within_s = request.id, self.fresh.within_s
        # Authorize before reading, so that an unauthorized caller learns nothing about the row.
        policy.check(actor, Action.EDIT_TABLE)
        if request.action == "table_delete":
            await self.fresh.catch_up()
            deleted_row = await self.reads.read("row", name, {})
            await self.tables.delete(actor, name, within_s=within_s)
            return deleted_row
        await self.tables.put(actor, name, fields, within_s=within_s)
        with _after_commit():
            await self.fresh.catch_up()
            return await self.reads.read("row", name, {})

    async def _read_back_execution(self, execution: str) -> Mapping[str, Any]:
        """Return the execution after the change, catching up first in case another node leads."""
        with _after_commit():
            await self.fresh.catch_up_if_possible()
            return await self.reads.read("execution", execution, {})

    async def _act_on_node(
        self, verb: str, actor: Actor, name: str, fields: Mapping[str, Any]
    ) -> Mapping[str, Any]:
        # The effect of a drain depends on the current load of the other nodes.
        await self.fresh.catch_up()
        if verb == "plan_drain":
            return await self.nodes.plan(actor, name)
        if verb == "drain":
            await self.nodes.drain(actor, name, fields, within_s=self.fresh.within_s)
        else:
            await self.nodes.undrain(actor, name, fields, within_s=self.fresh.within_s)
        return await self._read_back_node(name)

    async def _act_on_members(
        self, verb: str, actor: Actor, name: str, fields: Mapping[str, Any]
    ) -> Mapping[str, Any]:
        members, within_s = self.members, self.fresh.within_s
        match verb:
            case "token":
                return await members.token(actor, fields, within_s=within_s)
            case "admit_node":
                return await members.admit(actor, name, fields, within_s=within_s)
            case "authority":
                return await members.ca_certificate()
            case "join":
                # The join token may have just been created on another node.
                await self.fresh.catch_up()
                return await members.join(fields, within_s=within_s)
            case "leave":
                await self.fresh.catch_up()
                return await members.leave(actor, name, fields, within_s=within_s)
            case "transfer":
                return await members.transfer(actor, str(fields.get("to", "")), within_s=within_s)
            case _ if verb in VERBS:
                await self.fresh.catch_up()
                return await self.alerts.act(verb, actor, name, fields, within_s=within_s)
            case _ if verb.startswith("upgrade_"):
                return await self._act_on_upgrade(verb, actor, fields)
            case _:
                await self.fresh.catch_up()
                view = await self.generations.act(verb, actor, name, fields, within_s=within_s)
                if verb == "backup":
                    await self.fresh.catch_up_if_possible()
                    view = self.generations.last_backup(actor)
                return view

    async def _act_on_upgrade(
        self, verb: str, actor: Actor, fields: Mapping[str, Any]
    ) -> Mapping[str, Any]:
        upgrades = self.upgrades
        await self.fresh.catch_up()
        match verb:
            case "upgrade_status":
                return upgrades.status(actor)
            case "upgrade_preflight":
                return await upgrades.preflight(actor)
            case _:
                return await upgrades.finalize(actor, fields, within_s=self.fresh.within_s)

    async def _read_back_node(self, node: str) -> Mapping[str, Any]:
        with _after_commit():
            await self.fresh.catch_up_if_possible()
            return await self.reads.read("node", node, {})


@contextlib.contextmanager
def _after_commit() -> Iterator[None]:
    """Turn errors into `OutcomeUnknown` while reading back an action that has succeeded."""
    try:
        yield
    except MoleculeError as error:
        raise OutcomeUnknown(
            f"the action was carried out, but its result cannot be read right now: {error.message}"
        ) from error
