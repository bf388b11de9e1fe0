"""Parse the notification routes in an environment file. Each route uses a connection.

    routes:
      night-shift: {by: pagerduty, connection: pager, credential: pager-key, alerts: [page]}

`route_checks.py` checks the routes against connections and processes.
"""

import re
from collections.abc import Mapping
from dataclasses import asdict
from typing import Any, Final
from zoneinfo import ZoneInfo, ZoneInfoNotFoundError

from molecule.component.config import Config
from molecule.component.spec import Field
from molecule.definition.syntax.safe_yaml import YamlNode
from molecule.definition.syntax.value_reader import ValueReader
from molecule.model.alerting.notification_routes import CHANNELS, SEVERITIES, QuietHours, Route

FIELDS: Final[Mapping[str, Field]] = {
    "by": Field.choice("The kind of service that receives the notifications.", CHANNELS),
    "connection": Field.text(
        "The connection to send through: a `mail` connection for mail, otherwise an `http` one."
    ),
    "credential": Field.credential(
        "A secret reference. For PagerDuty, the integration key. For Slack and webhooks, "
        "the secret URL or its path."
    ),
    "path": Field.text(
        "For a webhook: the path appended to the connection's `base_url`.", required=False
    ),
    "from": Field.text("For mail: the sender address.", required=False),
    "to": Field.texts("For mail: the recipient addresses.", required=False),
    "alerts": Field.texts(
        "The alert severities sent to this route: `page`, `ticket` or both. If omitted, "
        "the route receives only notifications that name it.",
        required=False,
    ),
    "failures": Field.boolean(
        "Whether to notify the route when an execution fails, needs an operator or leaves dead "
        "letters, and when a trigger refuses input or stops."
    ),
    "error_messages": Field.boolean(
        "Whether notifications quote error messages, which can contain a record's values."
    ),
    "processes": Field.texts(
        "Limits process alerts and failures to those of the listed processes.", required=False
    ),
    "cluster": Field.boolean(
        "Whether the route also receives alerts about the cluster itself.", default=True
    ),
    "group": Field.duration(
        "Notifications that arrive within this time are grouped into one message.", default="10s"
    ),
    "repeat": Field.duration(
        "How often a firing alert is sent again until it is acknowledged.", default="4h"
    ),
    "rate": Field.any(
        "A rate limit for messages that contain no page, such as `{limit: 20, per: 1h}`. "
        "Excess messages are delayed."
    ),
    "quiet": Field.any(
        'Quiet hours during which only pages are sent, such as `{from: "22:00", to: "07:00", '
        "zone: Europe/Berlin}`."
    ),
    "resolved": Field.boolean(
        "Whether to send a notification when an alert is resolved.", default=True
    ),
    "escalate": Field.any(
        "Forwards an unacknowledged alert to another route, such as `{after: 15m, to: ROUTE}`."
    ),
    "heartbeat": Field.duration(
        "For a webhook: the interval of heartbeat messages sent while the cluster is "
        "healthy, for a dead man's switch."
    ),
}
_RATE: Final = {
    "limit": Field.integer("The maximum messages per period.", minimum=1, maximum=10_000),
    "per": Field.duration("The period that `limit` applies to.", required=True),
}
_QUIET: Final = {
    "from": Field.text("The start of the quiet hours, as HH:MM."),
    "to": Field.text("The end of the quiet hours, as HH:MM."),
    "zone": Field.text("The IANA time zone of the quiet hours.", default="UTC"),
}
_ESCALATE: Final = {
    "after": Field.duration(
        "How long an alert may stay unacknowledged before it is escalated.", required=True
    ),
    "to": Field.text("The route to escalate to."),
}
_TIME_OF_DAY: Final = re.compile(r"([01][0-9]|2[0-3]):[0-5][0-9]")
_ROUTES_MAX: Final = 100
_HEARTBEAT_MS_MIN: Final = 10_000


def read_routes(
    nodes: Mapping[str, YamlNode], reader: ValueReader, *, environment: str
) -> dict[str, Any]:
    """Parse the notification routes and return them by name, as the cluster stores them.

    Each is a dict with the YAML as written (`written`) and the parsed settings (`route`).
    """
    routes: dict[str, Any] = {}
    for name, node in list(nodes.items())[_ROUTES_MAX:]:
        reader.report(
            node, f"routes.{name}", f"an environment can have at most {_ROUTES_MAX} routes"
        )
    for name, node in nodes.items():
        where = f"routes.{name}"
        route = _read_route(node, reader, where, environment=environment, name=name)
        if route is None:
            continue
        if route.escalate_to and route.escalate_to not in set(nodes) - {name}:
            what = f"{route.escalate_to} is not another route in this environment"
            reader.report(node, f"{where}.escalate.to", what)
        stored = asdict(route)
        del stored["environment"], stored["name"]
        if not route.failures:  # Unused keys would change the digest of the stored settings.
            del stored["failures"]
            if not route.error_messages:
                del stored["error_messages"]
        stored["quiet"] = list(route.quiet) if route.quiet else None
        routes[name] = {"written": node.plain(), "route": stored}
    return routes


