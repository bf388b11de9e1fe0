"""Encode and decode the environment settings that the cluster stores.

The settings include the connection files that notification routes use, because those files may not
be in any process's package. A setting that is unused is left out, so that it changes no digest.
"""

from collections.abc import Mapping
from typing import Any

import orjson

from molecule.component.registry import Registry
from molecule.definition.resources.build_results import Connection, Environment
from molecule.definition.resources.connection_and_environment_files import (
    read_connection,
    resolve_connection,
)
from molecule.definition.syntax.findings import Findings
from molecule.definition.syntax.safe_yaml import as_node
from molecule.migrations import environment_settings
from molecule.model.alerting.notification_routes import Route, routes_from_settings
from molecule.model.codec import lossless_json, stored_settings
from molecule.model.errors import DamagedData, InvalidProcess, NotFound
from molecule.model.settings.limits import Limits
from molecule.model.types.exact_number import unspelled


def encode(environment: Environment, files: Mapping[str, str]) -> bytes:
    """Encode an environment. `files` holds the connection files its routes use, by path."""
    stored: dict[str, Any] = {
        "environment": environment.name,
        "values": environment.values,
        "connections": environment.connections,
        "triggers": environment.triggers,
    }
    if environment.routes:
        stored |= {"routes": environment.routes, "route_files": dict(files)}
    if environment.record_documents:
        stored["record_documents"] = environment.record_documents
    if environment.sites:
        stored["sites"] = environment.sites
    if environment.key_tables:
        stored["key_tables"] = sorted(set(environment.key_tables))
    if environment.draft_writes:
        stored["draft_writes"] = True
    if environment.require_replay:
        stored["require_replay"] = True
    if environment.strict:
        stored["strict"] = True
    return stored_settings.encode(stored)


def decode(settings: bytes) -> Environment:
    """Decode stored environment settings. Raises `DamagedData`."""
    try:
        stored = _load(settings)
        return Environment(
            stored["environment"],
            stored["values"],
            stored["connections"],
            stored["triggers"],
            stored.get("routes", {}),
            stored.get("record_documents", {}),
            stored.get("sites", {}),
            tuple(stored.get("key_tables", ())),
            stored.get("draft_writes"),
            stored.get("require_replay"),
            stored.get("strict"),
        )
    except orjson.JSONDecodeError, KeyError, TypeError, AttributeError:
        raise DamagedData(
            "the stored environment settings are corrupt or in an unknown format"
        ) from None


def _load(settings: bytes) -> Any:
    """Return the settings with the plain floats that an environment file gives."""
    return unspelled(lossless_json.loads_stored(environment_settings.migrate(settings)))


def open_route(
    settings: bytes, name: str, registry: Registry, limits: Limits
) -> tuple[Route, Connection]:
    """Return a notification route and its connection.

    Raises `NotFound` if either is missing, or `InvalidProcess` if the connection is invalid.
    """
    stored = _load(settings)
    route = next(
        (
            candidate
            for candidate in routes_from_settings(stored["environment"], stored.get("routes", {}))
            if candidate.name == name
        ),
        None,
    )
    if route is None:
        raise NotFound(f"environment {stored['environment']} has no route {name}")
    for file, text in stored["route_files"].items():
        stem = file.rpartition("/")[2].removesuffix(".yaml")
        if stem != route.connection:
            continue
        findings = Findings(file, limit=limits.findings_max, is_stored=True)
        connection_file = read_connection(
            text.encode(), findings, stem=stem, file=file, registry=registry, limits=limits
        )
        overrides = as_node(stored["connections"].get(stem, {}))
        connection = (
            resolve_connection(
                connection_file, overrides, findings, registry=registry, limits=limits
            )
            if connection_file
            else None
        )
        if connection is None:
            raise InvalidProcess(tuple(findings.in_order()))
        return route, connection
    raise NotFound(
        f"the environment settings do not include the connection {route.connection} used by "
        f"route {name}"
    )


def is_strict(settings: bytes) -> bool:
    """Return whether stored settings, which are empty for a new environment, are strict."""
    return b'"strict"' in settings and bool(decode(settings).strict)


def requires_replay(settings: bytes) -> bool:
    """Return whether stored settings, which are empty for a new environment, require replay."""
    return b'"require_replay"' in settings and bool(decode(settings).require_replay)
