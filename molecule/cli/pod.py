"""The `molecule pod` commands, which the Helm chart runs in addition to `molecule serve`.

They are commands rather than chart scripts so that tests can run them without Kubernetes.

Invariant: keys and tokens are never printed.
"""

import asyncio
import os
import signal
import ssl
from pathlib import Path
from typing import Annotated, Any, Final

import httpx2
from cyclopts import App, Parameter

from molecule.cli import ca_files, output, pod_secrets, serve
from molecule.cli.failures import Failure
from molecule.cli.options import milliseconds
from molecule.cli.pod_secrets import ApiServer, Wanted
from molecule.cli.waiting import NotInTime, until
from molecule.config import NodeConfig

app = App(
    name="pod", help="Run setup and shutdown tasks inside Kubernetes pods. Used by the Helm chart."
)

_LOCK: Final = "lock"
"""The lock file in a data directory, which contains the PID of the node process."""
_NODE_MODULE: Final = b"molecule.node"
_LEADERSHIP_S: Final = 3.0
_EVERYWHERE: Final = {"0.0.0.0": "127.0.0.1", "[::]": "[::1]", "": "127.0.0.1"}  # noqa: S104


@app.command(name="certificates")
def certificates_(
    *,
    config: Annotated[Path, Parameter(help="The node's YAML configuration file.")],
    authority: Annotated[
        Path, Parameter(help="Folder that contains the CA's tls.crt and tls.key.")
    ],
    address: Annotated[
        tuple[str, ...],
        Parameter(help="Additional host name at which clients reach this node. Repeatable."),
    ] = (),
    days: Annotated[
        int, Parameter(help="Validity of the certificates in days. Default: 365.")
    ] = 365,
) -> None:
    """Issue this node's certificates and write them to the paths in its configuration."""
    node = serve.read(config, dict(os.environ))
    signer = ca_files.authority(authority / "tls.crt", authority / "tls.key")
    addresses = (node.rpc, node.http, "localhost", "127.0.0.1", *address)
    roles = {"node": node.tls}
    # Files in other folders (the CA bundle, an HTTPS certificate) are mounted and managed
    # externally.
    ours = Path(node.tls.key).parent
    if node.http_tls and Path(node.http_tls.key).parent == ours:
        roles["gateway"] = node.http_tls
    wanted = ca_files.Wanted(node.cluster, node.id, addresses)
    for role, files in roles.items():
        paths = Path(files.certificate), Path(files.key)
        ca_files.issue_one(signer, wanted, role, *paths, days=days)
    if Path(node.tls.ca).parent == ours:
        ca_files.trust((authority / "tls.crt").read_bytes(), Path(node.tls.ca))
    output.talk(f"issued certificates for {node.id}, valid for {days} days")


@app.command
def secrets(
    *,
    cluster: Annotated[str, Parameter(help="Name of the cluster.")],
    namespace: Annotated[
        str, Parameter(help="Kubernetes namespace in which to create the Secrets.")
    ],
    authority: Annotated[str, Parameter(help="Name of the Secret to create with a new CA.")] = "",
    master_key: Annotated[
        str, Parameter(help="Name of the Secret to create with a new master key.")
    ] = "",
    admin_token: Annotated[
        str, Parameter(help="Name of the Secret to create with a new admin token.")
    ] = "",
    account: Annotated[
        Path, Parameter(help="Folder that contains the service account's token and ca.crt.")
    ] = pod_secrets.ACCOUNT,
) -> None:
    """Create the Kubernetes Secrets for a new cluster, leaving existing ones unchanged."""
    wanted = (
        Wanted(authority, "kubernetes.io/tls", lambda: pod_secrets.authority(cluster)),
        Wanted(master_key, "Opaque", pod_secrets.master_key),
        Wanted(admin_token, "Opaque", pod_secrets.admin_token),
    )
    with ApiServer.of_pod(account, dict(os.environ)) as server:
        for each in wanted:
            if each.name:
                was_made = server.make_once(namespace, each)
                output.talk(f"secret {each.name} {'was created' if was_made else 'already exists'}")


