"""Operations on an environment's encryption at rest."""

from molecule.model.operations.base import ActionOperation, NoArguments, ReadOperation
from molecule.model.operations.scopes import Scope

GET_ENCRYPTION = ReadOperation(
    "environment_encryption", permission="environment.read", scope=Scope.ENVIRONMENT, redact=False
)
# Checked cluster-wide, because it changes how every voter stores all data.
ENABLE_ENCRYPTION = ActionOperation(
    "enable_encryption",
    NoArguments,
    idempotent=True,
    permission="environment.encrypt",
    redact=False,
)
