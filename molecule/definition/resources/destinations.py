"""List the hosts, files and secrets that a connection's settings name."""

import hashlib
import json
from collections.abc import Iterator
from dataclasses import replace
from functools import cache
from typing import Final

from molecule.component.capabilities import capabilities_of
from molecule.component.config import Config
from molecule.component.network import Network, of_url, optional_text
from molecule.component.registry import Component, built_in_components, built_in_connector
from molecule.component.spec import ConnectorSpec, FieldKind
from molecule.definition.resources.build_results import Connection
from molecule.model.errors import BrokenInvariant
from molecule.model.naming.credential_references import VAULT_PREFIX, is_name
from molecule.model.network import ca_setting
from molecule.model.settings.outbound_list import Destination

_HTTP_CLIENT: Final = Network(urls=("base_url",))
_PROXY: Final = Network(find=lambda config: filter(None, [optional_text(config, "proxy")]))
_TOKEN_SERVER_AND_PROXY: Final = Network(urls=("token_url", "proxy"))
_FILE: Final = "file:"
_HOST_FIELDS: Final = ("host", "hosts", "server", "servers", "address", "endpoint")
_PORT_MAX: Final = 65_535


def checks_addresses(connection: Connection) -> bool:
    """Return whether the client itself checks each address that it connects to."""
    network = known_network(connection) or Network()
    return network.checks_addresses or capabilities_of(connection.connector.build).uses_only_http


def network_of(connector: Component) -> Network | None:
    """Return the declaration of a connector's destinations, or None if they are unknown."""
    declared = connector.spec.network if isinstance(connector.spec, ConnectorSpec) else None
    if declared is not None:
        return None if declared.program else declared
    return _HTTP_CLIENT if capabilities_of(connector.build).uses_only_http else None


def known_network(connection: Connection) -> Network | None:
    """Return the assumed or declared destinations of a connection, or None if they are unknown."""
    if assumed := assumed_network(connection):
        return None if assumed.program else assumed
    return network_of(connection.connector)


def assumed_network(connection: Connection) -> Network | None:
    """Return the destinations of the built-in connector that an undeclared plug-in displaces.

    Allow lists and credential bindings then still restrict a connection of that name. Return None
    if the plug-in lacks the fields that hold them.
    """
    if connection.spec.network is not None:
        return None
    built_in = built_in_connector(connection.connector.type)
    spec = built_in.spec if built_in else None
    if not isinstance(spec, ConnectorSpec) or spec.since:
        return None
    unset = {name: None for name, field in spec.fields.items() if field.kind is FieldKind.TEXT}
    own = {name: connection.config.anything(name) for name in connection.spec.fields}
    try:
        return _only_destinations(spec.network, Config(unset | own)) if spec.network else None
    except BrokenInvariant:  # `Config` raises it for a field that the plug-in does not have.
        return None


def _only_destinations(network: Network, config: Config) -> Network:
    """Return what `network` finds in these settings, without its claims about the client."""
    _resolve(network, config)  # Raises if a field is missing or has another kind.
    if network.program:
        config.text(network.program[0])
    found = tuple(network.find(config)) if network.find else ()
    return replace(
        network,
        ports=_well_known_ports(),
        find=lambda _: found,
        credentials={
            name: _only_destinations(each, config) for name, each in network.credentials.items()
        },
        checks_addresses=False,
    )


def are_known(connection: Connection) -> bool:
    """Return whether the settings of a connection show its destinations."""
    return known_network(connection) is not None


def are_all_declared(connection: Connection) -> bool:
    """Return whether the connector declares that it reaches only what its settings name."""
    network = connection.spec.network
    return network is not None and not network.program and not network.discovers


def of_connector(connection: Connection) -> list[Destination]:
    """Return the known destinations, apart from those in the fields that connectors share."""
    return _resolve(known_network(connection) or Network(), connection.config)


def _resolve(network: Network, config: Config) -> list[Destination]:
    return [destination for destination, _ in network.resolve(config)]


