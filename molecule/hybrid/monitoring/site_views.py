"""Turn a site's link state and last report into API views, limited to what the caller may see."""

from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass
from fnmatch import fnmatchcase
from typing import Any, Final

from molecule.cluster.state.records.alert import PAGE
from molecule.hybrid.monitoring.report_store import ReceivedReport
from molecule.model.alerting.alert_catalog import ALERTS, render_text
from molecule.model.hybrid.report import SiteCounts
from molecule.model.settings.named_policies import POLICIES
from molecule.node.access import visibility
from molecule.node.operation_handlers import View

_STALE_MS: Final = 30_000
COUNTS: Final = tuple(SiteCounts.model_fields)


@dataclass(frozen=True, slots=True, kw_only=True)
class Site:
    """What the hub's leader knows about one site at one moment."""

    name: str
    labels: Mapping[str, str]
    link: View
    received: ReceivedReport | None
    now_ms: int

    @property
    def report_age_ms(self) -> int | None:
        """The time since the last report arrived, on the hub's clock."""
        return max(0, self.now_ms - self.received.received_at_ms) if self.received else None

    @property
    def is_stale(self) -> bool:
        """Whether the last report may no longer describe the site."""
        age_ms = self.report_age_ms
        return self.link["state"] != "connected" or age_ms is None or age_ms > _STALE_MS

    def reported(self, field: str, default: Any = ()) -> Any:
        """Return a field of the last report."""
        return default if self.received is None else self.received.report[field]

    def visible(self, field: str) -> list[View]:
        """Return the items of a list in the last report that the caller may see."""
        if field == "alerts":
            return [
                one for one in self.reported(field) if visibility.includes_labels(one["labels"])
            ]
        return visibility.filter_views(self.reported(field))

    def ago_ms(self, site_time_ms: int) -> int:
        """Return how long ago a time on the site's clock was, without comparing the two clocks."""
        before_report_ms = self.received.site_clock_ms - site_time_ms if self.received else 0
        return max(0, before_report_ms) + (self.report_age_ms or 0)


def summary(site: Site) -> dict[str, Any]:
    """Return a `SiteSummaryShape`, without the deployments."""
    nodes, alerts = site.reported("nodes"), site.visible("alerts")
    nodes_up = sum(node["up"] for node in nodes)
    severities = [alert["severity"] for alert in alerts if not alert["silenced"]]
    if site.is_stale:
        health = "unknown"
    elif PAGE in severities:
        health = "critical"
    else:
        health = "degraded" if severities or nodes_up < len(nodes) else "healthy"
    return {
        "name": site.name,
        "labels": site.labels,
        "link": site.link,
        "health": health,
        "trust": site.reported("trust", "unknown"),
        "report_age_ms": site.report_age_ms,
        "stale": site.is_stale,
        "software": site.link["software"] or site.reported("software", ""),
        "policy_name": policy["name"] if (policy := policy_in(site, "")) else None,
        "nodes_up": nodes_up,
        "nodes_total": len(nodes),
        "alerts_firing": len(alerts),
        "alerts_critical": severities.count(PAGE),
        "counts": total(_visible_usage(site)),
    }


def policy_in(site: Site, environment: str) -> dict[str, Any] | None:
    """Return a `SiteRowPolicy`. Without an environment, only the whole site's opt-ins count."""
    if (policy := site.reported("policy", None)) is None:
        return None
    opt_ins = [policy] + [
        own
        for pattern, own in policy["per_environment"].items()
        if environment and fnmatchcase(environment, pattern)
    ]
    share, allow = (sorted({x for own in opt_ins for x in own[key]}) for key in ("share", "allow"))
    control = policy["allow_control"]
    names = (
        name
        for name, each in POLICIES.items()
        if (sorted(each.share), sorted(each.allow), each.allow_control) == (share, allow, control)
    )
    return {"name": next(names, "custom"), "share": share, "allow": allow, "allow_control": control}


def detail(site: Site) -> dict[str, Any]:
    """Return a `SiteShape`, without the deployments."""
    return {
        **summary(site),
        "policy": site.reported("policy", None),
        "nodes": site.reported("nodes"),
        "environments": site.visible("environments"),
        "processes": site.visible("processes"),
        "processes_omitted": 0
        if visibility.is_limited()
        else site.reported("processes_omitted", 0),
        "outboxes": site.visible("outboxes"),
        "alerts": [alert_view(site, alert) for alert in site.visible("alerts")],
        "executions": [execution_view(site, execution) for execution in site.visible("executions")],
    }


def visible_deployments(deployments: Mapping[str, View]) -> Iterator[View]:
    """Yield each `SiteDeploymentShape` with only the processes that the caller may see."""
    for environment, deployment in deployments.items():
        processes = [
            row
            for row in deployment["processes"]
            if visibility.includes(environment, row["process"])
        ]
        if processes or visibility.includes(environment):
            fields = {name: deployment[name] for name in ("state", "age_ms", "error_code")}
            yield {"environment": environment, **fields, "processes": processes}


def alert_view(site: Site, alert: View) -> View:
    """Return a `SiteAlertShape`."""
    known = ALERTS.get(alert["name"])
    return {
        **row_view(site, alert),
        "text": render_text(known.summary, alert["labels"]) if known else "",
        "runbook": known.runbook_url() if known else "",
        "firing_for_ms": site.ago_ms(alert["began_at_ms"]),
    }


def execution_view(site: Site, execution: View) -> View:
    """Return a `SiteExecutionShape`."""
    return {**row_view(site, execution), "changed_ago_ms": site.ago_ms(execution["changed_at_ms"])}


def row_view(site: Site, row: View) -> View:
    """Return an item of a report with its origin and its age."""
    return {"site": site.name, **row, "report_age_ms": site.report_age_ms, "stale": site.is_stale}


def total(rows: Iterable[View]) -> dict[str, int]:
    """Return the sums of the fields of `SiteCounts`."""
    listed = list(rows)
    return {field: min(sum(row[field] for row in listed), 2**53) for field in COUNTS}


def _visible_usage(site: Site) -> list[View]:
    """Prefer the totals of environments, which include the processes that a report omits."""
    environments = site.visible("environments")
    if not visibility.is_limited():
        return environments
    whole = {row["environment"] for row in environments}
    others = (row for row in site.reported("processes") if row["environment"] not in whole)
    return [*environments, *visibility.filter_views(others)]
