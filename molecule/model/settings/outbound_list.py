"""Decide whether an environment's outbound allow list permits a host, file or secret.

This module is pure: callers resolve host names and symbolic links.
"""

import ipaddress
import posixpath
import re
import shlex
from collections.abc import Iterable, Mapping
from dataclasses import asdict, dataclass, fields
from fnmatch import fnmatchcase
from functools import cached_property
from pathlib import PurePosixPath
from typing import Final, Literal, Self

import orjson

from molecule.model.errors import InvalidInput

RECORD_KIND: Final = "outbound"
"""The kind of the replicated access record that holds an environment's list."""
ERROR_CODE: Final = "outbound_refused"
MACHINE_IDENTITY: Final = "machine:identity"
"""The secret reference that stands for the cloud identity of a node's machine."""
ENTRIES_MAX: Final = 200
_LISTEN: Final = "listen:"

_NAME: Final = re.compile(r"([a-z0-9_-]{1,63}\.)*(?!(?:[0-9]+|0x[0-9a-f]*)$)[a-z0-9_-]{1,63}")
"""A host name. Resolvers read a name that ends in a number as an IPv4 address."""
_PORTS: Final = re.compile(r"([0-9]{1,5})(?:-([0-9]{1,5}))?")
_PORT_MAX: Final = 65_535
_SECRET: Final = re.compile(r"(?!file:)[a-z]+:\S+")
_SITE: Final = re.compile(r"[a-z0-9*?_-]{1,63}")
_NAT64: Final = ipaddress.IPv6Network("64:ff9b::/96")

Address = ipaddress.IPv4Address | ipaddress.IPv6Address
Network = ipaddress.IPv4Network | ipaddress.IPv6Network


@dataclass(frozen=True, slots=True)
class Destination:
    """Something outside the cluster that a connection uses."""

    kind: Literal["host", "store", "file", "secret", "connector", "site"]
    name: str
    port: int = 0

    @classmethod
    def of_listener(cls, port: int) -> Self:
        """Return the entry that permits listening on a port of the nodes.

        It is not a host entry, because allowing `0.0.0.0` would also allow calls to the node.
        """
        return cls("connector", f"{_LISTEN}{port}")

    @property
    def label(self) -> str:
        """The name of a host, or `KIND:NAME` for any other destination."""
        return self.name if self.kind == "host" else f"{self.kind}:{self.name}"


ANY_URL: Final = Destination("connector", "any-public-url")
"""Stands for the hosts of a step whose whole URL comes from its author or its record."""


@dataclass(frozen=True, slots=True)
class Refusal:
    """Why a destination is refused, and the command-line options that would allow it."""

    problem: str
    options: tuple[str, ...] = ()

    @classmethod
    def of_site(cls, site: str) -> Self:
        """Return the refusal of events for a site."""
        return cls(f"the site {site}", ("--to-site", site))

    def message(self, environment: str) -> str:
        """Return the problem and the command that resolves it."""
        problem = f"the outbound allow list of {environment} refuses {self.problem}"
        if not self.options:
            return problem
        command = shlex.join(["molecule", "environment", "outbound", "allow", environment])
        return f"{problem}; to allow it, run `{command} {shlex.join(self.options)}`"


