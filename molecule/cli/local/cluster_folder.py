"""Create and read a local cluster's folder: CA, certificates, tokens and node configurations.

The files are created once and reused, so `down` followed by `up` restores the same cluster with its
data.

Invariant: private keys and the admin token are readable only by their owner.
"""

import base64
import contextlib
import errno
import hashlib
import itertools
import json
import os
import secrets
import socket
import zlib
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any, Final

import yaml

from molecule.cli.local import ca_files
from molecule.cli.local.ca_files import CertificateSubject
from molecule.model.naming.locations import DEFAULT_LOCATION
from molecule.rpc.pki import certificates
from molecule.rpc.pki.certificates import KeyPair

HOST: Final = "127.0.0.1"
_LOOPBACK: Final = frozenset({HOST, "localhost", "[::1]"})
CONTEXT_FILE: Final = "context.json"
_PORTS: Final = range(20_000, 30_000)
"""Candidate ports, below the range from which the kernel assigns ephemeral ports."""
_NODES_FILE: Final = "cluster.json"
MASTER_KEY_FILE: Final = "master.key"
"""File with the key that encrypts the cluster's credentials. All nodes share this key."""
_LOCAL_NETWORK: Final = {"automatic_probes": False}
"""Local clusters run trials and demos, whose connections often name hosts that do not exist."""


@dataclass(frozen=True, slots=True)
class Layout:
    """The size and settings of a new local cluster."""

    nodes: int = 3
    worker_nodes: int = 0
    cluster: str = "local"
    first_port: int | None = None
    timing_profile: str = "normal"
    slots: int = 128
    witness: bool = False
    """Whether the last voter is a witness."""
    hub: bool = False
    """Whether each voter gets a port for site links."""
    peers: Mapping[str, Mapping[str, str]] = field(default_factory=dict)
    """The address that a node uses to reach a peer, by node ID and then peer ID. Tests override it
    to insert a proxy.
    """
    labels: Mapping[str, Mapping[str, str]] = field(default_factory=dict)
    """The labels of each node, which `placement` rules match against."""


@dataclass(frozen=True, slots=True)
class LocalNode:
    """The folder, addresses and role of one local node."""

    id: str
    folder: Path
    http: str
    rpc: str
    role: str = "voter"
    """`voter` or `worker`. A worker node opens no ports, so its `http` and `rpc` are unused."""
    witness: bool = False
    link_port: int | None = None
    """The port for site links that a joining voter opens if the cluster is a hub."""
    location: str = DEFAULT_LOCATION

    @property
    def config(self) -> Path:
        """The path of the node's configuration file."""
        return self.folder / "config.yaml"

    @property
    def data(self) -> Path:
        """The path of the node's data directory."""
        return self.folder / "data"

    @property
    def log(self) -> Path:
        """The path of the log file that all of the node's processes write to."""
        return self.folder / "log.jsonl"

    @property
    def url(self) -> str:
        """The node's HTTPS URL."""
        return f"https://{self.http}"


@dataclass(frozen=True, slots=True)
class ClusterFolder:
    """The folder of a local cluster and the nodes in it."""

    folder: Path
    nodes: tuple[LocalNode, ...]

    @property
    def ca(self) -> Path:
        """The path of the CA certificate that clients trust."""
        return self.folder / "ca.pem"

    @property
    def token(self) -> str:
        """The admin token, or an empty string if this folder does not have it."""
        if not (self.folder / "admin-token").exists():
            return ""
        return (self.folder / "admin-token").read_text(encoding="ascii").strip()


def exists(folder: Path) -> bool:
    """Return whether `folder` contains a local cluster."""
    return (folder / _NODES_FILE).is_file()


