"""Report an upgrade's status, run its preflight checks, and finalize it.

This module does not install software; nodes are replaced one at a time from outside.

Invariant: an upgrade is only finalized once every voter has reported that it supports the new rules
version.
"""

from collections.abc import Awaitable, Callable, Iterator, Mapping, Sequence
from dataclasses import asdict, dataclass
from typing import Any, Final

from molecule.access import policy
from molecule.access.policy import Action, Actor
from molecule.cluster import since
from molecule.cluster.state import RULES_VERSION, ClusterState
from molecule.config import NodeConfig
from molecule.model.disk import Level
from molecule.model.errors import Conflict, MoleculeError
from molecule.node import newer_commands, refusals, wire
from molecule.node.addresses import Addresses
from molecule.node.certificate_ends import AskEnds, Ends
from molecule.node.clock import wall_ms
from molecule.node.forwarder import Forwarder
from molecule.node.holders import Holders
from molecule.wire.v1 import commands_pb2 as c

View = Mapping[str, Any]
Admission = Callable[[], tuple[Level, str]]
"""A callback that returns the highest disk pressure level among the voters, and its node."""
Recheck = Callable[[Actor, str], Awaitable[Sequence[str]]]
"""A callback that revalidates an environment's active processes and returns the warnings."""

_HOUR_MS: Final = 3_600_000
_DAY_MS: Final = 24 * _HOUR_MS
_CERTIFICATE_DAYS: Final = 7
"""The minimum remaining validity, so that no certificate expires during a delayed upgrade."""
_BACKUP_HOURS: Final = 26
"""The same threshold as the `BackupTooOld` alert."""


@dataclass(frozen=True, slots=True)
class Check:
    """The result of one preflight check. `ok` is None if the cluster cannot decide it."""

    check: str
    ok: bool | None
    told: str
    then: str = ""


