"""Upgrade nodes from the last release to the current version and roll them back.

The evidence is the version with which each node registered. A node keeps its version after the
fault, so later faults hit a mixed-version cluster. `FINISH` finalizes the upgrade, after which no
rollback is possible.
"""

from dataclasses import dataclass, field
from typing import Any, Final

from chaos.faults.base import FaultKind, NotConfirmed, VictimRole
from chaos.runner import last_release, membership_changes
from chaos.runner.cluster_under_test import ClusterUnderTest, Requirement
from molecule import __version__
from molecule.cli.client.polling import PollTimeout, poll_until
from molecule.cluster.rules import feature_gates
from molecule.cluster.state.cluster_state import RULES_VERSION
from tests.cluster.versions import VersionedLocalCluster

_CONFIRM_WITHIN_S: Final = 60.0


@dataclass(slots=True)
class SwitchVersion:
    """Restarts the victims one by one with the version that fewer of them run."""

    kind: str
    nodes: tuple[str, ...]
    unseats: bool = False
    to: str = ""
    """The version to switch to, instead of the less common one."""
    _before: dict[str, str] = field(default_factory=dict)

    async def begin(self, cluster: ClusterUnderTest) -> None:
        """Switch the nodes, followers first as operators are advised, and wait for each."""
        self._before = {node: await _wait_for_version(cluster, node) for node in self.nodes}
        had = list(self._before.values())
        self.to = self.to or min((last_release.LAST, __version__), key=had.count)
        leader = await cluster.leader()
        for node in sorted(self.nodes, key=lambda node: node == leader):
            if self._before[node] != self.to:
                await cluster.stop(node)
                _install(cluster, node, self.to)
                await cluster.start(node)

    async def confirm(self, cluster: ClusterUnderTest) -> dict[str, Any]:
        """Confirm that each victim reports the new version."""
        for node in self.nodes:
            await _wait_for_version(cluster, node, wanted=self.to)
        changed = [node for node, had in self._before.items() if had != self.to]
        return {"changed": changed, "to": self.to, "versions": await _registered_versions(cluster)}

    async def end(self, cluster: ClusterUnderTest) -> None:
        """Start any node that is still stopped."""
        for node in self.nodes:
            await cluster.ensure_running(node)


@dataclass(slots=True)
class FinalizeUpgrade:
    """Upgrades all remaining nodes and finalizes the upgrade to the current rules version."""

    nodes: tuple[str, ...]
    unseats: bool = False
    kind: str = "upgrade_finished"

    async def begin(self, cluster: ClusterUnderTest) -> None:
        """Upgrade the remaining nodes and wait until they are ready."""
        await self._rolling.begin(cluster)

    async def confirm(self, cluster: ClusterUnderTest) -> dict[str, Any]:
        """Finalize, and confirm that every node moves from the old to the new rules version."""
        before = await _wait_for_rules(cluster, self.nodes[0], at_least=0)
        try:
            await membership_changes.finalize(cluster)
        except PollTimeout as error:
            raise NotConfirmed(str(error)) from None
        for node in self.nodes:
            await _wait_for_rules(cluster, node, at_least=RULES_VERSION)
        if before != last_release.RULES:
            raise NotConfirmed(
                f"the cluster used rules version {before} before the upgrade was finalized"
            )
        return {
            "rules_before": before,
            "rules": RULES_VERSION,
            "versions": await _registered_versions(cluster),
        }

    async def end(self, cluster: ClusterUnderTest) -> None:
        """Start any node that is still stopped."""
        await self._rolling.end(cluster)

    @property
    def _rolling(self) -> SwitchVersion:
        return SwitchVersion(self.kind, self.nodes, to=__version__)


def _install(cluster: ClusterUnderTest, node: str, version: str) -> None:
    """Set the version with which a node is started from now on."""
    assert isinstance(cluster.local, VersionedLocalCluster)
    if version == last_release.LAST:
        cluster.local.runs[node] = last_release.NAME
    else:
        del cluster.local.runs[node]


async def _wait_for_version(cluster: ClusterUnderTest, node: str, *, wanted: str = "") -> str:
    """Wait until a node reports its version, or the version `wanted`, and return it."""

    async def poll() -> str | None:
        status = await cluster.get(node, f"/api/v1/nodes/{node}", fresh="true")
        version = status["software"] if status is not None else None
        return version if wanted in {"", version} else None

    try:
        what = f"{node} to report {wanted or 'its version'}"
        return await poll_until(poll, what=what, within_s=_CONFIRM_WITHIN_S)
    except PollTimeout as error:
        raise NotConfirmed(str(error)) from None


async def _wait_for_rules(cluster: ClusterUnderTest, node: str, *, at_least: int) -> int:
    """Wait until an upgraded node's rules version reaches `at_least`, and return it."""

    async def poll() -> int | None:
        status = await cluster.get(node, "/api/v1/upgrade")
        return status["rules"] if status is not None and status["rules"] >= at_least else None

    try:
        return await poll_until(
            poll, what=f"the rules version of {node}", within_s=_CONFIRM_WITHIN_S
        )
    except PollTimeout as error:
        raise NotConfirmed(str(error)) from None


async def _registered_versions(cluster: ClusterUnderTest) -> dict[str, str]:
    """Return the version with which each node last registered, even if it is down now."""
    status = (await cluster.status()).get("nodes", ())
    # The last release reports a newer node's version string unparsed, including its rules version.
    return {node["id"]: feature_gates.version_of(node["software"]) for node in status}


_NEEDS: Final = frozenset({Requirement.RELEASE})
KINDS: Final = (
    FaultKind(
        "other_version",
        (VictimRole.LEADER, VictimRole.BUSY, VictimRole.IDLE),
        lambda _, nodes, aim: SwitchVersion(
            "other_version", nodes, unseats=aim is VictimRole.LEADER
        ),
        is_long=True,
        needs=_NEEDS,
    ),
    FaultKind(
        "rolling_version",
        (VictimRole.ALL,),
        lambda _, nodes, __: SwitchVersion("rolling_version", nodes),
        is_long=True,
        needs=_NEEDS,
    ),
)
FINISH: Final = FaultKind(
    "upgrade_finished", (VictimRole.ALL,), lambda _, nodes, __: FinalizeUpgrade(nodes), needs=_NEEDS
)
"""The last fault of every run that starts on the last release. It is never part of the plan."""
