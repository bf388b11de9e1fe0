"""Remember, on a hub, which triggers a site takes over from a former or another cluster."""

from collections.abc import Collection
from typing import Final

from molecule.cluster.state.records.access import VALUE_BYTES_MAX
from molecule.hybrid.feature_interface import HybridContext
from molecule.hybrid.monitoring.report_store import SITE_REPORTS
from molecule.hybrid.records import REMOVED_SITES, SiteRecord
from molecule.model.hybrid.deployment import EnvironmentStatus, Problem
from molecule.node.access.records.record_store import RecordKind, RecordStore
from molecule.node.access.records.site_attachment_records import ATTACHMENTS
from molecule.node.moves.fleet_plan import listed
from molecule.node.moves.records import MOVED
from molecule.wire.v1 import commands_pb2 as c

INHERITED: Final = RecordKind("site_inherited", tuple[str, ...])
"""The processes under `SITE/ENVIRONMENT`. The record `SITE` marks that they were recorded."""
_ALL: Final = ("*",)


def on_leaving(context: HybridContext, site: str, record: SiteRecord) -> list[c.AccessChange]:
    """Return the changes that record the processes of a site's present enrolment."""
    records, environments = context.records, set[str]()
    if record.enrolment:
        attachments = records.all(ATTACHMENTS).items()
        environments = {name for name, each in attachments if each.includes(site, record.labels)}
        # A detached environment keeps running at the site.
        if last := records.get(SITE_REPORTS, site):
            environments.update(each["environment"] for each in last.report.get("environments", ()))
    elif records.version(REMOVED_SITES, site) and not records.version(INHERITED, site):
        # The site was removed without a list of its environments, so each of them may count.
        environments = set(context.state().environments)
    changes = [INHERITED.put(site, ())]
    state = context.state()
    for environment in sorted(environments):
        processes = tuple(
            each.process
            for each in state.deployed_in(environment)
            if state.versions[each.process, each.version].has_trigger
            and state.runs_at(environment, each.process, site)
        )
        if processes:
            change = INHERITED.put(f"{site}/{environment}", processes)
            fits = len(change.value) <= VALUE_BYTES_MAX
            changes.append(change if fits else INHERITED.put(change.name, _ALL))
    return changes


def of(
    records: RecordStore, site: str, environment: str, deployed: Collection[str]
) -> tuple[str, ...]:
    """Return the processes of an environment that a site has inherited."""
    names = records.all(INHERITED).get(f"{site}/{environment}", ())
    return tuple(deployed) if names == _ALL else names


def moved(records: RecordStore, site: str, environment: str) -> dict[str, int]:
    """Return the triggers that have moved to a site and were not started, with the moves' times."""
    return records.all(MOVED).get(f"{environment}/{site}", {})


def on_start(
    records: RecordStore, site: str, environment: str, started: Collection[str]
) -> list[c.AccessChange]:
    """Return the changes after which the hub no longer asks a site to hold these moved triggers."""
    stored, name = moved(records, site, environment), f"{environment}/{site}"
    left = {process: at_ms for process, at_ms in stored.items() if process not in started}
    if left == stored:
        return []
    version = records.version(MOVED, name)
    return [
        MOVED.put(name, left, expected=version) if left else MOVED.delete(name, expected=version)
    ]


def move_problem(
    site: str, environment: str, status: EnvironmentStatus, moved_processes: Collection[str]
) -> Problem | None:
    """Explain why moved triggers do not start at a site, or return None if none is waiting."""
    if not (processes := set(moved_processes) & set(status.held)):
        return None
    message = (
        f"the triggers of {listed(processes)} would repeat the work of another cluster, so the "
        f"site holds them; run {_start_command(site, environment)}"
    )
    return Problem(code="trigger_moved", message=message, is_temporary=True)


def problem(site: str, environment: str) -> Problem:
    """Explain why a replaced site starts no work, and what to do."""
    message = (
        "the site replaces a cluster whose work it would repeat, so its triggers are held; "
        f"restore its backup, or run {_start_command(site, environment)}"
    )
    return Problem(code="site_replaced", message=message, is_temporary=True)


def _start_command(site: str, environment: str) -> str:
    return f"`molecule site start {site} --environment {environment} --from now` (or `beginning`)"
