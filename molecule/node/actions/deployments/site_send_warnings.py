"""Warn at deployment about sending across sites that this cluster's settings would refuse."""

import contextlib
from collections.abc import Iterable

from molecule.cluster.rules.data import site_event_streams
from molecule.cluster.state.cluster_state import ClusterState
from molecule.model.errors import MoleculeError
from molecule.model.hybrid import policy_refusals
from molecule.model.hybrid.current_policy import CurrentPolicy
from molecule.node.queries.deployed.source_files import JsonObject, SourceQueries
from molecule.wire.v1 import worker_pb2 as w


async def for_build(
    state: ClusterState, sources: SourceQueries, environment: str, build: w.WorkerReply
) -> list[str]:
    """Return the warnings for the built processes."""
    warnings = []
    for built in build.versions:
        is_local = state.would_run_here(environment, built.options.traits)
        if is_local and "site.send" in built.components:
            # The deployment may already be committed, and must not appear to have failed.
            with contextlib.suppress(MoleculeError):
                used = await sources.receivers(built.package, build.environment_settings)
                warnings += for_process(state, environment, built.process, used)
    return warnings


def for_process(
    state: ClusterState, environment: str, process: str, used: Iterable[tuple[str, JsonObject]]
) -> list[str]:
    """Return a warning for each site among a process's destinations that would be refused."""
    by_steps = (each for setting, each in used if setting.startswith("steps."))
    sites = sorted({each["name"] for each in by_steps if each["kind"] == "site"})
    policy = site_event_streams.send_policy(state)
    if policy is None:
        problem = "site.send will fail here, because this cluster is neither a hub nor a site"
        return [f"{process}: {problem}"] if sites else []
    return [
        f"{process}: {policy_refusals.send_refusal(setting, environment, site)}"
        for site in sites
        # A computed site, which is listed as `*`, is certain to be refused only by an empty list.
        if (site != "*" or not policy.send_to) and (setting := policy.refusal(environment, site))
    ]


def for_listeners(
    state: ClusterState,
    residency: CurrentPolicy | None,
    environment: str,
    processes: Iterable[str],
) -> list[str]:
    """On a site, return a warning for each process with `via_hub: true` that would be refused."""
    if residency is None or "uplink" not in state.access.kinds:
        return []
    return [
        f"{process}: {reason}"
        for process in processes
        if (reason := policy_refusals.listener_refusal(residency.settings, environment, process))
    ]
