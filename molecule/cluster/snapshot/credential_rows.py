"""Encode and decode the snapshot rows of credentials."""

from molecule.cluster.state import row_codec
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.records.credential import Credential, CredentialName, SharedTokens
from molecule.wire.v1 import commands_pb2, state_pb2


def encode(state: ClusterState, key: str) -> bytes | None:
    """Encode a credential; return None if it does not exist."""
    name = CredentialName(*row_codec.split_row_key(key))
    credential = state.credentials.get(name)
    if credential is None:
        return None
    return state_pb2.CredentialRow(
        environment=name.environment,
        name=name.name,
        version=credential.version,
        sealed=encrypted_value(credential),
        set_at_ms=credential.set_at_ms,
        actor=credential.actor,
        tokens_serial=credential.tokens.serial,
        tokens=credential.tokens.encrypted,
        tokens_holder=credential.tokens.holder,
        tokens_locked_until_ms=credential.tokens.locked_until_ms,
    ).SerializeToString(deterministic=True)


def restore(state: ClusterState, _key: str, value: bytes) -> None:
    """Load a credential from its row."""
    row = state_pb2.CredentialRow.FromString(value)
    state.credentials[CredentialName(row.environment, row.name)] = Credential(
        version=row.version,
        master_key=row.sealed.master_key,
        data_key=row.sealed.data_key,
        value=row.sealed.value,
        set_at_ms=row.set_at_ms,
        actor=row.actor,
        tokens=SharedTokens(
            row.tokens_serial, row.tokens, row.tokens_holder, row.tokens_locked_until_ms
        ),
    )


def encrypted_value(credential: Credential) -> commands_pb2.SealedValue:
    """Return the encrypted value, which only a node with the master key can decrypt."""
    return commands_pb2.SealedValue(
        master_key=credential.master_key, data_key=credential.data_key, value=credential.value
    )
