"""The configuration of a node: identity, folders, peers, timings and limits.

This module does no I/O. Entry points build `NodeConfig` from the parsed file and the `MOLECULE_*`
environment variables. Every limit in the product is a named field of `Limits`, and every protocol
duration is a field of `Timing`.
"""

import ipaddress
import json
from typing import Annotated, Final, Literal, Self

from pydantic import Field, field_validator, model_validator

from molecule.migrations import node_settings
from molecule.model.naming.locations import DEFAULT_LOCATION
from molecule.model.settings.audit_settings import AuditStreamSettings
from molecule.model.settings.backup_settings import BackupSettings
from molecule.model.settings.hybrid_settings import HubSettings, SiteSettings
from molecule.model.settings.ldap_settings import LdapSettings
from molecule.model.settings.limits import Limits
from molecule.model.settings.network_settings import NetworkSettings
from molecule.model.settings.oidc_settings import OidcSettings
from molecule.model.settings.security_settings import SecuritySettings
from molecule.model.settings.storage_settings import Headroom, Retention, Settings
from molecule.model.settings.telemetry_settings import TelemetrySettings
from molecule.model.settings.vault_settings import VaultSettings

__all__ = ["NODE_NAME", "Limits", "Name", "NodeConfig", "Peer", "Timing", "TlsFiles"]

NODE_NAME: Final = r"^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$"
Name = Annotated[str, Field(pattern=NODE_NAME)]

_MAY_BE_ZERO: Final = frozenset(
    {
        "cpu_slice_ms",
        "worker_stall_ms_max",
        "volatile_grace_ms",
        "volatile_sample_every",
        "volatile_steps_recorded_max",
    }
)
"""Limits for which 0 means "none" and cannot be mistaken for "unlimited"."""


class Timing(Settings):
    """Protocol durations in milliseconds. The `relaxed` profile multiplies them by four."""

    election_min_ms: int = Field(300, ge=50)
    """Shortest time without a leader's message before a voter starts an election."""
    election_max_ms: int = Field(600, ge=100)
    """Longest such time. Each wait is chosen at random between the two."""
    step_down_ms: int = Field(600, ge=100)
    """A leader steps down if no majority has responded for this long."""
    raft_keepalive_ms: int = Field(100, ge=10)
    """Interval between the leader's keep-alives to its followers."""
    heartbeat_ms: int = Field(250, ge=20)
    """Interval between a node's heartbeats to the leader, which renew its lease."""
    lease_ms: int = Field(2500, ge=500)
    """How long a node may keep working after its last acknowledged heartbeat."""
    lease_margin_ms: int = Field(250, ge=50)
    """Time that the leader waits beyond a lease before it moves the node's work."""
    link_ping_ms: int = Field(500, ge=50)
    """Interval between pings on a connection between voters."""
    link_silence_ms: int = Field(2000, ge=200)
    """A connection between voters is replaced if it is silent for this long."""
    link_redial_max_ms: int = Field(1000, ge=50)
    """Longest pause between attempts to reconnect to a voter."""

    def scaled(self, factor: int) -> Timing:
        """Return a copy with every duration multiplied by `factor`."""
        return Timing(**{name: value * factor for name, value in self.model_dump().items()})

    @model_validator(mode="after")
    def _ordered(self) -> Self:
        if self.election_min_ms >= self.election_max_ms:
            raise ValueError("election_min_ms must be less than election_max_ms")
        if self.heartbeat_ms * 3 > self.lease_ms:
            raise ValueError("lease_ms must be at least three times heartbeat_ms")
        return self


class Peer(Settings):
    """The ID and internal address of a voter."""

    id: Name
    """Name of the voter."""
    rpc: str = Field(description="The host:port of the voter's internal gRPC port.")


class TlsFiles(Settings):
    """Paths of PEM files. The certificate's SPIFFE URI must name this cluster and this node."""

    ca: str
    """The certificates of the trusted CAs."""
    certificate: str
    """The node's certificate."""
    key: str
    """The certificate's private key."""


