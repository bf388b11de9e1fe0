"""Add, label and remove the sites of a hub."""

import contextlib
import re
import secrets
from dataclasses import replace
from typing import Final

from molecule.config import NODE_NAME
from molecule.hybrid.deployment import inherited_processes
from molecule.hybrid.feature_interface import HybridContext
from molecule.hybrid.link import hub_ca_and_addresses, removed_sites
from molecule.hybrid.link.hub_server import CLOSE_REVOKED
from molecule.hybrid.link.record_commits import commit
from molecule.hybrid.link.records import ACCEPTED_HELLOS, INVITATIONS, Invitation
from molecule.hybrid.moves import site_changes
from molecule.hybrid.records import REMOVED_SITES, SITES, SiteRecord
from molecule.model.errors import AlreadyExists, Conflict, InvalidInput, MoleculeError, NotFound
from molecule.model.hybrid.link_call_types import HUB, LinkMessage
from molecule.model.hybrid.site_token import SiteToken
from molecule.model.naming.bearer_secrets import SECRET_BYTES, secret_digest
from molecule.model.naming.site_addresses import LABEL_PART
from molecule.model.operations.declaration.base import NoArguments
from molecule.model.operations.hybrid import moves, sites
from molecule.model.operations.hybrid.sites import AddSiteArguments, LabelSiteArguments
from molecule.model.settings.hybrid_settings import HubSettings
from molecule.node.clocks.cluster_clock import wall_ms
from molecule.node.moves import planner
from molecule.node.operation_handlers import ActionCall, View, handles_action
from molecule.wire.v1 import commands_pb2 as c

_LABELS_MAX: Final = 32


class HubActions:
    """The actions that an operator takes at a hub."""

    def __init__(self, context: HybridContext) -> None:
        self._context, self._records = context, context.records

    @handles_action(sites.ADD_SITE)
    async def _add(self, call: ActionCall[AddSiteArguments]) -> View:
        settings, name, arguments = self._settings(), call.name, call.arguments
        _check_name(name)
        version = self._records.version(SITES, name)
        if version and not arguments["renew"]:
            raise AlreadyExists(f"site {name} already exists; add --renew to issue a new token")
        site = self._records.get(SITES, name) or SiteRecord()
        site = replace(site, labels=_checked(site.labels | arguments["labels"]))
        claim = [] if version else await self._claim_name(name, arguments)
        plans = await site_changes.of_labels(self._context, name, site.labels)
        authority = await hub_ca_and_addresses.ensure_authority(self._context)
        token = SiteToken(
            site=name,
            addresses=hub_ca_and_addresses.public_addresses(self._context, settings),
            ca=authority.trusted,
            secret=secrets.token_urlsafe(SECRET_BYTES),
        )
        invitation = Invitation(
            secret_digest(token.secret),
            wall_ms() + arguments["lifetime_ms"],
            authority=authority.newest,
        )
        await commit(
            self._context,
            *claim,
            *(change for plan in plans for change in plan.records),
            SITES.put(name, site, expected=version),
            INVITATIONS.put(name, invitation),
            by=call.actor,
        )
        return {
            "site": name,
            "labels": site.labels,
            "token": token.encode(),
            "expires_at_ms": invitation.expires_at_ms,
            "addresses": list(token.addresses),
            "plan": planner.view(plans),
        }

    async def _claim_name(self, name: str, arguments: AddSiteArguments) -> list[c.AccessChange]:
        """Return the changes that separate a new site from an earlier one of the same name."""
        changes = []
        if self._records.version(REMOVED_SITES, name):
            if not arguments.get("keep_overrides"):
                await removed_sites.require_no_overrides(self._context, name)
            changes.append(REMOVED_SITES.put(name, wall_ms()))
        # A request concurrent with the removal may have left records.
        return changes + removed_sites.deletions(self._records, name)

    @handles_action(sites.LABEL_SITE)
    async def _label(self, call: ActionCall[LabelSiteArguments]) -> View:
        site, version = self._require(call.name), self._records.version(SITES, call.name)
        site = replace(site, labels=_relabelled(site, call.arguments))
        plans = await site_changes.of_labels(self._context, call.name, site.labels)
        changes = [change for plan in plans for change in plan.records]
        changes.append(SITES.put(call.name, site, expected=version))
        await commit(self._context, *changes, by=call.actor)
        return {"site": call.name, "labels": site.labels, "plan": planner.view(plans)}

    @handles_action(moves.PLAN_SITE_LABELS)
    async def _plan_labels(self, call: ActionCall[LabelSiteArguments]) -> View:
        self._settings()
        _check_name(call.name)
        labels = _relabelled(self._records.get(SITES, call.name) or SiteRecord(), call.arguments)
        return planner.view(await site_changes.of_labels(self._context, call.name, labels))

    @handles_action(sites.REMOVE_SITE)
    async def _remove(self, call: ActionCall[NoArguments]) -> View:
        site = self._require(call.name)
        changes = [kind.delete(call.name) for kind in (SITES, INVITATIONS, ACCEPTED_HELLOS)]
        changes += removed_sites.deletions(self._records, call.name)
        changes += inherited_processes.on_leaving(self._context, call.name, site)
        changes += await site_changes.on_removal(self._context, call.name)
        changes.append(REMOVED_SITES.put(call.name, 0))
        await commit(self._context, *changes, by=call.actor)
        with contextlib.suppress(MoleculeError):  # The leader also checks on its own.
            await self._context.calls.call_leader(CLOSE_REVOKED, LinkMessage(), within_s=2)
        return {"site": call.name, "labels": site.labels}

    def _settings(self) -> HubSettings:
        if self._context.config.hub is None:
            raise Conflict(
                f"node {self._context.config.id} is not part of a hub; set `hub.address` on every "
                "voter, or create a local hub with `molecule up --hub`"
            )
        return self._context.config.hub

    def _require(self, name: str) -> SiteRecord:
        site = self._records.get(SITES, name)
        if site is None:
            raise NotFound(f"there is no site {name}; see `molecule site list`")
        return site


def _check_name(name: str) -> None:
    if name == HUB or not re.fullmatch(NODE_NAME, name):
        raise InvalidInput(
            "a site's name has up to 63 lowercase letters, digits and inner hyphens, such as "
            f"plant-1, and is not `{HUB}`"
        )


def _relabelled(site: SiteRecord, arguments: LabelSiteArguments) -> dict[str, str]:
    kept = {key: value for key, value in site.labels.items() if key not in arguments["remove"]}
    return _checked(kept | arguments["labels"])


def _checked(labels: dict[str, str]) -> dict[str, str]:
    if len(labels) > _LABELS_MAX:
        raise InvalidInput(f"a site may have at most {_LABELS_MAX} labels")
    for key, value in labels.items():
        if not (LABEL_PART.fullmatch(key) and LABEL_PART.fullmatch(value)):
            raise InvalidInput(
                f"the label {f'{key}={value}'[:130]!r} is invalid: a key and a value each have 1 "
                "to 63 letters, digits, '.', '_', '/' and '-', such as region=eu"
            )
    return dict(sorted(labels.items()))
