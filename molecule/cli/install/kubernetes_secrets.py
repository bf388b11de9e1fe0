"""Create a new cluster's Secrets and read a machine's labels through the Kubernetes API server.

The Job that creates the Secrets cannot read them, and never replaces one.

Invariant: secret values are sent only to the API server.
"""

import base64
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from pathlib import Path
from types import TracebackType
from typing import Final, Self

import httpx2

from molecule.cli.client.failures import Failure
from molecule.cli.local import cluster_folder
from molecule.model import error_text
from molecule.rpc.pki import certificates
from molecule.support import tls_client

ACCOUNT: Final = Path("/var/run/secrets/kubernetes.io/serviceaccount")
_TIMEOUT_S: Final = 10.0


@dataclass(frozen=True, slots=True)
class SecretSpec:
    """The name and type of a Secret, and a function that generates its data."""

    name: str
    type: str
    make: Callable[[], Mapping[str, bytes]]


def authority(cluster: str) -> dict[str, bytes]:
    """Generate the Secret data for a new CA: its certificate and key."""
    pair = certificates.create_authority(cluster)
    return {"tls.crt": pair.certificate_pem, "tls.key": pair.key_pem}


def master_key() -> dict[str, bytes]:
    """Generate the Secret data for a new master key."""
    return {"master.key": cluster_folder.new_master_key().encode()}


def admin_token() -> dict[str, bytes]:
    """Generate the Secret data for a new admin token: the token, and its digest for the nodes."""
    token = cluster_folder.new_token()
    return {"token": token.encode(), "token.sha256": cluster_folder.digest_of(token).encode()}


class KubernetesClient:
    """A Kubernetes API client that uses the pod's service account. Use as a context manager."""

    def __init__(self, url: str, *, token: str, ca: Path) -> None:
        trust = tls_client.create_context(ca)
        self._client = httpx2.Client(
            base_url=url,
            verify=trust,
            trust_env=False,
            timeout=_TIMEOUT_S,
            headers={"authorization": f"Bearer {token}"},
        )

    @classmethod
    def from_pod(cls, account: Path, environ: Mapping[str, str]) -> Self:
        """Create a client from the pod's environment. Raises `Failure` outside a pod."""
        try:
            host, port = environ["KUBERNETES_SERVICE_HOST"], environ["KUBERNETES_SERVICE_PORT"]
            token = (account / "token").read_text(encoding="ascii").strip()
            host = f"[{host}]" if ":" in host else host
            return cls(f"https://{host}:{port}", token=token, ca=account / "ca.crt")
        except (KeyError, OSError) as error:
            raise Failure(
                "not running in a Kubernetes pod with a service account",
                why=f"{type(error).__name__}: {error}",
                hint="this command is meant to be run by a pod of the Helm chart",
            ) from None

    def __enter__(self) -> Self:
        return self

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        trace: TracebackType | None,
    ) -> None:
        self._client.close()

    def machine_labels(self, machine: str) -> dict[str, str]:
        """Return the labels of a Kubernetes node."""
        try:
            response = self._client.get(f"/api/v1/nodes/{machine}").raise_for_status()
        except httpx2.HTTPError as error:
            raise Failure(
                f"cannot read the labels of the machine {machine}",
                why=error_text.describe(error),
                hint="allow the service account to get nodes, and the pod to reach the API server",
            ) from None
        return dict(response.json()["metadata"].get("labels", {}))

    def create_if_missing(self, namespace: str, spec: SecretSpec) -> bool:
        """Create a Secret. Return False, changing nothing, if one with this name exists."""
        content = {key: base64.b64encode(value).decode() for key, value in spec.make().items()}
        body = {
            "apiVersion": "v1",
            "kind": "Secret",
            "type": spec.type,
            "metadata": {"name": spec.name},
            "data": content,
        }
        try:
            response = self._client.post(f"/api/v1/namespaces/{namespace}/secrets", json=body)
        except httpx2.TransportError as error:
            raise _creation_failure(spec.name, error_text.describe(error)) from None
        if response.status_code == httpx2.codes.CONFLICT:
            return False
        if not response.is_success:
            raise _creation_failure(
                spec.name, f"{response.status_code} {response.json().get('message', '')}"
            )
        return True


def _creation_failure(name: str, why: str) -> Failure:
    return Failure(
        f"cannot create secret {name}",
        why=why,
        hint=(
            "fix the problem, or create the Secret yourself and set its name in the chart values"
        ),
    )
