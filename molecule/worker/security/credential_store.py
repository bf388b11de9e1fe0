"""Hold this worker's encrypted credentials, and decrypt them on demand.

A credential is decrypted only when a client is created.

Invariant: the redactor learns each secret before any other code receives it.
"""

from collections.abc import Awaitable, Callable, Iterable
from dataclasses import dataclass
from functools import partial
from typing import Final, Protocol

from molecule.component.clients.token_store import AccessToken, Refresh
from molecule.connector_base.support.outbound_guard import DeclaredGuard, OutboundGuard
from molecule.definition.resources import destinations
from molecule.definition.resources.build_results import Connection
from molecule.model.errors import CredentialUnavailable, MoleculeError
from molecule.model.naming import credential_references
from molecule.model.naming.credential_references import VAULT_PREFIX
from molecule.model.settings.outbound_grants import Grants
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import worker_pb2 as w
from molecule.worker.security import secret_expiry
from molecule.worker.security.node_secrets import NodeSecrets
from molecule.worker.security.redaction import Redactor
from molecule.worker.security.shared_tokens import SharedTokens

_MISSING: Final = 0
"""The version of a credential that has not been set."""


class Vault(Protocol):
    """Decrypts credentials with the master key."""

    def unseal(self, encrypted: c.SealedValue, *, environment: str, name: str, version: int) -> str:
        """Return the decrypted value. Raises `CredentialUnavailable`, with advice, on failure."""
        ...


class RemoteSecrets(Protocol):
    """Resolves `vault:` references."""

    async def load(self, environment: str, reference: str) -> None:
        """Read a secret unless it is cached. Raises `CredentialUnavailable`."""

    def value(self, environment: str, reference: str) -> str:
        """Return a secret that `load` has read."""

    def version(self, environment: str, reference: str) -> int:
        """Return a number that changes when the secret does."""


class NoVault:
    """A vault without a key, for running processes outside a cluster."""

    def unseal(self, _sealed: c.SealedValue, *, name: str, **_of: object) -> str:
        """Raise `CredentialUnavailable`."""
        raise CredentialUnavailable(f"{name} can be decrypted only inside a running cluster")


@dataclass(frozen=True, slots=True)
class _GuardedResolver:
    """A `credential` function that obeys the outbound allow list, and passes it to the client."""

    resolve: Callable[[str], str]
    outbound: OutboundGuard

    def __call__(self, reference: str) -> str:
        if (secret := destinations.of_secret(reference)) is not None:
            self.outbound.check(secret)
        return self.resolve(reference)


@dataclass(frozen=True, slots=True)
class _Resolver(_GuardedResolver):
    """A `credential` function that is also a `TokenStore`."""

    tokens: SharedTokens
    environment: str
    redactor: Redactor

    async def shared_token(
        self, name: str, purpose: str, refresh: Refresh, *, rejected: str
    ) -> AccessToken:
        token = await self.tokens.access_token(
            self.environment, name, purpose, refresh, rejected=rejected
        )
        self.redactor.learn_rotating((name, purpose), name, token.text)
        return token


