"""Refresh OAuth2 tokens once for the whole cluster, through the replicated state.

A worker takes the credential's lock, exchanges the refresh token, saves the result on its node and
commits it. Other workers wait for the lock and then read that result.

Invariant: an access token is returned only after its refresh token has been committed.

Invariant: tokens leave this process only in encrypted form, and the redactor knows them.
"""

import asyncio
import secrets
from collections.abc import Awaitable, Callable
from dataclasses import dataclass, field
from typing import Final, Protocol

import orjson
import structlog

from molecule.component.clients.token_store import (
    REFRESH_TIMEOUT_S,
    AccessToken,
    IssuedTokens,
    Refresh,
)
from molecule.model.effect import ErrorClass
from molecule.model.errors import CredentialUnavailable, StepError
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import worker_pb2 as w
from molecule.worker.security.pending_tokens import PendingTokens
from molecule.worker.security.redaction import Redactor

_log = structlog.get_logger()

_START_WITHIN_S: Final = 5
"""A refresh starts this soon after the lock was requested, so that it ends while the lock holds."""
_LOCK_MS: Final = (REFRESH_TIMEOUT_S + 2 * _START_WITHIN_S) * 1000
_POLL_S_MIN: Final = 0.05
_POLL_S_MAX: Final = 1.0
_PURPOSES_MAX: Final = 12

NodeCall = Callable[[w.FromWorker], Awaitable[w.CallAnswer]]


class TokenVault(Protocol):
    """Encrypts tokens with the data key of their credential. Raises `CredentialUnavailable`."""

    def unseal(self, encrypted: c.SealedValue, *, environment: str, name: str, version: int) -> str:
        """Return the credential's value."""
        ...

    def token_cipher(
        self, encrypted: c.SealedValue, *, environment: str, name: str, version: int
    ) -> tuple[Callable[[bytes], bytes], Callable[[bytes], bytes]]:
        """Return the functions that encrypt and decrypt the credential's tokens."""
        ...


@dataclass(frozen=True, slots=True)
class _Snapshot:
    """The decrypted tokens of a credential, as of one command."""

    answer: str
    version: int
    serial: int
    now_ms: int
    """The cluster time of the command. Expiry uses it, because the clocks of nodes may differ."""
    asked_at: float
    """The time on the event loop's clock just before the command was sent."""
    refresh_token: str = field(repr=False)
    access_tokens: dict[str, tuple[str, int, int]] = field(repr=False)
    """The text, renewal time and expiry time of each access token, by purpose."""
    encrypt: Callable[[bytes], bytes]

    def access_token(self, purpose: str) -> AccessToken | None:
        if purpose not in self.access_tokens:
            return None
        text, *times_ms = self.access_tokens[purpose]
        renew_at, expires_at = (self.asked_at + (ms - self.now_ms) / 1000 for ms in times_ms)
        return AccessToken(text, renew_at, expires_at)

    def encrypt_with(self, purpose: str, issued: IssuedTokens) -> bytes:
        """Return the encrypted tokens that result from a refresh."""
        others = [item for item in self.access_tokens.items() if item[0] != purpose]
        times_ms = (self.now_ms + int(s * 1000) for s in (issued.renew_in_s, issued.expires_in_s))
        access = {**dict(others[1 - _PURPOSES_MAX :]), purpose: (issued.access_token, *times_ms)}
        refresh = issued.refresh_token or self.refresh_token
        return self.encrypt(orjson.dumps({"refresh": refresh, "access": access}))


