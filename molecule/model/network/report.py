"""Define the list of network dependencies that the API returns."""

from typing import Literal

from molecule.model.network.dependencies import NetworkModel, TlsMode
from molecule.model.network.probes import ProbeResult


class NodeProbe(ProbeResult):
    """The latest probe from one node. `needed` is false if placement keeps the work off it."""

    node: str
    needed: bool


class DependentProcess(NetworkModel):
    """A process that needs a destination, and its owner."""

    process: str
    owner: str


class NetworkCertificate(NetworkModel):
    """A certificate that a destination depends on.

    `source` is the server's address, the client certificate's secret reference or the CA file. If
    the nodes see different certificates, this is the one that expires first.
    """

    kind: Literal["server", "client", "ca"]
    source: str
    subject: str = ""
    issuer: str = ""
    expires_at_ms: int | None = None
    error: str = ""


class _ConnectionUse(NetworkModel):
    environment: str
    connection: str
    connector: str
    processes: tuple[DependentProcess, ...]
    routes: tuple[str, ...]


class NetworkDestination(_ConnectionUse):
    """A host and port that a connection uses.

    `proxy` is the connection's own setting. `status` summarizes the nodes that need the
    destination, and is `unknown` until one of them has probed it.
    """

    host: str
    port: int
    tls: TlsMode
    proxy: str
    status: Literal["ok", "partial", "failed", "unknown"]
    certificates: tuple[NetworkCertificate, ...]
    probes: tuple[NodeProbe, ...]


class RunTimeDestination(_ConnectionUse):
    """Destinations of a connection that are known only at run time."""

    description: str


class NetworkListener(_ConnectionUse):
    """An address on which the node that runs a process's trigger accepts connections."""

    host: str
    port: int


class HubHop(NetworkModel):
    """The hub, or the proxy through which a site dials it, as the responding node resolves it."""

    host: str
    port: int
    is_proxy: bool
    addresses: tuple[str, ...]


class NetworkReport(NetworkModel):
    """The network dependencies of deployed processes and notification routes.

    `warnings` says what is missing from the report, and why.
    """

    items: tuple[NetworkDestination, ...]
    run_time: tuple[RunTimeDestination, ...]
    listeners: tuple[NetworkListener, ...] = ()
    hub: tuple[HubHop, ...] = ()
    warnings: tuple[str, ...]
