"""The replicated records that identify a hub's sites, and a site's hub."""

from dataclasses import dataclass, field
from typing import Final

from molecule.node.access.records.record_store import RecordKind


@dataclass(frozen=True, slots=True)
class SiteRecord:
    """A site as its hub knows it. The record has the site's name."""

    labels: dict[str, str] = field(default_factory=dict)
    enrolment: str = ""
    """A random ID that changes whenever the site uses a token. It is empty until the first time."""
    encryption_key: str = ""
    """The site's public key, for credentials and events."""


@dataclass(frozen=True, slots=True)
class Uplink:
    """A site's enrolment at its hub. A cluster is a site while it has this record."""

    site: str
    enrolment: str


SITES: Final = RecordKind("site", SiteRecord)
REMOVED_SITES: Final = RecordKind("site_removed", int)
"""For the name of each removed site, the time at which a new site took it, or else 0."""
UPLINK: Final = RecordKind("uplink", Uplink)
UPLINK_NAME: Final = "hub"
