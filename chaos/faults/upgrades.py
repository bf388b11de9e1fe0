"""Upgrade nodes from the last release to the current version and roll them back.

The evidence is the version with which each node registered. A node keeps its version after the
fault, so later faults hit a mixed-version cluster. `FINISH` finalizes the upgrade, after which no
rollback is possible.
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
    """Restarts the victims one by one with the version that fewer of them run."""

    kind: str
    nodes: tuple[str, ...]
    unseats: bool = False
    to: str = ""
    """The version to switch to, instead of the less common one."""
    _before: dict[str, str] = field(default_factory=dict)

    async def begin(self, site: Site) -> None:
        """Switch the nodes, followers first as operators are advised, and wait for each."""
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
        """Confirm that each victim reports the new version."""
        for node in self.nodes:
            await _version(site, node, wanted=self.to)
        changed = [node for node, had in self._before.items() if had != self.to]
        return {"changed": changed, "to": self.to, "versions": await _versions(site)}

    async def end(self, site: Site) -> None:
        """Start any node that is still stopped."""
        for node in self.nodes:
            await site.back(node)


@dataclass(slots=True)
class Finish:
    """Upgrades all remaining nodes and finalizes the upgrade to the current rules version."""

    nodes: tuple[str, ...]
    unseats: bool = False
    kind: str = "upgrade_finished"

    async def begin(self, site: Site) -> None:
        """Upgrade the remaining nodes and wait until they are ready."""
        await self._rolling.begin(site)

    async def confirm(self, site: Site) -> dict[str, Any]:
        """Finalize, and confirm that every node moves from the old to the new rules version."""
        before = await _rules(site, self.nodes[0], at_least=0)
        try:
            await members.finalize(site)
        except NotInTime as error:
            raise NotConfirmed(str(error)) from None
        for node in self.nodes:
            await _rules(site, node, at_least=RULES_VERSION)
        if before != release.RULES:
            raise NotConfirmed(
                f"the cluster used rules version {before} before the upgrade was finalized"
            )
        return {"rules_before": before, "rules": RULES_VERSION, "versions": await _versions(site)}

    async def end(self, site: Site) -> None:
        """Start any node that is still stopped."""
        await self._rolling.end(site)

    @property
    def _rolling(self) -> OtherVersion:
        return OtherVersion(self.kind, self.nodes, to=__version__)


def _install(site: Site, node: str, version: str) -> None:
    """Set the version with which a node is started from now on."""
    assert isinstance(site.local, Versions)
    if version == release.LAST:
        site.local.runs[node] = release.NAME
    else:
        del site.local.runs[node]


async def _version(site: Site, node: str, *, wanted: str = "") -> str:
    """Wait until a node reports its version, or the version `wanted`, and return it."""

    async def look() -> str | None:
        told = await site.get(node, f"/api/v1/nodes/{node}", fresh="true")
        version = told["software"] if told is not None else None
        return version if wanted in {"", version} else None

    try:
        what = f"{node} to report {wanted or 'its version'}"
        return await until(look, what=what, within_s=_SEEN_WITHIN_S)
    except NotInTime as error:
        raise NotConfirmed(str(error)) from None


async def _rules(site: Site, node: str, *, at_least: int) -> int:
    """Wait until an upgraded node's rules version reaches `at_least`, and return it."""

    async def look() -> int | None:
        told = await site.get(node, "/api/v1/upgrade")
        return told["rules"] if told is not None and told["rules"] >= at_least else None

    try:
        return await until(look, what=f"the rules version of {node}", within_s=_SEEN_WITHIN_S)
    except NotInTime as error:
        raise NotConfirmed(str(error)) from None


async def _versions(site: Site) -> dict[str, str]:
    """Return the version with which each node last registered, even if it is down now."""
    told = (await site.status()).get("nodes", ())
    # The last release reports a newer node's version string unparsed, including its rules version.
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
"""The last fault of every run that starts on the last release. It is never part of the plan."""
