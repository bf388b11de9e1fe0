"""Keep from a site everything that the hub may not send yet, on the hub's leader.

Invariant: the hub issues a revision only after it has compared the environment over the site's
present link. So a hub that has lost state cannot catch up with the site's revision by counting.
"""

import secrets
from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any, Final

import structlog

from molecule.cluster.state.records.access import VALUE_BYTES_MAX
from molecule.hybrid.deployment import releases
from molecule.hybrid.deployment.desired_state import AttachedEnvironment, Observation
from molecule.hybrid.deployment.releases import Release
from molecule.hybrid.feature_interface import HybridContext
from molecule.hybrid.link.record_commits import commit
from molecule.hybrid.recovery import differences, held_processes
from molecule.hybrid.recovery.differences import Secrets
from molecule.hybrid.recovery.site_inventory import binding_digest
from molecule.model.codec import lossless_json
from molecule.model.hybrid import recovery
from molecule.model.hybrid.deployment import EnvironmentStatus, SyncRequest, Wanted
from molecule.model.hybrid.recovery import KEPT, FetchRequest, InspectRequest, Inventory
from molecule.node.clocks.cluster_clock import wall_ms
from molecule.node.moves import site_holds
from molecule.node.moves.site_holds import LEDGERS, Difference, Hold, Ledger

_log = structlog.get_logger()

_VOLATILE: Final = {"changed_within_ms", "failed_within_ms"}
_NO_SECRETS: Final = Secrets({}, {})


