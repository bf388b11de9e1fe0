"""Check notification routes against connections and processes before deployment.

Invariant: every route that a deployed process names exists and has a usable connection.
"""

from collections.abc import Iterator, Mapping

from molecule.definition.process.model import ProcessDefinition
from molecule.definition.resources import unprotected_credentials
from molecule.definition.resources.build_results import Connection, Environment
from molecule.definition.resources.connection_and_environment_files import ConnectionFile
from molecule.model.alerting import notification_routes
from molecule.model.errors import Finding


def check_connections(
    environment: Environment, files: Mapping[str, ConnectionFile], findings: list[Finding]
) -> tuple[str, ...]:
    """Return the connections that routes use, reporting unknown ones and wrong connectors."""
    used = []
    for route in notification_routes.routes_from_settings(environment.name, environment.routes):
        file, where = f"environments/{route.environment}.yaml", f"routes.{route.name}.connection"
        kind = "mail" if route.by == "mail" else "http"
        connection_file = files.get(route.connection)
        if connection_file is None:
            what, hint = (
                f"unknown connection {route.connection}",
                f"create connections/{route.connection}.yaml",
            )
            findings.append(Finding(file, 1, 1, where, what, hint))
        elif connection_file.connector.type != kind:
            what = (
                f"the connection {route.connection} uses the {connection_file.connector.type} "
                f"connector, but a {route.by} route requires {kind}"
            )
            findings.append(Finding(file, 1, 1, where, what))
        else:
            used.append(route.connection)
    return tuple(dict.fromkeys(used))


def unprotected(
    environment: Environment, connections: Mapping[str, Connection]
) -> Iterator[Finding]:
    """Yield an error for each route whose own credential its connection would expose."""
    for route in notification_routes.routes_from_settings(environment.name, environment.routes):
        connection = connections.get(route.connection)
        if not route.credential or not connection or unprotected_credentials.problem(connection):
            continue
        if what := unprotected_credentials.problem(connection, "the route's credential"):
            file = f"environments/{environment.name}.yaml"
            yield Finding(file, 1, 1, f"connections.{connection.name}", what)


def check_route_references(
    definition: ProcessDefinition, environment: Environment, findings: list[Finding]
) -> None:
    """Report each route that the process names but the environment does not define."""
    for where, name, line, column in references_of(definition):
        if name not in environment.routes:
            what = f"environment {environment.name} has no route {name}"
            hint = f"add it under `routes` in environments/{environment.name}.yaml"
            findings.append(Finding(definition.file, line, column, where, what, hint))


def references_of(definition: ProcessDefinition) -> list[tuple[str, str, int, int]]:
    """Return the field, name, line and column of each route that the process names."""
    deadline = definition.options.deadline
    references = (
        [("options.deadline.notify", deadline.notify, 1, 1)] if deadline and deadline.notify else []
    )
    for step in definition.all_steps():
        field = step.capabilities.route_setting
        if field and (name := step.config.optional_text(field)):
            references.append((f"{step.path}.{field}", name, step.place.line, step.place.column))
    return references
