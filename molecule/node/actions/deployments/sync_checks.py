"""Check the fields and keys of new versions of syncs against their applications."""

import asyncio
import re
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, replace
from typing import Final, NamedTuple

import orjson

from molecule.access.policy import Actor, ActorKind
from molecule.cluster.state.cluster_state import ClusterState, Version
from molecule.model.design_tasks import Task
from molecule.model.errors import Finding, InvalidProcess, MoleculeError
from molecule.model.naming.ids import ProcessName
from molecule.model.runtime.versions.version_traits import SYNCS
from molecule.node.queries.deployed.source_files import SourceQueries
from molecule.node.submission.submitter import AskWorker
from molecule.wire.v1 import worker_pb2 as w

_SIDE_S_MAX: Final = 10
_TOTAL_S_MAX: Final = 20
_QUOTED_NAME: Final = re.compile(r"`([^`]+)`")


class _Sync(NamedTuple):
    process: str
    traits: Sequence[str]
    package: bytes


@dataclass(frozen=True, slots=True)
class SyncChecks:
    """Returns warnings, or raises `InvalidProcess` for the mistakes that an application confirms.

    A check uses the environment's credentials, so the deployment must already have passed its
    permissions and its promotion rule. An unchanged sync blocks no deployment.
    """

    state: Callable[[], ClusterState]
    sources: SourceQueries
    ask_worker: AskWorker

    async def for_build(self, actor: Actor, environment: str, build: w.WorkerReply) -> list[str]:
        """Check the versions of an `apply`, which is also how a hub deploys to a site."""
        syncs = [
            _Sync(one.process, one.options.traits, one.package)
            for one in build.versions
            if self._is_new_sync(environment, one.process, one.version, one.options.traits)
        ]
        try:
            return await self._check(environment, syncs, build.environment_settings)
        except InvalidProcess as error:
            if actor.kind is not ActorKind.HUB:
                raise
            files = b"".join(one.package for one in syncs).decode()
            raise InvalidProcess(tuple(_for_hub(one, files) for one in error.findings)) from None

    async def for_versions(
        self, environment: str, versions: Iterable[Version], settings: bytes = b""
    ) -> list[str]:
        """Check stored versions, by default with the environment's current settings."""
        syncs = [
            _Sync(one.process, one.traits, await self.sources.package(one))
            for one in versions
            if self._is_new_sync(environment, one.process, one.id, one.traits)
        ]
        if syncs and not settings:
            settings = await self.sources.settings(environment)
        return await self._check(environment, syncs, settings)

    def _is_new_sync(
        self, environment: str, process: str, version: str, traits: Sequence[str]
    ) -> bool:
        active = self.state().deployments.get((environment, ProcessName(process)))
        is_new = active is None or active.is_deleted or active.version != version
        return is_new and any(one.startswith(SYNCS) for one in traits)

    async def _check(self, environment: str, syncs: Sequence[_Sync], settings: bytes) -> list[str]:
        # Each site checks its own syncs when it receives them.
        local = [one for one in syncs if self.state().would_run_here(environment, one.traits)]
        deployed = w.Deployed(environment=environment, settings=settings)
        results = await asyncio.gather(*(self._ask(one, deployed) for one in local))
        if mistakes := tuple(one for findings, _ in results for one in findings):
            raise InvalidProcess(mistakes)
        return [one for _, warnings in results for one in warnings]

    async def _ask(self, sync: _Sync, deployed: w.Deployed) -> tuple[list[Finding], list[str]]:
        files = orjson.loads(sync.package)["files"]
        task = w.DesignTask(
            name=Task.CHECK_SYNC,
            arguments=orjson.dumps({"process": sync.process, "within_s": _SIDE_S_MAX}),
            files={path: text.encode() for path, text in files.items()},
            deployed=deployed,
        )
        try:
            async with asyncio.timeout(_TOTAL_S_MAX):
                reply = await self.ask_worker(w.WorkerRequest(design=task))
        except TimeoutError:
            return [], [_unchecked(sync, f"no worker responded within {_TOTAL_S_MAX} s")]
        except MoleculeError as error:
            return [], [_unchecked(sync, error.message)]
        if reply.code:
            return [], [_unchecked(sync, reply.message)]
        result = orjson.loads(reply.design)
        return [Finding(**one) for one in result["mistakes"]], result["warnings"]


def _for_hub(mistake: Finding, files: str) -> Finding:
    """Keep only a name from the hub's own files. The message may list the site's other fields."""
    quoted = _QUOTED_NAME.search(mistake.what)
    name = f"`{quoted[1]}`" if quoted and quoted[1] in files else "that this side uses"
    what = f"the application has no field or key {name}"
    return replace(mistake, what=what, hint="correct the mapping")


def _unchecked(sync: _Sync, reason: str) -> str:
    return (
        f"the fields of {sync.process} were not checked against its applications ({reason}); "
        "check them with `molecule sync plan`"
    )
