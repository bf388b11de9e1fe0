"""Check the password of a local or LDAP user without revealing whether the user exists."""

import contextlib
import unicodedata
from collections.abc import Awaitable, Callable, Iterator

from molecule.model.errors import Forbidden, MoleculeError, Unauthenticated
from molecule.node.access.identity.passwords import PasswordHasher
from molecule.node.access.identity.records import LOCAL, USERS, Account
from molecule.node.access.identity.throttle import SignInThrottle
from molecule.node.access.records.record_store import RecordStore


class PasswordCheck:
    """Treats a wrong password, an unknown user and a disabled user alike."""

    def __init__(
        self,
        records: RecordStore,
        hasher: PasswordHasher,
        now_ms: Callable[[], int],
        *,
        allows_local: bool = True,
        verify_in_ldap: Callable[[str, str], Awaitable[Account | None]] | None = None,
        ignores_domain: bool = False,
    ) -> None:
        self._records, self._hasher, self._now_ms = records, hasher, now_ms
        self._allows_local, self._verify_in_ldap = allows_local, verify_in_ldap
        self._ignores_domain = ignores_domain
        self._throttle = SignInThrottle()

    async def verify(self, name: str, password: str, address: str) -> Account | None:
        """Return the account if it may sign in with this password. Raises `Overloaded`."""
        with contextlib.suppress(Unauthenticated), self.throttled(name, address):
            if account := await self._find_account(name, password):
                return account
            raise Unauthenticated("the password is wrong")
        return None

    @contextlib.contextmanager
    def throttled(self, name: str, address: str) -> Iterator[None]:
        """Count the block as a wrong guess if it raises `Unauthenticated`."""
        # Directories ignore these differences, so they must not earn more guesses.
        folded = unicodedata.normalize("NFKC", name).casefold()
        name = "".join(filter(str.isprintable, folded)).replace(" ", "")
        if self._ignores_domain:
            name = name.rpartition("\\")[2].partition("@")[0]
        self._throttle.admit(name, address, self._now_ms())
        try:
            yield
        except MoleculeError as error:
            if not isinstance(error, Unauthenticated):
                self._throttle.refund(name, address)
            raise
        self._throttle.refund(name, address)

    async def _find_account(self, name: str, password: str) -> Account | None:
        user = self._records.get(USERS, name) if self._allows_local else None
        if user is None and self._verify_in_ldap is not None:
            return await self._verify_in_ldap(name, password)
        if not self._allows_local:
            raise Forbidden(
                "local sign-in is turned off (`security.local_sign_in`); use single sign-on, or "
                "the admin token in an emergency"
            )
        password_hash = None if user is None or user.is_disabled else user.password_hash
        matches = await self._hasher.verify(password_hash, password)
        return Account(name, LOCAL, stamp=user.session_stamp) if user and matches else None
