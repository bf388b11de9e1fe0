"""Hold every deployment to its environment's grants and promotion rule, and record it.

Invariant: `apply`, `promote`, `rollback` and `delete` commit only inside `PromotionGate.deploy`.
"""

from collections.abc import Awaitable, Callable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import partial
from typing import Final, NoReturn

import structlog

from molecule.access.grants import Resource
from molecule.access.policy import Actor, ActorKind
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.command_outcome import Applied, Rejected
from molecule.config import Limits
from molecule.definition.resources.environment_codec import is_strict, requires_replay
from molecule.model.errors import ApprovalRequired, MoleculeError
from molecule.model.naming.ids import ProcessName, VersionId
from molecule.model.schemas.access.outbound import NewGrant
from molecule.node.access import promotion_rules
from molecule.node.access.promotion_rules import PromotionRule
from molecule.node.access.records import promotion_records, site_attachment_records
from molecule.node.access.records.promotion_records import OPEN, ChangeSet, Content, ProcessChange
from molecule.node.moves.planner import MovePlanner
from molecule.node.queries.deployed.source_files import SourceQueries
from molecule.node.replication import rejections
from molecule.node.replication.forwarder import Forwarder
from molecule.node.replication.proposer import GroupResult
from molecule.node.tenants import grant_store, promotion_diffs, shared_names, strict_environments
from molecule.node.tenants.change_set_store import ChangeSetStore, new_id
from molecule.node.tenants.grant_store import Additions, GrantStore
from molecule.node.tenants.promotion_checks import VersionChecker
from molecule.node.tenants.replay_findings import ReplayCheck
from molecule.wire.v1 import commands_pb2 as c

_log = structlog.get_logger()

_DIFF_BYTES_MAX: Final = 8_000
"""The size of the settings diff that the history keeps. An approver sees all of it."""


@dataclass(frozen=True, slots=True)
class Proposal:
    """A validated deployment that has not been committed yet."""

    actor: Actor
    action: str
    environment: str
    commands: Sequence[c.Command]
    reason: str = ""
    files: Mapping[str, bytes] = field(default_factory=dict)
    """The request's files, which contain the test cases."""
    settings: bytes = b""
    packages: Mapping[str, bytes] = field(default_factory=dict)
    """The packages that may not be stored yet, by process."""
    accept_replay: str = ""
    is_switch: bool = False
    """Whether the request only sets switches by name, none of which changes a result."""
    stated: bytes = b""
    """The settings with only the addresses that the request itself brings."""
    requested_from: str = ""
    """The source of a promotion that the actor may only request. It is never committed here."""
    granted: list[NewGrant] = field(default_factory=list)
    """Filled by `PromotionGate.deploy`, for the response."""


