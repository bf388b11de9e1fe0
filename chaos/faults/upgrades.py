"""Nodes go from the last release to today's version and back, until the upgrade is made final.

What confirms it is the version with which a node has registered. A node keeps its new version when
the fault is over, so that the next faults meet a mixed cluster; `FINISH` ends that, and the way
back with it.
"""

from dataclasses import dataclass, field
from typing import Any, Final

from chaos.faults.fault import Aim, FaultKind, NotConfirmed
from chaos.runner import members, release
from chaos.runner.site import Need, Site
from molecule import __version__
from molecule.cli.waiting import NotInTime, until
from molecule.cluster import since
from molecule.cluster.state import RULES_VERSION
from tests.cluster.versions import Versions

_SEEN_WITHIN_S: Final = 60.0


@dataclass(slots=True)
class OtherVersion:
    """Node after node is stopped and started with the version that fewer of them have."""

    kind: str
    nodes: tuple[str, ...]
    unseats: bool = False
    to: str = ""
    """Instead of that version."""
    _before: dict[str, str] = field(default_factory=dict)

    async def begin(self, site: Site) -> None:
        """Followers first, as an operator is told; returns when the last one takes work again."""
        self._before = {node: await _version(site, node) for node in self.nodes}
        had = list(self._before.values())
        self.to = self.to or min((release.LAST, __version__), key=had.count)
        leader = await site.leader()
        for node in sorted(self.nodes, key=lambda node: node == leader):
            if self._before[node] != self.to:
                await site.stop(node)
                _install(site, node, self.to)
                await site.start(node)

    async def confirm(self, site: Site) -> dict[str, Any]:
        """Each of them tells that version."""
        for node in self.nodes:
            await _version(site, node, wanted=self.to)
        changed = [node for node, had in self._before.items() if had != self.to]
        return {"changed": changed, "to": self.to, "versions": await _versions(site)}

    async def end(self, site: Site) -> None:
        """Those run again that were ended."""
        for node in self.nodes:
            await site.back(node)


@dataclass(slots=True)
class Finish:
    """All nodes get today's version that lack it, and the cluster follows its rules."""

    nodes: tuple[str, ...]
    unseats: bool = False
    kind: str = "upgrade_finished"

    async def begin(self, site: Site) -> None:
        """Returns when all take work."""
        await self._rolling.begin(site)

    async def confirm(self, site: Site) -> dict[str, Any]:
        """Until now the rules of the release counted; then each node follows today's."""
        before = await _rules(site, self.nodes[0], at_least=0)
        try:
            await members.finalize(site)
        except NotInTime as error:
            raise NotConfirmed(str(error)) from None
        for node in self.nodes:
            await _rules(site, node, at_least=RULES_VERSION)
        if before != release.RULES:
            raise NotConfirmed(f"the cluster followed rules {before} before it was told to")
        return {"rules_before": before, "rules": RULES_VERSION, "versions": await _versions(site)}

    async def end(self, site: Site) -> None:
        """Those run again that were ended."""
        await self._rolling.end(site)

    @property
    def _rolling(self) -> OtherVersion:
        return OtherVersion(self.kind, self.nodes, to=__version__)


def _install(site: Site, node: str, version: str) -> None:
    """What a node is started with from now on."""
    assert isinstance(site.local, Versions)
    if version == release.LAST:
        site.local.runs[node] = version
    else:
        del site.local.runs[node]


async def _version(site: Site, node: str, *, wanted: str = "") -> str:
    """What a node tells of itself, as soon as it does, and as it is wanted."""

    async def look() -> str | None:
        told = await site.get(node, f"/api/v1/nodes/{node}", fresh="true")
        version = told["software"] if told is not None else None
        return version if wanted in {"", version} else None

    try:
        what = f"{node} to tell {wanted or 'its version'}"
        return await until(look, what=what, within_s=_SEEN_WITHIN_S)
    except NotInTime as error:
        raise NotConfirmed(str(error)) from None


async def _rules(site: Site, node: str, *, at_least: int) -> int:
    """Those that a node of today's version follows, as soon as they are so new."""

    async def look() -> int | None:
        told = await site.get(node, "/api/v1/upgrade")
        return told["rules"] if told is not None and told["rules"] >= at_least else None

    try:
        return await until(look, what=f"the rules of {node}", within_s=_SEEN_WITHIN_S)
    except NotInTime as error:
        raise NotConfirmed(str(error)) from None


async def _versions(site: Site) -> dict[str, str]:
    """With which each node has registered last, also one that another fault has ended."""
    told = (await site.status()).get("nodes", ())
    # The release tells the text of a newer node whole, with the rules in it.
    return {node["id"]: since.version_of(node["software"]) for node in told}


_NEEDS: Final = frozenset({Need.RELEASE})
KINDS: Final = (
    FaultKind(
        "other_version",
        (Aim.LEADER, Aim.BUSY, Aim.IDLE),
        lambda _, nodes, aim: OtherVersion("other_version", nodes, unseats=aim is Aim.LEADER),
        is_long=True,
        needs=_NEEDS,
    ),
    FaultKind(
        "rolling_version",
        (Aim.ALL,),
        lambda _, nodes, __: OtherVersion("rolling_version", nodes),
        is_long=True,
        needs=_NEEDS,
    ),
)
FINISH: Final = FaultKind(
    "upgrade_finished", (Aim.ALL,), lambda _, nodes, __: Finish(nodes), needs=_NEEDS
)
"""In no plan: it is the last fault of each run that began with the last release."""