@dataclass(frozen=True)
class OutboundList:
    """The destinations that the connections of one environment may use.

    Invariant: the field names are stored. An empty field allows nothing, except for `ports`.
    """

    hosts: tuple[str, ...] = ()
    """Names, `*.DOMAIN`, `*`, IP addresses and CIDR ranges."""
    ports: tuple[str, ...] = ()
    """Ports and ranges such as `8000-8999`. If there are none, every port is allowed."""
    file_roots: tuple[str, ...] = ()
    secrets: tuple[str, ...] = ()
    """Patterns for references to secrets outside the cluster, such as `env:SHOP_*`."""
    connectors: tuple[str, ...] = ()
    """Extension connectors, whose destinations are unknown, and listeners as `listen:PORT`."""
    sites: tuple[str, ...] = ()
    """Names and patterns of the sites to which `site.send` may send. `hub` is the hub."""

    @classmethod
    def parse(cls, entries: Mapping[str, Iterable[str]]) -> Self:
        """Return the list with these entries by field name. Raises `InvalidInput`."""
        values = {}
        for field in fields(cls):
            texts = entries.get(field.name, ())
            values[field.name] = tuple(sorted({_normalize(field.name, text) for text in texts}))
            if len(values[field.name]) > ENTRIES_MAX:
                raise InvalidInput(
                    f"{field.name}: at most {ENTRIES_MAX} entries are allowed; use wildcards or "
                    "ranges",
                    field=field.name,
                )
        return cls(**values)

    @classmethod
    def decode(cls, stored: bytes) -> Self:
        """Return the list in a stored record."""
        values = orjson.loads(stored)
        return cls(**{field.name: tuple(values.get(field.name, ())) for field in fields(cls)})

    def entries(self) -> dict[str, tuple[str, ...]]:
        """Return the entries by field name."""
        return asdict(self)

    def refusal(self, destination: Destination) -> Refusal | None:
        """Return why the destination is refused as it is written, or None if it is allowed."""
        name = destination.name
        match destination.kind:
            case "host":
                return self._host_refusal(name, destination.port)
            case "store":
                return None  # A list has no entries for these, so grants decide.
            case "file":
                return self._file_refusal(name)
            case "secret":
                is_listed = any(fnmatchcase(name, pattern) for pattern in self.secrets)
                if is_listed and ".." not in name and "%" not in name:
                    return None
                return Refusal(f"the secret {name}", () if is_listed else ("--secret", name))
            case "connector":
                if name in self.connectors or destination == ANY_URL:
                    return None  # A list checks the host of each such URL.
                problem = f"the connector {name}, whose destinations cannot be checked"
                if name.startswith(_LISTEN):
                    problem = f"listening on port {name.removeprefix(_LISTEN)}"
                return Refusal(problem, ("--connector", name))
            case "site":
                is_listed = any(fnmatchcase(name, pattern) for pattern in self.sites)
                return None if is_listed else Refusal.of_site(name)

    def resolved_refusal(self, host: str, resolved: str) -> Refusal | None:
        """Return why an allowed name may not lead to the IP address `resolved`, or None."""
        address = _unwrap(ipaddress.ip_address(resolved))
        kind = classify(address)
        if kind == "public" or self._has_range_for(address):
            return None
        problem = f"{host}, which resolves to the {kind} address {address}"
        return Refusal(problem, ("--host", str(address)))

    def _host_refusal(self, host: str, port: int) -> Refusal | None:
        host = host.lower().removesuffix(".")
        if (address := parse_address(host)) is not None:
            is_listed = self._has_range_for(address) or (
                "*" in self.hosts and classify(address) == "public"
            )
        elif _NAME.fullmatch(host):
            is_listed = any(_matches(host, pattern) for pattern in self.hosts)
        else:
            return Refusal(f"{host!r}, which is neither an ASCII host name nor an IP address")
        options = () if is_listed else ("--host", str(address or host))
        has_port = not self.ports or any(port in _port_range(text) for text in self.ports)
        if not has_port and not port:
            return Refusal(f"{host}, whose port is unknown; add the port to its URL or address")
        missing = options if has_port else (*options, "--port", str(port))
        shown = f"[{host}]:{port}" if ":" in host else f"{host}:{port}"
        return Refusal(shown, missing) if missing else None

    def _file_refusal(self, name: str) -> Refusal | None:
        path = PurePosixPath(posixpath.normpath(name))
        if not path.is_absolute():
            return Refusal(f"the relative path {name}; write an absolute path")
        if any(path.is_relative_to(root) for root in self.file_roots):
            return None
        return Refusal(f"the path {path}", ("--file-root", str(path)))

    def _has_range_for(self, address: Address) -> bool:
        return any(address in network for network in self._networks)

    @cached_property
    def _networks(self) -> tuple[Network, ...]:
        return tuple(network for text in self.hosts if (network := _parse_network(text)))


def allows_all_hosts_or_files(hosts: Iterable[str], file_roots: Iterable[str]) -> bool:
    """Return whether these entries are too wide to count as a restriction."""
    return any(host == "*" or host.endswith("/0") for host in hosts) or "/" in file_roots


def classify(address: Address) -> Literal["loopback", "link-local", "private", "public"]:
    """Classify an address. Every address that is not routed on the internet counts as private."""
    address = _unwrap(address)
    if address.is_loopback or address.is_unspecified:
        return "loopback"
    if address.is_link_local:
        return "link-local"
    is_site_local = isinstance(address, ipaddress.IPv6Address) and address.is_site_local
    is_special = address.is_multicast or address.is_reserved or is_site_local
    return "public" if address.is_global and not is_special else "private"


def parse_address(host: str) -> Address | None:
    """Return the IP address that `host` spells, or None if it is a name."""
    try:
        return _unwrap(ipaddress.ip_address(host))
    except ValueError:
        return None


def _unwrap(address: Address) -> Address:
    """Return the IPv4 address that an IPv6 address leads to, or else the address itself."""
    if isinstance(address, ipaddress.IPv4Address):
        return address
    if address in _NAT64:
        return ipaddress.IPv4Address(address.packed[-4:])
    return address.ipv4_mapped or address.sixtofour or address


def _matches(host: str, pattern: str) -> bool:
    return host.endswith(pattern[1:]) if pattern.startswith("*") else host == pattern


def _parse_network(text: str) -> Network | None:
    try:
        return ipaddress.ip_network(text)
    except ValueError:
        return None


def _port_range(text: str) -> range:
    match = _PORTS.fullmatch(text)
    return range(int(match[1]), int(match[2] or match[1]) + 1) if match else range(0)


def _normalize(field: str, text: str) -> str:
    match field:
        case "hosts":
            host = text.lower().removesuffix(".")
            if host == "*" or _parse_network(host) or _NAME.fullmatch(host.removeprefix("*.")):
                return host
            form = (
                "a host name, `*.DOMAIN`, an IP address or a CIDR range such as 10.0.0.0/8, "
                "without a scheme or port"
            )
        case "ports":
            ports = _port_range(text)
            if ports and ports[0] > 0 and ports[-1] <= _PORT_MAX:
                return text
            form = f"a port from 1 to {_PORT_MAX}, or a range such as 8000-8999"
        case "file_roots":
            if text.startswith("/") and "\0" not in text:
                return posixpath.normpath(text)
            form = "an absolute path"
        case "secrets":
            if _SECRET.fullmatch(text):
                return text
            form = "a reference such as `env:SHOP_*`; a `file:` secret needs a file root instead"
        case "sites":
            if _SITE.fullmatch(text):
                return text
            form = "`hub`, the name of a site, or a pattern such as `plant-*`"
        case _:
            if text:
                return text
            form = "the type of a connector"
    raise InvalidInput(f"{field}: {text!r} must be {form}", field=field)
