"""Define the messages with which a hub upgrades its sites, and which versions may follow others."""

import math
import re
from typing import Annotated, Final

from pydantic import Field

from molecule.model.hybrid.link_call_types import BinaryMessage, LinkMessage, LinkMethod
from molecule.model.responses.administration.upgrades import NodeUpgradeState, SiteUpgradeState

VERSION: Final = re.compile(r"^(\d+)\.(\d+)\.(\d+)(?:\.dev(\d+))?$")
SHA256_PATTERN: Final = "^[0-9a-f]{64}$"
ENABLE_COMMAND: Final = "molecule server trust KEY"

Sha256 = Annotated[str, Field(pattern=SHA256_PATTERN)]
BundleSize = Annotated[int, Field(gt=0, le=8 * 1024**3)]


class BundleSignature(LinkMessage):
    """The content of a bundle's `.sig` file. `signature` covers all other fields but `key`."""

    version: str = Field(pattern=VERSION.pattern, max_length=32)
    sha256: Sha256
    size_bytes: BundleSize
    signed_at_ms: int
    key: str = Field(pattern="^[0-9a-f]{64}$")
    signature: str = Field(pattern="^[0-9a-f]{128}$")


class UpgradeOrder(LinkMessage):
    """A bundle to install. A node tries it only once for each `attempt`."""

    attempt: str = Field(max_length=64)
    bundle: BundleSignature


class Offer(LinkMessage):
    """An order, which the hub repeats for as long as the site is to work on it."""

    order: UpgradeOrder
    may_start: bool
    """False lets only a site continue that has already upgraded a node."""


class NodeProgress(LinkMessage):
    """A node's progress with one attempt. Invariant: `error` never quotes a program's output."""

    attempt: str = ""
    version: str = ""
    state: NodeUpgradeState = "unknown"
    received_bytes: int = 0
    error: str = ""


class SiteStatus(LinkMessage):
    """A site's progress with an order."""

    state: SiteUpgradeState
    error: str = ""
    nodes: dict[str, NodeProgress] = Field(default_factory=dict)


class Instruction(LinkMessage):
    """The order for which a node prepares, and whether it is that node's turn."""

    order: UpgradeOrder | None = None
    install: bool = False


class PartRequest(LinkMessage):
    """Asks for the next bytes of a bundle. The reply is empty if they have not arrived yet."""

    sha256: Sha256
    offset: int = Field(ge=0)


class UploadedPart(BinaryMessage):
    """Bytes of a bundle, which are ignored unless they continue the stored ones."""

    sha256: Sha256
    size_bytes: BundleSize
    offset: int = Field(ge=0)


class Received(LinkMessage):
    """The offset at which an upload continues."""

    received_bytes: int


class Observations(LinkMessage):
    """What the hub's leader knows about the current upgrade."""

    sites: dict[str, SiteStatus]
    has_bundle: bool


OFFER_UPGRADE: Final = LinkMethod("upgrade.offer", Offer, SiteStatus)
FETCH_PART: Final = LinkMethod("upgrade.fetch", PartRequest, BinaryMessage)
REPORT_PROGRESS: Final = LinkMethod("upgrade.progress", NodeProgress, Instruction)
COPY_PART: Final = LinkMethod("upgrade.copy", PartRequest, BinaryMessage)
STORE_PART: Final = LinkMethod("upgrade.store", UploadedPart, Received)
READ_OBSERVATIONS: Final = LinkMethod("upgrade.observations", LinkMessage, Observations)
WORKER_NODE_METHODS: Final = (REPORT_PROGRESS.name, COPY_PART.name)
"""The only calls that a worker node may make to its leader."""


def version_order(version: str) -> tuple[float, ...]:
    """Return a sort key, in which a development version precedes its release."""
    match = VERSION.fullmatch(version)
    if match is None:
        raise ValueError(f"{version} is not a version of Molecule")
    return tuple(math.inf if part is None else int(part) for part in match.groups())


def skips_release(current: str, target: str) -> bool:
    """Return whether `target` is more than one release ahead of `current`."""
    major, minor = version_order(current)[:2]
    release = version_order(target)[:2]
    return release > (major, minor + 1) and release != (major + 1, 0)
