"""The records that tie an environment to sites on a hub, and to the hub on a site."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Final

from molecule.access.policy import Actor, ActorKind
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.records.access import (
    ATTACHMENT_KIND,
    DETACHED_KIND,
    MANAGED_KIND,
    SITES_ONLY_KIND,
)
from molecule.model.errors import Conflict
from molecule.model.hybrid.link_call_types import HUB
from molecule.node.access.records.record_store import RecordKind


@dataclass(frozen=True, slots=True)
class Attachment:
    """The sites of an environment, and the stages in which changes reach them."""

    sites: tuple[str, ...] = ()
    labels: dict[str, str] = field(default_factory=dict)
    """A site that has all of these labels is attached too."""
    stages: tuple[str, ...] = ()
    """A selector for each stage but the last: site names and `KEY=VALUE`, separated by commas."""
    soak_ms: int = 0
    failures_max: int = 0

    def includes(self, site: str, labels: Mapping[str, str]) -> bool:
        """Return whether a site with these labels is attached."""
        return site in self.sites or (bool(self.labels) and self.labels.items() <= labels.items())

    def stage_of(self, site: str, labels: Mapping[str, str]) -> int:
        """Return the index of the first stage that names the site or one of its labels."""
        terms = {site, *(f"{key}={value}" for key, value in labels.items())}
        matches = (at for at, stage in enumerate(self.stages) if terms & set(stage.split(",")))
        return next(matches, len(self.stages))


ATTACHMENTS: Final = RecordKind(ATTACHMENT_KIND, Attachment)
DETACHED: Final = RecordKind(DETACHED_KIND, bool)
SITES_ONLY: Final = RecordKind(SITES_ONLY_KIND, bool)
MANAGED: Final = RecordKind(MANAGED_KIND, str)
"""On a site, the enrolment under which the hub took charge of each environment."""
HUB_URL: Final = RecordKind("hub_url", str)
"""On a site, the address of the hub's console, under the name `HUB`."""


def has_sites(state: ClusterState, environment: str) -> bool:
    """Return whether changes to the environment are rolled out to sites."""
    record = state.access.get(ATTACHMENTS.name, environment)
    if record is None:
        return False
    attachment = ATTACHMENTS.decode(record)
    return bool(attachment.labels or set(attachment.sites) - {HUB})


@dataclass(frozen=True, slots=True)
class _Labelled:
    labels: dict[str, str] = field(default_factory=dict)


_SITES: Final = RecordKind("site", _Labelled)
"""The part of `hybrid.records.SITES` that this lower layer needs."""


def attached_clusters(state: ClusterState, environment: str) -> list[str] | None:
    """Return the hub and the sites that run an environment, or None if it never had sites."""
    own = [HUB] if state.runs_here(environment) else []
    if (record := state.access.get(ATTACHMENTS.name, environment)) is None:
        return own if state.access.get(DETACHED.name, environment) else None
    attachment, sites = ATTACHMENTS.decode(record), state.access.kinds.get(_SITES.name, {})
    return own + [
        name for name in sites if attachment.includes(name, _SITES.decode(sites[name]).labels)
    ]


def sites_only_error(environment: str, process: str) -> Conflict:
    """Return the error for a submission to a process that the hub does not run."""
    return Conflict(
        f"{process} in environment {environment} runs at sites, not on this hub: choose one with "
        f"`--site NAME` (see `molecule site rollout {environment}`)"
    )


@dataclass(frozen=True, slots=True)
class _Enrolment:
    enrolment: str


_UPLINK: Final = RecordKind("uplink", _Enrolment)
"""The part of `hybrid.records.UPLINK` that this lower layer needs."""


def is_managed(state: ClusterState, environment: str) -> bool:
    """Return whether this cluster is a site whose current hub deploys the environment."""
    managed, uplink = (
        state.access.get(MANAGED.name, environment),
        state.access.get(_UPLINK.name, HUB),
    )
    if managed is None or uplink is None:
        return False
    return MANAGED.decode(managed) == _UPLINK.decode(uplink).enrolment


def require_unmanaged(state: ClusterState, actor: Actor, environment: str) -> None:
    """Raise `Conflict` if a local user tries to deploy to an environment that the hub manages."""
    if actor.kind is not ActorKind.HUB and is_managed(state, environment):
        raise Conflict(
            f"environment {environment} is deployed from the hub, so change it there; to manage "
            f"it here, run `molecule site detach {environment}` on the hub, or "
            "`molecule site disconnect` on this site"
        )


def is_from_hub(subject: str) -> bool:
    """Return whether the recorded author of a change is a user of the hub."""
    return subject.startswith(f"{ActorKind.HUB}:")
