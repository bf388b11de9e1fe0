"""Handle credential commands, which an operator sends through a node with the master key.

Invariant: each version number is used once. A ciphertext is bound to its version, so a replaced or
deleted value can never be replayed as the latest.
"""

from dataclasses import replace
from typing import Final

from molecule.cluster.handlers.deployments.deployment_commands import (
    actor_text,
    restart_triggers,
)
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.command_outcome import Applied, Outcome, Rejected
from molecule.cluster.state.entry_changes import Changes
from molecule.cluster.state.records.credential import Credential, CredentialName
from molecule.cluster.state.row_codec import join_row_key
from molecule.model.naming.credential_references import is_name
from molecule.wire.v1 import commands_pb2 as wire

_ENCRYPTION_OVERHEAD_BYTES: Final = 128
"""The maximum number of bytes that encryption adds to a value."""
_KEY_ID_LENGTH_MAX: Final = 64
_ENVIRONMENT_LENGTH_MAX: Final = 128


def set_credential(state: ClusterState, command: wire.SetCredential, changes: Changes) -> Outcome:
    """Store an encrypted value as the latest; its environment need not exist yet."""
    name, encrypted = CredentialName(command.environment, command.name), command.sealed
    if (rejection := _validate(name)) is not None:
        return rejection
    if not encrypted.value or not encrypted.data_key or not _is_key_id(encrypted.master_key):
        return Rejected("invalid", {"field": "sealed"})
    existing = state.credentials.get(name)
    if existing is not None and (existing.version, existing.value) == (
        command.version,
        encrypted.value,
    ):
        return Applied(0, {"repeated": True})
    is_issued = command.from_ledger and command.version <= state.credentials_version
    if not is_issued and command.version != state.credentials_version + 1:
        return Rejected("credentials_changed")
    credential = Credential(
        version=command.version,
        master_key=encrypted.master_key,
        data_key=encrypted.data_key,
        value=encrypted.value,
        set_at_ms=state.time_ms,
        actor=actor_text(command.actor),
    )
    if (rejection := _check_limits(state, name, credential)) is not None:
        return rejection

    _store(state, name, credential, changes)
    restart_triggers(state, name.environment, changes, command.unaffected)
    return Applied()


def wrap_credential(state: ClusterState, command: wire.WrapCredential, changes: Changes) -> Outcome:
    """Store a credential's data key encrypted with another master key; the value is unchanged."""
    name = CredentialName(command.environment, command.name)
    if (rejection := _validate(name)) is not None:
        return rejection
    if not command.data_key or not _is_key_id(command.master_key):
        return Rejected("invalid", {"field": "data_key"})
    existing = state.credentials.get(name)
    if existing is None:
        return Rejected("unknown_credential")
    if existing.version != command.version:
        return Rejected("credentials_changed")
    wrapped = replace(existing, master_key=command.master_key, data_key=command.data_key)
    if wrapped == existing:
        return Applied(0, {"repeated": True})
    if (rejection := _check_limits(state, name, wrapped)) is not None:
        return rejection

    _store(state, name, wrapped, changes)
    return Applied()


def delete_credential(
    state: ClusterState, command: wire.DeleteCredential, changes: Changes
) -> Outcome:
    """Delete a credential; anything that needs it fails from now on."""
    name = CredentialName(command.environment, command.name)
    if (rejection := _validate(name)) is not None:
        return rejection
    if name not in state.credentials:
        return Rejected("unknown_credential")

    changes.dirty.mark("credentials", join_row_key(name))
    del state.credentials[name]
    state.credentials_version += 1
    restart_triggers(state, name.environment, changes, command.unaffected)
    return Applied()


def _validate(name: CredentialName) -> Rejected | None:
    is_long = len(name.environment) > _ENVIRONMENT_LENGTH_MAX
    if not name.environment or "/" in name.environment or is_long:
        return Rejected("invalid", {"field": "environment"})
    return None if is_name(name.name) else Rejected("invalid", {"field": "name"})


def _check_limits(
    state: ClusterState, name: CredentialName, credential: Credential
) -> Rejected | None:
    bounds = state.bounds
    if (
        len(credential.value) + len(credential.data_key)
        > bounds.credential_bytes_max + _ENCRYPTION_OVERHEAD_BYTES
    ):
        return Rejected("limit", {"limit": "credential_bytes_max"})
    others = sum(other.size_bytes for key, other in state.credentials.items() if key != name)
    if others + credential.size_bytes > bounds.credentials_bytes_max:
        return Rejected("limit", {"limit": "credentials_bytes_max"})
    return None


def _store(
    state: ClusterState, name: CredentialName, credential: Credential, changes: Changes
) -> None:
    changes.dirty.mark("credentials", join_row_key(name))
    state.credentials[name] = credential
    state.credentials_version += 1


def _is_key_id(text: str) -> bool:
    return 0 < len(text) <= _KEY_ID_LENGTH_MAX