class NodeConfig(Settings):
    """The configuration of one node. Relative paths start at the configuration file's folder."""

    cluster: Name = "molecule"
    """Name of the cluster. Node certificates include it."""
    id: Name
    """Name of this node. It must never change."""
    data: str
    """Data directory. No other node may use it."""
    rpc: str = "127.0.0.1:7400"
    """Address at which other nodes reach this node."""
    http: str = "127.0.0.1:7443"
    """Address on which the node serves HTTPS."""
    rpc_listen: str = Field(
        "", description="Address to bind instead of `rpc`, such as 0.0.0.0:7400."
    )
    http_listen: str = Field(
        "", description="Address to bind instead of `http`, such as 0.0.0.0:7443."
    )
    health_listen: str = ""
    """Address for a worker node's [probes and metrics](metrics.md#worker-nodes), such as
    0.0.0.0:7480.
    """
    public_url: str = Field(
        "",
        pattern=r"^(https?://[^\s?#]+)?$",
        description=(
            "URL at which people reach the cluster, such as that of a load balancer. Alerts link "
            "to the runbooks there. Default: `https://` and this node's `http`."
        ),
    )
    trusted_proxies: tuple[str, ...] = Field(
        (),
        description=(
            "IP addresses or CIDR networks of the "
            "[proxies](../operations/firewalls.md#client-addresses-behind-a-proxy) whose "
            "`X-Forwarded-For` header names the client."
        ),
    )
    peers: tuple[Peer, ...] = Field(
        (),
        description=(
            "All voters (the nodes that take part in Raft consensus), including this node. "
            "Leave the list empty for a single-node cluster."
        ),
    )
    role: Literal["voter", "worker"] = Field(
        "voter",
        description=(
            "The node's role. A `voter` takes part in Raft consensus. A `worker` node "
            "has no vote, Raft log or cluster state, and its `peers` lists only the "
            "voters."
        ),
    )
    join: bool = Field(
        False,
        description=(
            "Whether this node joins an existing cluster. If so, `peers` lists "
            "members of that cluster."
        ),
    )
    auto_admit: tuple[str, ...] = ()
    """Name patterns, such as `molecule-[0-4]`, of voters that may join with only a certificate from
    the cluster's CA. Such a node [replaces](../operations/kubernetes.md#replacing-a-lost-pod) a
    member of its name that is down. Set it on every voter.
    """
    witness: bool = Field(
        default=False,
        description=(
            "Whether this voter is a [witness](../hybrid/two-servers.md), which votes and stores "
            "all data but runs no work."
        ),
    )
    labels: dict[str, str] = Field({})
    """Key-value pairs that `placement` can select."""
    zone: str = ""
    """Availability zone of the node."""
    location: Name = DEFAULT_LOCATION
    """Data centre of the node. Nodes that join from a second location form the
    [standby](../operations/standby.md).
    """
    slots: int = Field(
        128,
        ge=1,
        le=10_000,
        description="Concurrent executions on this node. From 32 on, a seventh more are reserved "
        "for callers who wait.",
    )
    workers: int = Field(0, ge=0, le=64)
    """A fixed number of worker processes, which all run every kind of work. With 0, the node starts
    workers on demand, and runs loads apart from requests and triggers.
    """
    tls: TlsFiles
    """Files for TLS between nodes: `ca`, `certificate` and `key`."""
    http_tls: TlsFiles | None = Field(
        None, description="TLS files for the HTTPS API. Default: the same files as `tls`."
    )
    ca_key: str | None = Field(
        None,
        description=(
            "Path of the PEM key of the CA in `tls.ca`. A node that has this key signs "
            "the certificates of joining nodes."
        ),
    )
    share_keys: bool = False
    """Whether this voter gives its
    [settings and keys](../operations/servers.md#shared-settings-and-keys) to joining servers, and
    stores them with its backups. It needs `ca_key`.
    """
    master_key: str | None = Field(
        None,
        pattern="^(env|file):.",
        description=(
            "The key that encrypts the credentials stored in the cluster, given as env:NAME "
            "or file:PATH."
        ),
    )
    vault: VaultSettings | None = Field(
        None,
        description=(
            "The Vault or OpenBao server that unwraps `master_key` and holds the secrets of "
            "`vault:` references."
        ),
    )
    credentials_from: tuple[Annotated[str, Field(pattern="^(env:.|file:/)")], ...] = Field(
        (),
        description=(
            "Prefixes from which connections may read `env:` and `file:` "
            "credentials, such as `env:APP_` and `file:/run/secrets`. If empty, any "
            "source is allowed except the node's own files and keys."
        ),
    )
    admin_token_file: str = Field(
        description=("Path of the file that contains the SHA-256 digest (hex) of the admin token.")
    )
    security: SecuritySettings = SecuritySettings()
    """See [security](#security)."""
    ldap: LdapSettings | None = None
    """See [LDAP and Active Directory](../access/ldap.md#settings)."""
    oidc: OidcSettings | None = Field(
        None, description="See [single sign-on](../access/single-sign-on.md#settings)."
    )
    http_allow_tls_1_2: bool = Field(
        False,
        description=(
            "Whether the HTTPS port also accepts TLS 1.2, for clients such as Microsoft Entra ID "
            "provisioning. Connections between nodes always use TLS 1.3."
        ),
    )
    client_ca: str | None = Field(
        None,
        description=(
            "PEM file of the CAs that issue client certificates for listeners with `auth: mtls`. "
            "If set, the HTTPS port asks every client for an optional certificate."
        ),
    )
    metrics_require_token: bool = Field(
        default=False,
        description="Whether `/metrics` needs a token with the permission `metrics.read`.",
    )
    hub: HubSettings | None = Field(
        None, description="Makes the cluster a [hub](#hubs-and-sites). Set it on every voter."
    )
    site: SiteSettings = SiteSettings()
    """The limits that a [site](#hubs-and-sites) sets for its hub."""
    timing_profile: Literal["normal", "relaxed"] = "normal"
    """`relaxed` multiplies every duration by four."""
    timing: Timing = Timing()
    """See [durations](#durations)."""
    limits: Limits = Limits()
    """See [limits](#limits)."""
    headroom: Headroom = Headroom()
    """See [disk space](#disk-space)."""
    retention: Retention = Retention()
    """See [retention](#retention)."""
    backup: BackupSettings | None = None
    """See [backups](#backups)."""
    log_level: Literal["debug", "info", "warning", "error"] = "info"
    """Lowest level that is logged."""
    log_format: Literal["json", "text"] = "json"
    """Format of log lines. `text` is easier to read in a terminal."""
    telemetry: TelemetrySettings = TelemetrySettings()
    """See [tracing](#tracing)."""
    audit_stream: AuditStreamSettings | None = None
    """See [streaming to a SIEM](../access/audit.md#streaming-to-a-siem)."""
    network: NetworkSettings = Field(
        NetworkSettings(), description="See [network probes](../hybrid/network.md#settings)."
    )

    @classmethod
    def from_supervisor(cls, settings: str) -> Self:
        """Read the JSON that a supervisor passes to its children."""
        return cls.model_validate(node_settings.migrate(json.loads(settings)))

    @field_validator("trusted_proxies", mode="before")
    @classmethod
    def _split_proxies(cls, value: object) -> object:
        return value.replace(",", " ").split() if isinstance(value, str) else value

    @field_validator("trusted_proxies")
    @classmethod
    def _proxies_are_networks(cls, proxies: tuple[str, ...]) -> tuple[str, ...]:
        for proxy in proxies:
            try:
                network = ipaddress.ip_network(proxy)
            except ValueError as error:
                raise ValueError(f"{error}; write it like 10.0.0.5 or 10.0.0.0/24") from None
            if not network.prefixlen:
                raise ValueError(f"{proxy} lets every client choose its address; list only proxies")
        return proxies

    @field_validator("limits")
    @classmethod
    def _nothing_unlimited(cls, limits: Limits) -> Limits:
        small = [
            name
            for name, value in limits
            if value is not None and value < 1 and name not in _MAY_BE_ZERO
        ]
        if small:
            message = f"{', '.join(small)} must be at least 1; limits cannot be disabled"
            raise ValueError(message)
        return limits

    @model_validator(mode="after")
    def _self_among_peers(self) -> Self:
        if self.join and self.role == "worker":
            raise ValueError(
                "`join` cannot be used with `role: worker`, because a worker node "
                "never becomes a voter"
            )
        if self.join or self.role == "worker":
            if not self.peers or self.id in {peer.id for peer in self.peers}:
                message = (
                    "with `join` or `role: worker`, peers must list cluster members "
                    "and must not include this node"
                )
                raise ValueError(message)
            return self
        if self.peers and self.id not in {peer.id for peer in self.peers}:
            message = f"peers must include this node ({self.id})"
            raise ValueError(message)
        if len({peer.id for peer in self.peers}) != len(self.peers):
            raise ValueError("peers lists the same node more than once")
        if len(self.peers) % 2 == 0 and self.peers:
            message = (
                f"peers lists {len(self.peers)} voters: use 1, 3, 5 or 7, because an "
                "even number adds no fault tolerance"
            )
            raise ValueError(message)
        return self

    @model_validator(mode="after")
    def _health_port_on_worker_node(self) -> Self:
        if not self.health_listen:
            return self
        if self.role != "worker":
            raise ValueError("`health_listen` needs `role: worker`: a voter's probes are on `http`")
        host, _, port = self.health_listen.rpartition(":")
        if not (host and port.isdecimal() and 0 < int(port) < 65_536):
            raise ValueError("`health_listen` must have the form host:port, such as 0.0.0.0:7480")
        return self

    @model_validator(mode="after")
    def _shared_keys_include_ca(self) -> Self:
        if self.share_keys and self.ca_key is None:
            raise ValueError("`share_keys` needs `ca_key`: set both, or neither")
        return self

    @model_validator(mode="after")
    def _witness_has_other_voters(self) -> Self:
        if self.witness and self.role == "worker":
            raise ValueError("`witness` cannot be used with `role: worker`: a witness is a voter")
        if self.witness and self.voters == (self.id,):
            raise ValueError(
                "a witness runs no work, so it cannot be the only voter: list the other voters "
                "in `peers`, or remove `witness`"
            )
        return self

    @property
    def link_url(self) -> str:
        """The URL with which the links in notifications start."""
        return self.public_url.rstrip("/") or f"https://{self.http}"

    @property
    def voters(self) -> tuple[str, ...]:
        """The sorted IDs of all voters, or only this node's ID if no peers are configured."""
        return tuple(sorted(peer.id for peer in self.peers)) or (self.id,)

    @property
    def effective_timing(self) -> Timing:
        """The durations after applying the timing profile."""
        return self.timing.scaled(4) if self.timing_profile == "relaxed" else self.timing
