"""Find the concerns about nodes, backups and sites. The module is pure."""

from collections.abc import Iterator
from typing import Final

from molecule.model.alerting.problems import ProblemName
from molecule.model.responses.attention import Concern, Urgency
from molecule.node.attention.sources import Sources, plural, some
from molecule.node.operation_handlers import View

_HIDDEN_SITES: Final = "*"
_BACKUP_PROBLEMS: Final[dict[ProblemName, tuple[Urgency, str, str]]] = {
    ProblemName.BACKUP_FAILED: ("urgent", "The last backup failed", "{detail}"),
    ProblemName.BACKUP_MISSING: (
        "urgent",
        "The last backup is missing",
        "{detail} is no longer in the backup location",
    ),
    ProblemName.NO_BACKUP: (
        "problem",
        "There is no backup",
        "Nothing can be restored if the cluster loses its disks",
    ),
}


def find(sources: Sources) -> Iterator[Concern]:
    """Yield the concerns of the cluster's operators."""
    yield from _cluster(sources)
    for name, (urgency, title, text) in _BACKUP_PROBLEMS.items():
        for problem in sources.problems(name):
            yield {
                "kind": "backup",
                "urgency": urgency,
                "title": title,
                "text": text.format_map(problem),
                "command": "molecule cluster backup",
            }
    yield from _links(sources)
    yield from _sites([site for site in sources.items("sites") if _is_enrolled(site)])


def _cluster(sources: Sources) -> Iterator[Concern]:
    def concern(title: str, text: str, urgency: Urgency = "urgent") -> Concern:
        command = "molecule doctor"
        return Concern(kind="cluster", urgency=urgency, title=title, text=text, command=command)

    if (cluster := sources.views.get("cluster")) is None:
        return
    if stale := cluster.get("stale_view"):
        text = f"This is the last known state, because {stale['reason']}"
        yield concern("The cluster's health is unknown", text)
    elif not cluster["leader"]:
        text = "No work starts until a majority of the voters is connected"
        yield concern("The cluster has no leader", text)
    if down := [problem["peer"] for problem in sources.problems(ProblemName.NODE_DOWN)]:
        title = f"{some(down)} {'are' if down[1:] else 'is'} down"
        yield concern(title, "A lost node rejoins by itself when it starts again")
    for node in cluster["nodes"]:
        if node["up"] and (cause := node.get("stalled") or node.get("unhealthy")):
            yield concern(f"{node['id']} is unhealthy", cause)
    if cluster.get("maintenance", {}).get("mode", "off") != "off":
        yield concern("Maintenance mode is on", "No execution starts until it ends", "problem")


def _site_concern(title: str, text: str, urgency: Urgency = "problem") -> Concern:
    command = "molecule site list"
    return Concern(kind="site", urgency=urgency, title=title, text=text, command=command)


def _links(sources: Sources) -> Iterator[Concern]:
    uplink = sources.views.get("sites", {}).get("uplink")
    if uplink and (link := uplink["link"])["state"] != "connected":
        yield _site_concern("This site is not connected to its hub", link["reason"] or "Dialling")
    states = {site["name"]: site["link"]["state"] for site in sources.items("sites")}
    if offline := [name for name, state in states.items() if state == "offline"]:
        yield _site_concern(
            f"{some(offline)} {'are' if offline[1:] else 'is'} offline",
            "An offline site keeps running, but its work is not included here",
        )
    unanswered = {
        error["site"]: error["error"] or error["error_code"]
        for view in sources.views.values()
        for error in view.get("sites_not_answered", ())
        if states.get(error["site"], "connected") == "connected" and error["site"] != _HIDDEN_SITES
    }
    if unanswered:
        text = some(f"{site} ({error})" for site, error in unanswered.items())
        yield _site_concern("Some sites are not included", text)


def _is_enrolled(site: View) -> bool:
    return bool(site["link"]["state"] != "awaiting_enrolment")


def _sites(sites: list[View]) -> Iterator[Concern]:
    if lacking := {site["name"]: text for site in sites if (text := some(_not_received(site)))}:
        is_blocked = any(
            {"refused", "held"} & {*site["deployment_states"].values()}
            or any(order["state"] == "dropped" for order in site.get("orders") or ())
            for site in sites
        )
        yield _site_concern(
            f"Changes have not reached {plural(len(lacking), 'site')}",
            some(f"{name} lacks {text}" for name, text in lacking.items()),
            "urgent" if is_blocked else "problem",
        )
    critical = [x for x in sites if x["health"] == "critical" or x["link"]["state"] == "refused"]
    degraded = [x for x in sites if x["link"]["state"] == "connected" and x["health"] != "healthy"]
    if names := dict.fromkeys(site["name"] for site in critical + degraded):
        title = f"{plural(len(names), 'site reports', 'sites report')} a problem"
        yield _site_concern(title, some(names), "urgent" if critical else "problem")


def _not_received(site: View) -> Iterator[str]:
    for environment, state in site["deployment_states"].items():
        if state != "deployed":
            yield f"{'a credential' if state == 'undelivered' else 'a deployment'} of {environment}"
    for order in site.get("orders") or ():
        yield f"the order to {order['action']} {order['name']}"
