"""Encode and decode the environment settings that the cluster stores.

The settings include the connection files that notification routes use, because those files may not
be in any process's package. An environment without routes encodes to the same bytes as in earlier
releases.
"""

from collections.abc import Mapping
from typing import Any

import orjson

from molecule.component.registry import Registry
from molecule.config import Limits
from molecule.definition.built import Connection, Environment
from molecule.definition.findings import Findings
from molecule.definition.repository import as_node, connect, read_connection
from molecule.model.errors import DamagedData, InvalidProcess, NotFound
from molecule.model.routes import Route, of_environment


def encode(environment: Environment, files: Mapping[str, str]) -> bytes:
    """Encode an environment. `files` holds the connection files its routes use, by path."""
    told: dict[str, Any] = {
        "environment": environment.name,
        "values": environment.values,
        "connections": environment.connections,
        "triggers": environment.triggers,
    }
    if environment.routes:
        told |= {"routes": environment.routes, "route_files": dict(files)}
    return orjson.dumps(told, option=orjson.OPT_SORT_KEYS)


def decode(settings: bytes) -> Environment:
    """Decode stored environment settings. Raises `DamagedData`."""
    try:
        found = orjson.loads(settings)
        return Environment(
            found["environment"],
            found["values"],
            found["connections"],
            found["triggers"],
            found.get("routes", {}),
        )
    except (orjson.JSONDecodeError, KeyError, TypeError):
        raise DamagedData(
            "the stored environment settings are corrupt or in an unknown format"
        ) from None


def open_route(
    settings: bytes, name: str, registry: Registry, limits: Limits
) -> tuple[Route, Connection]:
    """Return a notification route and its connection.

    Raises `NotFound` if either is missing, or `InvalidProcess` if the connection is invalid.
    """
    told = orjson.loads(settings)
    route = next(
        (
            one
            for one in of_environment(told["environment"], told.get("routes", {}))
            if one.name == name
        ),
        None,
    )
    if route is None:
        raise NotFound(f"environment {told['environment']} has no route {name}")
    for file, text in told["route_files"].items():
        stem = file.rpartition("/")[2].removesuffix(".yaml")
        if stem != route.connection:
            continue
        findings = Findings(file, bound=limits.findings_max)
        written = read_connection(
            text.encode(), findings, stem=stem, file=file, registry=registry, limits=limits
        )
        own = as_node(told["connections"].get(stem, {}))
        made = (
            connect(written, own, findings, registry=registry, limits=limits) if written else None
        )
        if made is None:
            raise InvalidProcess(tuple(findings.in_order()))
        return route, made
    raise NotFound(
        f"the environment settings do not include the connection {route.connection} used by "
        f"route {name}"
    )