def create(folder: Path, layout: Layout) -> ClusterFolder:
    """Create all files of a new local cluster.

    The node list is written last, because its presence marks the folder as a complete cluster.
    """
    count = layout.nodes + layout.worker_nodes
    ports = free_ports(
        2 * count + (layout.nodes if layout.hub else 0), first=layout.first_port, reserve=True
    )
    _check_ports_free(ports)
    folder.mkdir(parents=True, exist_ok=True)
    folder.chmod(0o700)
    authority = certificates.create_authority(layout.cluster)
    certificates.write(authority, folder / "ca.pem", folder / "ca.key")
    token = new_token()
    write_private(folder / "admin-token", f"{token}\n")
    write_private(folder / "admin-token.sha256", digest_of(token))
    write_private(folder / MASTER_KEY_FILE, new_master_key())
    nodes = tuple(
        LocalNode(
            f"n{number + 1}",
            folder / f"n{number + 1}",
            http=f"{HOST}:{ports[2 * number]}",
            rpc=f"{HOST}:{ports[2 * number + 1]}",
            role="voter" if number < layout.nodes else "worker",
            witness=layout.witness and number == layout.nodes - 1,
        )
        for number in range(count)
    )
    for node, link_port in itertools.zip_longest(nodes, ports[2 * count :]):
        _create_node(node, nodes, layout, authority, link_port)
    _write_node_list(folder, nodes)
    return ClusterFolder(folder, nodes)


def load(folder: Path) -> ClusterFolder:
    """Load the cluster in `folder`."""
    listed = json.loads((folder / _NODES_FILE).read_text(encoding="utf-8"))
    nodes = tuple(
        LocalNode(
            each["id"],
            folder / each["id"],
            http=each["http"],
            rpc=each["rpc"],
            role=each.get("role", "voter"),
            witness=each.get("witness", False),
        )
        for each in listed
    )
    return ClusterFolder(folder, nodes)


def next_node(folder: Path, *, node: str, host: str, first_port: int | None) -> LocalNode:
    """Choose a name, folder and ports for a joining node.

    Raises `ValueError` if the name is already used in this folder.
    """
    existing = [each.id for each in load(folder).nodes] if exists(folder) else []
    # A removed node may have left its folder behind.
    free = (f"n{number}" for number in range(1, 10_000))
    name = node or next(
        candidate
        for candidate in free
        if candidate not in existing and not (folder / candidate).exists()
    )
    if name in existing or (folder / name).exists():
        message = f"{folder / name} already exists"
        raise ValueError(message)
    http, rpc, link = free_ports(3, first=first_port)
    return LocalNode(
        name, folder / name, http=f"{host}:{http}", rpc=f"{host}:{rpc}", link_port=link
    )


def write_joined(
    folder: Path, node: LocalNode, join_response: Mapping[str, Any], *, keys: Mapping[str, bytes]
) -> None:
    """Write the files of a newly admitted node and add it to the folder's node list."""
    node.folder.mkdir(parents=True)
    node.folder.chmod(0o700)
    (node.folder / "ca.pem").write_text(join_response["ca"], encoding="ascii")
    for kind, name in (("node", "node"), ("gateway", "gateway")):
        pair = KeyPair(join_response[f"{kind}_certificate"].encode(), keys[kind])
        certificates.write(pair, node.folder / f"{name}.pem", node.folder / f"{name}.key")
    write_private(node.folder / "admin-token.sha256", join_response["admin_token_digest"])
    settings: dict[str, Any] = {
        "cluster": join_response["cluster"],
        "id": node.id,
        "data": "data",
        "rpc": node.rpc,
        "http": node.http,
        **({"role": "worker"} if join_response["role"] == "worker" else {"join": True}),
        **({"witness": True} if node.witness else {}),
        **({"location": node.location} if node.location != DEFAULT_LOCATION else {}),
        **listen_addresses(node),
        "peers": join_response["peers"],
        "tls": {"ca": "ca.pem", "certificate": "node.pem", "key": "node.key"},
        "http_tls": {"ca": "ca.pem", "certificate": "gateway.pem", "key": "gateway.key"},
        "admin_token_file": "admin-token.sha256",
        "timing_profile": join_response["timing_profile"],
    }
    if (folder / "ca.key").exists() and join_response["role"] == "voter":
        settings["ca_key"] = "../ca.key"
    if (folder / MASTER_KEY_FILE).exists():
        settings["master_key"] = f"file:../{MASTER_KEY_FILE}"
        settings["network"] = _LOCAL_NETWORK
    if join_response["role"] == "voter":
        settings |= _hybrid_settings(node, join_response)
    node.config.write_text(yaml.safe_dump(settings, sort_keys=False), encoding="utf-8")
    nodes = (*(load(folder).nodes if exists(folder) else ()), node)
    if not (folder / "ca.pem").exists():
        (folder / "ca.pem").write_text(join_response["ca"], encoding="ascii")
    _write_node_list(folder, nodes)


