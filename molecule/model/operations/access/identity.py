"""The operations on API tokens, local users, sessions and OIDC sign-in."""

from typing import Annotated, NotRequired, TypedDict

from pydantic import Field

from molecule.model.operations.declaration.base import (
    PUBLIC,
    SIGNED_IN,
    ActionOperation,
    NoArguments,
    ReadOperation,
)
from molecule.model.operations.declaration.parameters import (
    PAGE,
    Parameter,
)
from molecule.model.operations.declaration.placement import Local
from molecule.model.operations.declaration.routes import CustomRoute, JsonBody, Route
from molecule.model.schemas.access.oidc import DeviceAuthorizationShape
from molecule.model.schemas.access.second_factors import SecondFactorPage, SecondFactorShape
from molecule.model.schemas.access.sessions import SessionPage, SessionShape
from molecule.model.schemas.access.tokens import ApiTokenPage, ApiTokenShape
from molecule.model.schemas.access.users import UserPage, UserShape


class TokenArguments(TypedDict):
    """The scope, lifetime and quota of a new API token."""

    role: str
    environment: str
    process: str
    lifetime_ms: int
    rate: NotRequired[int]
    rate_per_ms: NotRequired[int]


# The secret is returned once, so a retry could not return it.
CREATE_API_TOKEN = ActionOperation(
    "api_token_create",
    TokenArguments,
    idempotent=False,
    permission=SIGNED_IN,
    redact=False,
    runs=Local.ACCESS,
    route=CustomRoute("POST /tokens", client_name="CREATE_TOKEN"),
    audit_as="token.create",
)
LIST_API_TOKENS = ReadOperation(
    "api_tokens",
    whole_list=True,
    permission=SIGNED_IN,
    redact=False,
    runs=Local.ACCESS,
    query=PAGE,
    route=Route(
        "GET /tokens",
        "List your own API tokens, or all of them if you have `token.list`.",
        name="list_tokens",
        tag="access",
        returns=ApiTokenPage,
        client_name="LIST_TOKENS",
    ),
)
REVOKE_API_TOKEN = ActionOperation(
    "api_token_revoke",
    NoArguments,
    idempotent=False,
    permission=SIGNED_IN,
    redact=False,
    runs=Local.ACCESS,
    route=Route(
        "DELETE /tokens/{token}",
        "Revoke an API token by name. Another user's token needs `token.revoke`.",
        name="revoke_token",
        tag="access",
        returns=ApiTokenShape,
        client_name="REVOKE_TOKEN",
    ),
    audit_as="token.revoke",
)


class UserArguments(TypedDict):
    """The password of a new user, and their first grant unless `role` is empty."""

    password: str
    role: str
    environment: str
    process: str
    keep_grants: NotRequired[bool]


class SignInArguments(TypedDict):
    """A password, and the client's IP address as the gateway sees it."""

    password: str
    address: str


class CodeArguments(SignInArguments):
    """A password with a one-time or recovery code, which may be empty."""

    code: str


class SessionArguments(CodeArguments):
    """A sign-in. With `enroll`, the code is the first one of a new key."""

    enroll: bool


class PasswordArguments(SignInArguments):
    """A new password. Users who change their own also send the current one."""

    current_password: str


LIST_USERS = ReadOperation(
    "users",
    whole_list=True,
    permission="user.list",
    redact=False,
    runs=Local.ACCESS,
    query=PAGE,
    route=Route(
        "GET /users", "List the local users.", name="list_users", tag="access", returns=UserPage
    ),
)
GET_USER = ReadOperation(
    "user",
    permission="user.read",
    redact=False,
    runs=Local.ACCESS,
    route=Route(
        "GET /users/{user}",
        "Return a local user and their roles.",
        name="get_user",
        tag="access",
        returns=UserShape,
    ),
)
CREATE_USER = ActionOperation(
    "user_create",
    UserArguments,
    idempotent=False,
    permission="user.create",
    redact=False,
    runs=Local.ACCESS,
    route=CustomRoute("POST /users"),
)
SET_PASSWORD = ActionOperation(
    "user_password",
    PasswordArguments,
    idempotent=False,
    permission=SIGNED_IN,
    redact=False,
    runs=Local.ACCESS,
    route=CustomRoute("PUT /users/{user}/password"),
    audit_as="user.change_password",
)
DISABLE_USER = ActionOperation(
    "user_disable",
    NoArguments,
    idempotent=True,
    permission="user.update",
    redact=False,
    runs=Local.ACCESS,
    route=Route(
        "POST /users/{user}/disable",
        "Refuse a user's sign-ins, and end their sessions and API tokens.",
        name="disable_user",
        tag="access",
        returns=UserShape,
    ),
)
ENABLE_USER = ActionOperation(
    "user_enable",
    NoArguments,
    idempotent=True,
    permission="user.update",
    redact=False,
    runs=Local.ACCESS,
    route=Route(
        "POST /users/{user}/enable",
        "Let a disabled user sign in again.",
        name="enable_user",
        tag="access",
        returns=UserShape,
    ),
)
DELETE_USER = ActionOperation(
    "user_delete",
    NoArguments,
    idempotent=False,
    permission="user.delete",
    redact=False,
    runs=Local.ACCESS,
    route=Route(
        "DELETE /users/{user}",
        "Delete a user with their sessions, API tokens and grants.",
        name="delete_user",
        tag="access",
        returns=UserShape,
    ),
)

