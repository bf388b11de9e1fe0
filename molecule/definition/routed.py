"""Check notification routes against connections and processes before deployment.

Invariant: every route that a deployed process names exists and has a usable connection.
"""

from collections.abc import Mapping
from typing import Final

from molecule.definition.built import Environment
from molecule.definition.definition import ProcessDefinition
from molecule.definition.repository import ConnectionFile
from molecule.model import routes
from molecule.model.errors import Finding

_NAMED_BY: Final = {"notify": "route", "approval": "notify"}
"""The field that names a route, by step type."""


def check_connections(
    environment: Environment, files: Mapping[str, ConnectionFile], findings: list[Finding]
) -> tuple[str, ...]:
    """Return the connections that routes use, reporting unknown ones and wrong connectors."""
    used = []
    for route in routes.of_environment(environment.name, environment.routes):
        file, where = f"environments/{route.environment}.yaml", f"routes.{route.name}.connection"
        kind = "mail" if route.by == "mail" else "http"
        known = files.get(route.connection)
        if known is None:
            what, hint = (
                f"unknown connection {route.connection}",
                f"create connections/{route.connection}.yaml",
            )
            findings.append(Finding(file, 1, 1, where, what, hint))
        elif known.connector.type != kind:
            what = (
                f"the connection {route.connection} uses the {known.connector.type} "
                f"connector, but a {route.by} route requires {kind}"
            )
            findings.append(Finding(file, 1, 1, where, what))
        else:
            used.append(route.connection)
    return tuple(dict.fromkeys(used))


def check_names(
    definition: ProcessDefinition, environment: Environment, findings: list[Finding]
) -> None:
    """Report each route that the process names but the environment does not define."""
    asked = definition.options.deadline
    named = [("options.deadline.notify", asked.notify, 1, 1)] if asked and asked.notify else []
    for step in definition.all_steps():
        field = _NAMED_BY.get(step.type)
        if field and (name := step.config.optional_text(field)):
            named.append((f"{step.path}.{field}", name, step.place.line, step.place.column))
    for where, name, line, column in named:
        if name not in environment.routes:
            what = f"environment {environment.name} has no route {name}"
            hint = f"add it under `routes` in environments/{environment.name}.yaml"
            findings.append(Finding(definition.file, line, column, where, what, hint))
