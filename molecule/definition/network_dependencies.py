"""List the endpoints that a process version or an environment's notification routes need."""

import contextlib
from collections.abc import Iterator
from typing import Any
from urllib.parse import urlsplit

from molecule.component.network import HTTP_PORTS, Network, of_url, optional_text
from molecule.component.registry import Registry
from molecule.component.spec import FieldKind
from molecule.config import Limits
from molecule.definition import package as packages
from molecule.definition.resources import destinations, environment_codec
from molecule.definition.resources.build_results import Connection
from molecule.model.alerting.notification_routes import routes_from_settings
from molecule.model.errors import InvalidProcess, NotFound
from molecule.model.network.dependencies import (
    ConnectionNeeds,
    Dependent,
    Endpoint,
    Listener,
    format_address,
)
from molecule.model.settings.outbound_list import MACHINE_IDENTITY, Destination


def of_package(package: bytes, settings: bytes, registry: Registry, limits: Limits) -> Dependent:
    """Return the needs of a process version. Raises `InvalidProcess` if it cannot be opened."""
    opened = packages.open_package(package, settings, registry, limits)
    redirected = {
        step.connections[0]
        for step in opened.definition.declared_steps()
        if "follow_redirects" in step.config and step.config.boolean("follow_redirects")
    }
    downloading = {
        step.connections[0]
        for step in opened.definition.declared_steps()
        if step.capabilities.downloads and step.config.has("url")
    }
    needs = (
        of_connection(
            opened.environment.name,
            connection,
            follows_redirects=name in redirected,
            downloads_urls=name in downloading,
        )
        for name, connection in opened.connections.items()
    )
    name, owner = opened.definition.name, opened.definition.owner
    listener = listener_of(opened.connections.get(opened.definition.trigger.connection or ""))
    return Dependent(
        kind="process", name=name, owner=owner, connections=tuple(needs), listener=listener
    )


def listener_of(connection: Connection | None) -> Listener | None:
    """Return the address on which a trigger with this connection listens, if it does."""
    if connection is None or (network := destinations.known_network(connection)) is None:
        return None
    if not (listen := optional_text(connection.config, network.listen)):
        return None
    address = of_url(f"//{listen}")
    return Listener(
        connection=connection.name,
        connector=connection.connector.type,
        host=address.name,
        port=address.port,
    )


def of_routes(settings: bytes, registry: Registry, limits: Limits) -> Iterator[Dependent]:
    """Yield the needs of each notification route. One that cannot be opened has none."""
    environment = environment_codec.decode(settings)
    for route in routes_from_settings(environment.name, environment.routes):
        with contextlib.suppress(InvalidProcess, NotFound):
            _, connection = environment_codec.open_route(settings, route.name, registry, limits)
            needs = of_connection(environment.name, connection)
            yield Dependent(kind="route", name=route.name, connections=(needs,))


def of_connection(
    environment: str,
    connection: Connection,
    *,
    follows_redirects: bool = False,
    downloads_urls: bool = False,
) -> ConnectionNeeds:
    """Return the endpoints of a connection, and what it contacts besides them."""
    config, connector = connection.config, connection.connector.type
    dynamic = tuple(_run_time_destinations(connection))
    run_time = list(dynamic)
    if follows_redirects:
        run_time.append("the targets of HTTP redirects")
    if downloads_urls:
        run_time.append("the URLs that http.download receives")
    found: list[tuple[Destination, dict[str, Any]]] = []
    if network := destinations.known_network(connection):
        found += (
            (destination, _transport(connection, network, scheme))
            for destination, scheme in network.resolve(config)
            # A host whose port is discovered is already among the run-time destinations.
            if destination.kind == "host" and destination.name and (destination.port or not dynamic)
        )
        if token_url := optional_text(config, "token_url"):
            transport = _transport(connection, Network(), urlsplit(token_url).scheme)
            found.append((of_url(token_url), transport))
    endpoints = (
        Endpoint(
            environment=environment,
            connection=connection.name,
            host=destination.name,
            port=destination.port,
            **transport,
        )
        for destination, transport in found
    )
    return ConnectionNeeds(
        connection=connection.name,
        connector=connector,
        endpoints=tuple(dict.fromkeys(endpoints)),
        run_time=tuple(run_time),
    )


def _transport(connection: Connection, network: Network, scheme: str) -> dict[str, Any]:
    """Return the TLS and proxy fields of an endpoint, as its connector applies them."""
    config = connection.config
    is_http = scheme in HTTP_PORTS or (network.over_http and not scheme)
    prefix = network.http_prefix if is_http else ""
    mode = network.negotiated_tls.get(scheme, "direct")
    ca = optional_text(config, f"{prefix}ca") or optional_text(config, "ca_file")
    fields: dict[str, Any] = {"counts_aborted_connections": mode == "mysql"}
    tls = connection.spec.fields.get("tls")
    if is_http:
        policy = "off" if scheme == "http" else "verify"
        fields["proxy"] = optional_text(config, "proxy") or None
        fields["proxy_credential"] = optional_text(config, "proxy_credential")
    elif tls is None or tls.kind is not FieldKind.CHOICE:
        policy = "off"
    else:
        policy = optional_text(config, "tls") or network.default_tls(config, scheme)
    if policy == "off":
        return fields
    return fields | {
        "tls": mode,
        "tls_optional": policy == "prefer",
        "verifies": policy == "verify",
        "ca": ca,
        "with_system_cas": is_http,
        "client_certificate": optional_text(config, f"{prefix}certificate"),
        "certificate_password": optional_text(config, f"{prefix}certificate_password"),
    }


def _run_time_destinations(connection: Connection) -> Iterator[str]:
    connector = connection.connector.type
    if (network := destinations.known_network(connection)) is None:
        hosts = [each for each in destinations.receivers(connection) if each.kind == "host"]
        named = ", ".join(format_address(host.name, host.port) for host in hosts)
        yield f"any host that the extension connector {connector} contacts" + (
            f", such as {named}" if named else ""
        )
    elif network.discovers:
        yield from network.discovers(connection.config)
    elif Destination("secret", MACHINE_IDENTITY) in destinations.of_connection(connection):
        yield "the cloud's identity service, which issues the machine's credentials"
