"""Use the sites' latest reports to leave out the calls that would add nothing to a read."""

from collections.abc import Mapping
from typing import Any, Final

from molecule.hybrid.feature_interface import HybridContext
from molecule.hybrid.monitoring.report_store import ReportStore
from molecule.model.hybrid.link_call_types import LinkMessage, LinkMethod
from molecule.model.hybrid.report import ENVIRONMENTS_MAX
from molecule.model.runtime.execution_states import PARKED, ExecutionState
from molecule.node.clocks.cluster_clock import wall_ms

CURRENT_MS: Final = 4_000
"""The age up to which a report stands in for a call."""
SILENT_MS: Final = 15_000
"""A site that has missed this many milliseconds of reports would only make a read wait."""


class HintRequest(LinkMessage):
    """The execution states that a read asks for. Empty if it asks for anything else."""

    states: tuple[str, ...] = ()


class Hints(LinkMessage):
    """The connected sites that have stopped reporting, and those without a matching execution."""

    silent: tuple[str, ...] = ()
    without_matches: tuple[str, ...] = ()


READ_HINTS: Final = LinkMethod("monitoring.hints", HintRequest, Hints)


async def serve(
    context: HybridContext, reports: ReportStore, _voter: str, request: HintRequest
) -> Hints:
    """Return the hints, on the leader."""
    silent, without_matches, now_ms = [], [], wall_ms()
    for site in context.calls.links:
        if (latest := reports.latest(site)) is None:
            continue
        heard_at_ms = max(latest.received_at_ms, context.link_states.get(site).since_ms or 0)
        if now_ms - heard_at_ms > SILENT_MS:
            silent.append(site)
        elif now_ms - latest.received_at_ms <= CURRENT_MS and rules_out(latest.report, request):
            without_matches.append(site)
    return Hints(silent=tuple(silent), without_matches=tuple(without_matches))


def rules_out(report: Mapping[str, Any], request: HintRequest) -> bool:
    """Return whether a report shows that its site has no execution in the requested states."""
    states, environments = set(request.states), report["environments"]
    if not states or not states <= {*PARKED, ExecutionState.FAILED}:
        return False
    if states & PARKED and (
        len(environments) >= ENVIRONMENTS_MAX or any(one["parked"] for one in environments)
    ):
        return False
    # A report lists the latest failures of any age. Those of an environment that is not shared can
    # displace the others, and a site that could not read its history lists no execution at all.
    listed = {one["state"] for one in report["executions"]}
    is_complete = bool(listed) and "*" in report["policy"]["environments"]
    return ExecutionState.FAILED not in states or (
        is_complete and ExecutionState.FAILED not in listed
    )
