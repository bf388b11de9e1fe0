"""The replicated records of users, API tokens and sessions. None of them holds a usable secret."""

from dataclasses import dataclass
from typing import Final

from molecule.access.policy import Actor, ActorKind
from molecule.node.access.records.record_store import RecordKind

LOCAL: Final = "local"
"""The provider of the users whose passwords the cluster stores."""
LDAP: Final = "ldap"


@dataclass(frozen=True, slots=True)
class Account:
    """A local or LDAP user, as a check of their password finds them."""

    name: str
    provider: str
    groups: tuple[str, ...] = ()
    stamp: str = ""

    @property
    def key(self) -> str:
        """The name of the account's second factor and enrollment records."""
        return f"{self.provider}:{self.name}"

    @property
    def actor(self) -> Actor:
        """The author of the changes that a sign-in commits."""
        return Actor(ActorKind.USER, self.name)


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
    meets_password_policy: bool | None = None
    """None if a release without a policy stored the password."""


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
    rate: int = 0
    """The executions that the token may start in `rate_per_ms` on each node; 0 means any number."""
    rate_per_ms: int = 0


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
    second_factor: str = "none"


@dataclass(frozen=True, slots=True)
class Enrollment:
    """The encrypted key of an authenticator app that has not produced a code yet."""

    envelope: str
    stamp: str


@dataclass(frozen=True, slots=True)
class SecondFactor:
    """The encrypted key of a user's authenticator app, and their unused recovery codes."""

    envelope: str
    enrolled_at_ms: int
    last_step: int
    """The time step of the last accepted code. Only later codes are accepted."""
    recovery_digests: tuple[str, ...]
    groups: tuple[str, ...]
    """The user's groups at the last sign-in, which decide who may reset the second factor."""
    failures: int = 0
    locked_until_ms: int = 0


SECOND_FACTORS: Final = RecordKind("second_factor", SecondFactor)
ENROLLMENTS: Final = RecordKind("totp_enrollment", Enrollment)
USERS: Final = RecordKind("user", User)
TOKENS: Final = RecordKind("token", ApiToken)
SESSIONS: Final = RecordKind("session", Session)