@dataclass(frozen=True, slots=True)
class SharedTokens:
    """A worker's access to the tokens that the cluster stores with its credentials."""

    call: NodeCall
    vault: TokenVault
    redactor: Redactor
    pending: PendingTokens

    async def recover(self) -> None:
        """Commit the tokens that a worker of this node received before it was killed."""
        for store in await asyncio.to_thread(self.pending.load):
            await self._store(store)

    async def access_token(
        self, environment: str, name: str, purpose: str, refresh: Refresh, *, rejected: str
    ) -> AccessToken:
        """Implement `TokenStore.shared_token` for a credential of `environment`."""
        loop = asyncio.get_running_loop()
        lock = c.LockTokens(
            environment=environment, name=name, holder=secrets.token_hex(8), lock_ms=_LOCK_MS
        )
        delay_s = _POLL_S_MIN
        while True:
            # Some servers revoke the whole chain if they see a spent refresh token again.
            for store in await asyncio.to_thread(self.pending.load):
                if (store.environment, store.name) == (environment, name):
                    await self._store(store)
            seen = await self._send(lock, c.Command(version=1, lock_tokens=lock))
            token = seen.access_token(purpose)
            if token is not None and (token.text == rejected or loop.time() >= token.expires_at):
                token = None
            if token is not None and seen.asked_at < token.renew_at:
                return token
            if seen.answer == "busy":
                if token is not None:
                    return token.postponed(loop.time())
                await asyncio.sleep(delay_s)
                delay_s = min(2 * delay_s, _POLL_S_MAX)
            elif seen.answer == "locked" and loop.time() - seen.asked_at < _START_WITHIN_S:
                try:
                    issued = await refresh(seen.refresh_token)
                except StepError:
                    seen = await self._send(lock, _store_command(lock, b""))
                    if seen.answer != "changed":
                        if token is None or loop.time() >= token.expires_at:
                            raise
                        return token.postponed(loop.time())
                else:
                    seen = await self._commit(lock, seen.encrypt_with(purpose, issued))
                    if (token := seen.access_token(purpose)) and token.text == issued.access_token:
                        return token
            lock.version, lock.serial = seen.version, seen.serial

    async def _commit(self, lock: c.LockTokens, tokens: bytes) -> _Snapshot:
        store = _store_command(lock, tokens).store_tokens
        try:
            await asyncio.to_thread(self.pending.save, store)
        except OSError as error:
            _log.warning("oauth2_tokens_not_saved", credential=lock.name, reason=str(error))
        return self._read(lock, *await self._store(store))

    async def _store(self, store: c.StoreTokens) -> tuple[w.WordOutcome, float]:
        """Commit new tokens, and return the outcome with the time at which it was requested."""
        command = c.Command(version=1, store_tokens=store)
        while True:
            asked_at = asyncio.get_running_loop().time()
            answer = await self.call(_message(command))
            if answer.done:
                await asyncio.to_thread(self.pending.discard, store)
                return answer.outcomes[0], asked_at
            # Never give up, because this node has the only copy of the new refresh token.
            _log.warning("oauth2_tokens_not_stored", credential=store.name, reason=answer.message)
            await asyncio.sleep(_POLL_S_MAX)

    async def _send(self, lock: c.LockTokens, command: c.Command) -> _Snapshot:
        asked_at = asyncio.get_running_loop().time()
        answer = await self.call(_message(command))
        if not answer.done:
            message = f"cannot read the OAuth2 tokens of {lock.name}: {answer.message}"
            raise _unavailable(message)
        return self._read(lock, answer.outcomes[0], asked_at)

    def _read(self, lock: c.LockTokens, outcome: w.WordOutcome, asked_at: float) -> _Snapshot:
        environment, name = lock.environment, lock.name
        if outcome.code == "unknown_credential":
            raise _unavailable(
                f"the credential {name} is not set in {environment}: molecule credential set "
                f"{name} --environment {environment}"
            )
        if not outcome.applied:
            raise _unavailable(f"cannot use the OAuth2 tokens of {name}: {outcome.code}")
        record = orjson.loads(outcome.value)
        sealed = c.SealedValue(
            master_key=record["master_key"],
            data_key=bytes.fromhex(record["data_key"]),
            value=bytes.fromhex(record["value"]),
        )
        label = {"environment": environment, "name": name, "version": record["version"]}
        try:
            encrypt, decrypt = self.vault.token_cipher(sealed, **label)
            if record["tokens"]:
                tokens = orjson.loads(decrypt(bytes.fromhex(record["tokens"])))
            else:
                tokens = {"refresh": self.vault.unseal(sealed, **label).strip(), "access": {}}
        except CredentialUnavailable as error:
            raise _unavailable(error.message) from None
        self.redactor.learn_rotating((environment, name), name, tokens["refresh"])
        for purpose, (text, *_) in tokens["access"].items():
            self.redactor.learn_rotating((environment, name, purpose), name, text)
        return _Snapshot(
            answer=outcome.answer,
            version=record["version"],
            serial=record["serial"],
            now_ms=record["now_ms"],
            asked_at=asked_at,
            refresh_token=tokens["refresh"],
            access_tokens=tokens["access"],
            encrypt=encrypt,
        )


def _store_command(lock: c.LockTokens, tokens: bytes) -> c.Command:
    store = c.StoreTokens(
        environment=lock.environment,
        name=lock.name,
        version=lock.version,
        serial=lock.serial,
        holder=lock.holder,
        tokens=tokens,
    )
    return c.Command(version=1, store_tokens=store)


def _message(command: c.Command) -> w.FromWorker:
    return w.FromWorker(word=w.Word(commands=[command]))


def _unavailable(message: str) -> StepError:
    error_class = ErrorClass.TRANSIENT_DEFINITE
    return StepError(message, error_class=error_class, error_code=CredentialUnavailable.code)
