"""Report an upgrade's status, run its preflight checks, and finalize it.

This module does not install software; nodes are replaced one at a time from outside.

Invariant: an upgrade is only finalized once every voter has reported that it supports the new rules
version.
"""

import asyncio
from collections.abc import Awaitable, Callable, Iterator, Sequence
from dataclasses import asdict, dataclass
from typing import Final

import structlog

from molecule.access.policy import Actor, ActorKind
from molecule.cluster.commands import kinds_newer_than
from molecule.cluster.rules import feature_gates
from molecule.cluster.state.cluster_state import RULES_VERSION, ClusterState
from molecule.config import NodeConfig
from molecule.model.errors import Conflict, MoleculeError, OutcomeUnknown
from molecule.model.operations.administration.cluster import (
    CHECK_UPGRADE,
    FINALIZE_UPGRADE,
    GET_UPGRADE_STATUS,
)
from molecule.model.operations.declaration.base import NoArguments, ReasonArguments
from molecule.model.runtime.disk_usage import DiskPressure
from molecule.model.settings.outbound_grants import Grant
from molecule.node.certificates.expiry import ExpiryByNode, FetchExpiries
from molecule.node.clocks.cluster_clock import wall_ms
from molecule.node.documents.replica_locator import ReplicaLocator
from molecule.node.notifications.routes import NotificationRoutes
from molecule.node.operation_handlers import ActionCall, View, handles_action
from molecule.node.queries.deployed import held_versions
from molecule.node.queries.deployed.source_files import SourceQueries, short_version
from molecule.node.replication import protobuf_conversion, rejections, upgrade_guard
from molecule.node.replication.forwarder import Forwarder
from molecule.node.replication.member_addresses import MemberAddresses
from molecule.node.tenants import computed_hosts
from molecule.node.tenants.grant_store import GrantStore, describe
from molecule.scheduler.explanations import restart_safety
from molecule.scheduler.stalled_voters import StalledVoters
from molecule.storage.state_store import StateStore
from molecule.wire.v1 import commands_pb2 as c

_log = structlog.get_logger()

Admission = Callable[[], tuple[DiskPressure, str]]
"""A callback that returns the highest disk pressure level among the voters, and its node."""
Recheck = Callable[[Actor, str], Awaitable[Sequence[str]]]
"""A callback that revalidates an environment's active processes and returns the warnings."""

_HOUR_MS: Final = 3_600_000
_DAY_MS: Final = 24 * _HOUR_MS
_CERTIFICATE_DAYS: Final = 7
"""The days for which certificates must still be valid, so that none expires during a delayed
upgrade.
"""
_BACKUP_HOURS: Final = 26
"""The maximum age of the last backup before an upgrade. It matches the `BackupTooOld` alert."""


@dataclass(frozen=True, slots=True)
class Check:
    """The result of one preflight check. `ok` is None if the cluster cannot decide it."""

    check: str
    ok: bool | None
    told: str
    then: str = ""


def _check_version(environment: str, outdated: held_versions.OutdatedVersion) -> Check:
    version = outdated.version
    name = f"{version.process} {short_version(version.id)} in {environment}"
    export = f"`molecule export --environment {environment} -f FOLDER`"
    lines = "; ".join((*outdated.refusals, *outdated.migrated))
    if not outdated.is_active and outdated.hold:
        message = f"its unfinished executions could write other values: {lines}"
        advice = (
            f"cancel them, or let them continue with `molecule process resume {version.process}`"
        )
        return Check(name, None, message, advice)
    if not outdated.is_active:
        return Check(name, None, f"its unfinished executions run with migrated files: {lines}")
    if outdated.hold and not outdated.refusals:
        message = f"it is held until a new version replaces it: {lines}"
        return Check(name, False, message, f"run {export}, add that line, and apply the files")
    if not outdated.refusals:
        advice = f"run `molecule process upgrade` on your files, or take them from {export}"
        return Check(name, None, f"it runs with migrated files: {lines}", advice)
    state = "it is held until a new version replaces it" if outdated.hold else "it runs"
    message = f"{state}, and a deployment would refuse its files: {lines}"
    return Check(
        name,
        False if outdated.hold else None,
        message,
        f"run {export}, change these lines, and apply the files",
    )


