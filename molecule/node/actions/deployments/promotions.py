"""Approve, reject and withdraw promotion requests. An approval deploys the stored content."""

import asyncio
from collections.abc import Callable
from dataclasses import replace
from typing import Any

from molecule.access import policy
from molecule.access.grants import Resource
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.command_outcome import Rejected
from molecule.config import Limits
from molecule.model.errors import Conflict, Forbidden, MoleculeError, OutcomeUnknown
from molecule.model.naming.ids import ProcessName, VersionId
from molecule.model.operations import promotions
from molecule.model.operations.deployments import APPLY
from molecule.model.operations.environments import ALLOW_OUTBOUND
from molecule.node.access import promotion_rules, version_permissions
from molecule.node.access.records import promotion_records
from molecule.node.access.records.promotion_records import OPEN, ChangeSet, Content, Status
from molecule.node.actions import change_reason
from molecule.node.actions.deployments import (
    cluster_capacity,
    deploy,
    deploy_batches,
    needed_connections,
)
from molecule.node.actions.deployments.sync_checks import SyncChecks
from molecule.node.documents.payload_store import PayloadStore
from molecule.node.moves.planner import MovePlanner
from molecule.node.operation_handlers import ActionCall, View, handles_action
from molecule.node.queries.deployed.source_files import SourceQueries
from molecule.node.replication import rejections
from molecule.node.replication.forwarder import Forwarder
from molecule.node.tenants import grant_store, request_merging
from molecule.node.tenants.change_set_queries import summary
from molecule.node.tenants.change_set_store import ChangeSetStore
from molecule.node.tenants.grant_store import GrantStore
from molecule.node.tenants.replay_findings import ReplayCheck
from molecule.node.tenants.request_merging import MergedRequest
from molecule.wire.v1 import commands_pb2 as c


