"""Create environments, and switch document recording, writes from drafts and required replay.

Both change the settings that an environment file holds, so they pass the promotion gate and appear
in the deployment history.
"""

from collections.abc import Callable, Mapping
from dataclasses import dataclass, replace
from typing import Any, Final

from molecule.cluster.state.cluster_state import ClusterState
from molecule.definition.resources import environment_codec
from molecule.definition.resources.build_results import Environment
from molecule.definition.resources.environment_export import FLAGS
from molecule.model.codec import lossless_json, stored_settings
from molecule.model.errors import AlreadyExists, Conflict
from molecule.model.operations import environments
from molecule.node.access.promotion_rules import RULES, PromotionRule
from molecule.node.access.records.promotion_records import settings_digest
from molecule.node.access.records.record_store import RecordStore
from molecule.node.actions.deployments import drift
from molecule.node.actions.deployments.deploy import settings_command
from molecule.node.documents.payload_store import PayloadStore
from molecule.node.operation_handlers import ActionCall, View, handles_action, handles_read
from molecule.node.queries.deployed.source_files import SourceQueries
from molecule.node.queries.environments import require_environment
from molecule.node.replication import command_ids, protobuf_conversion, rejections
from molecule.node.replication.forwarder import Forwarder
from molecule.node.replication.proposer import GroupResult
from molecule.node.tenants import strict_environments
from molecule.node.tenants.promotion_gate import PromotionGate, Proposal

_EVERY_PROCESS: Final = "*"


@dataclass(frozen=True, slots=True)
class EnvironmentSwitches:
    """Handles the operations on an environment's switches."""

    state: Callable[[], ClusterState]
    sources: SourceQueries
    payloads: PayloadStore
    forwarder: Forwarder
    gate: PromotionGate
    records: RecordStore

    @handles_read(environments.GET_SWITCHES)
    async def _get(self, name: str, _query: Mapping[str, str]) -> View:
        require_environment(self.state(), name)
        return _view(await self.sources.settings(name))

    @handles_action(environments.CREATE_ENVIRONMENT)
    async def _create(self, call: ActionCall[environments.CreateArguments]) -> View:
        if call.name in self.state().environments:
            raise AlreadyExists(f"environment {call.name} already exists: choose another name")
        is_on = call.arguments["kind"] == "development"
        if not is_on:
            # The rule comes first, so that the environment never exists without it.
            rule = replace(self.records.get(RULES, call.name) or PromotionRule(), deployer=True)
            put = RULES.put(call.name, rule)
            await self.records.commit(call.actor, [put], within_s=call.within_s)
        empty = environment_codec.encode(Environment(call.name), {})
        wanted = {"record_documents": is_on, "draft_writes": is_on}
        return await self._store(call, _switched(empty, wanted), expected="")

    @handles_action(environments.SET_SWITCHES)
    async def _set(self, call: ActionCall[environments.SwitchArguments]) -> View:
        require_environment(self.state(), call.name)
        expected, wanted = settings_digest(self.state(), call.name), call.arguments
        current = await self.sources.settings(call.name)
        settings = _switched(current, wanted)
        return await self._store(call, settings, expected=expected)

    async def _store(self, call: ActionCall[Any], settings: bytes, *, expected: str) -> View:
        command_id = command_ids.of_deployment(call)
        if command_ids.is_applied(self.state(), command_id):
            return _view(await self.sources.settings(call.name))
        view = _view(settings)
        warnings = await strict_environments.tolerated(
            self.state(), self.sources, call.name, settings, replaced=()
        )
        actor = protobuf_conversion.actor_to_wire(call.actor)
        current = await self.sources.settings(call.name)
        commands = [
            await settings_command(
                self.state(), actor, call.name, settings, self.payloads, current=current
            )
        ]
        marks = drift.mark_settings(self.state(), call.name, current, settings)
        await drift.commit(self.records, call.actor, marks, within_s=call.within_s)

        async def commit() -> GroupResult:
            if settings_digest(self.state(), call.name) != expected:
                raise Conflict(f"the settings of {call.name} changed in the meantime: try again")
            identified = command_ids.with_shared_id(commands, command_id)
            return await self.forwarder.propose_with_retry(identified, within_s=call.within_s)

        proposal = Proposal(
            call.actor, "apply", call.name, commands, call.reason, {}, settings, is_switch=True
        )
        result = await self.gate.deploy(proposal, commit, within_s=call.within_s)
        rejections.require_applied(result, environment=call.name)
        await call.wait_until_visible()
        return {**view, "warnings": warnings} if warnings else view


def _switched(settings: bytes, wanted: Mapping[str, Any]) -> bytes:
    """Return the settings with the given switches. A process keeps its own recording switch."""
    stored = lossless_json.loads_stored(settings)
    if (records := wanted.get("record_documents")) is not None:
        recorded = stored.pop("record_documents", {})
        recorded.pop(_EVERY_PROCESS, None)
        if recorded := recorded | ({_EVERY_PROCESS: True} if records else {}):
            stored["record_documents"] = recorded
    for name in FLAGS:
        if wanted.get(name) is not None:
            stored.pop(name, None)
            stored |= {name: True} if wanted[name] else {}
    return stored_settings.encode(stored)


def _view(settings: bytes) -> View:
    environment = environment_codec.decode(settings)
    recorded = dict(environment.record_documents)
    return {
        "environment": environment.name,
        "record_documents": recorded.pop(_EVERY_PROCESS, False),
        "recording_overrides": recorded,
        "draft_writes": bool(environment.draft_writes),
        "require_replay": bool(environment.require_replay),
        "strict": bool(environment.strict),
    }
