"""Generate the files of a new cluster whose nodes run on separate machines.

Each node gets a self-contained folder to copy to its machine. Files that only operators need are
written next to those folders.

Invariant: no node's folder contains the CA key or the admin token.
"""

import errno
import json
import os
import re
import shutil
from collections.abc import Collection, Mapping, Sequence
from pathlib import Path
from typing import Any, Final

import yaml

from molecule.cli.client.failures import ExitCode, Failure
from molecule.cli.local import ca_files, cluster_folder
from molecule.cli.local.ca_files import CertificateSubject
from molecule.cli.local.cluster_folder import CONTEXT_FILE, MASTER_KEY_FILE, write_private
from molecule.config import NODE_NAME
from molecule.model.settings.hub_address import host_and_port

HTTP_PORT: Final = 7443
RPC_PORT: Final = 7400
LINK_PORT: Final = 7444
HEALTH_PORT: Final = 7480
CONFIG: Final = "node.yaml"
_STOP_DRAIN_MS: Final = 40_000
"""Longer than a request's default timeout, and within the unit's `TimeoutStopSec`."""
_WILDCARD_ADDRESS: Final = "0.0.0.0"  # noqa: S104
VOTERS: Final = (1, 3, 5, 7)


def parse_node_host(text: str) -> tuple[str, str]:
    """Parse `NAME=HOST` into a node name and a host, or raise a usage `Failure`."""
    node, _, host = text.partition("=")
    if not re.fullmatch(NODE_NAME, node) or not host or ":" in host:
        raise Failure(
            f"{text!r} is not in the form NAME=HOST",
            why=(
                "NAME may contain lower-case letters, digits and hyphens; HOST takes no "
                "port, because the ports are fixed"
            ),
            hint="use a value such as n1=192.0.2.11",
            code=ExitCode.WRONG_USAGE,
        )
    return node, host


def check_public_address(address: str) -> None:
    """Raise a usage `Failure` unless `address` is a valid value of `--hub-public`."""
    try:
        host_and_port(address)
    except ValueError as error:
        raise Failure(
            f"invalid value {address!r} for --hub-public",
            hint=f"the address {error}",
            code=ExitCode.WRONG_USAGE,
        ) from None


def standard_settings(host: str, *, is_hub: bool) -> dict[str, Any]:
    """Return the addresses and file names of a node that has a machine to itself."""
    wildcard = "[::]" if host.startswith("[") else _WILDCARD_ADDRESS
    hub = {"address": f"{host}:{LINK_PORT}", "listen": f"{wildcard}:{LINK_PORT}"}
    return {
        "rpc": f"{host}:{RPC_PORT}",
        "http": f"{host}:{HTTP_PORT}",
        "rpc_listen": f"{wildcard}:{RPC_PORT}",
        "http_listen": f"{wildcard}:{HTTP_PORT}",
        "tls": {"ca": "ca.pem", "certificate": "node.pem", "key": "node.key"},
        "http_tls": {"ca": "ca.pem", "certificate": "gateway.pem", "key": "gateway.key"},
        "admin_token_file": "admin-token.sha256",
        "limits": {"stop_drain_ms_max": _STOP_DRAIN_MS},
        **({"hub": hub} if is_hub else {}),
    }


def create_bundles(
    folder: Path,
    *,
    cluster: str,
    hosts: Mapping[str, str],
    data: str,
    days: int,
    witnesses: Collection[str] = (),
    hub_public: Sequence[str] | None = None,
) -> None:
    """Write all files into a new folder. `hosts` maps node names to host names or addresses.

    Unless `hub_public` is None, the cluster is a hub, and its sites dial those addresses.

    The folder appears atomically. Leftovers of an interrupted run are discarded.
    """
    if folder.exists():
        raise FileExistsError(errno.EEXIST, os.strerror(errno.EEXIST), str(folder))
    staging = folder.with_name(f".{folder.name}.making")
    shutil.rmtree(staging, ignore_errors=True)
    staging.mkdir(parents=True, mode=0o700)
    _write(
        staging,
        cluster=cluster,
        hosts=hosts,
        data=data,
        days=days,
        witnesses=witnesses,
        hub_public=hub_public,
    )
    staging.rename(folder)


def _write(
    folder: Path,
    *,
    cluster: str,
    hosts: Mapping[str, str],
    data: str,
    days: int,
    witnesses: Collection[str],
    hub_public: Sequence[str] | None,
) -> None:
    ca, key = ca_files.create_ca(cluster, folder)
    authority = ca_files.load_ca(ca, key)
    token = cluster_folder.new_token()
    master_key = cluster_folder.new_master_key()
    write_private(folder / "admin-token", f"{token}\n")
    for node in hosts:
        node_folder = folder / node
        node_folder.mkdir(mode=0o700)
        write_private(node_folder / "admin-token.sha256", cluster_folder.digest_of(token))
        write_private(node_folder / MASTER_KEY_FILE, master_key)
        subject = CertificateSubject(cluster, node, (hosts[node], "localhost", "127.0.0.1"))
        ca_files.issue_new(authority, subject, node_folder, days=days)
        ca_files.write_trust_bundle(ca.read_bytes(), node_folder / ca.name)
        settings: dict[str, Any] = {
            "cluster": cluster,
            "id": node,
            **({"witness": True} if node in witnesses else {}),
            "data": data,
            **standard_settings(hosts[node], is_hub=hub_public is not None),
            "peers": [{"id": peer, "rpc": f"{at}:{RPC_PORT}"} for peer, at in hosts.items()],
            "master_key": f"file:{MASTER_KEY_FILE}",
        }
        if hub_public is not None:
            settings["hub"]["public"] = list(hub_public)
        (node_folder / CONFIG).write_text(
            yaml.safe_dump(settings, sort_keys=False), encoding="utf-8"
        )
    context = {
        "urls": [f"https://{host}:{HTTP_PORT}" for host in hosts.values()],
        "ca": "ca.pem",
        "token_file": "admin-token",
    }
    (folder / CONTEXT_FILE).write_text(json.dumps(context, indent=2) + "\n", encoding="utf-8")
