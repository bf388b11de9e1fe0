"""Operations on connections, credentials and the network dependencies of processes."""

from typing import NotRequired, TypedDict

from molecule.model.network.report import NetworkReport
from molecule.model.operations.base import (
    ActionOperation,
    NoArguments,
    ReadOperation,
    ReasonArguments,
)
from molecule.model.operations.deployments import MergeArguments
from molecule.model.operations.scopes import Scope
from molecule.model.responses.connections import ConnectionPage, ConnectionShape


class OverrideArguments(ReasonArguments, total=False):
    """An override of a connection. `lever` is its kind, and the numbers are a rate limit."""

    lever: str
    limit: int
    per_ms: int


class DeployArguments(MergeArguments, total=False):
    """`is_new` refuses to replace a connection. The connection is sent as the action's files."""

    is_new: bool


class AuthorizationArguments(TypedDict):
    """An OAuth2 authorization code for a connection, which is sent as the action's files."""

    connection: str
    code: str
    verifier: str
    redirect_uri: str


CredentialArguments = TypedDict("CredentialArguments", {"value": str, "if": NotRequired[str]})

LIST_CONNECTIONS = ReadOperation(
    "connections",
    whole_list=True,
    permission="connection.list",
    scope=Scope.FILTERED,
    response=ConnectionPage,
)
GET_CONNECTION = ReadOperation(
    "connection", permission="connection.read", scope=Scope.ENVIRONMENT, response=ConnectionShape
)
LIST_CREDENTIALS = ReadOperation(
    "credentials", permission="credential.list", scope=Scope.FILTERED, redact=False
)
OVERRIDE_CONNECTION = ActionOperation(
    "steer",
    OverrideArguments,
    idempotent=True,
    permission="connection.override",
    scope=Scope.ENVIRONMENT,
    response=ConnectionShape,
)
TEST_CONNECTION = ActionOperation(
    "test_connection",
    NoArguments,
    idempotent=True,
    permission="connection.test",
    scope=Scope.ENVIRONMENT,
    redact=False,
)
GET_CONNECTION_FILES = ReadOperation(
    "connection_files", permission="process.export", scope=Scope.ENVIRONMENT, redact=False
)
# The handlers of the next four also require `connection.use`, and what deploying the files needs.
DEPLOY_CONNECTION = ActionOperation(
    "deploy_connection",
    DeployArguments,
    idempotent=False,
    needs_worker=True,
    permission="process.apply",
    scope=Scope.ENVIRONMENT,
    redact=False,
)
DELETE_CONNECTION = ActionOperation(
    "delete_connection",
    NoArguments,
    idempotent=False,
    needs_worker=True,
    permission="process.apply",
    scope=Scope.ENVIRONMENT,
    redact=False,
)
CHECK_CONNECTION = ActionOperation(
    "check_connection",
    NoArguments,
    idempotent=True,
    needs_worker=True,
    permission="connection.test",
    scope=Scope.ENVIRONMENT,
    redact=False,
)
AUTHORIZE_CREDENTIAL = ActionOperation(
    "credential_authorize",
    AuthorizationArguments,
    idempotent=False,
    needs_worker=True,
    permission="credential.set",
    scope=Scope.ENVIRONMENT,
    redact=False,
)
SET_CREDENTIAL = ActionOperation(
    "credential_set",
    CredentialArguments,
    idempotent=False,
    permission="credential.set",
    scope=Scope.ENVIRONMENT,
    redact=False,
)
DELETE_CREDENTIAL = ActionOperation(
    "credential_delete",
    NoArguments,
    idempotent=False,
    permission="credential.delete",
    scope=Scope.ENVIRONMENT,
    redact=False,
)
REWRAP_CREDENTIALS = ActionOperation(
    "credential_wrap",
    NoArguments,
    idempotent=True,
    permission="credential.rewrap",
    scope=Scope.ENVIRONMENT,
    redact=False,
)


class ProbeArguments(TypedDict, total=False):
    """The destinations to probe. Without arguments, all are probed."""

    environment: str
    connection: str


LIST_NETWORK = ReadOperation(
    "network",
    needs_worker=True,
    permission="connection.list",
    scope=Scope.FILTERED,
    response=NetworkReport,
)
PROBE_NETWORK = ActionOperation(
    "probe_network",
    ProbeArguments,
    idempotent=True,
    needs_worker=True,
    permission="connection.test",
    scope=Scope.FILTERED,
    redact=False,
)
