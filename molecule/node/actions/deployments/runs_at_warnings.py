"""Warn on a hub if the option `runs_at` names no attached cluster, or strands part of the work."""

from collections.abc import Collection, Iterator, Mapping, Sequence
from typing import Final

from molecule.cluster.state.cluster_state import ClusterState
from molecule.model.runtime.versions import process_sites
from molecule.node.access.records.site_attachment_records import attached_clusters
from molecule.node.queries.deployed.source_files import SourceQueries
from molecule.wire.v1 import worker_pb2 as w

_LISTED_MAX: Final = 5


async def for_build(
    state: ClusterState, sources: SourceQueries, environment: str, build: w.WorkerReply
) -> list[str]:
    """Return the warnings for the built processes. Call this before they are activated."""
    if (clusters := attached_clusters(state, environment)) is None:
        return []
    active = _active_traits(state, environment)
    planned = {**active, **{each.process: each.options.traits for each in build.versions}}
    placed = {name for name, traits in planned.items() if process_sites.patterns(traits)}
    warnings: list[str] = []
    for built in build.versions:
        process, traits = built.process, built.options.traits
        warnings += describe(process, traits, clusters)
        needed = {built.options.hearing.process}
        if placed and b"dispatch" in built.package:
            needed.update((await sources.describe(built.package))["dispatches"])
        for other in sorted(needed & placed):
            if apart := _running(traits, clusters) - _running(planned[other], clusters):
                warnings.append(
                    f"{process}: it needs {other} on the same cluster, but {other} does not run "
                    f"at {_listed(apart)}; give both the same `runs_at`, or use `site.send`"
                )
    return warnings


def describe(process: str, traits: Sequence[str], clusters: Collection[str]) -> Iterator[str]:
    """Yield a warning for each entry of `runs_at` that matches no cluster."""
    running = _running(traits, clusters)
    for pattern in process_sites.patterns(traits):
        if not any(process_sites.matches(pattern, cluster) for cluster in clusters):
            yield (
                f"{process}: `{pattern}` in `runs_at` matches no attached cluster "
                f"({_listed(clusters) or 'there is none'})"
                f"{'' if running else ', so the process runs nowhere'}; correct it, or see "
                "`molecule site attach --help`"
            )


def _active_traits(state: ClusterState, environment: str) -> Mapping[str, Sequence[str]]:
    deployed = state.deployed_in(environment)
    return {each.process: state.versions[each.process, each.version].traits for each in deployed}


def _running(traits: Sequence[str], clusters: Collection[str]) -> set[str]:
    return {cluster for cluster in clusters if process_sites.includes(traits, cluster)}


def _listed(clusters: Collection[str]) -> str:
    more = len(clusters) - _LISTED_MAX
    return ", ".join(sorted(clusters)[:_LISTED_MAX]) + (f" and {more} more" if more > 0 else "")
