"""The sections of the documentation that are generated from the code, by marker name.

The generators read the objects that the product itself uses, so the pages cannot go out of date.
"""

from collections.abc import Callable, Mapping
from functools import partial
from typing import Final, get_args

from chaos.report.record import reliability
from molecule.component import registry
from molecule.component.spec import ConnectorSpec
from molecule.config import NodeConfig, Timing
from molecule.definition.resources import notification_routes
from molecule.model.alerting.alert_catalog import ALERTS
from molecule.model.runtime.execution_states import ACTIVE, PARKED, TERMINAL, TRANSITIONS
from molecule.model.settings.audit_settings import AuditStreamSettings
from molecule.model.settings.backup_settings import BackupSettings
from molecule.model.settings.hybrid_settings import Allowed, HubSettings, SiteSettings
from molecule.model.settings.ldap_settings import LdapSettings
from molecule.model.settings.network_settings import NetworkSettings
from molecule.model.settings.oidc_settings import OidcSettings
from molecule.model.settings.security_settings import SecuritySettings
from molecule.model.settings.storage_settings import Headroom, Retention
from molecule.model.settings.telemetry_settings import TelemetrySettings
from molecule.model.settings.vault_settings import VaultSettings
from tools import (
    alert_reference,
    application_pages,
    chart_values,
    cli_reference,
    component_reference,
    metric_reference,
    operation_reference,
    performance_page,
    sdk_reference,
    sizing,
)
from tools.markdown_format import table
from tools.settings_reference import defaults, limits, settings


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


def connector_maturity() -> str:
    """Return a table of what each connector that uses another system was tested against."""
    labels = {
        "mock": "**Only a mock**",
        "independent": "An independent implementation",
        "real": "The real server",
    }
    connectors = sorted(registry.discover(extensions=False).connectors.items())
    rows = (
        (f"[{spec.title}]({name}.md)", label, ", ".join(spec.untested))
        for level, label in labels.items()
        for name, connector in connectors
        if isinstance(spec := connector.spec, ConnectorSpec) and spec.maturity == level
    )
    return table(("Connector", "Tested against", "Never tested against"), rows)


GENERATORS: Final[Mapping[str, Callable[[], str]]] = {
    "states": state_diagram,
    "metrics": metric_reference.metrics,
    "settings": partial(settings, NodeConfig),
    "security settings": partial(settings, SecuritySettings),
    "backups": partial(settings, BackupSettings),
    "ldap settings": partial(settings, LdapSettings),
    "oidc settings": partial(settings, OidcSettings),
    "vault settings": partial(settings, VaultSettings),
    "hub settings": partial(settings, HubSettings),
    "site settings": partial(settings, SiteSettings),
    "network settings": partial(settings, NetworkSettings),
    "audit stream settings": partial(settings, AuditStreamSettings),
    "telemetry settings": partial(settings, TelemetrySettings),
    "headroom": partial(settings, Headroom),
    "retention": partial(settings, Retention),
    "durations": partial(settings, Timing),
    "timings": partial(defaults, Timing, "Default (ms)"),
    "limits": limits,
    "internal limits": partial(limits, "Internal"),
    **component_reference.generators(),
    "component index": component_reference.index,
    "connector maturity": connector_maturity,
    "commands": cli_reference.reference,
    **{
        f"rest {name}": partial(operation_reference.routes, name)
        for name in operation_reference.SECTIONS
    },
    "relayed by default": partial(operation_reference.relayed, None),
    **{
        f"relayed with {opt_in}": partial(operation_reference.relayed, opt_in)
        for opt_in in get_args(Allowed)
    },
    "mcp tools": operation_reference.mcp_tools,
    "local operations": operation_reference.local,
    "first sdk names": sdk_reference.first_names,
    "sdk topics": sdk_reference.topics,
    "routes": partial(component_reference.field_table, notification_routes.FIELDS),
    "reliability": reliability,
    "chart values": chart_values.values,
    "machine sizes": sizing.machine_sizes,
    "sizing": sizing.unit_costs,
    "headline figures": performance_page.headline,
    "applications": application_pages.by_maturity,
    "performance origin": performance_page.origin,
    **{
        f"performance-{name}": partial(performance_page.section, name)
        for name in performance_page.MEASUREMENTS
    },
    "alerts": alert_reference.alerts,
    **{
        f"alert {alert.name}": partial(alert_reference.runbook_header, alert)
        for alert in ALERTS.values()
    },
}
