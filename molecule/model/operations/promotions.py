"""Operations on promotion requests and the deployment history.

The handlers check each permission for every process that a request changes.
"""

from molecule.model.operations.base import ActionOperation, ReadOperation, ReasonArguments
from molecule.model.operations.scopes import Scope


class ApprovalArguments(ReasonArguments, total=False):
    """The approver's reason, and their acceptance of a required replay's result."""

    accept_replay: str


LIST_PROMOTIONS = ReadOperation(
    "promotions", permission="promotion.list", scope=Scope.FILTERED, whole_list=True, redact=False
)
GET_PROMOTION = ReadOperation(
    "promotion", permission="promotion.read", scope=Scope.FILTERED, redact=False
)
LIST_DEPLOYMENTS = ReadOperation(
    "deployments", permission="process.history", scope=Scope.FILTERED, whole_list=True, redact=False
)
APPROVE_PROMOTION = ActionOperation(
    "approve_promotion",
    ApprovalArguments,
    idempotent=False,
    needs_worker=True,
    permission="promotion.approve",
    scope=Scope.FILTERED,
    redact=False,
)
REJECT_PROMOTION = ActionOperation(
    "reject_promotion",
    ReasonArguments,
    idempotent=False,
    permission="promotion.reject",
    scope=Scope.FILTERED,
    redact=False,
)
WITHDRAW_PROMOTION = ActionOperation(
    "withdraw_promotion",
    ReasonArguments,
    idempotent=False,
    permission="promotion.withdraw",
    scope=Scope.FILTERED,
    redact=False,
)
