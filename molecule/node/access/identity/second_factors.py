"""Enroll and check users' authenticator apps, whose keys are encrypted with the master key.

Invariant: every checked code, right or wrong, rewrites the user's record with compare-and-set. A
code therefore works once in the whole cluster, and concurrent guesses gain nothing.
"""

import base64
import math
from collections.abc import Callable
from dataclasses import dataclass, replace
from typing import Final, Literal, NamedTuple

from molecule.access.policy import Actor
from molecule.cluster.state.cluster_state import ClusterState
from molecule.model.errors import Overloaded, SecondFactorRequired, Unauthenticated
from molecule.node.access.identity import totp
from molecule.node.access.identity.records import (
    ENROLLMENTS,
    SECOND_FACTORS,
    Account,
    Enrollment,
    SecondFactor,
)
from molecule.node.access.records.record_store import RecordStore
from molecule.vault.vault import Vault
from molecule.wire.v1 import commands_pb2 as c

ENROLLMENT_LIFETIME_MS: Final = 900_000
FAILURES_BEFORE_LOCK: Final = 5
_LOCK_MS_MIN: Final = 30_000
_LOCK_MS_MAX: Final = 3_600_000
_ENVIRONMENT: Final = "(totp)"
"""Not a valid name of an environment, so no credential can be mistaken for one of these keys."""
_WRONG_CODE: Final = "the code is wrong; check the clock of the device with the authenticator app"


class Proof(NamedTuple):
    """An accepted code. It counts only if `changes` commit."""

    method: Literal["none", "totp", "recovery_code", "enrolled"]
    changes: tuple[c.AccessChange, ...] = ()
    new_recovery_codes: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True)
class SecondFactors:
    """The second factors of accounts whose password was already checked."""

    records: RecordStore
    vault: Vault
    state: Callable[[], ClusterState]
    now_ms: Callable[[], int]

    async def check(self, account: Account, code: str, *, within_s: float) -> Proof:
        """Check a one-time or recovery code, if the account has a second factor."""
        record = self.records.record(SECOND_FACTORS, account.key)
        if record is None:
            # The sign-in fails if an enrollment commits before it does.
            return Proof("none", (SECOND_FACTORS.delete(account.key, expected=0),))
        factor, now_ms = SECOND_FACTORS.decode(record), self.now_ms()
        if not code:
            raise SecondFactorRequired(
                "also send the `code` from your authenticator app, or a recovery code"
            )

        def put(changed: SecondFactor) -> tuple[c.AccessChange]:
            return (SECOND_FACTORS.put(account.key, changed, expected=record.version),)

        accepted = replace(factor, failures=0, locked_until_ms=0, groups=account.groups)
        # Recovery codes are too long to guess, so they also work during a lock.
        if (digest := totp.recovery_digest(code)) in factor.recovery_digests:
            unused = tuple(each for each in factor.recovery_digests if each != digest)
            return Proof("recovery_code", put(replace(accepted, recovery_digests=unused)))
        if (wait_ms := factor.locked_until_ms - now_ms) > 0:
            raise Overloaded(
                f"too many wrong codes; try again in {math.ceil(wait_ms / 1000)} seconds, or use "
                "a recovery code",
                retry_after_ms=wait_ms,
            )
        step = totp.matching_step(await self._decrypt(account, factor.envelope), code, now_ms)
        if step is None:
            changes = put(_after_failure(factor, now_ms))
            await self.records.commit(account.actor, changes, within_s=within_s)
            raise Unauthenticated(f"{_WRONG_CODE}, or use an unused recovery code")
        if step <= factor.last_step:
            raise Unauthenticated("this code was already used; wait for the next one")
        return Proof("totp", put(replace(accepted, last_step=step)))

    async def start_enrollment(self, account: Account, code: str, *, within_s: float) -> str:
        """Return a new key. Replacing a second factor needs one of its codes."""
        proof = await self.check(account, code, within_s=within_s)
        await self.vault.load()
        secret = totp.new_secret()
        encrypted = self.vault.seal(secret, environment=_ENVIRONMENT, name=account.key, version=1)
        change = ENROLLMENTS.put(
            account.key,
            Enrollment(_encode(encrypted), account.stamp),
            expires_at_ms=self.now_ms() + ENROLLMENT_LIFETIME_MS,
        )
        await self.records.commit(account.actor, [*proof.changes, change], within_s=within_s)
        return secret

    async def confirm_enrollment(self, account: Account, code: str) -> Proof:
        """Check the first code of a new key, which then becomes the account's second factor."""
        record, now_ms = self.records.record(ENROLLMENTS, account.key), self.now_ms()
        if record is None or (enrollment := ENROLLMENTS.decode(record)).stamp != account.stamp:
            raise Unauthenticated("the enrollment has expired or is complete; start again")
        step = totp.matching_step(await self._decrypt(account, enrollment.envelope), code, now_ms)
        if step is None:
            raise Unauthenticated(_WRONG_CODE)
        codes = tuple(totp.new_recovery_codes())
        factor = SecondFactor(
            # The master key may have been rotated since the enrollment started.
            envelope=self._rewrapped(account.key, enrollment.envelope),
            enrolled_at_ms=now_ms,
            last_step=step,
            recovery_digests=tuple(map(totp.recovery_digest, codes)),
            groups=account.groups,
        )
        finish = ENROLLMENTS.delete(account.key, expected=record.version)
        return Proof("enrolled", (finish, SECOND_FACTORS.put(account.key, factor)), codes)

    async def rewrap(self, actor: Actor, within_s: float) -> int:
        """Rewrap the keys with the current master key, and return how many needed it."""
        await self.vault.load()
        key_id, count = self.vault.encryption_key_id, 0
        for name in self.records.all(SECOND_FACTORS):
            factor = self.records.get(SECOND_FACTORS, name)
            if factor is not None and _decode(factor.envelope).master_key != key_id:
                factor = replace(factor, envelope=self._rewrapped(name, factor.envelope))
                version = self.records.version(SECOND_FACTORS, name)
                change = SECOND_FACTORS.put(name, factor, expected=version)
                await self.records.commit(actor, [change], within_s=within_s)
                count += 1
        return count

    def _rewrapped(self, name: str, envelope: str) -> str:
        old = _decode(envelope)
        return _encode(self.vault.rewrap(old, environment=_ENVIRONMENT, name=name, version=1))

    async def _decrypt(self, account: Account, envelope: str) -> str:
        await self.vault.load()
        encrypted = _decode(envelope)
        return self.vault.unseal(encrypted, environment=_ENVIRONMENT, name=account.key, version=1)


def second_factor_deletions(
    account: Account, *, expected: int | None = None
) -> list[c.AccessChange]:
    """Return the changes that remove an account's second factor and unfinished enrollment."""
    return [SECOND_FACTORS.delete(account.key, expected=expected), ENROLLMENTS.delete(account.key)]


def _after_failure(factor: SecondFactor, now_ms: int) -> SecondFactor:
    failures = factor.failures + 1
    doublings = failures - FAILURES_BEFORE_LOCK
    until_ms = now_ms + min(_LOCK_MS_MIN << doublings, _LOCK_MS_MAX) if doublings >= 0 else 0
    return replace(factor, failures=failures, locked_until_ms=until_ms)


def _encode(encrypted: c.SealedValue) -> str:
    return base64.b64encode(encrypted.SerializeToString()).decode()


def _decode(envelope: str) -> c.SealedValue:
    return c.SealedValue.FromString(base64.b64decode(envelope))
