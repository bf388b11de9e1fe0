"""Change a hub's settings so that each adopted site gets exactly those that it has."""

import copy
from collections.abc import Collection, Mapping
from typing import Any, Final

from molecule.definition.resources import stored_connections
from molecule.model.errors import Conflict
from molecule.model.settings import site_overrides

_PER_SITE: Final = ("values", "connections", "triggers")
_MISSING: Final = object()

Settings = Mapping[str, Any]


def merge(
    hub: Settings, adopted: Mapping[str, Settings], others: Collection[str]
) -> dict[str, Any]:
    """Return the new settings. Raises `Conflict` if the sites disagree on a shared section.

    The values, addresses and switches of the `others` stay as they are, because the hub cannot tell
    whether a site's setting was shared or its own.
    """
    merged = copy.deepcopy(stored_connections.without_files(hub))
    before = {site: site_overrides.for_site(hub, site) for site in (*adopted, *others)}
    overrides = merged.setdefault("sites", {})
    for section in _PER_SITE:
        wanted = {site: adopted.get(site, own)[section] for site, own in before.items()}
        for name in sorted(
            {name for own in (*before.values(), *adopted.values()) for name in own[section]}
        ):
            values = {site: own.get(name, _MISSING) for site, own in wanted.items()}
            if all(values[site] == before[site][section].get(name, _MISSING) for site in adopted):
                continue
            _spread(merged[section], overrides, section, name, values)
    for site in list(overrides):
        overrides[site] = {section: each for section, each in overrides[site].items() if each}
        if not overrides[site]:
            del overrides[site]
    sections = {name for own in (merged, *adopted.values()) for name in own}
    for section in sorted(sections - {*_PER_SITE, "sites"}):
        first, *rest = (own.get(section, _MISSING) for own in adopted.values())
        if any(each != first for each in rest):
            raise Conflict(
                f"the sites have different `{section}` settings, which all sites share; adopt one "
                "site with --site, and then decide about those that still differ"
            )
        merged.pop(section, None)
        if first is not _MISSING:
            merged[section] = first
    return merged


def _spread(
    shared: dict[str, Any],
    overrides: dict[str, Any],
    section: str,
    name: str,
    values: Mapping[str, Any],
) -> None:
    """Store one setting so that each site has its entry of `values`."""
    first, *rest = values.values()
    is_overridden = any(name in overrides.get(site, {}).get(section, {}) for site in values)
    if not is_overridden and all(each == first for each in rest):
        base = first
    elif _MISSING in values.values():
        base = _MISSING  # An override cannot remove a setting.
    else:
        base = shared.get(name, _MISSING)
    if section == "connections" and base is not _MISSING:
        base = {
            key: each for key, each in base.items() if all(key in own for own in values.values())
        }
    shared.pop(name, None)
    if base is not _MISSING:
        shared[name] = base
    for site, value in values.items():
        own = overrides.setdefault(site, {}).setdefault(section, {})
        own.pop(name, None)
        if value == base:
            continue
        is_partial = section == "connections" and base is not _MISSING
        own[name] = (
            {key: each for key, each in value.items() if base.get(key, _MISSING) != each}
            if is_partial
            else value
        )
