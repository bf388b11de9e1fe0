"""Replay a deployment for an environment that has `require_replay: on`.

Invariant: an input that was not compared, for any reason, makes its process `incomplete` or worse.
"""

import asyncio
import hashlib
from collections import Counter
from collections.abc import AsyncIterator, Callable, Mapping
from dataclasses import dataclass
from typing import Any, Final, cast

from molecule.cluster.state.cluster_state import ClusterState
from molecule.config import Limits
from molecule.definition.resources.environment_codec import requires_replay
from molecule.model.codec import lossless_json
from molecule.model.errors import Conflict, MoleculeError
from molecule.model.naming.ids import ProcessName, VersionId
from molecule.node.access.records.promotion_records import Content, outdated_part, settings_digest
from molecule.node.clocks.time_slices import in_slices
from molecule.node.design.replay.candidates import Comparison, Side
from molecule.node.design.replay.pages import WINDOW_MS, Replays
from molecule.node.design.replay.progress import Progress
from molecule.node.queries.deployed.source_files import SourceQueries
from molecule.node.tenants.replay_findings import ProcessReplay, ReplayFindings

_EXECUTIONS_MAX: Final = 1_000
_WHOLE_HISTORY_MS: Final = 2**52


@dataclass(frozen=True, slots=True)
class RequiredReplays:
    """Compares exactly the versions and settings that a deployment would commit."""

    replays: Replays
    state: Callable[[], ClusterState]
    sources: SourceQueries
    limits: Limits

    async def findings(
        self, content: Content, settings: bytes, packages: Mapping[str, bytes]
    ) -> ReplayFindings | None:
        """Return None unless the environment requires replay, before or after the change."""
        current = await self.sources.settings(content.environment)
        settings = settings if content.changes_settings else current
        was_required, is_required = map(requires_replay, (current, settings))
        if not current or not (was_required or is_required):
            return None
        baseline = self._baseline(content)
        # The gateway waits for `worker_reply_ms_max`, of which the tests may take three quarters.
        until_s = asyncio.get_running_loop().time() + self.limits.worker_reply_ms_max / 4_000
        digests, results, totals = [], [], Counter[str]()
        comparisons = [one async for one in self._comparisons(content, current, settings, packages)]
        for comparison in comparisons:
            digests.append(await asyncio.to_thread(_digest_of, comparison))
            # One large load must not take the time of all later processes.
            halfway_s = (asyncio.get_running_loop().time() + until_s) / 2
            own_until_s = until_s if comparison is comparisons[-1] else halfway_s
            results.append(await self._replay(comparison, own_until_s, totals))
        if baseline != self._baseline(content) or outdated_part(self.state(), content):
            raise Conflict(f"{content.environment} changed during the replay: try again")
        combined = hashlib.sha256("".join([content.settings, *digests]).encode()).hexdigest()
        lifts = not is_required
        if len(results) == 1:  # A client that has run the same replay knows this digest.
            return ReplayFindings(digests[0], tuple(results), results[0].summary, lifts)
        summary = _summary(totals) if results else ""
        if gaps := sum(one.verdict == "incomplete" for one in results):
            summary += f" (incomplete for {gaps} of {len(results)} processes)"
        return ReplayFindings(combined, tuple(results), summary, lifts)

    def _baseline(self, content: Content) -> tuple[str, dict[str, str]]:
        """Return the current settings and versions that the change may affect.

        A deleted process counts, so that deleting and deploying it again is replayed too.
        """
        state, new = self.state(), {item.process for item in content.new_versions}
        removed = {item.process for item in content.processes if not item.version}
        versions = {
            str(one.process): str(one.version)
            for one in state.deployments.values()
            if one.environment == content.environment
            and one.process not in removed
            and (one.process in new or (content.changes_settings and not one.is_deleted))
            and (one.process, one.version) in state.versions
        }
        return settings_digest(state, content.environment), versions

    async def _comparisons(
        self, content: Content, current: bytes, settings: bytes, packages: Mapping[str, bytes]
    ) -> AsyncIterator[Comparison]:
        if not self.state().runs_here(content.environment):
            return  # Each site replays its own inputs.
        wanted = {item.process: item.version for item in content.new_versions}
        before, after = map(lossless_json.loads_stored, (current, settings))
        async for process, version in in_slices(sorted(self._baseline(content)[1].items())):
            active = Side(await self._package(process, version), current)
            package, used = active.package, active.connections
            if process in wanted:
                package = packages.get(process) or await self._package(process, wanted[process])
            elif _used_settings(before, used) == _used_settings(after, used):
                continue
            yield Comparison(content.environment, process, active, Side(package, settings))

    async def _package(self, process: str, version: str) -> bytes:
        stored = self.state().versions[ProcessName(process), VersionId(version)]
        return await self.sources.package(stored)

    async def _replay(
        self, comparison: Comparison, until_s: float, totals: Counter[str]
    ) -> ProcessReplay:
        process, state = ProcessName(comparison.process), self.state()
        active = state.versions[process, state.deployments[comparison.environment, process].version]
        if active.durability == "volatile":
            return ProcessReplay(process, "incomplete", "volatile executions store no input")
        if asyncio.get_running_loop().time() >= until_s:
            return ProcessReplay(process, "incomplete", "not replayed (out of time)")
        try:
            for window_ms in (WINDOW_MS, _WHOLE_HISTORY_MS):  # A monthly job has no recent input.
                within_s = until_s - asyncio.get_running_loop().time()
                page = await self.replays.verdict(
                    comparison, within_s=within_s, window_ms=window_ms, limit=_EXECUTIONS_MAX
                )
                if page["total"]:
                    break
        except MoleculeError as error:
            if error.retryable:
                raise
            return ProcessReplay(process, "incomplete", f"the replay failed with {error.code}")
        counts = Counter(cast("Mapping[str, int]", page["counts"]))
        counts["skipped"] += page["total"] - page["done"]
        totals.update(counts)
        reasons = [each["reason"] for each in page["skipped"]]
        reasons += ["out of time"] if page["next"] else []
        note = f" ({', '.join(reasons)})" if reasons else ""
        return ProcessReplay(process, page["verdict"], _summary(counts) + note)


def _used_settings(settings: Mapping[str, Any], connections: list[str]) -> bytes:
    return lossless_json.dumps([settings["values"], *map(settings["connections"].get, connections)])


def _digest_of(comparison: Comparison) -> str:
    return comparison.digest


def _summary(counts: Counter[str]) -> str:
    return Progress(digest="", since_ms=0, until_ms=0, outcomes=counts).summary()
