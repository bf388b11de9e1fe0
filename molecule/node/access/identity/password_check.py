"""Check a local user's password without revealing whether the user exists."""

from collections.abc import Callable

from molecule.model.errors import Overloaded
from molecule.node.access.identity.passwords import PasswordHasher
from molecule.node.access.identity.records import USERS, User
from molecule.node.access.identity.throttle import SignInThrottle
from molecule.node.access.record_store import RecordStore


class PasswordCheck:
    """Treats a wrong password, an unknown user and a disabled user alike."""

    def __init__(
        self, records: RecordStore, hasher: PasswordHasher, now_ms: Callable[[], int]
    ) -> None:
        self._records, self._hasher, self._now_ms = records, hasher, now_ms
        self._throttle = SignInThrottle()

    async def verify(self, name: str, password: str, address: str) -> User | None:
        """Return the user if they may sign in with this password. Raises `Overloaded`."""
        self._throttle.admit(name, address, self._now_ms())
        user = self._records.get(USERS, name)
        password_hash = None if user is None or user.is_disabled else user.password_hash
        try:
            matches = await self._hasher.verify(password_hash, password)
        except Overloaded:
            self._throttle.refund(name, address)
            raise
        if not matches:
            return None
        self._throttle.refund(name, address)
        return user