def make_hub(node: LocalNode) -> bool:
    """Give a voter the `hub` setting with a free port. Return whether it lacked the setting."""
    text = node.config.read_text(encoding="utf-8")
    settings = yaml.safe_load(text)
    if node.role != "voter" or settings.get("hub"):
        return False
    added = _hybrid_settings(
        replace(node, link_port=free_ports(1, first=None, reserve=True)[0]), {"hub": {}}
    )
    # Appending keeps the user's comments, but works only for a file in block style.
    appended = f"{text.rstrip()}\n{yaml.safe_dump(added)}"
    try:
        yaml.safe_load(appended)
    except yaml.YAMLError:
        appended = yaml.safe_dump(settings | added, sort_keys=False)
    node.config.write_text(appended, encoding="utf-8")
    return True


def _hybrid_settings(node: LocalNode, join_response: Mapping[str, Any]) -> dict[str, Any]:
    """Return the `hub` and `site` settings that a voter takes from the node that admitted it."""
    settings: dict[str, Any] = {}
    if (shared := join_response.get("hub")) is not None:
        hub = {"address": f"{node.rpc.rpartition(':')[0]}:{node.link_port}"}
        if listen := listen_addresses(node).get("rpc_listen"):
            hub["listen"] = f"{listen.rpartition(':')[0]}:{node.link_port}"
        settings["hub"] = hub | shared
    if site := join_response.get("site"):
        settings["site"] = site
    return settings


def listen_addresses(node: LocalNode) -> dict[str, str]:
    """Return wildcard listen addresses for a node that is not on loopback.

    The node's own host name may resolve to 127.0.1.1 locally, which other machines cannot reach.
    """
    host = node.http.rpartition(":")[0]
    if host in _LOOPBACK:
        return {}
    everywhere = "[::]" if host.startswith("[") else "0.0.0.0"  # noqa: S104
    return {
        f"{name}_listen": f"{everywhere}:{address.rpartition(':')[2]}"
        for name, address in (("rpc", node.rpc), ("http", node.http))
    }


def remove_from_node_list(folder: Path, node: str) -> None:
    """Remove a node from the folder's node list, leaving its files in place."""
    _write_node_list(folder, tuple(each for each in load(folder).nodes if each.id != node))


def _write_node_list(folder: Path, nodes: Sequence[LocalNode]) -> None:
    token = folder / "admin-token"
    context = _read_existing_context(folder / CONTEXT_FILE)
    # Clients try the addresses in order, and a witness cannot serve every request.
    by_preference = sorted(nodes, key=lambda node: node.witness)
    context["urls"] = [node.url for node in by_preference if node.role == "voter"]
    context["ca"] = str((folder / "ca.pem").resolve())
    if token.exists():
        context["token_file"] = str(token.resolve())
    listed = [
        {"id": node.id, "http": node.http, "rpc": node.rpc, "role": node.role}
        | ({"witness": True} if node.witness else {})
        for node in nodes
    ]
    # Replace atomically: if the disk is full, the old files remain and the nodes can still be
    # found.
    for name, content in ((CONTEXT_FILE, context), (_NODES_FILE, listed)):
        text = json.dumps(content, indent=2) + "\n"
        certificates.write_file(folder / name, text.encode())


def _read_existing_context(path: Path) -> dict[str, Any]:
    """Read the context file so that fields added by the user, such as `production`, are kept."""
    try:
        context = json.loads(path.read_text(encoding="utf-8"))
    except OSError, ValueError:
        return {}
    return context if isinstance(context, dict) else {}


