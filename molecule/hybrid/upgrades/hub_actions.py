"""Handle the API requests that upload a bundle, and start, show and cancel an upgrade of sites."""

import secrets
from collections.abc import Mapping
from typing import Final

from molecule import __version__
from molecule.hybrid.deployment import rollout_stages
from molecule.hybrid.deployment.actions import parse_attachment
from molecule.hybrid.feature_interface import HybridContext
from molecule.hybrid.link.record_commits import commit
from molecule.hybrid.link.records import ONLY
from molecule.hybrid.records import SITES
from molecule.hybrid.upgrades.hub_rollout import SITE_UPGRADES, SiteUpgrade
from molecule.model.errors import Conflict, InvalidInput, NotFound
from molecule.model.hybrid import upgrades
from molecule.model.hybrid.link_call_types import HUB, LinkMessage
from molecule.model.hybrid.upgrades import BundleSignature, Observations, SiteStatus, UploadedPart
from molecule.model.operations.declaration.base import NoArguments
from molecule.model.operations.hybrid import site_upgrades
from molecule.model.operations.hybrid.site_upgrades import StartUpgradeArguments, UploadArguments
from molecule.node.access.records.site_attachment_records import ATTACHMENTS, Attachment
from molecule.node.clocks.cluster_clock import wall_ms
from molecule.node.operation_handlers import ActionCall, View, handles_action, handles_read

_NO_BUNDLE: Final = (
    "the hub's leader lacks the bundle; upload it with `molecule site upgrade start`"
)
_NO_UPGRADE: Final[View] = {
    "state": "none",
    **dict.fromkeys(("version", "sha256", "halted_by", "error"), ""),
    **dict.fromkeys(("size_bytes", "stage", "stages", "started_at_ms"), 0),
    "sites": [],
}


class SiteUpgradeActions:
    """Handles the operations on any voter of a hub."""

    def __init__(self, context: HybridContext) -> None:
        self._context, self._records = context, context.records

    @handles_action(site_upgrades.UPLOAD_BUNDLE)
    async def _upload(self, call: ActionCall[UploadArguments]) -> View:
        self._require_hub()
        content = call.files.get(site_upgrades.PART_FILE, b"")
        part = UploadedPart(sha256=call.name, body=content, **call.arguments)
        return (await self._context.calls.call_leader(upgrades.STORE_PART, part)).model_dump()

    @handles_action(site_upgrades.START_SITE_UPGRADE)
    async def _start(self, call: ActionCall[StartUpgradeArguments]) -> View:
        self._require_hub()
        bundle = BundleSignature.model_validate(call.arguments["signature"])
        selection = self._selection(call.arguments)
        sites = {
            name: selection.stage_of(name, site.labels)
            for name, site in self._records.all(SITES).items()
            if selection.includes(name, site.labels)
        }
        if not sites:
            raise NotFound("no site matches; see `molecule site list`")
        version = self._records.version(SITE_UPGRADES, ONLY)
        await self._check_start(bundle, sites)
        order = upgrades.UpgradeOrder(attempt=secrets.token_hex(8), bundle=bundle)
        rollout = rollout_stages.start(None, bundle.sha256, selection, wall_ms())
        upgrade = SiteUpgrade(order, sites, selection.soak_ms, rollout)
        change = SITE_UPGRADES.put(ONLY, upgrade, expected=version)
        await commit(self._context, change, by=call.actor)
        return _view(upgrade, Observations(sites={}, has_bundle=True))

    def _selection(self, arguments: StartUpgradeArguments) -> Attachment:
        environment = arguments["environment"]
        if not environment:
            if HUB in arguments["sites"]:
                raise InvalidInput("a hub cannot upgrade itself; name only sites", field="sites")
            return parse_attachment("upgrade", arguments, self._records.all(SITES))
        if arguments["sites"] or arguments["labels"] or arguments["stages"]:
            raise InvalidInput("name either an environment, or sites, labels and stages")
        attachment = self._records.get(ATTACHMENTS, environment)
        if attachment is None:
            raise NotFound(f"{environment} is not attached to sites")
        return attachment

    async def _check_start(self, bundle: BundleSignature, sites: Mapping[str, int]) -> None:
        if upgrades.skips_release(__version__, bundle.version):
            raise Conflict(
                f"a site with {bundle.version} could not connect to this hub, which runs "
                f"{__version__}; upgrade the hub first"
            )
        last = self._records.get(SITE_UPGRADES, ONLY)
        is_running = last is not None and not (last.is_complete or last.rollout.halt)
        if last and is_running and (last.order.bundle.sha256, last.sites) != (bundle.sha256, sites):
            raise Conflict(
                "another upgrade is in progress; wait for it, or run `molecule site upgrade cancel`"
            )
        probe = UploadedPart(sha256=bundle.sha256, size_bytes=bundle.size_bytes, offset=0)
        stored = await self._context.calls.call_leader(upgrades.STORE_PART, probe)
        if stored.received_bytes != bundle.size_bytes:
            raise Conflict(_NO_BUNDLE)

    @handles_action(site_upgrades.CANCEL_SITE_UPGRADE)
    async def _cancel(self, call: ActionCall[NoArguments]) -> View:
        self._require_hub()
        await commit(self._context, SITE_UPGRADES.delete(ONLY), by=call.actor)
        return _NO_UPGRADE

    @handles_read(site_upgrades.GET_SITE_UPGRADE)
    async def _show(self, _name: str, _query: Mapping[str, str]) -> View:
        self._require_hub()
        # A stale replica could report the previous upgrade as complete.
        await self._context.catch_up()
        upgrade = self._records.get(SITE_UPGRADES, ONLY)
        if upgrade is None:
            return _NO_UPGRADE
        seen = await self._context.calls.call_leader(upgrades.READ_OBSERVATIONS, LinkMessage())
        return _view(upgrade, seen)

    def _require_hub(self) -> None:
        if self._context.config.hub is None:
            raise Conflict("this cluster is not a hub: use the hub's context")


def _view(upgrade: SiteUpgrade, seen: Observations) -> View:
    rollout, bundle = upgrade.rollout, upgrade.order.bundle
    unseen = SiteStatus(state="upgraded" if upgrade.is_complete else "waiting")
    if upgrade.is_complete:
        state, error = "complete", ""
    elif rollout.halt:
        state, error = "halted", upgrade.failure or seen.sites.get(rollout.halt.site, unseen).error
    else:
        state = "soaking" if rollout.soak_started_at_ms else "rolling_out"
        error = "" if seen.has_bundle else _NO_BUNDLE
    return {
        "state": state,
        **bundle.model_dump(include={"version", "sha256", "size_bytes"}),
        "stage": rollout.stage + 1,
        "stages": len(rollout.stages) + 1,
        "started_at_ms": rollout.started_at_ms,
        "halted_by": rollout.halt.site if rollout.halt else "",
        "error": error,
        "sites": [
            _site_view(site, stage, seen.sites.get(site, unseen))
            for site, stage in upgrade.sites.items()
        ],
    }


def _site_view(site: str, stage: int, status: SiteStatus) -> View:
    nodes = [
        {"node": node, **progress.model_dump(exclude={"attempt"})}
        for node, progress in status.nodes.items()
    ]
    return {"site": site, "stage": stage + 1, **status.model_dump(), "nodes": nodes}
