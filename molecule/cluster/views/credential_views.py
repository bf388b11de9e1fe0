"""Build views of credentials: metadata for users and encrypted values for workers."""

from collections.abc import Container, Mapping
from typing import Any

from molecule.cluster.snapshot import credential_rows
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.records.credential import Credential, CredentialName
from molecule.cluster.views import outbound_views
from molecule.wire.v1 import worker_pb2 as w

View = Mapping[str, Any]


def list_credentials(state: ClusterState, environment: str) -> list[View]:
    """Return an environment's credentials by name, or all if `environment` is empty."""
    return [
        credential_view(name, state.credentials[name])
        for name in sorted(state.credentials)
        if environment in ("", name.environment)
    ]


def credential_view(name: CredentialName, record: Credential) -> View:
    """Return the metadata of a credential, without its value in any form."""
    return {
        "environment": name.environment,
        "credential": name.name,
        "version": record.version,
        "set_at_ms": record.set_at_ms,
        "actor": record.actor,
        "master_key": record.master_key,
    }


def encrypted_for_workers(
    state: ClusterState, environment: str, only: Container[str] | None = None
) -> w.SealedCredentials:
    """Return the encrypted credentials that workers need to run work in this environment.

    Credentials outside `only` are listed without a value, so that workers can tell them from
    deleted ones.
    """
    return w.SealedCredentials(
        version=state.credentials_version,
        outbound=outbound_views.stored_list(state, environment),
        bindings=outbound_views.encoded_bindings(state, environment),
        grants=outbound_views.encoded_grants(state, environment),
        credentials=[
            w.SealedCredential(
                environment=environment,
                name=name.name,
                version=state.credentials[name].version,
                sealed=credential_rows.encrypted_value(state.credentials[name])
                if only is None or name.name in only
                else None,
            )
            for name in sorted(state.credentials)
            if name.environment == environment
        ],
    )
