"""The sections of the documentation that are generated from the code, by marker name.

The generators read the objects that the product itself uses, so the pages cannot go out of date.
"""

from collections.abc import Callable, Mapping
from functools import partial
from typing import Final

from pydantic import BaseModel

from chaos.report.record import reliability
from molecule.config import FORMER_LIMIT_NAMES, Limits, NodeConfig, Timing
from molecule.definition.resources import notification_routes
from molecule.model.alerting.alert_catalog import ALERTS
from molecule.model.runtime.execution_states import ACTIVE, PARKED, TERMINAL, TRANSITIONS
from molecule.model.settings.backup_settings import BackupSettings
from molecule.model.settings.oidc_settings import OidcSettings
from molecule.model.settings.vault_settings import VaultSettings
from tools import alert_reference, chart_values, component_reference, metric_reference, sizing
from tools.markdown_format import default_value, table
from tools.performance_tables import performance

_SETTING_DESCRIPTIONS: Final = {
    "cluster": "Name of the cluster. Node certificates include it.",
    "id": "Name of this node. It must never change.",
    "data": "Data directory. No other node may use it.",
    "rpc": "Address at which other nodes reach this node.",
    "http": "Address on which the node serves HTTPS.",
    "labels": "Key-value pairs that `placement` can select.",
    "zone": "Availability zone of the node.",
    "workers": "Number of worker processes.",
    "tls": "Files for TLS between nodes: `ca`, `certificate` and `key`.",
    "master_key": "Key that encrypts stored credentials, as `env:NAME` or `file:PATH`.",
    "backup": "See [backups](#backups).",
    "every_ms": "Interval between backups.",
    "timing_profile": "`relaxed` multiplies every duration by four.",
    "timing": "See [durations](#durations).",
    "limits": "See [limits](#limits).",
    "headroom": "See [disk space](#disk-space).",
    "retention": "See [retention](#retention).",
    "log_level": "Lowest level that is logged.",
    "log_format": "Format of log lines. `text` is easier to read in a terminal.",
    "telemetry": "See [logs and traces](../operations/logs-and-traces.md).",
}
"""Used for the settings whose model field has no description."""


def state_diagram() -> str:
    """Return the execution state machine as a Mermaid diagram."""
    lines = ["```mermaid", "stateDiagram-v2", "    [*] --> PENDING"]
    for state, targets in TRANSITIONS.items():
        lines += [f"    {state} --> {target}" for target in TRANSITIONS if target in targets]
    lines += [f"    {state} --> [*]" for state in TRANSITIONS if state in TERMINAL]
    for kind, members in (("active", ACTIVE), ("parked", PARKED), ("terminal", TERMINAL)):
        states = ",".join(state for state in TRANSITIONS if state in members)
        lines.append(f"    class {states} {kind}")
    return "\n".join([*lines, "```"])


def _settings_table(model: type[BaseModel]) -> str:
    rows = []
    for name, field in model.model_fields.items():
        default = "required" if field.is_required() else default_value(field.get_default())
        rows.append(
            (f"`{name}`", default, field.description or _SETTING_DESCRIPTIONS.get(name, ""))
        )
    return table(("Field", "Default", "Description"), rows)


def _defaults_table(model: type[BaseModel], heading: str) -> str:
    rows = [(f"`{name}`", f"{field.default:,}") for name, field in model.model_fields.items()]
    return table(("Name", heading), rows)


def _limits() -> str:
    renamed = ", ".join(f"`{old}` (now `{new}`)" for new, old in FORMER_LIMIT_NAMES.items())
    return (
        f"{_defaults_table(Limits, 'Default')}\n\n"
        f"These former names still work, but setting both names of a limit is an error: {renamed}."
    )


GENERATORS: Final[Mapping[str, Callable[[], str]]] = {
    "states": state_diagram,
    "metrics": metric_reference.metrics,
    "settings": partial(_settings_table, NodeConfig),
    "backups": partial(_settings_table, BackupSettings),
    "oidc settings": partial(_settings_table, OidcSettings),
    "vault settings": partial(_settings_table, VaultSettings),
    "timings": partial(_defaults_table, Timing, "Default (ms)"),
    "limits": _limits,
    "components": component_reference.components,
    "routes": partial(component_reference.field_table, notification_routes.FIELDS),
    "performance": performance,
    "reliability": reliability,
    "chart values": chart_values.values,
    "sizing": sizing.measurements,
    "sizing example": sizing.example,
    "performance-restate": partial(performance, "performance-restate"),
    "performance-dlt": partial(performance, "performance-dlt"),
    "performance-bulk-scale": partial(performance, "performance-bulk-scale"),
    "performance-backlog": partial(performance, "performance-backlog"),
    "performance-limits": partial(performance, "performance-limits"),
    "performance-overload": partial(performance, "performance-overload"),
    "performance-documents": partial(performance, "performance-documents"),
    "performance-servers": partial(performance, "performance-servers"),
    "performance-room": partial(performance, "performance-room"),
    "performance-console": partial(performance, "performance-console"),
    "performance-hybrid": partial(performance, "performance-hybrid"),
    "performance-applications": partial(performance, "performance-applications"),
    "alerts": alert_reference.alerts,
    **{
        f"alert {alert.name}": partial(alert_reference.runbook_header, alert)
        for alert in ALERTS.values()
    },
}
