"""Build views of credentials: metadata for users and encrypted values for workers."""

from collections.abc import Mapping
from typing import Any

from molecule.cluster import credential_rows
from molecule.cluster.credential import Credential, CredentialName
from molecule.cluster.state import ClusterState
from molecule.wire.v1 import worker_pb2 as w

View = Mapping[str, Any]


def credentials(state: ClusterState, environment: str) -> list[View]:
    """Return an environment's credentials by name, or all if `environment` is empty."""
    return [
        credential(name, state.credentials[name])
        for name in sorted(state.credentials)
        if environment in ("", name.environment)
    ]


def credential(name: CredentialName, known: Credential) -> View:
    """Return the metadata of a credential, without its value in any form."""
    return {
        "environment": name.environment,
        "credential": name.name,
        "version": known.version,
        "set_at_ms": known.set_at_ms,
        "actor": known.actor,
        "master_key": known.master_key,
    }


def sealed(state: ClusterState, environment: str) -> w.SealedCredentials:
    """Return the encrypted credentials that workers need to run work in this environment."""
    return w.SealedCredentials(
        version=state.credentials_version,
        credentials=[
            w.SealedCredential(
                environment=environment,
                name=name.name,
                version=state.credentials[name].version,
                sealed=credential_rows.sealed(state.credentials[name]),
            )
            for name in sorted(state.credentials)
            if name.environment == environment
        ],
    )
