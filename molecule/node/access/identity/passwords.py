"""Hash and verify passwords with argon2id, in threads and a few at a time."""

import asyncio
import unicodedata
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Final

import argon2

from molecule.model.errors import InvalidInput, Overloaded
from molecule.model.settings.security_settings import SecuritySettings
from molecule.node.access.identity.password_policy import find_weakness

_THREADS: Final = 2
_PENDING_MAX: Final = 32


class PasswordHasher:
    """Keeps password hashing from blocking the event loop or taking the node's memory."""

    def __init__(self, security: SecuritySettings | None = None) -> None:
        self._security = security or SecuritySettings()
        self._argon2 = argon2.PasswordHasher(time_cost=2, memory_cost=19 * 1024, parallelism=1)
        # A pool of its own keeps a flood of sign-ins away from the threads that do disk I/O.
        self._threads = ThreadPoolExecutor(_THREADS, thread_name_prefix="password")
        self._pending = 0

    async def check_policy(self, password: str, user: str) -> list[str]:
        """Return warnings about a new password, or raise `InvalidInput` if it is refused."""
        length_min = self._security.password_length_min
        weakness = await self._run(
            lambda: find_weakness(_normalize(password), user=user, length_min=length_min)
        )
        if weakness and self._security.enforces_password_policy:
            raise InvalidInput(weakness)
        return [weakness] if weakness else []

    async def hash(self, password: str) -> str:
        """Return the hash of a new password."""
        return await self._run(lambda: self._argon2.hash(_normalize(password)))

    async def verify(self, password_hash: str | None, password: str) -> bool:
        """Return whether the password matches. Without a hash, take equally long to fail."""
        return await self._run(lambda: self._matches(password_hash, _normalize(password)))

    def _matches(self, password_hash: str | None, password: str) -> bool:
        if password_hash is None:
            self._argon2.hash(password)
            return False
        try:
            return self._argon2.verify(password_hash, password)
        except argon2.exceptions.VerifyMismatchError:
            return False

    async def _run[ResultT](self, work: Callable[[], ResultT]) -> ResultT:
        if self._pending >= _PENDING_MAX:
            raise Overloaded("this node is checking too many passwords; retry in a moment")
        self._pending += 1
        try:
            return await asyncio.get_running_loop().run_in_executor(self._threads, work)
        finally:
            self._pending -= 1


def _normalize(password: str) -> str:
    """Make a password independent of how a keyboard composes its characters."""
    return unicodedata.normalize("NFKC", password)
