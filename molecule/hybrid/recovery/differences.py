"""Compare what a hub wants at a site with what the site has, and apply a person's decision."""

from collections.abc import Collection, Iterator, Mapping
from dataclasses import dataclass, replace
from typing import Any, Final

from molecule.hybrid.deployment import releases
from molecule.hybrid.deployment.releases import Target
from molecule.model.hybrid import recovery
from molecule.model.hybrid.deployment import Active
from molecule.model.hybrid.recovery import Inventory
from molecule.node.moves.site_holds import ABSENT, Difference, Ledger
from molecule.node.queries.deployed.source_files import short_version

UNKNOWN_ATTACHMENT: Final = Difference("attachment", "", "not attached", "attached")
_NAMED_SECTIONS: Final = ("values", "connections", "routes", "key_tables")


@dataclass(frozen=True, slots=True)
class Secrets:
    """The hub's credentials for one site: the stamp, and the digest of the binding, by name."""

    stamps: Mapping[str, str]
    bindings: Mapping[str, str]


def is_informed(ledger: Ledger, revision: str, basis: tuple[int, int]) -> bool:
    """Return whether the hub has sent everything that a site with this revision has."""
    if ledger.hold is not None:
        return False
    if revision:
        return recovery.covers(ledger.revision, revision)
    # The site has no evidence, so the hub must have compared it since its own last restore.
    return ledger.basis == basis


def of_processes(wanted: Mapping[str, Active], actual: Mapping[str, Active]) -> list[Difference]:
    """Return the differences in versions and trigger switches."""
    found = []
    for name in sorted(wanted.keys() | actual.keys()):
        hub, site = wanted.get(name), actual.get(name)
        if not hub or not site or hub.version != site.version:
            found.append(Difference("process", name, _version(hub), _version(site)))
        if hub and site and hub.trigger_on != site.trigger_on:
            found.append(Difference("trigger", name, _switch(hub), _switch(site)))
    return found


def _version(active: Active | None) -> str:
    return short_version(active.version) if active else ABSENT


def _switch(active: Active) -> str:
    return "on" if active.trigger_on else "off"


def same_settings(target: Target | None, inventory: Inventory) -> dict[str, Any] | None:
    """Return the site's settings, if they are the hub's apart from the trigger switches."""
    if target is None:
        return None
    on = {name: True for name, each in inventory.processes.items() if each.trigger_on}
    settings = {**target.settings, "triggers": on}
    return (
        settings if inventory.settings in (*target.digests, *releases.digests(settings)) else None
    )


def of_settings(target: Target | None, actual: Mapping[str, Any] | None) -> list[Difference]:
    """Name the settings that differ. `actual` is None if the site does not return them."""
    if target is None:
        return [Difference("settings", "", ABSENT, "set")]
    hub, site = _flatten(target.settings), _flatten(actual) if actual else None
    found = [
        Difference("settings", name, "set" if name in hub else ABSENT, _other(name, hub, site))
        for name in sorted(hub.keys() | (site or {}).keys())
        if site is not None and (name in hub, hub.get(name)) != (name in site, site.get(name))
    ]
    return found or [Difference("settings", "", "set", "different")]


def _other(name: str, hub: Collection[str], site: Collection[str]) -> str:
    if name not in site:
        return ABSENT
    return "different" if name in hub else "set"


def _flatten(settings: Mapping[str, Any]) -> dict[str, Any]:
    flat: dict[str, Any] = {}
    for section, content in settings.items():
        if section in _NAMED_SECTIONS:
            flat |= {f"{section}.{name}": value for name, value in content.items()}
        elif section != "triggers":
            flat[section] = content
    return flat


def of_credentials(hub: Secrets, inventory: Inventory, ledger: Ledger) -> Iterator[Difference]:
    """Yield the differences in credentials and their bindings that no decision has settled."""
    for name in sorted(hub.stamps.keys() | inventory.credentials.keys()):
        stamp, stored = hub.stamps.get(name, ""), inventory.credentials.get(name)
        if name in inventory.local_credentials:
            continue
        if ledger.kept_credentials.get(name) != stamp:
            if stored is None:
                yield Difference("credential", name, "set", ABSENT)
            elif not stamp:
                yield only_at_site(name, ledger, is_used=stored.is_used)
            elif stored.stamp != stamp:
                yield Difference("credential", name, "set", "different")
        bound, at_site = hub.bindings.get(name, ""), inventory.bindings.get(name, "")
        if stored and bound != at_site and ledger.kept_bindings.get(name) != bound:
            other = "different" if bound else "set"
            yield Difference(
                "binding", name, "set" if bound else ABSENT, other if at_site else ABSENT
            )


def only_at_site(name: str, ledger: Ledger, *, is_used: bool) -> Difference:
    """Describe a credential that the hub lacks, either because it was deleted or never known."""
    if name in ledger.credentials:
        return Difference("credential", name, "deleted", "set", is_revoked=True)
    return Difference("credential", name, ABSENT, "set", is_needed=is_used)


def decided(ledger: Ledger, hub: Secrets, basis: tuple[int, int], *, adopts: bool) -> Ledger:
    """Return the record without its hold, and with the credentials that the site keeps."""
    if ledger.hold is None:
        return ledger
    differences = ledger.hold.differences
    revoked = {each.name for each in differences if each.is_revoked}
    needed = {each.name for each in differences if each.is_needed}
    kept = [
        one for one in differences if (adopts or one.name in needed) and one.name not in revoked
    ]
    credentials = {
        one.name: hub.stamps.get(one.name, "") for one in kept if one.kind == "credential"
    }
    return replace(
        ledger,
        revision=ledger.hold.revision or ledger.revision,
        wanted="",
        basis=basis,
        hold=None,
        kept_credentials=ledger.kept_credentials | credentials,
        outdated_credentials=ledger.outdated_credentials
        | {name: stamp for name, stamp in credentials.items() if stamp},
        kept_bindings=ledger.kept_bindings
        | {one.name: hub.bindings.get(one.name, "") for one in kept if one.kind == "binding"},
    )


def without_superseded(ledger: Ledger, hub: Secrets) -> Ledger:
    """Stop keeping what an operator has set, bound or deleted at the hub since the decision."""
    credentials, bindings = ledger.kept_credentials.items(), ledger.kept_bindings.items()
    return replace(
        ledger,
        kept_credentials={
            name: old for name, old in credentials if hub.stamps.get(name, "") == old
        },
        kept_bindings={name: old for name, old in bindings if hub.bindings.get(name, "") == old},
    )
