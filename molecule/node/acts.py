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
from molecule.node import lever_acts
from molecule.node.actions import Actions
from molecule.node.alert_actions import VERBS, AlertActions
from molecule.node.apply_plan import ApplyPlan
from molecule.node.approvals import Approvals
from molecule.node.cluster_actions import ClusterActions
from molecule.node.connection_actions import ConnectionActions
from molecule.node.credential_actions import CredentialActions
from molecule.node.deploy import DeployDoor
from molecule.node.generation_actions import GenerationActions
from molecule.node.letter_actions import LetterActions
from molecule.node.lever_acts import LeverActs
from molecule.node.node_actions import NodeActions
from molecule.node.process_actions import ProcessActions
from molecule.node.reads import Reads
from molecule.node.retention_door import RetentionDoor
from molecule.node.signals import Signals
from molecule.node.table_actions import TableActions
from molecule.node.upgrades import Upgrades
from molecule.node.version_actions import VersionActions
from molecule.wire.v1 import door_pb2 as d


class CatchingUp:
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
class Acts:
    """Routes each action from the gateway service to the handler that carries it out."""

    fresh: CatchingUp
    reads: Reads
    deploy: DeployDoor
    apply_plan: ApplyPlan
    versions: VersionActions
    executions: Actions
    nodes: NodeActions
    processes: ProcessActions
    tables: TableActions
    credentials: CredentialActions
    signals: Signals
    approvals: Approvals
    members: ClusterActions
    upgrades: Upgrades
    generations: GenerationActions
    alerts: AlertActions
    letters: LetterActions
    retention: RetentionDoor
    levers: LeverActs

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
                view = await self._changed(name)
            case "release" | "fail" as what:
                end = self.executions.release if what == "release" else self.executions.fail
                await end(actor, name, fields, within_s=within_s)
                view = await self._changed(name)
            case "resolve":
                # `all` refers to the in-doubt effects in this node's replica, so it must be
                # current.
                await self.fresh.catch_up()
                await self.executions.resolve(actor, name, fields, within_s=within_s)
                view = await self._changed(name)
            case "plan_drain" | "drain" | "undrain" as what:
                view = await self._act_on_node(what, actor, name, fields)
            case "promote" | "rollback":
                await self.fresh.catch_up()
                move = self.versions
                act = move.promote if request.action == "promote" else move.roll_back
                view = await act(actor, name, fields, within_s=within_s)
            case "pause" | "freeze" | "stop" | "resume" | "settle_key" | "log_level":
                view = await self._act_on_process(actor, request, fields)
            case "credential_set" | "credential_delete" | "credential_wrap" as what:
                await self.fresh.catch_up()
                view = await self.credentials.act(what, actor, name, fields, within_s=within_s)
            case "steer" | "test_connection" | "test_route" if (
                connections := self.processes.connections
            ) is not None:
                view = await self._act_on_connection(connections, actor, request, fields)
            case "table_put" | "table_delete":
                view = await self._act_on_row(actor, request, fields)
            case "signal":
                view = await self.signals.tell(actor, name, fields, within_s=within_s)
            case "decide":
                await self.fresh.catch_up()
                view = await self.approvals.decide(actor, name, fields, within_s=within_s)
            case "discard" | "redrive":
                await self.fresh.catch_up()
                view = await self._act_on_letter(actor, request, fields)
            case "dry_run" if (dry_runs := self.processes.dry_runs) is not None:
                await self.fresh.catch_up()
                view = await dry_runs.run(actor, name, fields, wait_ms=request.wait_ms)
            case "purge":
                await self.fresh.catch_up()
                view = await self.retention.purge(actor, fields)
            case action if action in lever_acts.VERBS:
                view = await self._act_on_lever(actor, request, fields)
            case action:
                view = await self._act_on_members(action, actor, name, fields)
        return view

    async def _act_on_lever(
        self, actor: Actor, request: d.ActRequest, fields: Mapping[str, Any]
    ) -> Mapping[str, Any]:
        await self.fresh.catch_up()
        within_s = self.fresh.within_s
        resource, name, told = await self.levers.act(
            request.action, actor, request.id, fields, within_s=within_s
        )
        if not resource:
            return told
        with _done():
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
            await actions.log_level(actor, name, fields, within_s=within_s)
        else:
            await actions.pause(actor, name, fields, how=request.action, within_s=within_s)
        with _done():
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
        await connections.steer(actor, request.id, fields, within_s=self.fresh.within_s)
        with _done():
            await self.fresh.catch_up_if_possible()
            return await self.reads.read("connection", request.id, {})

    async def _act_on_letter(
        self, actor: Actor, request: d.ActRequest, fields: Mapping[str, Any]
    ) -> Mapping[str, Any]:
        letters, name, within_s = self.letters, request.id, self.fresh.within_s
        if fields.get("plan"):
            planned = await letters.plan(actor, name, fields)
            return {**await self.reads.read("deadletter", name, {}), "plan": planned}
        if request.action == "discard":
            await letters.discard(actor, name, fields, within_s=within_s)
        else:
            await letters.redrive(actor, name, fields, within_s=within_s)
        with _done():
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
            was = await self.reads.read("row", name, {})
            await self.tables.delete(actor, name, within_s=within_s)
            return was
        await self.tables.put(actor, name, fields, within_s=within_s)
        with _done():
            await self.fresh.catch_up()
            return await self.reads.read("row", name, {})

    async def _changed(self, execution: str) -> Mapping[str, Any]:
        """Return the execution after the change, catching up first in case another node leads."""
        with _done():
            await self.fresh.catch_up_if_possible()
            return await self.reads.read("execution", execution, {})

    async def _act_on_node(
        self, what: str, actor: Actor, name: str, fields: Mapping[str, Any]
    ) -> Mapping[str, Any]:
        # The effect of a drain depends on the current load of the other nodes.
        await self.fresh.catch_up()
        if what == "plan_drain":
            return await self.nodes.plan(actor, name)
        if what == "drain":
            await self.nodes.drain(actor, name, fields, within_s=self.fresh.within_s)
        else:
            await self.nodes.undrain(actor, name, fields, within_s=self.fresh.within_s)
        return await self._node_now(name)

    async def _act_on_members(
        self, what: str, actor: Actor, name: str, fields: Mapping[str, Any]
    ) -> Mapping[str, Any]:
        members, within_s = self.members, self.fresh.within_s
        match what:
            case "token":
                return await members.token(actor, fields, within_s=within_s)
            case "admit_node":
                return await members.admit(actor, name, fields, within_s=within_s)
            case "authority":
                return await members.authority()
            case "join":
                # The join token may have just been created on another node.
                await self.fresh.catch_up()
                return await members.join(fields, within_s=within_s)
            case "leave":
                await self.fresh.catch_up()
                return await members.leave(actor, name, fields, within_s=within_s)
            case "transfer":
                return await members.transfer(actor, str(fields.get("to", "")), within_s=within_s)
            case _ if what in VERBS:
                await self.fresh.catch_up()
                return await self.alerts.act(what, actor, name, fields, within_s=within_s)
            case _ if what.startswith("upgrade_"):
                return await self._act_on_upgrade(what, actor, fields)
            case _:
                await self.fresh.catch_up()
                view = await self.generations.act(what, actor, name, fields, within_s=within_s)
                if what == "backup":
                    await self.fresh.catch_up_if_possible()
                    view = self.generations.last_backup(actor)
                return view

    async def _act_on_upgrade(
        self, what: str, actor: Actor, fields: Mapping[str, Any]
    ) -> Mapping[str, Any]:
        upgrades = self.upgrades
        await self.fresh.catch_up()
        match what:
            case "upgrade_status":
                return upgrades.status(actor)
            case "upgrade_preflight":
                return await upgrades.preflight(actor)
            case _:
                return await upgrades.finalize(actor, fields, within_s=self.fresh.within_s)

    async def _node_now(self, node: str) -> Mapping[str, Any]:
        with _done():
            await self.fresh.catch_up_if_possible()
            return await self.reads.read("node", node, {})


@contextlib.contextmanager
def _done() -> Iterator[None]:
    """Turn errors into `OutcomeUnknown` while reading back an action that has succeeded."""
    try:
        yield
    except MoleculeError as error:
        raise OutcomeUnknown(
            f"the action was carried out, but its result cannot be read right now: {error.message}"
        ) from error
