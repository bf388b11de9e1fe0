"""Find the sites that may still run a trigger which has moved away from them."""

from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from typing import Final

from molecule.hybrid.deployment import held_triggers, inherited_processes
from molecule.hybrid.feature_interface import HybridContext
from molecule.hybrid.moves import dropped_sites
from molecule.hybrid.moves.hub_planner import HubPlanner
from molecule.hybrid.records import SITES
from molecule.model.hybrid.deployment import (
    HAS_RELEASE,
    READ_ROLLOUT,
    REFUSALS_WITHOUT_STATUS,
    RolloutQuery,
)
from molecule.model.hybrid.link_call_types import HUB
from molecule.node.access import visibility
from molecule.node.access.records.site_attachment_records import ATTACHMENTS
from molecule.node.moves import site_holds
from molecule.node.moves.fleet_plan import listed
from molecule.node.moves.records import HELD_SITES, HeldSite
from molecule.node.operation_handlers import View

_REMEDIES: Final = {
    "offline": "wait until `molecule site rollout {environment}` shows the change there, or stop "
    "the trigger at the site itself",
    "not up to date": "wait until `molecule site rollout {environment}` shows the change there",
    "dropped": "run `molecule site forget {site} --environment {environment} --pause` first",
    "held": "see `molecule site differences`, and adopt or overwrite the site first",
}


async def start_warnings(
    context: HybridContext, environment: str, cluster: str, only_process: str = ""
) -> list[str]:
    """Name the sites that have not confirmed the end of a trigger that `cluster` holds.

    The triggers that a replaced site has inherited have not moved, so they get no warning.
    """
    state, records = context.state(), context.records
    if cluster == HUB:
        moved = [str(each.process) for each in held_triggers.undecided(state, environment)]
    else:
        moved = list(inherited_processes.moved(records, cluster, environment))
    if not (moved := [name for name in moved if only_process in ("", name)]):
        return []
    rows = await _enrolled_sites(context, environment)
    dropped = {each.site: each.processes for each in dropped_sites.of(records, environment)}
    held = {
        site: records.get(HELD_SITES, f"{environment}/{site}")
        for site, _, _ in site_holds.holds(state, environment)
    }
    placement, warnings = await HubPlanner(context).placement(environment), []
    for process in sorted(moved):
        intended, by_cause = {cluster, *placement.running(process)}, defaultdict(list)
        for site, cause in dict(unconfirmed(process, rows, dropped, held)).items():
            if site not in intended:
                by_cause[cause].append(site)
        name = process if visibility.includes(environment, process) else "a hidden process"
        for cause, sites in by_cause.items():
            site = "SITE" if sites[1:] else sites[0]
            remedy = _REMEDIES[cause].format(site=site, environment=environment)
            warnings.append(
                f"{listed(sites)} ({cause}) may still run {name}, so new input may be processed "
                f"both there and at {cluster}; {remedy}"
            )
    return warnings


async def _enrolled_sites(context: HybridContext, environment: str) -> list[View]:
    """Return the rollout's row of each attached site that has ever connected."""
    if not context.records.version(ATTACHMENTS, environment):
        return []
    query = RolloutQuery(environment=environment)
    rollout = (await context.calls.call_leader(READ_ROLLOUT, query)).view
    enrolled = {name for name, site in context.records.all(SITES).items() if site.enrolment}
    return [row for row in rollout["sites"] if row["site"] in enrolled]


def unconfirmed(
    process: str,
    rollout_sites: Sequence[View],
    dropped: Mapping[str, Collection[str]],
    held: Mapping[str, HeldSite | None],
) -> Iterator[tuple[str, str]]:
    """Yield each site that may run a process whatever the hub wants, with the cause."""
    for row in rollout_sites:
        if row["site"] not in held and _may_lag(row, process):
            yield row["site"], "not up to date" if row["connected"] else "offline"
    for site, processes in dropped.items():
        if process in processes:
            yield site, "dropped"
    for site, reported in held.items():
        if reported is None or (process in reported.on and process not in reported.held):
            yield site, "held"


def _may_lag(row: View, process: str) -> bool:
    if row["state"] in HAS_RELEASE:
        return False
    # A new leader knows nothing about the sites that have not connected to it.
    if row["age_ms"] is None or row["error_code"] in REFUSALS_WITHOUT_STATUS:
        return True
    return any(
        each["process"] == process and each["actual"] and not each["held"]
        for each in row["processes"]
    )
