"""Generates the table of alerts and the header of each runbook from the alert definitions."""

from molecule.model.alerting.alert_catalog import ALERTS, Alert
from molecule.model.alerting.conditions import Always
from tools.markdown_format import table


def alerts() -> str:
    """Return the table of all alerts, each linked to its runbook."""
    rows = (
        (
            f"[{alert.name}]({alert.name}.md)",
            alert.severity,
            alert.owner,
            _delay(alert),
            alert.summary,
        )
        for alert in ALERTS.values()
    )
    return table(("Alert", "Severity", "Owner", "Fires", "Summary"), rows)


def runbook_header(alert: Alert) -> str:
    """Return an alert's summary, severity, owner and delay."""
    if isinstance(alert.condition, Always):
        return f"{alert.summary}\n\n*Always firing.*"
    facts = f"Severity: {alert.severity}. Owner: {alert.owner}. Fires {_delay(alert)}."
    return f"{alert.summary}\n\n*{facts}*"


def _delay(alert: Alert) -> str:
    if not alert.for_s:
        return "immediately"
    for unit, unit_s in (("h", 3_600), ("min", 60)):
        if alert.for_s % unit_s == 0:
            return f"after {alert.for_s // unit_s} {unit}"
    return f"after {alert.for_s} s"
