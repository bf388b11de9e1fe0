"""Operations on promotion requests and the deployment history.

The handlers check each permission for every process that a request changes.
"""

from typing import Annotated, Final

from pydantic import Field

from molecule.model.operations.declaration.base import (
    ActionOperation,
    ReadOperation,
    ReasonArguments,
)
from molecule.model.operations.declaration.coverage import Covered
from molecule.model.operations.declaration.parameters import (
    ENVIRONMENT,
    FRESH,
    PAGE,
    Parameter,
)
from molecule.model.operations.declaration.placement import Local
from molecule.model.operations.declaration.routes import JsonBody, Route
from molecule.model.operations.declaration.scopes import Scope
from molecule.model.schemas.access.promotions import (
    ChangeSetPage,
    ChangeSetShape,
    ChangeSetWithDiff,
    PromotionTargetPage,
)

REQUEST_PROMOTION: Final = "promotion.request"
"""Held in the source of a promotion, this lets a caller ask for one that they may not make."""


class ApprovalArguments(ReasonArguments, total=False):
    """A decision on a promotion request. Only an approval takes `accept_replay`."""

    accept_replay: Annotated[
        str, Field(max_length=64, description="The ID from a `replay_not_accepted` error.")
    ]


LIST_PROMOTIONS = ReadOperation(
    "promotions",
    permission="promotion.list",
    scope=Scope.FILTERED,
    whole_list=True,
    redact=False,
    runs=Local.DEPLOYMENT,
    query=(ENVIRONMENT, Parameter("all", "If `true`, also list closed requests.", "flag"), *PAGE),
    route=Route(
        "GET /promotions",
        "List the promotion requests that wait for approval.",
        name="list_promotions",
        returns=ChangeSetPage,
    ),
)
LIST_PROMOTION_TARGETS = ReadOperation(
    "promotion_targets",
    permission=REQUEST_PROMOTION,
    scope=Scope.FILTERED,
    whole_list=True,
    redact=False,
    runs=Local.DEPLOYMENT,
    query=PAGE,
    route=Route(
        "GET /promotion-targets",
        "List the environments to which you may request a promotion.",
        name="list_promotion_targets",
        tag="promotions",
        returns=PromotionTargetPage,
    ),
)
GET_PROMOTION = ReadOperation(
    "promotion",
    permission="promotion.read",
    scope=Scope.FILTERED,
    redact=False,
    runs=Local.DEPLOYMENT,
    query=(FRESH,),
    route=Route(
        "GET /promotions/{promotion}",
        "Show a promotion request or an entry of the deployment history, with its diff.",
        name="show_promotion",
        returns=ChangeSetWithDiff,
    ),
)
LIST_DEPLOYMENTS = ReadOperation(
    "deployments",
    permission="process.history",
    scope=Scope.FILTERED,
    whole_list=True,
    redact=False,
    runs=Local.DEPLOYMENT,
    query=(ENVIRONMENT, Parameter("process", "Name of a changed process."), *PAGE),
    route=Route(
        "GET /deployments",
        "List past deployments, with who made and approved them, and why.",
        name="list_deployments",
        tag="promotions",
        returns=ChangeSetPage,
    ),
)
APPROVE_PROMOTION = ActionOperation(
    "approve_promotion",
    ApprovalArguments,
    idempotent=False,
    needs_worker=True,
    permission="promotion.approve",
    scope=Scope.FILTERED,
    redact=False,
    runs=Local.DEPLOYMENT,
    at_sites=Covered.ROLLED_OUT,
    route=Route(
        "POST /promotions/{promotion}/approve",
        "Approve another user's request, which deploys it.",
        body=JsonBody("ChangeBody"),
        returns=ChangeSetShape,
    ),
)
REJECT_PROMOTION = ActionOperation(
    "reject_promotion",
    ApprovalArguments,
    idempotent=False,
    permission="promotion.reject",
    scope=Scope.FILTERED,
    redact=False,
    runs=Local.DEPLOYMENT,
    route=Route(
        "POST /promotions/{promotion}/reject",
        "Reject a request.",
        body=JsonBody("ChangeBody"),
        returns=ChangeSetShape,
        wait_s=60,
    ),
)
WITHDRAW_PROMOTION = ActionOperation(
    "withdraw_promotion",
    ApprovalArguments,
    idempotent=False,
    permission="promotion.withdraw",
    scope=Scope.FILTERED,
    redact=False,
    runs=Local.DEPLOYMENT,
    route=Route(
        "POST /promotions/{promotion}/withdraw",
        "Withdraw your own request.",
        body=JsonBody("ChangeBody"),
        returns=ChangeSetShape,
        wait_s=60,
    ),
)
