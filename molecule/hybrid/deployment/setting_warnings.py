"""Tell the hub which of its processes this site's settings will refuse to serve.

The warnings contain only names from the hub's own files.
"""

import asyncio
import contextlib
from typing import Final

from molecule.cluster.state.cluster_state import Version
from molecule.hybrid.feature_interface import HybridContext
from molecule.model.errors import MoleculeError
from molecule.model.hybrid.deployment import PROBLEM_LENGTH_MAX, WARNINGS_MAX
from molecule.node.actions.deployments import site_send_warnings
from molecule.node.queries.deployed.source_files import JsonObject

_WITHIN_S: Final = 2.0

_Destinations = list[tuple[str, JsonObject]]


class SettingWarnings:
    """Compares the active versions with `site.listeners` and `site.send_to`."""

    def __init__(self, context: HybridContext) -> None:
        self._context = context
        self._destinations: dict[tuple[str, str], tuple[str, _Destinations]] = {}
        """By environment and process, with the version that they were read from."""

    async def of(self, environment: str) -> tuple[str, ...]:
        """Return the warnings. Those that need a worker are left out while none responds."""
        state, residency = self._context.state(), self._context.residency
        active = [
            state.versions[each.process, each.version] for each in state.deployed_in(environment)
        ]
        via_hub = [each.process for each in active if each.listener and each.listener.via_hub]
        warnings = site_send_warnings.for_listeners(state, residency, environment, via_hub)
        with contextlib.suppress(MoleculeError, TimeoutError):
            async with asyncio.timeout(_WITHIN_S):
                for each in active:
                    used = await self._destinations_of(environment, each)
                    warnings += site_send_warnings.for_process(
                        state, environment, each.process, used
                    )
        return tuple(warning[:PROBLEM_LENGTH_MAX] for warning in warnings[:WARNINGS_MAX])

    async def _destinations_of(self, environment: str, version: Version) -> _Destinations:
        name, sources = (environment, version.process), self._context.sources
        cached = self._destinations.get(name)
        if cached is None or cached[0] != version.id:
            package, used = await sources.package(version), []
            if b"site.send" in package:
                used = await sources.receivers(package, await sources.settings(environment))
            cached = self._destinations[name] = (version.id, used)
        return cached[1]
