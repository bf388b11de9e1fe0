"""Declare the hosts, files and secrets that a connector reaches with a connection's settings."""

import shlex
from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Final
from urllib.parse import unquote, urlsplit

from molecule.model.settings.outbound_list import Destination

if TYPE_CHECKING:
    from molecule.component.config import Config
    from molecule.model.network.dependencies import TlsMode

HTTP_PORTS: Final[Mapping[str, int]] = {"http": 80, "https": 443}


@dataclass(frozen=True, slots=True, kw_only=True)
class Network:
    """The settings that name a connector's destinations: `Network(urls=("url",), ports={"x": 7})`.

    Allow lists and credential bindings trust this declaration, so it must be complete. The fields
    `token_url`, `proxy`, `ca` and `ca_file` are always checked. `Network()` declares no others.
    """

    urls: tuple[str, ...] = ()
    """The text fields that hold a URL, the main destination first."""
    ports: Mapping[str, int] = field(default_factory=dict)
    """The default port of each URL scheme other than `http` and `https`."""
    servers: tuple[str, ...] = ()
    """The fields that hold a list of `HOST:PORT`."""
    host_and_port: tuple[str, str] | None = None
    """A required text field with a host, and the integer field with its port."""
    listen: str = ""
    """The text field with the `HOST:PORT` on which a trigger listens."""
    find: "Callable[[Config], Iterable[Destination | str]] | None" = None
    """A function that yields further destinations or URLs. It must do no I/O."""
    store: tuple[str, ...] = ()
    """The text fields that choose a login and a database or bucket on the server. A server may
    accept a node's identity for all of them, so each combination needs its own grant.
    """
    store_has_folders: bool = False
    """True if the last of those fields is a folder, so that its grant covers the folders in it."""
    credentials: Mapping[str, "Network"] = field(default_factory=dict)
    """The only receivers of a credential field. Any other credential can reach every host."""
    discovers: "Callable[[Config], Iterable[str]] | None" = None
    """A function that describes, for firewall rules, the hosts that are known only at run time."""
    checks_addresses: bool = False
    """True if the client checks each address that it connects to, as the SDK's HTTP client does.
    Otherwise the worker resolves and checks the hosts before it uses the connection.
    """
    over_http: bool = False
    """True if a host without a URL is reached over HTTPS, and through the connection's proxy."""
    negotiated_tls: "Mapping[str, TlsMode]" = field(default_factory=dict)
    """How each URL scheme upgrades to TLS, if it does. The empty scheme is a host without a URL."""
    http_prefix: str = ""
    """The prefix of the `ca` and `certificate` fields that apply to its HTTP URLs."""
    counts_only_content: bool = False
    """True if the data sent is the `content` or `fields` entry of a request's body."""
    program: tuple[str, str] | None = None
    """The fields with the name and the settings of a program that the connector runs. The
    destinations are then unknown, and an operator must allow each program by name.
    """
    not_destinations: tuple[str, ...] = ()
    """The fields in `addresses` that the connector never connects to, such as a user name."""

    def required_fields(self) -> Iterator[tuple[str, str]]:
        """Yield the name of each field that the declaration reads, and the kind it must have."""
        yield from ((name, "text") for name in (*self.urls, *self.store, self.listen) if name)
        yield from ((name, "texts") for name in self.servers)
        yield from zip(self.host_and_port or (), ("text", "integer"), strict=False)
        for name, receivers in self.credentials.items():
            yield name, "credential"
            yield from receivers.required_fields()

    def default_tls(self, config: "Config", scheme: str) -> str:
        """Return the `tls` setting that applies to a URL scheme if the connection sets none."""
        is_postgresql = self.negotiated_tls.get(scheme) == "postgresql"
        has_ca = "ca" in config and config.has("ca")
        return "prefer" if is_postgresql and not has_ca else "verify"

    def store_of(self, config: "Config") -> Destination | None:
        """Return the database, bucket or remote folder that the settings choose, if any."""
        chosen = {name: text for name in self.store if (text := optional_text(config, name))}
        if not chosen:
            return None
        *others, (name, last) = chosen.items()
        is_folder = self.store_has_folders and name == self.store[-1]
        last = last.rstrip("/") + ("/" if is_folder else "")
        earlier = "".join(f"{key}={shlex.quote(text)} " for key, text in others)
        return Destination("store", f"{earlier}{name}={last}" if others else last)

    def resolve(self, config: "Config") -> Iterator[tuple[Destination, str]]:
        """Yield each destination with the scheme of its URL, or with an empty string."""
        urls = ((name, optional_text(config, name)) for name in self.urls)
        found: list[Destination | str] = [
            url for name, url in urls if url and (name, url) != ("proxy", "none")
        ]
        found += (of_url(f"//{each}") for name in self.servers for each in config.texts(name))
        if self.host_and_port:
            host, port = self.host_and_port
            found.append(Destination("host", config.text(host), config.integer(port)))
        if listen := optional_text(config, self.listen):
            found.append(Destination.of_listener(of_url(f"//{listen}").port))
        for each in (*found, *(self.find(config) if self.find else ())):
            if isinstance(each, str):
                yield of_url(each, self.ports), each.partition(":")[0].lower()
            else:
                yield each, ""


def optional_text(config: "Config", name: str) -> str:
    """Return a text field, or an empty string if it is not set or the connector lacks it."""
    value = config.anything(name) if name in config else None
    return value if isinstance(value, str) else ""


def of_url(url: str, ports: Mapping[str, int] = HTTP_PORTS) -> Destination:
    """Return the host and port of a URL. The host is empty if the URL is malformed."""
    try:
        parts = urlsplit(url)
        port = parts.port or ports.get(parts.scheme) or HTTP_PORTS.get(parts.scheme, 0)
    except ValueError:
        return Destination("host", "")
    host = parts.hostname or ""
    if parts.scheme == "sqlserver":
        host, _, instance = unquote(host).partition("\\")
        if instance and not parts.port:
            port = 0  # Only the host's SQL Server Browser knows it.
    return Destination("host", host, port)
