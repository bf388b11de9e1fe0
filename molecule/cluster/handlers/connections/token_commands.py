"""Handle the commands by which workers share the OAuth2 tokens of a refresh token credential.

A token server may invalidate a refresh token on first use. A worker therefore takes a lock before
it refreshes, and stores the new tokens before it uses them. The lock expires, because its holder
may die.

Invariant: tokens are replaced only by a worker that has seen the latest ones (compare-and-swap).
"""

import json
from dataclasses import replace
from typing import Final

from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.command_outcome import Applied, Outcome, Rejected
from molecule.cluster.state.entry_changes import Changes
from molecule.cluster.state.records.credential import Credential, CredentialName, SharedTokens
from molecule.cluster.state.row_codec import join_row_key
from molecule.wire.v1 import commands_pb2 as wire

_TOKENS_BYTES_MAX: Final = 1024 * 1024
_HOLDER_LENGTH_MAX: Final = 64
_LOCK_MS_MAX: Final = 300_000


def lock_tokens(state: ClusterState, command: wire.LockTokens, changes: Changes) -> Outcome:
    """Grant the right to refresh, unless the sender's tokens are outdated or another has it."""
    name = CredentialName(command.environment, command.name)
    if not 0 < len(command.holder) <= _HOLDER_LENGTH_MAX:
        return Rejected("invalid", {"field": "holder"})
    if not 0 < command.lock_ms <= _LOCK_MS_MAX:
        return Rejected("invalid", {"field": "lock_ms"})
    credential = state.credentials.get(name)
    if credential is None:
        return Rejected("unknown_credential")
    tokens = credential.tokens
    if (credential.version, tokens.serial) != (command.version, command.serial):
        return _answer("changed", state, credential)
    if tokens.holder != command.holder and state.time_ms < tokens.locked_until_ms:
        return _answer("busy", state, credential)

    locked = replace(tokens, holder=command.holder, locked_until_ms=state.time_ms + command.lock_ms)
    return _answer("locked", state, _store(state, name, locked, changes))


def store_tokens(state: ClusterState, command: wire.StoreTokens, changes: Changes) -> Outcome:
    """Store new tokens, if there are any, and release the lock.

    New tokens are accepted even after the lock has expired, because the old ones are spent.
    """
    name = CredentialName(command.environment, command.name)
    if len(command.tokens) > _TOKENS_BYTES_MAX:
        return Rejected("invalid", {"field": "tokens"})
    credential = state.credentials.get(name)
    if credential is None:
        return Rejected("unknown_credential")
    tokens = credential.tokens
    if (credential.version, tokens.serial) != (command.version, command.serial):
        return _answer("changed", state, credential)
    if not command.tokens and tokens.holder != command.holder:
        return _answer("busy", state, credential)

    if command.tokens:
        tokens = SharedTokens(tokens.serial + 1, command.tokens)
    else:
        tokens = SharedTokens(tokens.serial, tokens.encrypted)
    return _answer("stored", state, _store(state, name, tokens, changes))


def _store(
    state: ClusterState, name: CredentialName, tokens: SharedTokens, changes: Changes
) -> Credential:
    changes.dirty.mark("credentials", join_row_key(name))
    state.credentials[name] = replace(state.credentials[name], tokens=tokens)
    return state.credentials[name]


def _answer(answer: str, state: ClusterState, credential: Credential) -> Applied:
    """Return the outcome with the encrypted credential, of which the sender's copy may be stale."""
    record = {
        "now_ms": state.time_ms,
        "version": credential.version,
        "serial": credential.tokens.serial,
        "master_key": credential.master_key,
        "data_key": credential.data_key.hex(),
        "value": credential.value.hex(),
        "tokens": credential.tokens.encrypted.hex(),
    }
    return Applied(0, {"answer": answer, "value": json.dumps(record)})
