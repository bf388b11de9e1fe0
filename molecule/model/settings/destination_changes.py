"""Compare the destinations of a planned deployment with those that are already in use."""

from collections.abc import Iterable
from dataclasses import dataclass, replace
from typing import Final

from molecule.model.settings.outbound_list import ANY_URL, Destination

ANY_SITE: Final = "*"
"""Stands for a site that an expression computes, which can be checked only when sending."""
VIA_HUB: Final = "trigger.via_hub"
"""Sends responses to the hub. `site.listeners` governs that, not the outbound allow list."""


def is_checked_at_deployment(use: tuple[str, Destination]) -> bool:
    """Return whether the allow list is checked in advance for a step and the site it sends to."""
    step, site = use
    return site.name != ANY_SITE and step != VIA_HUB and site != ANY_URL


@dataclass(frozen=True, slots=True)
class Use:
    """A destination, and the process and setting that name it.

    `setting` is `connections.NAME` or `routes.NAME`. A notification route has no process.
    """

    process: str
    setting: str
    destination: Destination


@dataclass(frozen=True, slots=True)
class PlannedDestination:
    """A row of a plan. `is_new` means that nothing in the environment uses the destination yet."""

    process: str
    setting: str
    kind: str
    name: str
    port: int
    is_new: bool


def compare(planned: Iterable[Use], current: Iterable[Use]) -> list[PlannedDestination]:
    """Return each planned use once, in order, and flag the destinations absent from `current`.

    Another port on a known host is a new destination.
    """
    known = {_normalize(use.destination) for use in current}
    rows = []
    for use in planned:
        target = _normalize(use.destination)
        rows.append(
            PlannedDestination(
                use.process, use.setting, target.kind, target.name, target.port, target not in known
            )
        )
    return list(dict.fromkeys(rows))


def _normalize(destination: Destination) -> Destination:
    if destination.kind != "host":
        return destination
    return replace(destination, name=destination.name.lower().removesuffix("."))
