"""Remember, on a hub, which triggers a site takes over from a former or another cluster."""

from collections.abc import Collection
from typing import Final

from molecule.cluster.rules import feature_gates
from molecule.cluster.state.records.access import VALUE_BYTES_MAX
from molecule.hybrid.feature_interface import HybridContext
from molecule.hybrid.monitoring.report_store import SITE_REPORTS
from molecule.hybrid.records import REMOVED_SITES, SiteRecord
from molecule.model.hybrid.deployment import EnvironmentStatus, Problem
from molecule.node.access.record_store import RecordKind, RecordStore
from molecule.node.access.site_attachment_records import ATTACHMENTS
from molecule.node.moves.fleet_plan import listed
from molecule.node.moves.records import MOVED
from molecule.wire.v1 import commands_pb2 as c

INHERITED: Final = RecordKind("site_inherited", tuple[str, ...])
"""The processes under `SITE/ENVIRONMENT`. The record `SITE` marks that they were recorded."""
CANNOT_HOLD: Final = "site_cannot_hold"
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
        # Release 0.6 removed the site, and kept no list of its environments.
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


def withheld(status: EnvironmentStatus, moved_processes: Collection[str]) -> tuple[str, ...]:
    """Return the moved triggers that must not reach a site, because it would start them.

    Release 0.7 holds triggers only in an environment in which it has no process yet.
    """
    if status.abilities.rules >= feature_gates.RELEASE_0_8 or not status.processes:
        return ()
    running = {name for name, each in status.processes.items() if each.trigger_on}
    return tuple(name for name in moved_processes if name not in running)


def move_problem(
    site: str, environment: str, status: EnvironmentStatus, moved_processes: Collection[str]
) -> Problem | None:
    """Explain why moved triggers do not start at a site, or return None if none is waiting."""
    kept_back = withheld(status, moved_processes)
    if not (processes := kept_back or set(moved_processes) & set(status.held)):
        return None
    can_hold = not kept_back
    command = f"molecule site start {site} --environment {environment} --from"
    choice = (
        f"the site holds them; run `{command} now` (or `beginning`)"
        if can_hold
        else "the hub withholds them, because the site's release cannot hold them; upgrade the "
        f"site, or run `{command} beginning`"
    )
    message = (
        f"the triggers of {listed(processes)} would repeat the work of another cluster, so {choice}"
    )
    code = "trigger_moved" if can_hold else CANNOT_HOLD
    return Problem(code=code, message=message, is_temporary=True)


def problem(site: str, environment: str, *, can_hold: bool) -> Problem:
    """Explain why a replaced site starts no work, and what to do."""
    command = f"molecule site start {site} --environment {environment} --from"
    choice = (
        f"its triggers are held; restore its backup, or run `{command} now` (or `beginning`)"
        if can_hold
        else "nothing is deployed, because its release cannot hold triggers; restore its backup, "
        f"upgrade it, or run `{command} beginning`"
    )
    message = f"the site replaces a cluster whose work it would repeat, so {choice}"
    return Problem(code="site_replaced", message=message, is_temporary=True)
