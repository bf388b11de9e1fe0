"""Pause each process whose active version is held, and resume it when that version is replaced.

Workers never run a held version in any case. The pause keeps its executions from being assigned,
and shows the reason wherever a paused process is shown.
"""

import asyncio
from collections.abc import Callable
from typing import Final

import structlog

from molecule.cluster.commands import VERSION
from molecule.cluster.state.cluster_state import ClusterState, Deployment, Version
from molecule.definition import package as packages
from molecule.model.errors import MoleculeError
from molecule.node.clocks.time_slices import in_slices
from molecule.node.queries.deployed import held_versions
from molecule.node.queries.deployed.source_files import SourceQueries
from molecule.node.queries.deployed.version_cache import VersionCache
from molecule.node.replication.forwarder import Forwarder
from molecule.wire.v1 import commands_pb2 as c

_log = structlog.get_logger()

_CHECK_INTERVAL_S: Final = 2.0
_COMMIT_WITHIN_S: Final = 5.0
_ACTOR: Final = c.Actor(kind="node", name="upgrade")


class VersionHolds:
    """Keeps the pauses of held versions up to date while this node is the leader."""

    def __init__(
        self,
        *,
        state: Callable[[], ClusterState],
        sources: SourceQueries,
        forwarder: Forwarder,
        is_leader: Callable[[], bool],
    ) -> None:
        self._state = state
        self._sources = sources
        self._forwarder = forwarder
        self._is_leader = is_leader
        self._may_be_held = VersionCache(state, self._read_may_be_held)
        self._holds: dict[tuple[str, str], tuple[tuple[str, str], str]] = {}
        """The hold of each deployment, with the version and the settings for which it was found."""

    async def run(self) -> None:
        """Check the deployments periodically until cancelled."""
        while True:
            await asyncio.sleep(_CHECK_INTERVAL_S)
            if self._is_leader():
                await self.check()

    async def check(self) -> None:
        """Pause the processes that are held, and resume those that no longer are."""
        async for deployment in in_slices(list(self._state().deployments.values())):
            try:
                await self._update(deployment)
            except MoleculeError as error:
                _log.info("hold_check_failed", process=deployment.process, reason=error.message)

    async def _update(self, deployment: Deployment) -> None:
        hold = await self._hold(deployment)
        name = (deployment.environment, deployment.process)
        if self._state().deployments.get(name) is not deployment:
            return
        pause = deployment.pause
        is_own_pause = pause is not None and pause.actor == f"{_ACTOR.kind}:{_ACTOR.name}"
        if pause is None if hold else is_own_pause:
            command = c.PauseProcess(
                environment=name[0], process=name[1], paused=bool(hold), actor=_ACTOR, reason=hold
            )
            await self._forwarder.propose_with_retry(
                [c.Command(version=VERSION, pause_process=command)], within_s=_COMMIT_WITHIN_S
            )

    async def _hold(self, deployment: Deployment) -> str:
        state, name = self._state(), (deployment.environment, deployment.process)
        version = state.versions.get((deployment.process, deployment.version))
        if version is None or not await self._may_be_held.get(version):
            return ""
        if not state.runs_here(*name) or (environment := state.environments.get(name[0])) is None:
            return ""
        key = (version.id, environment.digest)
        if name not in self._holds or self._holds[name][0] != key:
            package = await self._sources.package(version)
            self._holds[name] = key, await held_versions.hold_of(self._sources, name[0], package)
        return self._holds[name][1]

    async def _read_may_be_held(self, version: Version) -> bool:
        return packages.may_be_held(await self._sources.package(version))
