"""Generate the tables of REST routes, MCP tools and what a hub can do, from the declarations."""

from collections.abc import Iterable, Sequence
from typing import Final

from molecule.api.mcp import process_tools
from molecule.model.operations.declaration.base import Operation
from molecule.model.operations.declaration.placement import Local
from molecule.model.operations.executions import GET_EXECUTION
from molecule.model.operations.request_fields import declared_fields
from molecule.model.settings.hybrid_settings import Allowed
from tools.published_routes import PublishedRoute, published_routes

SECTIONS: Final = {
    "executions": ("executions", "approvals", "deadletters", "operations"),
    "deployments": ("processes", "triggers", "syncs", "replications", "environments", "promotions"),
    "design": ("design",),
    "data": ("queues", "tables", "partners", "credentials", "connections", "network", "routes"),
    "access": ("access", "roles", "audit"),
    "sites": ("sites",),
    "cluster": (),
}
"""The OpenAPI tags in each section of the REST reference. `cluster` has all other routes."""


def routes(section: str) -> str:
    """Return one section's table of the REST reference."""
    rows = (
        (f"`{method} {path}`", route.purpose, _permission(route.operation))
        for (method, path), route in published_routes().items()
        if _section(path, route) == section
    )
    return _table(("request", "purpose", "permission"), rows)


def mcp_tools() -> str:
    """Return the table of the built-in MCP tools."""
    status = process_tools.status_definition()
    rows = [(f"`{status['name']}`", status["description"], _permission(GET_EXECUTION))]
    rows += [
        (f"`{operation.tool.name}`", route.purpose, _permission(operation))
        for (method, path), route in published_routes().items()
        if (operation := route.operation)
        and operation.tool
        and operation.route
        and (method, path) == (operation.route.method, operation.route.template)
    ]
    return _table(("tool", "purpose", "permission"), sorted(rows))


def relayed(opt_in: Allowed | None) -> str:
    """Return the table of the requests that one entry of `site.allow` lets a hub make."""
    rows = [
        (f"`{method} {path}`", route.purpose, _conditions(operation))
        for (method, path), route in published_routes().items()
        if (operation := route.operation) and operation.relay and operation.relay.opt_in == opt_in
    ]
    return (
        _table(("request", "purpose", "further opt-ins"), rows)
        if rows
        else "No relayed request needs this entry."
    )


def local() -> str:
    """Return the table of the requests that are never relayed, by reason."""
    requests: dict[Local, list[str]] = {reason: [] for reason in Local}
    for (method, path), (_, operation) in published_routes().items():
        if operation and isinstance(operation.runs, Local):
            requests[operation.runs].append(f"`{method} {path}`")
    rows = (
        (f"{reason.value.capitalize()}.", ", ".join(listed))
        for reason, listed in requests.items()
        if listed
    )
    return _table(("reason", "requests"), rows)


def _section(path: str, route: PublishedRoute) -> str:
    tag = "" if path.startswith("/cluster") else route.entry["tags"][0]
    return next((section for section, tags in SECTIONS.items() if tag in tags), "cluster")


def _permission(operation: Operation | None) -> str:
    if operation is None:
        return "see below"
    return f"`{operation.permission}`" if "." in operation.permission else operation.permission


def _conditions(operation: Operation) -> str:
    sentences = []
    for field in declared_fields(operation):
        entries: list[str] = [*field.sensitivity.opt_ins] if field.sensitivity else []
        if field.opt_in:
            entries.append(field.opt_in)
        if entries:
            exempt = " or ".join(f"`{value}`" for value in field.except_for)
            subject = f"`{field.name.rstrip('.')}`" + (f" other than {exempt}" if exempt else "")
            sentences.append(f"{subject} needs `{'` and `'.join(entries)}`.")
    if (relay := operation.relay) and relay.files not in (None, relay.opt_in):
        sentences.append(f"Undeployed files need `{relay.files}`.")
    if relay and relay.alternative:
        sentences.append(f"`{relay.alternative}` also allows it.")
    return " ".join(dict.fromkeys(sentences))


def _table(header: Sequence[str], rows: Iterable[Sequence[str]]) -> str:
    lines = [f"| {' | '.join(row)} |" for row in (header, *rows)]
    lines.insert(1, "|---" * len(header) + "|")
    return "\n".join(lines)
