"""The `doctor` checks of a hub's sites and of a site's link. This module does no I/O."""

from collections.abc import Iterator, Mapping
from typing import Any, Final

from molecule.cli.client.doctor_finding import Finding, Level
from molecule.cli.client.output import pluralize

TRUST: Final = {
    "full": "the hub's deployers can read this site's files and send its data anywhere",
    "partial": "some of the hub's environments have no allow list, or may use all hosts or files",
    "restricted": "the hub's processes can use only the hosts and files that the site has allowed",
    "none": "the site refuses the hub's deployments until their environment has an allow list",
    "unknown": "the site has not reported it",
}
SET_ALLOW_LIST: Final = (
    "molecule environment outbound set ENVIRONMENT --host HOST --file-root FOLDER"
)


def findings(page: Mapping[str, Any]) -> Iterator[Finding]:
    """Yield at most one finding for the hub link and one for the sites, given `GET /sites`."""
    if uplink := page.get("uplink"):
        link = uplink["link"]
        if link["state"] == "connected":
            yield Finding("ok", "hub", f"connected as site {uplink['site']}")
        else:
            message = f"site {uplink['site']} is {link['state']}: {link['reason'] or 'dialling'}"
            yield Finding("fault", "hub", message, "molecule site show")
    if page.get("role") == "hub":
        yield _sites(page["items"])


def trust_findings(page: Mapping[str, Any]) -> Iterator[Finding]:
    """Yield how far sites trust the hub's deployers, and the changes that this site blocks."""
    uplink = page.get("uplink") or {}
    if trust := uplink.get("trust"):
        names = ", ".join(uplink["open_environments"])
        message = TRUST[trust] + (f" ({names})" if names else "")
        if trust == "restricted":
            yield Finding("ok", "trust", message)
        else:
            yield Finding("note", "trust", message, SET_ALLOW_LIST)
    for change in uplink.get("blocked_changes", ()):
        message = "the hub's change to {environment} is {state}: {error}".format_map(change)
        yield Finding("note", "trust", message)
    levels = [site.get("trust") for site in page.get("items", ())]
    if count := levels.count("full") + levels.count("partial"):
        message = (
            "allow lists do not keep this hub's deployers from the files and networks of "
            + pluralize(count, "site")
        )
        yield Finding("note", "trust", message, f"at each site: {SET_ALLOW_LIST}")
    elif count := levels.count("restricted") + levels.count("none"):
        message = (
            f"the hub's deployers are restricted at {count} of {pluralize(len(levels), 'site')}"
        )
        yield Finding("ok", "trust", message)


def _sites(sites: list[Mapping[str, Any]]) -> Finding:
    states = [site["link"]["state"] for site in sites]
    faults = {
        "offline": states.count("offline"),
        "refused": sum(bool(site["link"]["refusal"]) for site in sites),
        "critical": sum(site["health"] == "critical" for site in sites),
    }
    notes = {
        "degraded": sum(site["health"] == "degraded" for site in sites),
        "awaiting enrolment": states.count("awaiting_enrolment"),
    }
    parts = [f"{states.count('connected')} of {pluralize(len(sites), 'site')} connected"]
    parts += (f"{count} {name}" for name, count in {**faults, **notes}.items() if count)
    level: Level = "fault" if any(faults.values()) else "note" if any(notes.values()) else "ok"
    return Finding(level, "sites", ", ".join(parts), "" if level == "ok" else "molecule site list")
