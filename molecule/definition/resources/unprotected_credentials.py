"""Find the credentials that a connection would expose on the network without saying so.

A connector declares its hosts and URL schemes in `Network`, and in each credential field whether
the secret is sent. A header or query parameter has no declaration, so its name decides. A `tls`
setting that weakens the connection is the statement of intent.
"""

import ipaddress
import re
from collections.abc import Iterable, Iterator, Mapping
from typing import Final

from molecule.component.config import Config
from molecule.component.network import Network, optional_text
from molecule.component.spec import Field, FieldKind
from molecule.definition.process.model import ProcessDefinition
from molecule.definition.resources import destinations
from molecule.definition.resources.build_results import Connection
from molecule.expression.template import Template
from molecule.model.settings.outbound_list import Destination

_TOKEN_SERVER: Final = Network(urls=("token_url",))
_PROXY: Final = Network(urls=("proxy",))
_REQUEST_HEAD: Final = re.compile(r"(?:.+_)?(?:headers|query)")
_SECRET_NAME: Final = re.compile(
    r"(?!.*(?:page|next|skip|sync|delta|continuation).?token)"
    r".*(?:authorization|cookie|passw(?:or)?d|secret|token|(?:api|access|auth|subscription).?key)",
    re.IGNORECASE,
)

type _Hop = tuple[Destination, str]


def problem(connection: Connection, other_secret: str = "") -> str:
    """Return why a new deployment must refuse a connection, with the line to add, or "".

    `other_secret` describes a secret that a route or a step sends through the connection.
    """
    config, network = connection.config, destinations.known_network(connection)
    if network is None or optional_text(config, "tls") == "off":
        return ""
    for host, scheme in network.resolve(config):
        is_implied = not optional_text(config, "tls")
        if is_implied and network.default_tls(config, scheme) != "verify" and _is_remote(host):
            return (
                f"{host.name} would not be verified, and the connection may be unencrypted; add "
                "`tls: verify` (with `ca` for a private CA), or `tls: prefer` if that is intended"
            )
    fields = connection.spec.fields
    secrets = [name for name, field in fields.items() if _is_sent(name, field, config)]
    secrets += filter(None, (*_written_secrets(config, fields), other_secret))
    for secret in secrets:
        for host, scheme in _hops(secret, network, config):
            if scheme == "http" and _is_remote(host):
                has_switch = "tls" in fields and "off" in fields["tls"].choices
                return f"{secret} would travel unencrypted to {host.name}; use https://" + (
                    ", or add `tls: off` if that is intended" if has_switch else ""
                )
    return ""


def of_steps(
    definition: ProcessDefinition, connections: Mapping[str, Connection]
) -> Iterator[tuple[str, str]]:
    """Yield each connection that only the headers or query of a step make unsafe, and why."""
    for step in definition.declared_steps():
        connection = connections.get(step.connections[0]) if step.connections else None
        if connection is None:
            continue
        names = (name for name in ("headers", "query", "extra_query") if name in step.config)
        if (secret := next(_written_secrets(step.config, names), "")) and not problem(connection):
            described = f"{secret} of the step {step.path} in {definition.name}"
            if what := problem(connection, described):
                yield connection.name, what


def _written_secrets(config: Config, fields: Iterable[str]) -> Iterator[str]:
    """Yield each header and query parameter that is named like a secret."""
    for field in filter(_REQUEST_HEAD.fullmatch, fields):
        value = config.anything(field)
        if isinstance(entries := value.shape if isinstance(value, Template) else value, Mapping):
            yield from (f"{field}.{name}" for name in entries if _SECRET_NAME.fullmatch(str(name)))


def _is_sent(name: str, field: Field, config: Config) -> bool:
    if field.kind is not FieldKind.CREDENTIAL or not config.has(name):
        return False
    if isinstance(field.sent, str):
        return field.sent not in config or config.has(field.sent)
    return field.sent


def _hops(secret: str, network: Network, config: Config) -> Iterator[_Hop]:
    """Yield each host that gets a secret, and the scheme by which it is reached."""
    proxies = list(_PROXY.resolve(config))
    if secret == "proxy_credential":  # noqa: S105
        yield from proxies
        return
    if secret in network.credentials:
        hops = [hop for hop in network.credentials[secret].resolve(config) if hop not in proxies]
    else:
        hops = [*network.resolve(config), *_TOKEN_SERVER.resolve(config)]
    yield from hops
    # A proxy tunnels TLS, but reads a plain request.
    if any(scheme == "http" for _, scheme in hops):
        yield from proxies


def _is_remote(host: Destination) -> bool:
    # The placeholders of templates and imports end in `.invalid`, which never resolves (RFC 6761).
    if host.kind != "host" or host.name in ("", "localhost") or host.name.endswith(".invalid"):
        return False
    try:
        return not ipaddress.ip_address(host.name).is_loopback
    except ValueError:
        return True