class Credentials:
    """The credentials of one worker, for all environments."""

    def __init__(
        self,
        vault: Vault | None = None,
        redactor: Redactor | None = None,
        on_node: NodeSecrets | None = None,
        tokens: SharedTokens | None = None,
        *,
        remote: RemoteSecrets | None = None,
        unwrap_master_key: Callable[[], Awaitable[None]] | None = None,
    ) -> None:
        self._remote = remote
        self._unwrap_master_key = unwrap_master_key
        self._tokens = tokens
        self._vault = vault or NoVault()
        self.redactor = redactor or Redactor()
        """Knows every secret that this worker has resolved, except very short ones."""
        self._redactors: dict[tuple[str, str], Redactor] = {}
        self.on_node = on_node or NodeSecrets()
        self._encrypted: dict[str, dict[str, w.SealedCredential]] = {}
        self._newest: dict[str, int] = {}
        self._received: dict[str, dict[str, int]] = {}
        """For each existing credential, the version of the update that last had its value."""
        self._guards: dict[str, OutboundGuard] = {}
        self.expiries: dict[tuple[str, str], float | None] = {}
        """The expiry of each secret as Unix time, by environment and reference; None if unknown."""

    def put(self, environment: str, content: bytes) -> None:
        """Merge an encoded `SealedCredentials` into an environment's credentials.

        Credentials arrive with orders, and an order may be delayed until after newer ones. On a
        worker node, an update lists all names but has only the values that its order needs.
        """
        update = w.SealedCredentials.FromString(content)
        self.outbound(environment).update(update.version, update.outbound, update.bindings)
        received = self._received.get(environment, {})
        if update.version >= self._newest.get(environment, _MISSING):
            self._newest[environment] = update.version
            self.outbound(environment).granted = Grants.decode(update.grants)
            received = self._received[environment] = {
                listed.name: received.get(listed.name, _MISSING) for listed in update.credentials
            }
        before = self._encrypted.get(environment, {})
        now = {name: credential for name, credential in before.items() if name in received}
        for credential in update.credentials:
            name = credential.name
            if (
                credential.HasField("sealed")
                and name in received
                and update.version >= received[name]
            ):
                now[name], received[name] = credential, update.version
        self._encrypted[environment] = now
        for name in before:
            if name not in now or now[name].version != before[name].version:
                # This version is no longer used, so its expiry must not raise an alert.
                self.expiries.pop((environment, name), None)

    def redactor_of(self, environment: str, connection: str) -> Redactor:
        """Return the redactor for only one connection's secrets, however short they are."""
        if (environment, connection) not in self._redactors:
            self._redactors[environment, connection] = Redactor(words=True)
        return self._redactors[environment, connection]

    def redact(self, environment: str, text: str) -> str:
        """Return a message without any secret, including the short ones of an environment."""
        for (name, _), redactor in list(self._redactors.items()):
            text = redactor.text(text) if name == environment else text
        return self.redactor.text(text)

    def outbound(self, environment: str) -> OutboundGuard:
        """Return the guard with the environment's allow list, which arrives with credentials."""
        if environment not in self._guards:
            self._guards[environment] = OutboundGuard(environment)
        return self._guards[environment]

    def versions(self, environment: str, names: Iterable[str]) -> tuple[int, ...]:
        """Return the version of each named credential, or 0 if it is not set."""
        return tuple(self._version(environment, name) for name in names)

    def local_fingerprint(self, references: Iterable[str]) -> int | None:
        """Return a hash of the unversioned secrets on this node, or None if one is missing."""
        local = [one for one in references if one.startswith(credential_references.LOCAL_PREFIXES)]
        try:
            return hash(tuple(map(self.on_node.value, local)))
        except MoleculeError:
            return None

    def _version(self, environment: str, name: str) -> int:
        if self._remote is not None and name.startswith(VAULT_PREFIX):
            return self._remote.version(environment, name)
        credential = self._encrypted.get(environment, {}).get(name)
        return _MISSING if credential is None else credential.version

    async def load(self, environment: str, references: Iterable[str]) -> None:
        """Fetch what `value` needs from Vault, without blocking. Raises `CredentialUnavailable`."""
        for reference in references:
            if reference.startswith(VAULT_PREFIX):
                await self._require_remote(reference).load(environment, reference)
            elif self._unwrap_master_key and reference in self._encrypted.get(environment, {}):
                await self._unwrap_master_key()

    def _require_remote(self, reference: str) -> RemoteSecrets:
        if self._remote is None:
            raise CredentialUnavailable(
                f"the credential {reference} needs the `vault` settings in this node's "
                "configuration"
            )
        return self._remote

    def client_resolver(
        self, environment: str, connection: Connection, guard: OutboundGuard | None = None
    ) -> Callable[[str], str]:
        """Return the `credential` function for a client, with the guard for its connector."""
        is_declared = destinations.are_all_declared(connection)
        return self.resolver(environment, connection.name, guard, is_declared=is_declared)

    def resolver(
        self,
        environment: str,
        connection: str,
        guard: OutboundGuard | None = None,
        *,
        is_declared: bool = False,
    ) -> Callable[[str], str]:
        """Return the `credential` function for a connection. `guard` replaces the usual one."""
        resolve = partial(self.value, environment, connection)
        shared = guard or self.outbound(environment)
        guard = DeclaredGuard(shared) if is_declared else shared
        if self._tokens is None:
            return _GuardedResolver(resolve, guard)
        return _Resolver(
            resolve, guard, self._tokens, environment, self.redactor_of(environment, connection)
        )

    def value(self, environment: str, connection: str, reference: str) -> str:
        """Return the secret that a connection's credential reference points to.

        Raises `CredentialUnavailable`, or `InvalidConfig` if a node-local secret is unavailable.
        """
        if reference.startswith(VAULT_PREFIX):
            value = self._require_remote(reference).value(environment, reference)
        elif not credential_references.is_name(reference):
            value = self.on_node.value(reference)
        else:
            value = self._decrypt(environment, connection, reference)
        self.redactor.learn(reference, value)
        self.redactor_of(environment, connection).learn(reference, value)
        self.expiries[environment, reference] = secret_expiry.expires_s(value)
        return value

    def _decrypt(self, environment: str, connection: str, name: str) -> str:
        credential = self._encrypted.get(environment, {}).get(name)
        if credential is None:
            raise CredentialUnavailable(
                f"connection {connection} needs the credential {name}, which is not set "
                f"in {environment}: molecule credential set {name} --environment "
                f"{environment}",
                is_unset=True,
            )
        try:
            return self._vault.unseal(
                credential.sealed, environment=environment, name=name, version=credential.version
            )
        except CredentialUnavailable as error:
            message = f"the credential of connection {connection} is unavailable: {error.message}"
            raise type(error)(message) from None