def new_token() -> str:
    """Generate an admin token, ending in a checksum that reveals truncation or typos."""
    body = secrets.token_urlsafe(32)
    return f"mol_{body}_{zlib.crc32(body.encode()):08x}"


def digest_of(token: str) -> str:
    """Return the SHA-256 digest that nodes store instead of the admin token."""
    return hashlib.sha256(token.encode()).hexdigest()


def new_master_key() -> str:
    """Generate a master key, formatted as the content of a key file."""
    return f"{base64.b64encode(secrets.token_bytes(32)).decode()}\n"


def free_ports(count: int, *, first: int | None, reserve: bool = False) -> list[int]:
    """Choose `count` ports for local nodes.

    If `first` is given, return consecutive ports starting there, without checking that they are
    free. Otherwise return random free ports. These lie outside the ephemeral range, so the kernel
    does not reassign them while a node is down.
    """
    if first is not None:
        return list(range(first, first + count))
    ports: list[int] = []
    with contextlib.ExitStack() as held:
        for port in secrets.SystemRandom().sample(_PORTS, len(_PORTS)):
            if len(ports) == count:
                return ports
            listener = held.enter_context(socket.socket())
            try:
                listener.bind((HOST, port))
            except OSError as error:
                if error.errno != errno.EADDRINUSE:
                    raise
            else:
                if reserve:
                    _reserve(listener)
                ports.append(port)
    raise OSError(errno.EADDRINUSE, f"fewer than {count} ports are free")


def _reserve(listener: socket.socket) -> None:
    """Keep other `free_ports` calls from choosing this port before its node has started.

    A closed connection holds the port in TIME_WAIT for about a minute. A server can still bind it,
    because servers set SO_REUSEADDR and `free_ports` does not.
    """
    listener.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    listener.listen()
    with contextlib.suppress(OSError), socket.create_connection(listener.getsockname(), timeout=1):
        listener.accept()[0].close()


def _check_ports_free(ports: Sequence[int]) -> None:
    """Raise `OSError` if a port is in use.

    This runs before any file is created, because a cluster's ports are fixed once it exists.
    """
    for port in ports:
        try:
            socket.create_server((HOST, port)).close()
        except OSError as error:
            code = error.errno or 0
            raise OSError(code, os.strerror(code), f"{HOST}:{port}") from None


def _create_node(
    node: LocalNode,
    nodes: Sequence[LocalNode],
    layout: Layout,
    authority: KeyPair,
    link_port: int | None,
) -> None:
    subject = CertificateSubject(layout.cluster, node.id, (HOST, "localhost"))
    ca_files.issue_new(authority, subject, node.folder)
    peer_overrides = layout.peers.get(node.id, {})
    settings: dict[str, Any] = {
        "cluster": layout.cluster,
        "id": node.id,
        "data": "data",
        "rpc": node.rpc,
        "http": node.http,
        "peers": [
            {"id": peer.id, "rpc": peer_overrides.get(peer.id, peer.rpc)}
            for peer in nodes
            if peer.role == "voter"
        ],
        "slots": layout.slots,
        "labels": dict(layout.labels.get(node.id, {})),
        "tls": {"ca": "../ca.pem", "certificate": "node.pem", "key": "node.key"},
        "http_tls": {"ca": "../ca.pem", "certificate": "gateway.pem", "key": "gateway.key"},
        "ca_key": "../ca.key",
        "master_key": f"file:../{MASTER_KEY_FILE}",
        "admin_token_file": "../admin-token.sha256",
        "timing_profile": layout.timing_profile,
        "network": _LOCAL_NETWORK,
    }
    if node.role == "worker":
        settings["role"] = "worker"
        del settings["ca_key"]
    if node.witness:
        settings["witness"] = True
    if link_port is not None:
        settings["hub"] = {"address": f"{HOST}:{link_port}"}
    node.config.write_text(yaml.safe_dump(settings, sort_keys=False), encoding="utf-8")


def write_private(path: Path, text: str) -> None:
    """Write a file that only its owner can read."""
    descriptor = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o600)
    with os.fdopen(descriptor, "w", encoding="ascii") as file:
        file.write(text)
