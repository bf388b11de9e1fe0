"""Operations with which a hub deploys to its sites."""

from typing import TypedDict

from molecule.model.operations.base import ActionOperation, NoArguments, ReadOperation
from molecule.model.operations.connections import CredentialArguments
from molecule.model.operations.scopes import Scope


class AttachArguments(TypedDict, total=False):
    """The sites of an environment, and the stages of its rollouts."""

    sites: list[str]
    labels: dict[str, str]
    stages: list[str]
    soak_ms: int
    failures_max: int


ATTACH_ENVIRONMENT = ActionOperation(
    "attach_environment",
    AttachArguments,
    permission="site.attach",
    scope=Scope.ENVIRONMENT,
    idempotent=True,
    needs_worker=True,
    redact=False,
)
DETACH_ENVIRONMENT = ActionOperation(
    "detach_environment",
    NoArguments,
    permission="site.attach",
    scope=Scope.ENVIRONMENT,
    idempotent=False,
    redact=False,
)
GET_ROLLOUT = ReadOperation(
    "rollout", permission="site.read", scope=Scope.ENVIRONMENT, redact=False
)
RESUME_ROLLOUT = ActionOperation(
    "resume_rollout",
    NoArguments,
    permission="site.attach",
    scope=Scope.ENVIRONMENT,
    idempotent=False,
    redact=False,
)
SET_SITE_CREDENTIAL = ActionOperation(
    "set_site_credential",
    CredentialArguments,
    permission="credential.set",
    scope=Scope.ENVIRONMENT,
    idempotent=False,
    redact=False,
)
DELETE_SITE_CREDENTIAL = ActionOperation(
    "delete_site_credential",
    NoArguments,
    permission="credential.delete",
    scope=Scope.ENVIRONMENT,
    idempotent=False,
    redact=False,
)
