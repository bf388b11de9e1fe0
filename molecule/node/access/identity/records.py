"""The replicated records of users, API tokens and sessions. None of them holds a usable secret."""

from dataclasses import dataclass
from typing import Final

from molecule.node.access.record_store import RecordKind

LOCAL: Final = "local"
"""The provider of the users whose passwords the cluster stores."""


@dataclass(frozen=True, slots=True)
class User:
    """A local user.

    A session or token copies the user's stamp and is valid only while the stamp is unchanged. This
    also ends one that was being created while the user was disabled or the password was changed.
    """

    password_hash: str
    created_at_ms: int
    session_stamp: str
    token_stamp: str
    is_disabled: bool = False


@dataclass(frozen=True, slots=True)
class ApiToken:
    """An API token. Its record is named after it."""

    digest: str
    role: str
    environment: str
    process: str
    created_at_ms: int
    expires_at_ms: int
    owner: str = ""
    """The user who created the token, or an empty string if the admin token did."""
    owner_groups: tuple[str, ...] = ()
    owner_stamp: str = ""


@dataclass(frozen=True, slots=True)
class Session:
    """A signed-in browser or command line. Its record is named by `session_id`."""

    digest: str
    user: str
    provider: str
    created_at_ms: int
    expires_at_ms: int
    groups: tuple[str, ...] = ()
    address: str = ""
    user_stamp: str = ""


USERS: Final = RecordKind("user", User)
TOKENS: Final = RecordKind("token", ApiToken)
SESSIONS: Final = RecordKind("session", Session)
