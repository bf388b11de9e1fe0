"""Authenticate a bearer token as an actor. The token itself is never stored."""

import hashlib
import hmac
from pathlib import Path

from molecule.access.policy import ADMIN, ANONYMOUS, Actor
from molecule.model.errors import InvalidConfig, Unauthenticated
from molecule.wire.v1 import door_pb2 as d


class Authenticator:
    """Checks bearer tokens against the SHA-256 digest of the admin token."""

    def __init__(self, admin_token_sha256: str) -> None:
        self._admin = admin_token_sha256

    @classmethod
    def from_file(cls, path: Path) -> "Authenticator":
        """Load the digest from `admin_token_file`; raise `InvalidConfig` unless it is valid."""
        try:
            digest = path.read_text(encoding="ascii").strip().lower()
        except (OSError, UnicodeDecodeError) as error:
            raise InvalidConfig(f"admin_token_file {path} cannot be read: {error}") from error
        if len(digest) != 64 or any(character not in "0123456789abcdef" for character in digest):
            raise InvalidConfig(
                f"admin_token_file {path} must hold the sha256 of the admin token as 64 hex "
                "digits, not the token itself"
            )
        return cls(digest)

    async def authenticate(self, credentials: d.Credentials) -> Actor:
        """Return the actor for a request's credentials. Raises `Unauthenticated`."""
        return self.actor(credentials.bearer)

    def actor(self, bearer: str) -> Actor:
        """Return the actor for a token: anonymous if it is empty, or the admin.

        Raises `Unauthenticated` for a wrong token, which is never treated as anonymous.
        """
        if not bearer:
            return ANONYMOUS
        digest = hashlib.sha256(bearer.encode()).hexdigest()
        if hmac.compare_digest(digest, self._admin):
            return ADMIN
        raise Unauthenticated("the API token is not valid for this cluster")