@app.command
def drain(
    *,
    config: Annotated[Path, Parameter(help="The node's YAML configuration file.")],
    within: Annotated[
        str, Parameter(help="How long to wait for the drain to finish. Default: 60s.")
    ] = "60s",
) -> None:
    """Move all work off this node before its pod stops, while it still serves requests."""
    node = serve.read(config, dict(os.environ))
    process = _node_process(Path(node.data) / _LOCK)
    if process is None:
        output.talk(f"{node.id} is not running, so there is nothing to drain")
        return
    os.kill(process, signal.SIGUSR1)
    asyncio.run(_until_empty(node, within_s=milliseconds(within, "--within") / 1000))


@app.command
def check(
    *urls: Annotated[str, Parameter(help="HTTPS URLs of the nodes to check.")],
    ca: Annotated[
        Path | None,
        Parameter(help="CA certificate to trust. By default, certificates are not verified."),
    ] = None,
) -> None:
    """Check that the node at each URL is ready, and fail with the reasons if any is not."""
    trust = _unchecked()
    if ca is not None:
        trust = ssl.create_default_context(cafile=str(ca))
        trust.verify_flags &= ~ssl.VERIFY_X509_STRICT  # See `Context.ssl_context`.
    refused = []
    with httpx2.Client(verify=trust, trust_env=False, timeout=10.0) as client:
        for url in urls:
            try:
                answer = client.get(f"{url.rstrip('/')}/readyz")
            except httpx2.TransportError as error:
                refused.append(f"{url}: {str(error) or type(error).__name__}")
                continue
            told = answer.json()
            if answer.is_success:
                output.talk(f"{url} is ready (node {told['node']}, leader {told['leader']})")
            else:
                refused.append(f"{url}: {'; '.join(told['reasons'])}")
    if refused:
        raise Failure(
            "some nodes are not ready",
            why="\n".join(refused),
            then="check the logs of these pods",
        )


def _node_process(lock: Path) -> int | None:
    """Return the PID in the lock file if it belongs to a running node process."""
    try:
        process = int(lock.read_text(encoding="ascii"))
        words = Path(f"/proc/{process}/cmdline").read_bytes().split(b"\0")
    except (OSError, ValueError):
        return None
    return process if _NODE_MODULE in words else None


def _unchecked() -> ssl.SSLContext:
    """Return a TLS context that skips verification, for probes that carry no secrets.

    The HTTPS certificate may come from a CA other than the cluster's.
    """
    blind = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    blind.check_hostname = False
    blind.verify_mode = ssl.CERT_NONE
    return blind


async def _until_empty(node: NodeConfig, *, within_s: float) -> None:
    host, _, port = (node.http_listen or node.http).rpartition(":")
    url = f"https://{_EVERYWHERE.get(host, host)}:{port}/readyz"
    async with httpx2.AsyncClient(verify=_unchecked(), trust_env=False, timeout=3.0) as client:

        async def told() -> dict[str, Any]:
            try:
                answer: dict[str, Any] = (await client.get(url)).json()
            except (httpx2.TransportError, ValueError):
                return {}
            return answer

        async def is_empty() -> bool | None:
            answer = await told()
            return (answer.get("draining") and answer.get("empty")) or None

        async def follows() -> bool | None:
            return (await told()).get("leader") not in (node.id, None) or None

        try:
            await until(is_empty, what=f"{node.id} to drain", within_s=within_s)
        except NotInTime as error:
            raise Failure(
                "the drain did not finish in time",
                why=str(error),
                then=(
                    "no work is lost: the remaining executions move to other nodes when this "
                    "one stops"
                ),
            ) from None
        output.talk(f"{node.id} is drained")
        try:
            await until(follows, what="another node to become leader", within_s=_LEADERSHIP_S)
        except NotInTime:
            output.talk(
                f"{node.id} is still the leader; the other voters elect a new one when it stops"
            )
