"""List the sites that have left an attachment, but still run its processes."""

from dataclasses import asdict, replace

from molecule.hybrid.monitoring.report_store import SITE_REPORTS
from molecule.hybrid.records import SITES
from molecule.node.access import visibility
from molecule.node.access.records.record_store import RecordStore
from molecule.node.access.records.site_attachment_records import ATTACHMENTS
from molecule.node.moves.records import DROPPED, DroppedSite
from molecule.node.operation_handlers import View


def of(records: RecordStore, environment: str = "", site: str = "") -> list[DroppedSite]:
    """Return the dropped sites of an environment, or of all. This works on any voter of a hub."""
    sites, attachments, found = records.all(SITES), records.all(ATTACHMENTS), []
    for each in records.all(DROPPED).values():
        if environment not in ("", each.environment) or site not in ("", each.site):
            continue
        attachment, known = attachments.get(each.environment), sites.get(each.site)
        if known is None or (attachment and attachment.includes(each.site, known.labels)):
            continue
        if processes := _remaining(records, each):
            found.append(replace(each, processes=processes))
    return found


def _remaining(records: RecordStore, dropped: DroppedSite) -> tuple[str, ...]:
    """Return the processes, without those that a later, complete report shows to be deleted."""
    last = records.all(SITE_REPORTS).get(dropped.site)
    if last is None or last.received_at_ms <= dropped.dropped_at_ms:
        return dropped.processes
    report, environment = last.report, dropped.environment
    is_shared = any(each["environment"] == environment for each in report.get("environments", ()))
    if not is_shared or report.get("processes_omitted"):
        return dropped.processes
    reported = {(each["environment"], each["process"]) for each in report.get("processes", ())}
    return tuple(name for name in dropped.processes if (environment, name) in reported)


def views(records: RecordStore, environment: str = "", site: str = "") -> list[View]:
    """Return each `DroppedSiteShape` with only the processes that the caller may see."""
    return [
        asdict(each) | {"processes": visible}
        for each in of(records, environment, site)
        if (visible := [p for p in each.processes if visibility.includes(each.environment, p)])
    ]
