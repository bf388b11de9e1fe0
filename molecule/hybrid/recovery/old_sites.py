"""Compare a hub with a site of release 0.7, which has no read-only call for that.

Such a site deletes every delivered credential that a `SyncRequest` does not name. So the hub first
uses relayed reads, and sends a request only if it knows which credentials the processes use.
"""

import glob
from typing import Any, Final

import orjson

from molecule.hybrid.deployment.releases import Release
from molecule.hybrid.feature_interface import HybridContext
from molecule.hybrid.recovery import differences
from molecule.model.codec import lossless_json
from molecule.model.errors import Forbidden, NotFound, UnsupportedCall
from molecule.model.hybrid import deployment, relay
from molecule.model.hybrid.deployment import Active, SyncRequest, Wanted
from molecule.model.hybrid.recovery import KEPT, Inventory
from molecule.model.naming.credential_references import is_name
from molecule.model.operations.declaration.base import ReadOperation
from molecule.model.operations.environments import GET_ENVIRONMENT
from molecule.model.operations.processes import LIST_PROCESSES
from molecule.node.access.site_attachment_records import is_from_hub
from molecule.node.moves import site_holds
from molecule.node.moves.site_holds import Difference, Ledger
from molecule.node.tenants.destination_checks import Uses

_NOT_COMPARED: Final = Difference(
    "unknown", "settings and credentials", "", "not compared: the site's release is too old"
)


class OldSite:
    """Finds the differences of one site."""

    def __init__(self, context: HybridContext, site: str) -> None:
        self._context, self._site = context, site
        self.inventories: dict[str, Inventory] = {}
        """The processes that the comparison has read, by environment."""

    async def compare(
        self, request: SyncRequest, doubted: dict[str, Release | None]
    ) -> dict[str, list[Difference]]:
        """Return the differences of each doubted environment of a request."""
        state, found, probed = self._context.state(), dict[str, list[Difference]](), {}
        for name, release in doubted.items():
            ledger, wanted = site_holds.ledger(state, self._site, name), request.environments[name]
            visible = await self._visible_differences(name, wanted, release, ledger)
            if visible is None:
                found[name] = []
                continue
            unknown = await self._used(release) - {*wanted.credentials, *ledger.kept_credentials}
            assumed = [
                differences.only_at_site(one, ledger, is_used=True) for one in sorted(unknown)
            ]
            found[name] = visible + assumed
            if not visible:
                names = dict.fromkeys(unknown, KEPT) | wanted.credentials
                probed[name] = wanted.model_copy(update={"credentials": names})
        if not probed:
            return found
        others = {name: each for name, each in request.environments.items() if not found.get(name)}
        probe = request.model_copy(update={"environments": others | probed})
        reply = await self._context.calls.call(self._site, deployment.SYNC, probe)
        for name in probed:
            status, release = reply.environments[name], doubted[name]
            target = release.target(self._site) if release else None
            found[name] = [
                each for each in found[name] if status.credentials.get(each.name) != "local"
            ] + [
                Difference("credential", credential, "set", "different or absent")
                for credential, stamp in request.environments[name].credentials.items()
                if status.credentials.get(credential) == "pending" and stamp != KEPT
            ]
            inventory = Inventory(settings=status.settings, processes=status.processes)
            if status.refusal is None and differences.same_settings(target, inventory) is None:
                found[name] += differences.of_settings(target, None)
        return found

    async def _visible_differences(
        self, environment: str, wanted: Wanted, release: Release | None, ledger: Ledger
    ) -> list[Difference] | None:
        """Return what relayed reads reveal, or None if no hub has deployed the environment."""
        try:
            shown = await self._read(wanted.actor, environment, GET_ENVIRONMENT, environment, {})
            if not is_from_hub(shown["applied_by"]):
                return None
            actual = await self._processes(wanted.actor, environment)
        except NotFound, Forbidden:
            return None  # The site has no such environment, or will refuse to let the hub have it.
        except UnsupportedCall:
            return [_NOT_COMPARED]
        self.inventories[environment] = Inventory(processes=actual)
        desired = release.target(self._site).processes if release else {}
        if found := differences.of_processes(desired, actual):
            return [*found, _NOT_COMPARED]
        return [_NOT_COMPARED] if shown["applied_at_ms"] > self._known_until_ms(ledger) else []

    def _known_until_ms(self, ledger: Ledger) -> int:
        """Return the time until which the hub knows every deployment to the site."""
        state, records = self._context.state(), self._context.records
        restored_at_ms, evidence = site_holds.basis(state, self._site)
        until_ms = records.get(site_holds.KNOWN_UNTIL, self._site) or 0
        is_new_hub = evidence != ledger.basis[1] and not until_ms
        is_restored = restored_at_ms != ledger.basis[0]
        return state.generation.from_ms if is_restored and not is_new_hub else until_ms

    async def _processes(self, actor: str, environment: str) -> dict[str, Active]:
        query, found = {"environment": environment}, {}
        while True:
            page = await self._read(actor, environment, LIST_PROCESSES, "", query)
            for each in page["items"]:
                if not each.get("deleted_at_ms"):
                    active = Active(version=each["version"], trigger_on=each["trigger_on"])
                    found[each["process"]] = active
            if not page["next"] or page["next"] == query.get("cursor"):
                return found
            query = {**query, "cursor": page["next"]}

    async def _read(
        self, actor: str, environment: str, read: ReadOperation, name: str, query: dict[str, str]
    ) -> Any:
        right = relay.RelayedRight(
            permissions=(relay.READ_SITE, read.permission),
            environment=glob.escape(environment),
            process="*",
        )
        caller = relay.RelayedCaller(subject=actor, rights=(right,))
        call = relay.RelayedOperation(caller=caller, operation=read.name, name=name, query=query)
        reply = await self._context.calls.call(self._site, relay.CALL_OPERATION, call)
        return orjson.loads(reply.body)

    async def _used(self, release: Release | None) -> set[str]:
        """Return the credentials that the hub's own release uses at the site."""
        if release is None:
            return set()
        target = release.target(self._site)
        packages = [release.packages[name] for name in target.processes]
        settings = lossless_json.dumps(target.settings)
        uses = await Uses.of_packages(self._context.sources, packages, settings)
        return {use.credential for use in uses.credentials if is_name(use.credential)}