def _read_route(
    node: YamlNode, reader: ValueReader, where: str, *, environment: str, name: str
) -> Route | None:
    if not reader.is_map(node, where):
        return None
    reader.reject_unknown_fields(node, FIELDS, where)
    config = reader.config(node, FIELDS, where)
    parts = {
        part: _read_section(node, reader, where, part, fields)
        for part, fields in (("rate", _RATE), ("quiet", _QUIET), ("escalate", _ESCALATE))
    }
    if config is None:
        return None
    _check_route(node, config, reader, where)
    rate, quiet, escalate = parts["rate"], parts["quiet"], parts["escalate"]
    if quiet is not None:
        _check_quiet(node.items["quiet"], quiet, reader, f"{where}.quiet")
    return Route(
        environment=environment,
        name=name,
        by=config.text("by"),
        connection=config.text("connection"),
        credential=config.optional_text("credential") or "",
        path=config.optional_text("path") or "",
        sender=config.optional_text("from") or "",
        to=config.texts("to"),
        alerts=config.texts("alerts"),
        processes=config.texts("processes"),
        failures=config.boolean("failures"),
        error_messages=config.boolean("error_messages"),
        cluster=config.boolean("cluster"),
        group_ms=config.duration_ms("group"),
        repeat_ms=config.duration_ms("repeat"),
        rate_limit=rate.integer("limit") if rate else 0,
        rate_per_ms=rate.duration_ms("per") if rate else 0,
        quiet=_quiet_hours(quiet) if quiet else None,
        resolved=config.boolean("resolved"),
        escalate_after_ms=escalate.duration_ms("after") if escalate else 0,
        escalate_to=escalate.text("to") if escalate else "",
        heartbeat_ms=config.duration_ms("heartbeat") if config.has("heartbeat") else 0,
    )


def _read_section(
    node: YamlNode, reader: ValueReader, where: str, name: str, fields: Mapping[str, Field]
) -> Config | None:
    field_node = node.items.get(name)
    if field_node is None or not reader.is_map(field_node, f"{where}.{name}"):
        return None
    reader.reject_unknown_fields(field_node, fields, f"{where}.{name}")
    return reader.config(field_node, fields, f"{where}.{name}")


def _check_route(node: YamlNode, config: Config, reader: ValueReader, where: str) -> None:
    """Check the fields that depend on each other."""
    by = config.text("by")
    required = {"mail": ("from", "to"), "slack": ("credential",), "pagerduty": ("credential",)}
    for name in required.get(by, ()):
        if name not in node.items:
            reader.report(node, where, f"{name} is missing", FIELDS[name].doc)
    invalid = [severity for severity in config.texts("alerts") if severity not in SEVERITIES[:2]]
    if invalid:
        reader.report(
            node.items["alerts"], f"{where}.alerts", f"must be page or ticket, got {invalid[0]}"
        )
    if config.has("heartbeat"):
        at = f"{where}.heartbeat"
        if by != "webhook":
            reader.report(
                node.items["heartbeat"],
                at,
                f"is only supported on webhook routes, not on {by} routes",
            )
        if config.duration_ms("heartbeat") < _HEARTBEAT_MS_MIN:
            reader.report(node.items["heartbeat"], at, "must be at least 10s")


def _check_quiet(node: YamlNode, quiet: Config, reader: ValueReader, where: str) -> None:
    for name in ("from", "to"):
        if not _TIME_OF_DAY.fullmatch(quiet.text(name)):
            hint = 'for example "22:00"'
            reader.report(node, f"{where}.{name}", "must be a time of day in HH:MM format", hint)
    try:
        ZoneInfo(quiet.text("zone"))
    except ZoneInfoNotFoundError, ValueError, OSError:
        hint = "use an IANA name such as Europe/Berlin or UTC"
        reader.report(node, f"{where}.zone", f"unknown time zone {quiet.text('zone')!r}", hint)


def _quiet_hours(quiet: Config) -> QuietHours:
    return QuietHours(quiet.text("from"), quiet.text("to"), quiet.text("zone"))
