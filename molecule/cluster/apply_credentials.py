"""Handle credential commands, which an operator sends through a node with the master key.

Invariant: each version number is used once. A ciphertext is bound to its version, so a replaced or
deleted value can never be replayed as the latest.
"""

from dataclasses import replace
from typing import Final

from molecule.cluster.apply_deployments import actor_text, drop_trigger
from molecule.cluster.changes import Changes
from molecule.cluster.credential import Credential, CredentialName
from molecule.cluster.outcome import Applied, Outcome, Rejected
from molecule.cluster.row_parts import joined
from molecule.cluster.state import ClusterState
from molecule.model.credentials import is_name
from molecule.wire.v1 import commands_pb2 as wire

RULES: Final = 4
"""First rules version that supports credentials."""
_SEAL_BYTES: Final = 128
"""The maximum number of bytes that encryption adds to a value."""
_KEY_ID_LENGTH_MAX: Final = 64
_ENVIRONMENT_LENGTH_MAX: Final = 128


def set_credential(state: ClusterState, command: wire.SetCredential, changes: Changes) -> Outcome:
    """Store an encrypted value as the latest; its environment need not exist yet."""
    name, sealed = CredentialName(command.environment, command.name), command.sealed
    if (refused := _refusal(state, name)) is not None:
        return refused
    if not sealed.value or not sealed.data_key or not _is_key_id(sealed.master_key):
        return Rejected("invalid", {"field": "sealed"})
    known = state.credentials.get(name)
    if known is not None and (known.version, known.value) == (command.version, sealed.value):
        return Applied(0, {"repeated": True})
    if command.version != state.credentials_version + 1:
        return Rejected("credentials_changed")
    made = Credential(
        version=command.version,
        master_key=sealed.master_key,
        data_key=sealed.data_key,
        value=sealed.value,
        set_at_ms=state.time_ms,
        actor=actor_text(command.actor),
    )
    if (refused := _beyond(state, name, made)) is not None:
        return refused

    _keep(state, name, made, changes)
    _begin_triggers_anew(state, name.environment, changes)
    return Applied()


def wrap_credential(state: ClusterState, command: wire.WrapCredential, changes: Changes) -> Outcome:
    """Store a credential's data key encrypted with another master key; the value is unchanged."""
    name = CredentialName(command.environment, command.name)
    if (refused := _refusal(state, name)) is not None:
        return refused
    if not command.data_key or not _is_key_id(command.master_key):
        return Rejected("invalid", {"field": "data_key"})
    known = state.credentials.get(name)
    if known is None:
        return Rejected("unknown_credential")
    if known.version != command.version:
        return Rejected("credentials_changed")
    wrapped = replace(known, master_key=command.master_key, data_key=command.data_key)
    if wrapped == known:
        return Applied(0, {"repeated": True})
    if (refused := _beyond(state, name, wrapped)) is not None:
        return refused

    _keep(state, name, wrapped, changes)
    return Applied()


def delete_credential(
    state: ClusterState, command: wire.DeleteCredential, changes: Changes
) -> Outcome:
    """Delete a credential; anything that needs it fails from now on."""
    name = CredentialName(command.environment, command.name)
    if (refused := _refusal(state, name)) is not None:
        return refused
    if name not in state.credentials:
        return Rejected("unknown_credential")

    changes.dirty.mark("credentials", joined(name))
    del state.credentials[name]
    state.credentials_version += 1
    _begin_triggers_anew(state, name.environment, changes)
    return Applied()


def _refusal(state: ClusterState, name: CredentialName) -> Rejected | None:
    if state.rules_version < RULES:
        return Rejected("older_rules")
    is_long = len(name.environment) > _ENVIRONMENT_LENGTH_MAX
    if not name.environment or "/" in name.environment or is_long:
        return Rejected("invalid", {"field": "environment"})
    return None if is_name(name.name) else Rejected("invalid", {"field": "name"})


def _beyond(state: ClusterState, name: CredentialName, made: Credential) -> Rejected | None:
    bounds = state.bounds
    if len(made.value) + len(made.data_key) > bounds.credential_bytes_max + _SEAL_BYTES:
        return Rejected("limit", {"limit": "credential_bytes_max"})
    others = sum(one.size_bytes for key, one in state.credentials.items() if key != name)
    if others + made.size_bytes > bounds.credentials_bytes_max:
        return Rejected("limit", {"limit": "credentials_bytes_max"})
    return None


def _keep(state: ClusterState, name: CredentialName, made: Credential, changes: Changes) -> None:
    changes.dirty.mark("credentials", joined(name))
    state.credentials[name] = made
    state.credentials_version += 1


def _begin_triggers_anew(state: ClusterState, environment: str, changes: Changes) -> None:
    """Restart the environment's triggers, because they keep their clients while they run."""
    for name in [name for name in state.triggers if name[0] == environment]:
        drop_trigger(state, changes, name)


def _is_key_id(text: str) -> bool:
    return 0 < len(text) <= _KEY_ID_LENGTH_MAX
