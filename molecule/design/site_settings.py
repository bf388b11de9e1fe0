"""Describe the connection fields that a site can override, and resolve each site's settings."""

from dataclasses import asdict
from typing import Any

from molecule.definition import network_dependencies, package
from molecule.definition.resources import destinations
from molecule.definition.resources.connection_and_environment_files import (
    ConnectionFile,
    resolve_connection,
)
from molecule.definition.syntax.findings import Findings
from molecule.definition.syntax.safe_yaml import as_node
from molecule.design.task_input import TaskInput


def describe(task: TaskInput) -> dict[str, Any]:
    """Return each deployed connection's fields, and the options that its file sets."""
    files = _connection_files(task)
    return {
        name: {
            "kinds": {field: each.kind.value for field, each in file.spec.fields.items()},
            "addresses": list(file.spec.addresses),
            "required": [field for field, each in file.spec.fields.items() if each.required],
            "options": file.settings.plain(),
        }
        for name, file in files.items()
    }


def check(task: TaskInput) -> dict[str, Any]:
    """Validate each `[site, connection, settings]` in `connections`, as a build would."""
    files = _connection_files(task)
    results: list[dict[str, Any]] = []
    for site, name, settings in task.arguments["connections"]:
        findings = Findings("", limit=task.limits.findings_max)
        if name in files:
            resolve_connection(
                files[name], as_node(settings), findings, registry=task.registry, limits=task.limits
            )
        results += (
            {"site": site, "is_error": is_error, "where": x.where, "what": x.what, "hint": x.hint}
            for is_error, found in (
                (True, findings.in_order()),
                (False, findings.warnings_in_order()),
            )
            for x in found
        )
    return {"findings": results}


def list_destinations(task: TaskInput) -> dict[str, Any]:
    """Return what `connection` uses with each of `variants`, or None if that one is invalid."""
    file = _connection_files(task).get(task.arguments["connection"])

    def of_variant(settings: dict[str, Any]) -> dict[str, Any] | None:
        if file is None:
            return None
        findings = Findings("", limit=1, is_stored=True)
        connection = resolve_connection(
            file, as_node(settings), findings, registry=task.registry, limits=task.limits
        )
        if connection is None or findings.in_order():
            return None
        needs = network_dependencies.of_connection(task.arguments["environment"], connection)
        return {
            "receivers": list(map(asdict, destinations.receivers(connection))),
            "destinations": list(map(asdict, destinations.of_connection(connection))),
            "credential_uses": [
                (reference, asdict(destination))
                for reference, destination in destinations.of_credentials(connection)
            ],
            "endpoints": [endpoint.model_dump() for endpoint in needs.endpoints],
        }

    return {"items": list(map(of_variant, task.arguments["variants"]))}


def _connection_files(task: TaskInput) -> dict[str, ConnectionFile]:
    files = task.deployed.files if task.deployed else task.files
    return package.read_connections(files, task.registry, task.limits)
