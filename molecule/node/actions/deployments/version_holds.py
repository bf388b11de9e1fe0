"""Pause each process that would otherwise run a held version, and resume it afterwards.

Workers never run a held version in any case. The pause keeps its executions from being assigned,
and shows the reason wherever a paused process is shown.
"""

import asyncio
import itertools
from collections import defaultdict
from collections.abc import Callable, Collection, Mapping
from typing import Final

import structlog

from molecule.cluster.commands import VERSION
from molecule.cluster.state.cluster_state import ClusterState, Deployment
from molecule.definition import package as packages
from molecule.model.errors import MoleculeError
from molecule.model.naming.ids import VersionId
from molecule.model.runtime.versions import hold_actors
from molecule.node.access.records import hold_records
from molecule.node.clocks.time_slices import in_slices
from molecule.node.queries.deployed import held_versions
from molecule.node.queries.deployed.source_files import SourceQueries, short_version
from molecule.node.replication.forwarder import Forwarder
from molecule.wire.v1 import commands_pb2 as c

_log = structlog.get_logger()

_CHECK_INTERVAL_S: Final = 2.0
_IDLE_CHECKS_PER_SCAN: Final = 5
"""A check reads every unfinished execution, so it is rarer while no process is held."""
_COMMIT_WITHIN_S: Final = 5.0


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
        self._never_held: set[VersionId] = set()
        self._holds: dict[tuple[str, VersionId], tuple[str, str]] = {}
        """The digest of the settings and the hold with them, by environment and version."""

    async def run(self) -> None:
        """Check the deployments periodically until cancelled."""
        for count in itertools.count():
            await asyncio.sleep(_CHECK_INTERVAL_S)
            is_due = count % _IDLE_CHECKS_PER_SCAN == 0 or any(x for _, x in self._holds.values())
            if is_due and self._is_leader():
                await self.check()

    async def check(self) -> None:
        """Pause the processes that are held, and resume those that no longer are."""
        deployments = list(self._state().deployments.values())
        unfinished = await self._unfinished_versions()
        async for one in in_slices(deployments):
            try:
                await self._update(one, unfinished.get((one.environment, one.process), ()))
            except MoleculeError as error:
                _log.info("hold_check_failed", process=one.process, reason=error.message)

    async def _unfinished_versions(self) -> Mapping[tuple[str, str], set[VersionId]]:
        versions: dict[tuple[str, str], set[VersionId]] = defaultdict(set)
        async for one in in_slices(list(self._state().executions.values())):
            versions[one.environment, one.process].add(one.version)
        return versions

    async def _update(self, deployment: Deployment, unfinished: Collection[VersionId]) -> None:
        actor, reason = await self._wanted_pause(deployment, unfinished)
        environment, process = deployment.environment, deployment.process
        current = hold_records.paused_for(deployment)
        is_changed = self._state().deployments.get((environment, process)) is not deployment
        if is_changed or actor == current or (deployment.pause and not current):
            return
        # With another mode than an operator's usual one, that pause replaces this one and stays.
        commands = [
            c.PauseProcess(
                environment=environment,
                process=process,
                paused=is_paused,
                mode="freeze",
                actor=c.Actor(kind="node", name=name),
                reason=reason,
            )
            for is_paused, name in ((False, current), (True, actor))
            if name
        ]
        await self._forwarder.propose_with_retry(
            [c.Command(version=VERSION, pause_process=one) for one in commands],
            within_s=_COMMIT_WITHIN_S,
            repeat_unknown=False,
        )

    async def _wanted_pause(
        self, deployment: Deployment, unfinished: Collection[VersionId]
    ) -> tuple[str, str]:
        """Return the actor and the reason of the pause that a process needs, if it needs one."""
        if hold := await self._hold(deployment, deployment.version):
            return hold_actors.ACTIVE_VERSION, hold
        if not hold_records.is_released(self._state(), deployment.environment, deployment.process):
            for version in sorted(unfinished):
                if await self._hold(deployment, version):
                    return hold_actors.EXECUTIONS, (
                        f"unfinished executions of version {short_version(version)} would continue "
                        "with a change that `molecule upgrade preflight` names, and could write "
                        "other values. Cancel them, or resume the process to let them continue"
                    )
        return "", ""

    async def _hold(self, deployment: Deployment, id_: VersionId) -> str:
        if id_ in self._never_held:
            return ""
        state, name = self._state(), deployment.environment
        version = state.versions.get((deployment.process, id_))
        if version is None or name not in state.environments:
            return ""
        digest = state.environments[name].digest
        if (name, id_) not in self._holds or self._holds[name, id_][0] != digest:
            package = await self._sources.package(version)
            if not packages.may_be_held(package):
                self._never_held.add(id_)
                return ""
            self._holds[name, id_] = (
                digest,
                await held_versions.hold_of(self._sources, name, package),
            )
        return self._holds[name, id_][1] if state.runs_here(name, deployment.process) else ""