def of_connection(connection: Connection) -> list[Destination]:
    """Return the destinations of a connection, or its connector if they are not known."""
    config = connection.config
    found = [secret for name in connection.credentials if (secret := of_secret(name))]
    if (network := known_network(connection)) is None:
        return [_as_destination(connection), *found, *_program_settings(connection)]
    found += _resolve(network, config)
    if any(each.kind == "host" for each in found) and (store := network.store_of(config)):
        found.append(store)
    found += _resolve(_TOKEN_SERVER_AND_PROXY, config)
    cas = (optional_text(config, name) for name in ("ca", "ca_file"))
    found += (Destination("file", ca) for ca in cas if ca and not ca_setting.is_pem_text(ca))
    return found


def receivers(connection: Connection) -> list[Destination]:
    """Return the hosts or the path that a connection sends data to, its main destination first.

    If they are not known, return the hosts that its settings name, or else the connector.
    """
    config = connection.config
    if not are_known(connection):
        hosts = [host for host in _extension_hosts(connection) if host.name]
        return hosts or [_as_destination(connection)]
    used = of_connector(connection)
    hosts = [destination for destination in used if destination.kind == "host"]
    return [*hosts, *_resolve(_TOKEN_SERVER_AND_PROXY, config)] if hosts else used


def of_credentials(
    connection: Connection, route_credential: str = ""
) -> list[tuple[str, Destination]]:
    """Return each secret reference of a connection with each destination that can receive it.

    The connector itself counts as a destination if the others are not known, or if it has no host
    and so uses the secret as a key.
    """
    config = connection.config
    network = known_network(connection)
    restricted = {"proxy_credential": _PROXY, **network.credentials} if network else {}
    reached = [each for each in receivers(connection) if each.kind == "host"]
    if not reached or network is None:
        reached.append(_as_destination(connection))
    uses = [(route_credential, each) for each in reached if route_credential]
    for name, declared in connection.connector.spec.fields.items():
        if declared.kind is FieldKind.CREDENTIAL and config.has(name):
            own = _resolve(restricted[name], config) if name in restricted else reached
            uses += ((config.text(name), each) for each in own)
    return uses


def _as_destination(connection: Connection) -> Destination:
    """Return the connector as a destination. Each program that it runs needs its own entry."""
    name = connection.connector.type
    network = connection.spec.network or assumed_network(connection)
    if network and network.program:
        name += f":{connection.config.text(network.program[0])}"
    return Destination("connector", name)


def _program_settings(connection: Connection) -> Iterator[Destination]:
    """Yield a program's settings as a store, because any of them may name a file or database."""
    network, config = connection.spec.network, connection.config
    if network and network.program:
        settings = {name: config.anything(name) for name in connection.spec.addresses}
        chosen = {name: value for name, value in settings.items() if value is not None}
        digest = hashlib.sha256(json.dumps(chosen, sort_keys=True, default=str).encode())
        name = f"{_as_destination(connection).name} with the settings {digest.hexdigest()[:32]}"
        yield Destination("store", name)


def of_secret(reference: str) -> Destination | None:
    """Return what a secret reference reads, or None for a credential of the environment."""
    if is_name(reference) or reference.startswith(VAULT_PREFIX):
        return None
    if reference.startswith(_FILE):
        return Destination("file", reference.removeprefix(_FILE))
    return Destination("secret", reference)


@cache
def _well_known_ports() -> dict[str, int]:
    """Return the ports of the built-in URL schemes, which an undeclared connector may use too."""
    networks = filter(None, map(network_of, built_in_components().connectors.values()))
    return {scheme: port for network in networks for scheme, port in network.ports.items()}


def _extension_hosts(connection: Connection) -> Iterator[Destination]:
    """Yield the hosts of all URLs in the settings, and of the fields that usually hold a host."""
    settings = {
        name: connection.config.anything(name)
        for name, declared in connection.connector.spec.fields.items()
        if declared.kind is not FieldKind.CREDENTIAL
    }
    network = connection.spec.network or assumed_network(connection)
    if network and network.program and isinstance(settings.get(network.program[1]), dict):
        settings = settings[network.program[1]]
    port = settings.get("port", 0)
    for name, value in settings.items():
        for text in value if isinstance(value, tuple) else (value,):
            if isinstance(text, str) and ("://" in text or name in _HOST_FIELDS):
                host = of_url(text if "://" in text else f"//{text}", _well_known_ports())
                has_port_field = isinstance(port, int) and 0 < port <= _PORT_MAX
                yield replace(host, port=port) if has_port_field and not host.port else host
