"""The format of the secrets of API tokens and sessions."""

import hashlib
from typing import Final

TOKEN_PREFIX: Final = "mol_token_"  # noqa: S105
SESSION_PREFIX: Final = "mol_session_"
SECRET_BYTES: Final = 32
"""The random part of a secret, which is long enough to make a slow hash unnecessary."""


def secret_digest(secret: str) -> str:
    """Return the form in which the secret of a token or session is stored."""
    return hashlib.sha256(secret.encode()).hexdigest()


def session_id(digest: str) -> str:
    """Return the public name of the session whose secret has this digest."""
    return digest[:16]