class PromotionActions:
    """Decides promotion requests."""

    def __init__(
        self,
        *,
        store: ChangeSetStore,
        forwarder: Forwarder,
        payloads: PayloadStore,
        sources: SourceQueries,
        state: Callable[[], ClusterState],
        replay: ReplayCheck,
        moves: MovePlanner,
        sync_checks: SyncChecks,
        grants: GrantStore,
        limits: Limits,
    ) -> None:
        self._grants = grants
        self._sync_checks = sync_checks
        self._replay = replay
        self._moves = moves
        self._store = store
        self._forwarder = forwarder
        self._payloads = payloads
        self._sources = sources
        self._state = state
        self._limits = limits
        self._approving = asyncio.Lock()

    @handles_action(promotions.APPROVE_PROMOTION)
    async def _approve(self, call: ActionCall[promotions.ApprovalArguments]) -> View:
        # Each approval is merged with the settings that the one before it has stored.
        async with self._approving:
            return await self._deploy(call)

    async def _deploy(self, call: ActionCall[promotions.ApprovalArguments]) -> View:
        change, version = self._decision(call, "approved")
        merged = await request_merging.merge(self._state, self._sources, self._store, change)
        self._check_approval(call.actor, change, merged.outdated_part)
        change = await self._require_replay(call, change, merged)
        commands = await self._commands(change, merged)
        cluster_capacity.check_commands(self._state(), self._limits, commands)
        await self._check_syncs(change, merged)
        await self._moves.hold_moved_triggers(
            call.actor, merged.content, commands, merged.settings, {}, within_s=call.within_s
        )
        # The approval commits first, so that a concurrent rejection and approval cannot both win.
        await self._store.decide(call.actor, change, expected=version, within_s=call.within_s)
        try:
            if change.grants:
                await self._grants.add(
                    call.actor, change.content.environment, change.grants, within_s=call.within_s
                )
            if part := promotion_records.outdated_part(self._state(), merged.content):
                raise Conflict(f"{part} of {merged.content.environment} changed in the meantime")
            entries = deploy_batches.split(self._state(), commands, self._limits)
            result = await deploy_batches.commit(self._forwarder, entries, within_s=call.within_s)
            for outcome in result.outcomes:
                if isinstance(outcome, Rejected):
                    raise rejections.rejection_error(
                        outcome, environment=change.content.environment
                    )
            change = await self._store.add_to_history(
                call.actor, change, index=result.index, within_s=call.within_s
            )
        except MoleculeError as error:
            raise OutcomeUnknown(
                f"promotion {change.id} is approved, but its deployment may be incomplete; "
                f"approve it again: {error.message}"
            ) from error
        await call.wait_until_visible()
        return summary(self._state(), change, list(change.content.processes))

    @handles_action(promotions.REJECT_PROMOTION)
    async def _reject(self, call: ActionCall[promotions.ApprovalArguments]) -> View:
        change, version = self._decision(call, "rejected")
        await self._store.decide(call.actor, change, expected=version, within_s=call.within_s)
        await call.wait_until_visible()
        return summary(self._state(), change, list(change.content.processes))

    @handles_action(promotions.WITHDRAW_PROMOTION)
    async def _withdraw(self, call: ActionCall[promotions.ApprovalArguments]) -> View:
        change, version = self._decision(call, "withdrawn")
        if call.actor.person != change.person:
            raise Forbidden(
                f"only {change.person} can withdraw promotion {change.id}: reject it instead"
            )
        if self._store.get(change.id)[0].status == "approved":
            raise Conflict(f"promotion {change.id} is already approved: ask to have it rejected")
        await self._store.decide(call.actor, change, expected=version, within_s=call.within_s)
        await call.wait_until_visible()
        return summary(self._state(), change, list(change.content.processes))

    def _decision(self, call: ActionCall[Any], status: Status) -> tuple[ChangeSet, int]:
        """Return the request with the caller's decision, and the version of its record."""
        change, version = self._store.get(call.name)
        for resource in change.content.resources():
            is_at_source = status == "withdrawn" and change.requested_from
            needed = (
                replace(resource, environment=change.requested_from) if is_at_source else resource
            )
            policy.require(call.actor, call.operation.permission, needed)
        if change.status not in OPEN:
            raise Conflict(f"promotion {change.id} is already {change.status}")
        decided = replace(
            change,
            status=status,
            decided_by=call.actor.subject,
            decided_at_ms=self._store.now_ms(),
            decision_reason=change_reason.read(call.arguments, self._limits),
        )
        return decided, version

    async def _require_replay(
        self,
        call: ActionCall[promotions.ApprovalArguments],
        change: ChangeSet,
        merged: MergedRequest,
    ) -> ChangeSet:
        """Replay again, because inputs have arrived since the request."""
        content = merged.content
        is_interrupted = self._store.get(change.id)[0].status == "approved"
        restores = promotion_records.only_restores(self._state(), content)
        if is_interrupted or (change.action == "rollback" and restores):
            return change
        if (findings := await self._replay.findings(content, merged.settings, {})) is None:
            return change
        findings = replace(findings, lifts_requirement=False)  # The author has asked for that.
        return findings.settle(change, call.actor, call.arguments.get("accept_replay", ""))

    async def _check_syncs(self, change: ChangeSet, merged: MergedRequest) -> None:
        if self._store.get(change.id)[0].status == "approved":
            return  # An interrupted deployment must be able to finish.
        content, stored = change.content, self._state().versions
        names = ((ProcessName(one.process), VersionId(one.version)) for one in content.new_versions)
        versions = [stored[name] for name in names if name in stored]
        await self._sync_checks.for_versions(content.environment, versions, merged.settings)

    def _check_approval(self, actor: policy.Actor, change: ChangeSet, part: str) -> None:
        if change.grants and not grant_store.is_administrator(actor):
            raise Forbidden(
                f"only an administrator can approve promotion {change.id}, because it would newly "
                f"reach {grant_store.describe(change.grants)}",
                permission=ALLOW_OUTBOUND.permission,
            )
        state, content = self._state(), change.content
        rule = promotion_rules.rule_of(state, content.environment)
        # Without a rule, an administrator may approve what a token of their own has requested.
        needs_another = (
            not change.grants or change.requested_from or (rule is not None and rule.approval)
        )
        if needs_another and actor.person == change.person:
            raise Forbidden(
                f"{change.person} requested promotion {change.id}, so another user must approve it"
            )
        if change.requested_from:
            self._require_right_to_deploy(actor, content)
        if rule is not None and content.new_versions and set(rule.checks) - set(change.checks):
            part = "the promotion rule"
        if part:
            raise Conflict(
                f"promotion {change.id} is outdated, because {part} of {content.environment} "
                "changed after it was requested: reject or withdraw it, and request it again"
            )

    def _require_right_to_deploy(self, actor: policy.Actor, content: Content) -> None:
        for item in content.processes:
            policy.require(actor, APPLY.permission, Resource(content.environment, item.process))
            version = self._state().versions[ProcessName(item.process), VersionId(item.version)]
            version_permissions.require_version_connections(actor, content.environment, version)

    async def _commands(self, change: ChangeSet, merged: MergedRequest) -> list[c.Command]:
        environment = change.content.environment
        kind, _, name = change.author.partition(":")
        author = c.Actor(kind=kind, name=name)
        reason = f"{change.reason} (promotion {change.id}, approved by {change.decided_by})".strip()
        commands = []
        if settings := merged.settings:
            current = await self._sources.settings(environment)
            needed_connections.check_kept(self._state(), environment, current, settings)
            commands.append(
                await deploy.settings_command(
                    self._state(), author, environment, settings, self._payloads, current=current
                )
            )
        for item in change.content.processes:
            if item.version:
                activation = c.ActivateVersion(
                    environment=environment,
                    process=item.process,
                    version=item.version,
                    trigger_on=item.trigger_on,
                    replaces=item.previous_version,
                    actor=author,
                    reason=reason,
                )
                commands.append(c.Command(version=1, activate_version=activation))
            else:
                deletion = c.DeleteProcess(
                    environment=environment, process=item.process, actor=author, reason=reason
                )
                commands.append(c.Command(version=1, delete_process=deletion))
        return commands