class RecoveryGuard:
    """Compares the hub with one site, holds what differs, and issues revisions for the rest."""

    def __init__(self, context: HybridContext, site: str) -> None:
        self._context, self._site = context, site
        self._compared: set[str] | None = None
        """The environments in which the hub knows as much as the site. None on a new link."""
        self.has_holds = False

    def forget(self) -> None:
        """Compare everything again, because the site has opened a new link."""
        self._compared = None

    async def screen(
        self, request: SyncRequest, environments: Sequence[AttachedEnvironment]
    ) -> SyncRequest:
        """Return the request without the held environments."""
        records, prefix = self._context.records, f"{self._site}/"
        stored = {
            name.removeprefix(prefix): each
            for name, each in records.all(LEDGERS).items()
            if name.startswith(prefix)
        }
        versions = {name: records.version(LEDGERS, prefix + name) for name in stored}
        ledgers = {name: Ledger() for name in request.environments} | stored
        for name, wanted in request.environments.items():
            ledgers[name] = differences.without_superseded(ledgers[name], _secrets(wanted))
        compared, seen = self._compared, dict[str, Inventory]()
        is_held = any(each.hold for each in ledgers.values())
        if compared is None or is_held or request.environments.keys() - compared:
            current = {each.name: each.release for each in environments}
            compared, seen = await self._compare(request, current, ledgers)
        for name, ledger in ledgers.items():
            if name not in request.environments:
                ledgers[name] = replace(ledger, wanted="")  # Attaching it again is a change.
            elif name in compared:
                ledgers[name] = _issue(ledger, request.environments[name])
        changes = [
            LEDGERS.put(prefix + name, ledger, expected=versions.get(name, 0))
            for name, ledger in ledgers.items()
            if ledger != stored.get(name, Ledger())
        ]
        targets = {one.name: one.release.target(self._site) for one in environments if one.release}
        for name, ledger in ledgers.items():
            earlier, sent = stored.get(name, Ledger()), None
            if earlier.hold is None:
                sent = (
                    tuple(targets[name].processes) if earlier.revision and name in targets else ()
                )
            inventory = seen.get(name) if ledger.hold else None
            changes += held_processes.on_comparison(
                records, f"{name}/{self._site}", inventory, sent
            )
            if inventory is not None and earlier.hold is None:
                own = targets[name].processes if name in targets else ()
                changes += held_processes.on_new_hold(self._context.state(), name, inventory, own)
        if changes:
            await commit(self._context, *changes)
        held = sorted(name for name, each in ledgers.items() if each.hold)
        self._compared, self.has_holds = compared & request.environments.keys(), bool(held)
        for each in environments:
            if each.name in held:
                processes = seen[each.name].processes if each.name in seen else {}
                status = EnvironmentStatus(processes=processes)
                each.observations[self._site] = Observation(status, wall_ms(), is_held=True)
        return _screened(request, ledgers).model_copy(update={"held": tuple(held)})

    async def _compare(
        self,
        request: SyncRequest,
        current: Mapping[str, Release | None],
        ledgers: dict[str, Ledger],
    ) -> tuple[set[str], dict[str, Inventory]]:
        """Update `ledgers`. Returns the environments that are not held, and what the site has."""
        basis = site_holds.basis(self._context.state())
        named = {name: tuple(each.credentials) for name, each in request.environments.items()}
        inspect = InspectRequest(environments=named)
        seen = (await self._context.calls.call(self._site, recovery.INSPECT, inspect)).environments
        found: dict[str, list[Difference]] = {}
        for name, inventory in seen.items():
            ledger, wanted = ledgers.setdefault(name, Ledger()), request.environments.get(name)
            if inventory.is_blank:
                found[name] = []
                ledgers[name] = replace(ledger, kept_credentials={}, kept_bindings={})
            elif differences.is_informed(ledger, inventory.revision, basis):
                found[name] = []
            elif wanted is None:
                found[name] = [differences.UNKNOWN_ATTACHMENT]
                found[name] += differences.of_processes({}, inventory.processes)
            else:
                found[name] = await self._deployment_differences(name, current[name], inventory)
                found[name] += differences.of_credentials(_secrets(wanted), inventory, ledger)
        for name, ledger in ledgers.items():
            revision = seen[name].revision if name in seen else ""
            if found.get(name):
                wanted = request.environments.get(name)
                hub = _secrets(wanted) if wanted else _NO_SECRETS
                ledgers[name] = self._hold(name, ledger, revision, found[name], hub)
            elif name in found:
                ledgers[name] = _in_step(ledger, revision, basis)
            elif ledger.hold:
                # The site has taken the environment back, and may offer it again later.
                ledgers[name] = replace(ledger, hold=None)
        return {name for name, each in found.items() if not each}, seen

    async def _deployment_differences(
        self, environment: str, release: Release | None, inventory: Inventory
    ) -> list[Difference]:
        target = release.target(self._site) if release else None
        found = differences.of_processes(target.processes if target else {}, inventory.processes)
        if not inventory.settings or differences.same_settings(target, inventory) is not None:
            return found
        fetch = FetchRequest(environment=environment)
        reply = await self._context.calls.call(self._site, recovery.FETCH, fetch)
        content: Any = {} if reply.is_withheld else lossless_json.loads_stored(reply.body)
        return found + differences.of_settings(target, content.get("settings"))

    def _hold(
        self, environment: str, ledger: Ledger, revision: str, found: list[Difference], hub: Secrets
    ) -> Ledger:
        if ledger.hold is None:
            _log.warning("site_held", site=self._site, environment=environment)
        since_ms = ledger.hold.since_ms if ledger.hold else wall_ms()
        ledger = replace(ledger, credentials=tuple(sorted({*ledger.credentials, *hub.stamps})))
        held = replace(ledger, hold=Hold(since_ms, revision, tuple(found)))
        # A decision needs every credential, so only the other differences may be left out.
        essential = [each for each in found if each.kind in ("credential", "binding")]
        others = [each for each in found if each.kind not in ("credential", "binding")]
        while others and len(LEDGERS.put("", held).value) > VALUE_BYTES_MAX:
            others = others[: len(others) // 2]
            omitted = len(found) - len(essential) - len(others)
            rest = Difference("process", f"{omitted} more differences", "", "")
            held = replace(ledger, hold=Hold(since_ms, revision, (*others, rest, *essential)))
        return held


def _secrets(wanted: Wanted) -> Secrets:
    return Secrets(
        {name: each.stamp for name, each in wanted.credentials.items()},
        {name: binding_digest(each) for name, each in wanted.bindings.items()},
    )


def _in_step(ledger: Ledger, revision: str, basis: tuple[int, int]) -> Ledger:
    """Return the record of a site that has nothing which the hub lacks."""
    if revision and not recovery.covers(ledger.revision, revision):
        ledger = replace(ledger, revision=revision, wanted="")
    return replace(ledger, basis=basis, hold=None)


def _issue(ledger: Ledger, wanted: Wanted) -> Ledger:
    """Return the record with the next revision, if the desired state has changed."""
    digest = releases.digest(wanted.model_dump(mode="json", exclude=_VOLATILE))[:32]
    if digest == ledger.wanted:
        return ledger
    lineage, _, number = (ledger.revision or f"{secrets.token_hex(8)}:0").partition(":")
    return replace(
        ledger,
        revision=f"{lineage}:{int(number) + 1}",
        wanted=digest,
        credentials=tuple(sorted(wanted.credentials)),
    )


def _screened(request: SyncRequest, ledgers: Mapping[str, Ledger]) -> SyncRequest:
    """Return the request with its revisions, and with what the site keeps."""
    environments = {}
    for name, wanted in request.environments.items():
        ledger = ledgers[name]
        if ledger.hold is None:
            kept = dict.fromkeys(ledger.kept_credentials, KEPT)
            update = {
                "revision": ledger.revision,
                "credentials": wanted.credentials | kept,
                "kept_bindings": tuple(ledger.kept_bindings),
            }
            environments[name] = wanted.model_copy(update=update)
    return request.model_copy(update={"environments": environments})