class PromotionGate:
    """Lets a deployment through, refuses it, or turns it into a request for approval."""

    def __init__(
        self,
        *,
        store: ChangeSetStore,
        forwarder: Forwarder,
        sources: SourceQueries,
        state: Callable[[], ClusterState],
        replay: ReplayCheck,
        moves: MovePlanner,
        grants: GrantStore,
        limits: Limits,
    ) -> None:
        self.grants = grants
        self.moves = moves
        self._replay = replay
        self._store = store
        self._forwarder = forwarder
        self._sources = sources
        self._state = state
        self._limits = limits
        self.checker = VersionChecker(limits)

    async def deploy(
        self, proposal: Proposal, commit: Callable[[], Awaitable[GroupResult]], *, within_s: float
    ) -> GroupResult:
        """Return the result of `commit` if the environment's rule allows the proposal now.

        Raises `InvalidProcess` in a strict environment, `ChecksFailed`, `ReplayNotAccepted`, or
        `ApprovalRequired` after storing a request.
        """
        state, environment = self._state(), proposal.environment
        site_attachment_records.require_unmanaged(state, proposal.actor, environment)
        content = promotion_records.content_of(state, environment, proposal.commands)
        rule = promotion_rules.rule_of(state, environment)
        if not content.processes and not content.changes_settings:
            # Committing could revert a change that was approved in the meantime.
            unchanged = GroupResult(state.index, tuple(Applied() for _ in proposal.commands))
            is_guarded = promotion_rules.is_guarded(state, proposal.actor, Resource(environment))
            return unchanged if is_guarded or proposal.requested_from else await commit()
        await self._require_accepted_warnings(proposal, content)
        change = await self._describe(proposal, content)
        needs_approval = False
        if not self._is_cleared_rollback(change):
            change = replace(change, checks=await self._check(proposal, content, rule))
            needs_approval = self._needs_approval(proposal.actor, content)
        if proposal.requested_from:
            # The approver replays and grants, because the author has no rights here.
            additions = await self._additions(proposal, content)
            change = replace(
                change, grants=additions.grants if additions.needs_administrator else ()
            )
            await self._request_approval(proposal, change, within_s=within_s)
        if proposal.actor.kind is ActorKind.HUB:
            change, is_held = await self._replay_rollout(proposal, change)
            needs_approval = needs_approval or is_held
        else:
            change = await self._require_replay(proposal, change)
        additions = await self._additions(proposal, content)
        if additions.needs_administrator:
            change = replace(change, grants=additions.grants)
        elif additions.has_connections:
            actor, grants = proposal.actor, additions.grants
            await self.grants.add(actor, environment, grants, within_s=within_s)
            proposal.granted.extend(await self.grants.with_sharers(actor, environment, grants))
        if needs_approval or additions.needs_administrator:
            await self._request_approval(proposal, change, within_s=within_s)
        await self.moves.hold_moved_triggers(
            proposal.actor,
            content,
            proposal.commands,
            proposal.settings,
            proposal.packages,
            within_s=within_s,
        )
        result = await commit()
        if not any(isinstance(outcome, Rejected) for outcome in result.outcomes):
            await self._record(proposal.actor, change, index=result.index, within_s=within_s)
        return result

    async def plan(self, proposal: Proposal) -> bool:
        """Return whether the proposal would need approval. Raises `ChecksFailed` like `deploy`."""
        state, environment = self._state(), proposal.environment
        content = promotion_records.content_of(state, environment, proposal.commands)
        rule = promotion_rules.rule_of(state, environment)
        await self._require_accepted_warnings(proposal, content)
        await self._check(proposal, content, rule)
        return self._needs_approval(proposal.actor, content)

    def _needs_approval(self, actor: Actor, content: Content) -> bool:
        state = self._state()
        return any(promotion_rules.needs_approval(state, actor, one) for one in content.resources())

    async def plan_grants(self, proposal: Proposal) -> tuple[list[NewGrant], str]:
        """Return what the proposal would grant, or else name what an approval must grant."""
        actor, environment = proposal.actor, proposal.environment
        content = promotion_records.content_of(self._state(), environment, proposal.commands)
        additions = await self._additions(proposal, content)
        if additions.needs_administrator:
            return [], grant_store.describe(additions.grants)
        return await self.grants.with_sharers(actor, environment, additions.grants), ""

    async def _additions(self, proposal: Proposal, content: Content) -> Additions:
        packages = [await self._package(proposal, item) for item in content.new_versions]
        actor = proposal.actor
        is_all_own = actor.kind is ActorKind.HUB or self._is_sole_author(actor, content)
        stated = None if is_all_own else proposal.stated
        return await self.grants.additions(
            actor, content, packages, proposal.settings, proposal.files, stated=stated
        )

    def _is_sole_author(self, actor: Actor, content: Content) -> bool:
        """Return whether no other person can have written the stored settings and versions."""
        state = self._state()
        names = ((ProcessName(one.process), VersionId(one.version)) for one in content.new_versions)
        authors = {state.versions[name].actor for name in names if name in state.versions}
        if settings := state.environments.get(content.environment):
            authors.add(settings.actor)
        return self._store.has_only(actor.person, authors - {actor.subject})

    async def _require_accepted_warnings(self, proposal: Proposal, content: Content) -> None:
        environment, versions = content.environment, content.new_versions
        # A rollback must work during an incident. The hub's arrives as an ordinary deployment.
        if proposal.action == "rollback" or proposal.actor.kind is ActorKind.HUB:
            ran_here = partial(promotion_records.ran_here, self._state(), environment)
            versions = [item for item in versions if not ran_here(item)]
        if not versions:
            return
        if proposal.action != "rollback" and proposal.actor.kind is not ActorKind.HUB:
            await shared_names.require_own(
                self._state(),
                self._sources,
                environment,
                {item.process: await self._package(proposal, item) for item in versions},
                {item.process for item in content.processes},
            )
        current = await self._sources.settings(environment)
        if is_strict(proposal.settings if content.changes_settings else current):
            changed = {item.process: b"" for item in content.processes if not item.version}
            for item in content.new_versions:
                changed[item.process] = await self._package(proposal, item)
            packages = {item.process: changed.pop(item.process) for item in versions}
            await strict_environments.require_accepted(
                self._state(), self._sources, environment, packages, changed
            )

    async def _check(
        self, proposal: Proposal, content: Content, rule: PromotionRule | None
    ) -> tuple[str, ...]:
        """Run the rule's checks on the new versions, and return the names of those that ran."""
        if rule is None or not rule.checks or not content.new_versions:
            return ()
        packages = [await self._package(proposal, item) for item in content.new_versions]
        await self.checker.require(content.environment, rule.checks, packages, proposal.files)
        return rule.checks

    async def _require_replay(self, proposal: Proposal, change: ChangeSet) -> ChangeSet:
        content = change.content
        if proposal.is_switch or (change.action == "rollback" and self._only_restores(content)):
            return change
        findings = await self._replay.findings(content, proposal.settings, proposal.packages)
        if findings is None:
            return change
        return findings.settle(change, proposal.actor, proposal.accept_replay)

    async def _replay_rollout(
        self, proposal: Proposal, change: ChangeSet
    ) -> tuple[ChangeSet, bool]:
        """Replay a hub's change, and return whether a user of this site must accept the result."""
        content = change.content
        # A rollback on the hub arrives as an ordinary deployment.
        if not requires_replay(proposal.settings) or self._only_restores(content):
            return change, False
        requests = self._store.all(content.environment)
        if any(each.status in OPEN and each.content == content for each in requests):
            return change, True  # The hub repeats its call until the request is decided.
        findings = await self._replay.findings(content, proposal.settings, proposal.packages)
        if findings is None:
            return change, False
        return replace(change, replay=findings.summary), not findings.passes

    def _only_restores(self, content: Content) -> bool:
        return promotion_records.only_restores(self._state(), content)

    async def _describe(self, proposal: Proposal, content: Content) -> ChangeSet:
        diff = b""
        if content.changes_settings:
            current = await self._sources.settings(content.environment)
            diff = (await promotion_diffs.of_settings(current, proposal.settings)).encode()
        if len(diff) > _DIFF_BYTES_MAX:
            diff = diff[:_DIFF_BYTES_MAX] + b"\n[truncated]\n"
        return ChangeSet(
            id=new_id(),
            action=proposal.action,
            content=content,
            author=proposal.actor.subject,
            person=proposal.actor.person,
            reason=proposal.reason[: self._limits.reason_length_max],
            requested_at_ms=self._store.now_ms(),
            settings_diff=diff.decode(errors="ignore"),
            requested_from=proposal.requested_from,
        )

    def _is_cleared_rollback(self, change: ChangeSet) -> bool:
        state, content = self._state(), change.content
        return change.action == "rollback" and all(
            promotion_rules.is_cleared(state, content.environment, item.process, item.version)
            for item in content.processes
        )

    async def _package(self, proposal: Proposal, item: ProcessChange) -> bytes:
        name = (ProcessName(item.process), VersionId(item.version))
        built = proposal.packages.get(item.process)
        return built or await self._sources.package(self._state().versions[name])

    async def _request_approval(
        self, proposal: Proposal, change: ChangeSet, *, within_s: float
    ) -> NoReturn:
        # A stored version has no effect until it is activated.
        for command in proposal.commands:
            if command.HasField("put_version"):
                result = await self._forwarder.propose_with_retry([command], within_s=within_s)
                rejections.require_applied(result)
        base = await self._sources.settings(proposal.environment)
        digest = promotion_records.settings_digest(self._state(), proposal.environment)
        # A hub's request stands for all of its settings, so it is never merged with other changes.
        is_from_hub = proposal.actor.kind is ActorKind.HUB
        if is_from_hub or digest != change.content.previous_settings:
            base = b""
        request = await self._store.request(
            proposal.actor, change, proposal.settings, base, within_s=within_s
        )
        approver, cause = f"a user other than {request.person}", ""
        if request.grants:
            approver = "an administrator at the site" if is_from_hub else "an administrator"
        if request.grants and not request.requested_from:
            cause = f"; it would newly reach {grant_store.describe(request.grants)}"
        raise ApprovalRequired(
            f"nothing is deployed yet: promotion {request.id} is pending until {approver} runs "
            f"`molecule promotion approve {request.id}`{cause}",
            promotion=request.id,
        )

    async def _record(
        self, actor: Actor, change: ChangeSet, *, index: int, within_s: float
    ) -> None:
        """Add to the history. The deployment has committed, so a failure is only logged."""
        try:
            await self._store.add_to_history(actor, change, index=index, within_s=within_s)
        except MoleculeError as error:
            _log.warning("deployment_not_in_history", index=index, reason=error.message)