class UpgradeActions:
    """Handles the status, preflight and finalize requests of an upgrade."""

    def __init__(
        self,
        *,
        config: NodeConfig,
        state: Callable[[], ClusterState],
        forwarder: Forwarder,
        addresses: MemberAddresses,
        replica_locator: ReplicaLocator,
        admission: Admission,
        recheck: Recheck,
        sources: SourceQueries,
        certificates: FetchExpiries,
        grants: GrantStore,
        store: StateStore,
        now_ms: Callable[[], int] = wall_ms,
        stalled: Callable[[], StalledVoters] = dict,
    ) -> None:
        self._stalled = stalled
        self._grants = grants
        self._store = store
        self._config = config
        self._state = state
        self._forwarder = forwarder
        self._addresses = addresses
        self._replica_locator = replica_locator
        self._admission = admission
        self._recheck = recheck
        self._sources = sources
        self._certificates = certificates
        self._now_ms = now_ms

    # ---- status and preflight

    @handles_action(GET_UPGRADE_STATUS)
    async def _handle_status(self, _call: ActionCall[NoArguments]) -> View:
        return self.status()

    def status(self) -> View:
        """Return the node versions, the rules version, and what `finalize` would enable."""
        state = self._state()
        waiting = self._blocking_nodes(RULES_VERSION)
        return {
            "rules": state.rules_version,
            "newest_rules": RULES_VERSION,
            "final": state.rules_version >= RULES_VERSION,
            "can_finalize": state.rules_version < RULES_VERSION and not waiting,
            "waits_for": list(waiting),
            "switches_on": sorted(
                kinds_newer_than(state.rules_version)
                | {
                    name
                    for name, rules in feature_gates.FIELDS.items()
                    if rules > state.rules_version
                }
            ),
            "nodes": [
                {
                    "id": node.id,
                    "software": feature_gates.version_of(node.software),
                    "rules": feature_gates.rules_of(node.software),
                    "up": node.is_up,
                    "voter": node.voter,
                }
                for _, node in sorted(state.nodes.items())
            ],
            "upgrades": [
                {"rules": rules, **upgrade._asdict()}
                for rules, upgrade in sorted(state.upgrades.items())
            ],
        }

    @handles_action(CHECK_UPGRADE)
    async def _handle_preflight(self, call: ActionCall[NoArguments]) -> View:
        """Check whether the next version can be installed now, without changing anything."""
        checks = [
            *self._check_versions(),
            self._check_voters(),
            await self._check_logs(),
            await self._check_documents(call.within_s),
            self._check_disks(),
            *self._check_certificates(await self._certificates()),
            *[
                check
                for name in self._environments()
                for check in await self._check_environment(call.actor, name)
            ],
            *await self._check_alert_routes(),
            *await self._check_computed_hosts(),
            self._check_backup(),
        ]
        return {
            "node": self._config.id,
            "may_upgrade": all(check.ok is not False for check in checks),
            "checks": [asdict(check) for check in checks],
        }

    def _check_versions(self) -> Iterator[Check]:
        state = self._state()
        is_final = state.rules_version >= RULES_VERSION
        yield Check(
            "finalized",
            is_final,
            f"the cluster uses rules version {state.rules_version}; this software "
            f"supports {RULES_VERSION}",
            "" if is_final else f"finish this upgrade first: {upgrade_guard.FINALIZE_COMMAND}",
        )
        versions = sorted(
            {
                feature_gates.version_of(node.software)
                for node in state.nodes.values()
                if node.is_up or node.voter
            }
        )
        yield Check(
            "versions",
            len(versions) <= 1,
            f"nodes run {', '.join(versions)}",
            "" if len(versions) <= 1 else "bring all nodes to one version first",
        )

    def _check_voters(self) -> Check:
        nodes, voters = self._state().nodes, self._addresses.voters
        ready = {node.id for node in nodes.values() if node.is_up and not node.is_draining}
        missing = [name for name in voters if name not in ready]
        if missing:
            advice = (
                "start or undrain them: while one voter is being replaced, all others must "
                "be available"
            )
            return Check(
                "voters", False, f"voters that are not accepting work: {', '.join(missing)}", advice
            )
        if unreliable := restart_safety.unreliable_voters(self._state(), voters, self._stalled()):
            advice = "fix that first: while one voter is being replaced, all others must commit"
            return Check("voters", False, "; ".join(unreliable.values()), advice)
        if len(voters) < 3:
            message = (
                f"there are only {len(voters)} voters: the cluster is unavailable while one "
                "restarts"
            )
            return Check("voters", None, message, "add more voters, or accept the downtime")
        return Check("voters", True, f"all {len(voters)} voters are up")

    async def _check_logs(self) -> Check:
        silent = (await self._replica_locator.query(always=True)).unresponsive
        if silent:
            message = (
                f"{', '.join(silent)} did not confirm having the same log entries as this node"
            )
            return Check("log", False, message, "wait until they have caught up, then check again")
        return Check("log", True, "all voters have an up-to-date log")

    async def _check_documents(self, within_s: float) -> Check:
        holdings = await self._replica_locator.query()
        # During a load, some document is always being replicated, so one report proves nothing.
        async with asyncio.TaskGroup() as group:
            polls = {
                name: group.create_task(
                    self._replica_locator.count_at_risk_without(name, within_s=within_s)
                )
                for name in holdings.voters
                if len(holdings.voters) > 1 and holdings.count_at_risk_without(name)
            }
        endangered = {name: poll.result()[1] for name, poll in polls.items()}
        worst = max(endangered, key=lambda name: endangered[name], default="")
        if worst and endangered[worst]:
            message = (
                f"without {worst}, {endangered[worst]} documents are stored on less than a "
                "majority of voters"
            )
            return Check(
                "documents",
                False,
                message,
                "wait until they have been replicated to the other voters",
            )
        return Check(
            "documents", True, f"{holdings.referenced} documents, all stored on enough voters"
        )

    def _check_disks(self) -> Check:
        level, node = self._admission()
        if full := restart_safety.full_voters(self._state()):
            level, node = max(level, DiskPressure.NO_DOCUMENTS), full[0]
        if level is DiskPressure.ROOMY:
            return Check("disk", True, "all voters have enough free disk space")
        message = f"the disk of {node} is nearly full ({level.name.lower()})"
        return Check(
            "disk", False, message, "free up disk space, or purge: molecule retention purge"
        )

    def _check_certificates(self, expiries: ExpiryByNode) -> Iterator[Check]:
        # Skip nodes that have left and pods that were replaced: their certificates are never
        # renewed.
        members = {*self._state().nodes, *self._addresses.voters}
        for node, expiry in sorted(expiries.items()):
            if node not in members:
                continue
            if expiry is None:
                advice = "check them: molecule ca status"
                yield Check("certificate", None, f"{node} did not report its certificates", advice)
                continue
            days = (expiry.at_ms - self._now_ms()) // _DAY_MS
            is_good = days >= _CERTIFICATE_DAYS
            named = f"{expiry.kind} certificate" + (f" {expiry.path}" if expiry.path else "")
            advice = "" if is_good else "renew it first: molecule ca status explains how"
            yield Check(
                "certificate", is_good, f"{node}: {named} is valid for {days} more days", advice
            )

    def _check_backup(self) -> Check:
        last = self._state().backup
        advice = (
            "make a backup before you continue: after `finalize` it is the only way to roll back"
        )
        if not last.made_at_ms:
            return Check("backup", None, "the cluster has no record of a backup", advice)
        if last.is_missing:
            return Check("backup", None, f"{last.name} is no longer in the backup location", advice)
        hours = (self._now_ms() - last.made_at_ms) // _HOUR_MS
        message = f"{last.name} was made {hours} hours ago"
        if not last.verified_at_ms:
            return Check("backup", None, f"{message} but has not been verified", advice)
        return Check(
            "backup",
            True if hours < _BACKUP_HOURS else None,
            f"{message} and has been verified",
            advice,
        )

    async def _check_alert_routes(self) -> list[Check]:
        """Name the environments whose alerts reach no route, if the cluster uses alert routes."""
        stored = NotificationRoutes(state=self._state, settings=self._sources.settings)
        covered = {route.environment for route in await stored.all(unread=[]) if route.alerts}
        local = filter(self._state().runs_here, self._environments())
        uncovered = [name for name in local if name not in covered]
        if not covered or not uncovered:
            return []
        message = (
            f"no route of {', '.join(uncovered)} has `alerts`, and the routes of other "
            "environments do not receive those alerts"
        )
        advice = "add a route with `alerts` to each environment that an operator watches"
        return [Check("alert routes", None, message, advice)]

    async def _check_computed_hosts(self) -> list[Check]:
        """Name the hosts that finalizing grants although no connection names them."""
        advice = "if one is not intended, withdraw them with `molecule environment outbound clear`"
        return [
            Check(
                f"computed addresses of {name}",
                None,
                f"finalizing grants {describe(hosts)}",
                advice,
            )
            for name in (() if self._grants.can_store else self._environments())
            if (hosts := await self._computed_hosts(name))
        ]

    async def _computed_hosts(self, environment: str) -> list[Grant]:
        granted = await self._grants.current(environment)
        return await computed_hosts.missing_grants(self._state(), self._store, environment, granted)

    def _environments(self) -> list[str]:
        state = self._state()
        return sorted(name for name in state.environments if state.deployed_in(name))

    async def _check_environment(self, actor: Actor, environment: str) -> list[Check]:
        together = await self._check_processes(actor, environment)
        versions = held_versions.outdated(
            self._state(), self._sources, environment, is_accepted=together.ok is True
        )
        outdated = [one async for one in versions]
        checks = [_check_version(environment, one) for one in outdated]
        is_explained = any(one.is_active and one.refusals for one in outdated)
        return checks if is_explained else [together, *checks]

    async def _check_processes(self, actor: Actor, environment: str) -> Check:
        name = f"processes of {environment}"
        try:
            warnings = await self._recheck(actor, environment)
        except Conflict as error:
            return Check(name, None, f"they cannot be read as one repository: {error.message}")
        except MoleculeError as error:
            advice = "fix and apply them before you upgrade"
            return Check(
                name, False, f"the active processes would be rejected: {error.message}", advice
            )
        if warnings:
            return Check(name, None, "; ".join(warnings), "review the warnings before you continue")
        return Check(name, True, "the active processes would be accepted unchanged")

    # ---- finalizing

    @handles_action(FINALIZE_UPGRADE)
    async def _handle_finalize(self, call: ActionCall[ReasonArguments]) -> View:
        """Enable the features of the new version. This cannot be undone."""
        # This node may itself be one that has yet to be upgraded.
        nodes = (node for node in self._state().nodes.values() if node.is_up or node.voter)
        newest = max([RULES_VERSION, *(feature_gates.rules_of(node.software) for node in nodes)])
        waiting = self._blocking_nodes(newest)
        if waiting:
            raise upgrade_guard.old_nodes_error(waiting)
        command = c.FinalizeUpgrade(
            rules=RULES_VERSION,
            actor=protobuf_conversion.actor_to_wire(call.actor),
            reason=str(call.arguments.get("reason", "")),
        )
        envelope = c.Command(version=1, activate_rules=command)
        result = await self._forwarder.propose_with_retry([envelope], within_s=call.within_s)
        outcome = rejections.require_applied(result)
        view = {"rules": outcome.value, "repeated": bool(outcome.facts.get("repeated"))}
        shared = await self._record_grants(call)
        # A hub that upgrades its site must not learn the site's paths and hosts.
        is_local = call.actor.kind not in (ActorKind.HUB, ActorKind.NODE)
        return {**view, "shared": shared} if shared and is_local else view

    async def _record_grants(self, call: ActionCall[ReasonArguments]) -> list[str]:
        """Grant each environment what it uses, and name the places that two of them share."""
        try:
            await call.wait_until_visible()
            for environment in sorted(self._state().environments):
                hosts = await self._computed_hosts(environment)
                await self._grants.add(call.actor, environment, hosts, within_s=call.within_s)
            places = await self._grants.shared_places()
        except MoleculeError as error:
            raise OutcomeUnknown(
                "the upgrade is finalized, but the grants of some environments may not be stored; "
                f"finalize it again: {error.message}"
            ) from error
        shared = [f"{first} and {second} share the {label}" for first, second, label in places]
        if shared:
            _log.warning("environments_share_places", places=shared)
        return shared

    def _blocking_nodes(self, rules: int) -> tuple[str, ...]:
        """Return the nodes that do not support `rules`, including unregistered replicas."""
        state = self._state()
        replicas = (*self._addresses.voters, *self._addresses.standby)
        silent = {name for name in replicas if name not in set(state.nodes)}
        return tuple(sorted({*feature_gates.old_nodes(state, rules=rules), *silent}))
