"""Return, on the hub's leader, what each site last reported about one environment."""

from collections.abc import Mapping
from typing import Any, Final

from molecule.hybrid.monitoring import site_views
from molecule.hybrid.monitoring.leader_queries import LeaderQueries
from molecule.hybrid.monitoring.site_views import Site
from molecule.model.hybrid.deployment import RolloutReply
from molecule.model.hybrid.link_call_types import LinkMessage, LinkMethod

_ENCRYPTION: Final = {True: "on", False: "off", None: "unknown"}
_ALLOW_LIST: Final = {True: "restricted", False: "none", None: "unknown"}


class FactsQuery(LinkMessage):
    """An environment and its sites."""

    environment: str
    sites: tuple[str, ...]


READ_FACTS: Final = LinkMethod("monitoring.site_facts", FactsQuery, RolloutReply)


async def serve(queries: LeaderQueries, _voter: str, query: FactsQuery) -> RolloutReply:
    """Return the reported fields of a `SiteRow` by site, without calling any site."""
    sites = await queries.sites(query.sites)
    return RolloutReply(view={site.name: facts(site, query.environment) for site in sites})


def of_missing_site(name: str) -> dict[str, Any]:
    """Return the fields for a name that has overrides, but is not a site."""
    link = {"state": "no_such_site", "software": ""}
    return facts(Site(name=name, labels={}, link=link, received=None, now_ms=0), "")


def facts(site: Site, environment: str) -> dict[str, Any]:
    """Return the fields. Whatever the site's last report lacks is unknown, and never off."""
    reported = (
        each for each in site.reported("environments") if each["environment"] == environment
    )
    own: Mapping[str, Any] = next(reported, {})
    return {
        "labels": site.labels,
        "link": site.link["state"],
        "report_age_ms": site.report_age_ms,
        "stale": site.is_stale,
        "software": site.link["software"] or site.reported("software", "") or None,
        "policy": site_views.policy_in(site, environment),
        "encryption": _ENCRYPTION[own.get("encrypted")],
        "allow_list": {
            "state": _ALLOW_LIST[own.get("restricted")],
            "hosts": own.get("allowed_hosts"),
            "hosts_omitted": own.get("allowed_hosts_omitted", 0),
        },
        "quota": own.get("quota"),
        "rate_per_ms": own.get("rate_per_ms"),
    }