# A retry leaves at most an unused session, whose secret no client has.
SIGN_IN = ActionOperation(
    "sign_in",
    SessionArguments,
    idempotent=True,
    permission=PUBLIC,
    redact=False,
    runs=Local.ACCESS,
    route=CustomRoute("POST /auth/login", client_name="LOG_IN"),
    audit_as="session.sign_in",
)
START_ENROLLMENT = ActionOperation(
    "totp_enroll",
    CodeArguments,
    idempotent=False,
    permission=PUBLIC,
    redact=False,
    runs=Local.ACCESS,
    route=CustomRoute("POST /auth/login/totp", client_name="START_TOTP_ENROLLMENT"),
    audit_as="user.enroll_totp",
)
LIST_SECOND_FACTORS = ReadOperation(
    "totp",
    whole_list=True,
    permission=SIGNED_IN,
    redact=False,
    runs=Local.ACCESS,
    query=PAGE,
    route=Route(
        "GET /totp",
        "List your own second factor, or all of them if you have `user.list`.",
        name="list_second_factors",
        tag="access",
        returns=SecondFactorPage,
    ),
)
RESET_SECOND_FACTOR = ActionOperation(
    "totp_reset",
    NoArguments,
    idempotent=False,
    permission="user.update",
    redact=False,
    runs=Local.ACCESS,
    route=Route(
        "DELETE /totp/{user}",
        "Remove a user's second factor, and end their sessions.",
        name="reset_second_factor",
        tag="access",
        returns=SecondFactorShape,
    ),
    audit_as="user.reset_totp",
)


class TurnOffArguments(TypedDict):
    """Proof that the caller has the second factor."""

    code: Annotated[str, Field(max_length=64, description="From the app, or a recovery code.")]


TURN_OFF_SECOND_FACTOR = ActionOperation(
    "totp_turn_off",
    TurnOffArguments,
    idempotent=False,
    permission=SIGNED_IN,
    redact=False,
    runs=Local.ACCESS,
    route=Route(
        "POST /totp/turn-off",
        "Remove your own second factor, unless the cluster requires one.",
        name="turn_off_second_factor",
        tag="access",
        body=JsonBody("TurnOffSecondFactorBody"),
        returns=SecondFactorShape,
    ),
    audit_as="user.turn_off_totp",
)
SIGN_OUT = ActionOperation(
    "sign_out",
    NoArguments,
    idempotent=False,
    permission=SIGNED_IN,
    redact=False,
    runs=Local.ACCESS,
    route=CustomRoute("POST /auth/logout", client_name="LOG_OUT", repeatable=True),
    audit_as="session.sign_out",
)
WHO_AM_I = ReadOperation(
    "whoami",
    diagnostic=True,
    permission=SIGNED_IN,
    redact=False,
    runs=Local.ACCESS,
    route=CustomRoute("GET /auth/whoami", client_name="GET_CALLER"),
)
LIST_SESSIONS = ReadOperation(
    "sessions",
    whole_list=True,
    permission=SIGNED_IN,
    redact=False,
    runs=Local.ACCESS,
    query=(Parameter("user", "Name of the user."), *PAGE),
    route=Route(
        "GET /sessions",
        "List your own sessions, or all of them if you have `session.list`.",
        name="list_sessions",
        tag="access",
        returns=SessionPage,
    ),
)
REVOKE_SESSION = ActionOperation(
    "session_revoke",
    NoArguments,
    idempotent=False,
    permission=SIGNED_IN,
    redact=False,
    runs=Local.ACCESS,
    route=Route(
        "DELETE /sessions/{session}",
        "End a session. Another user's session needs `session.revoke`.",
        name="revoke_session",
        tag="access",
        returns=SessionShape,
    ),
    audit_as="session.revoke",
)


class AuthorizationArguments(TypedDict):
    """The random secret that ties a sign-in to one browser."""

    secret: str


class CallbackArguments(AuthorizationArguments):
    """The query parameters of the provider's redirect, and the browser's IP address."""

    response: dict[str, str]
    address: str


class DeviceArguments(TypedDict):
    """The code of a device authorization, and the client's IP address."""

    device_code: str
    address: str


LIST_SIGN_IN_METHODS = ReadOperation(
    "sign_in_methods",
    diagnostic=True,
    permission=PUBLIC,
    redact=False,
    runs=Local.ACCESS,
    route=CustomRoute("GET /auth/methods", client_name="GET_LOGIN_METHODS"),
)
START_OIDC_SIGN_IN = ActionOperation(
    "oidc_authorize",
    AuthorizationArguments,
    idempotent=True,
    permission=PUBLIC,
    redact=False,
    runs=Local.ACCESS,
    route=CustomRoute("GET /auth/oidc/login"),
)
START_DEVICE_SIGN_IN = ActionOperation(
    "oidc_device_authorize",
    NoArguments,
    idempotent=True,
    permission=PUBLIC,
    redact=False,
    runs=Local.ACCESS,
    route=Route(
        "POST /auth/oidc/device",
        "Start a sign-in for a client that has no browser of its own.",
        name="start_device_sign_in",
        tag="access",
        returns=DeviceAuthorizationShape,
        client_name="START_DEVICE_LOGIN",
    ),
)
# The provider redeems a code only once.
FINISH_OIDC_SIGN_IN = ActionOperation(
    "oidc_sign_in",
    CallbackArguments,
    idempotent=False,
    permission=PUBLIC,
    redact=False,
    runs=Local.ACCESS,
    route=CustomRoute("GET /auth/oidc/callback"),
    audit_as="session.sign_in",
)
POLL_DEVICE_SIGN_IN = ActionOperation(
    "oidc_device_sign_in",
    DeviceArguments,
    idempotent=False,
    permission=PUBLIC,
    redact=False,
    runs=Local.ACCESS,
    route=CustomRoute(
        "POST /auth/oidc/device/token", client_name="POLL_DEVICE_LOGIN", repeatable=True
    ),
    audit_as="session.sign_in",
)