class Upgrades:
    """Handles the status, preflight and finalize requests of an upgrade."""

    def __init__(
        self,
        *,
        config: NodeConfig,
        state: Callable[[], ClusterState],
        forwarder: Forwarder,
        addresses: Addresses,
        holders: Holders,
        admission: Admission,
        recheck: Recheck,
        certificates: AskEnds,
        now_ms: Callable[[], int] = wall_ms,
    ) -> None:
        self._config = config
        self._state = state
        self._forwarder = forwarder
        self._addresses = addresses
        self._holders = holders
        self._admission = admission
        self._recheck = recheck
        self._certificates = certificates
        self._now_ms = now_ms

    # ---- status and preflight

    def status(self, actor: Actor) -> View:
        """Return the node versions, the rules version, and what `finalize` would enable."""
        policy.check(actor, Action.READ)
        state = self._state()
        waiting = self._waiting(RULES_VERSION)
        return {
            "rules": state.rules_version,
            "newest_rules": RULES_VERSION,
            "final": state.rules_version >= RULES_VERSION,
            "can_finalize": state.rules_version < RULES_VERSION and not waiting,
            "waits_for": list(waiting),
            "switches_on": sorted(
                name
                for table in (since.COMMANDS, since.FIELDS)
                for name, rules in table.items()
                if rules > state.rules_version and name != "finalize_upgrade"
            ),
            "nodes": [
                {
                    "id": node.id,
                    "software": since.version_of(node.software),
                    "rules": since.rules_of(node.software),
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

    async def preflight(self, actor: Actor) -> View:
        """Check whether the next version can be installed now, without changing anything."""
        policy.check(actor, Action.MEMBERS)
        checks = [
            *self._of_versions(),
            self._of_voters(),
            await self._of_logs(),
            await self._of_documents(),
            self._of_disks(),
            *self._of_certificates(await self._certificates()),
            *[await self._of_processes(actor, name) for name in self._environments()],
            self._of_backup(),
        ]
        return {
            "node": self._config.id,
            "may_upgrade": all(check.ok is not False for check in checks),
            "checks": [asdict(check) for check in checks],
        }

    def _of_versions(self) -> Iterator[Check]:
        state = self._state()
        is_final = state.rules_version >= RULES_VERSION
        yield Check(
            "finalized",
            is_final,
            f"the cluster uses rules version {state.rules_version}; this software "
            f"supports {RULES_VERSION}",
            "" if is_final else f"finish this upgrade first: {newer_commands.COMMAND}",
        )
        found = sorted(
            {
                since.version_of(node.software)
                for node in state.nodes.values()
                if node.is_up or node.voter
            }
        )
        yield Check(
            "versions",
            len(found) <= 1,
            f"nodes run {', '.join(found)}",
            "" if len(found) <= 1 else "bring all nodes to one version first",
        )

    def _of_voters(self) -> Check:
        nodes, voters = self._state().nodes, self._addresses.voters
        ready = {node.id for node in nodes.values() if node.is_schedulable}
        missing = [name for name in voters if name not in ready]
        if missing:
            then = (
                "start or undrain them: while one voter is being replaced, all others must "
                "be available"
            )
            return Check(
                "voters", False, f"voters that are not accepting work: {', '.join(missing)}", then
            )
        if len(voters) < 3:
            told = (
                f"there are only {len(voters)} voters: the cluster is unavailable while one "
                "restarts"
            )
            return Check("voters", None, told, "add more voters, or accept the downtime")
        return Check("voters", True, f"all {len(voters)} voters are up")

    async def _of_logs(self) -> Check:
        silent = (await self._holders.ask(always=True)).silent
        if silent:
            told = f"{', '.join(silent)} did not confirm having the same log entries as this node"
            return Check("log", False, told, "wait until they have caught up, then check again")
        return Check("log", True, "all voters have an up-to-date log")

    async def _of_documents(self) -> Check:
        holdings = await self._holders.ask()
        few = {name: holdings.endangered_without(name) for name in holdings.voters}
        worst = max(few, key=lambda name: few[name], default="")
        if len(holdings.voters) > 1 and worst and few[worst]:
            told = (
                f"without {worst}, {few[worst]} documents are stored on less than a majority "
                "of voters"
            )
            return Check(
                "documents", False, told, "wait until they have been replicated to the other voters"
            )
        return Check(
            "documents", True, f"{holdings.referenced} documents, all stored on enough voters"
        )

    def _of_disks(self) -> Check:
        level, node = self._admission()
        if level is Level.ROOMY:
            return Check("disk", True, "all voters have enough free disk space")
        told = f"the disk of {node} is nearly full ({level.name.lower()})"
        return Check("disk", False, told, "free up disk space, or purge: molecule retention purge")

    def _of_certificates(self, ends: Ends) -> Iterator[Check]:
        # Skip nodes that have left and pods that were replaced: their certificates are never
        # renewed.
        here = {*self._state().nodes, *self._addresses.voters}
        for node, end in sorted(ends.items()):
            if node not in here:
                continue
            if end is None:
                then = "check them: molecule ca status"
                yield Check("certificate", None, f"{node} did not report its certificates", then)
                continue
            days = (end.at_ms - self._now_ms()) // _DAY_MS
            is_good = days >= _CERTIFICATE_DAYS
            named = f"{end.kind} certificate" + (f" {end.path}" if end.path else "")
            then = "" if is_good else "renew it first: molecule ca status explains how"
            yield Check(
                "certificate", is_good, f"{node}: {named} is valid for {days} more days", then
            )

    def _of_backup(self) -> Check:
        last = self._state().backup
        then = "make a backup before you continue: after `finalize` it is the only way to roll back"
        if not last.made_at_ms:
            return Check("backup", None, "the cluster has no record of a backup", then)
        hours = (self._now_ms() - last.made_at_ms) // _HOUR_MS
        told = f"{last.name} was made {hours} hours ago"
        if not last.verified_at_ms:
            return Check("backup", None, f"{told} but has not been verified", then)
        return Check(
            "backup", True if hours < _BACKUP_HOURS else None, f"{told} and has been verified", then
        )

    def _environments(self) -> list[str]:
        return sorted({environment for environment, _ in self._state().deployments})

    async def _of_processes(self, actor: Actor, environment: str) -> Check:
        name = f"processes of {environment}"
        try:
            warnings = await self._recheck(actor, environment)
        except Conflict as error:
            return Check(name, None, f"they cannot be read as one repository: {error.message}")
        except MoleculeError as error:
            then = "fix and apply them before you upgrade"
            return Check(
                name, False, f"the active processes would be rejected: {error.message}", then
            )
        if warnings:
            return Check(name, None, "; ".join(warnings), "review the warnings before you continue")
        return Check(name, True, "the active processes would be accepted unchanged")

    # ---- finalizing

    async def finalize(self, actor: Actor, fields: Mapping[str, Any], *, within_s: float) -> View:
        """Enable the features of the new version. This cannot be undone."""
        policy.check(actor, Action.MEMBERS)
        waiting = self._waiting(RULES_VERSION)
        if waiting:
            raise newer_commands.refusal("finalize_upgrade", waiting)
        command = c.FinalizeUpgrade(
            rules=RULES_VERSION,
            actor=wire.actor_to_wire(actor),
            reason=str(fields.get("reason", "")),
        )
        said = c.Command(version=1, finalize_upgrade=command)
        result = await self._forwarder.insist([said], within_s=within_s)
        outcome = refusals.applied(result)
        return {"rules": outcome.value, "repeated": bool(outcome.facts.get("repeated"))}

    def _waiting(self, rules: int) -> tuple[str, ...]:
        """Return the nodes that do not support `rules`, including voters that never registered."""
        state = self._state()
        silent = {name for name in self._addresses.voters if name not in set(state.nodes)}
        return tuple(sorted({*since.old_nodes(state, rules=rules), *silent}))
