"""Operations on the standby location."""

from typing import Annotated, Literal, NotRequired

from pydantic import Field

from molecule.model.operations.declaration.base import (
    ActionOperation,
    ReadOperation,
    ReasonArguments,
)
from molecule.model.operations.declaration.parameters import (
    FRESH,
)
from molecule.model.operations.declaration.placement import Local
from molecule.model.operations.declaration.routes import JsonBody, Route
from molecule.model.schemas.cluster.standby import (
    ProtectionBody,
    ProtectionShape,
    StandbyShape,
    SwitchoverBody,
    SwitchoverShape,
)
from molecule.model.schemas.cluster.standby_recovery import StandbyPromotion


class SwitchoverArguments(ReasonArguments):
    """The location that is to become active."""

    to: str


class ProtectionArguments(ReasonArguments):
    """The requested protection mode."""

    mode: Literal["on", "off"]
    force: NotRequired[bool]


class PromoteStandbyArguments(ReasonArguments):
    """A request to promote the standby."""

    unprotected: Annotated[
        bool, Field(default=False, description="Verify effects even if protected mode was on.")
    ]


GET_STANDBY = ReadOperation(
    "standby",
    permission="standby.read",
    redact=False,
    diagnostic=True,
    runs=Local.MEMBERSHIP,
    query=(FRESH,),
    route=Route(
        "GET /standby",
        "Get the locations, the lag of each standby replica and the progress of a switchover.",
        name="standby_status",
        tag="cluster",
        returns=StandbyShape,
    ),
)
SET_PROTECTION = ActionOperation(
    "set_standby_protection",
    ProtectionArguments,
    idempotent=True,
    permission="standby.protect",
    redact=False,
    runs=Local.MEMBERSHIP,
    route=Route(
        "POST /standby/protection",
        "Set whether a `once` effect waits until the standby has stored its intent.",
        tag="cluster",
        body=ProtectionBody,
        returns=ProtectionShape,
    ),
)
PROMOTE_STANDBY = ActionOperation(
    "promote_standby",
    PromoteStandbyArguments,
    idempotent=True,
    permission="standby.promote",
    redact=False,
    diagnostic=True,
    runs=Local.MEMBERSHIP,
    route=Route(
        "POST /standby/promote",
        "Promote the location of the responding standby node. Refused while the primary runs.",
        tag="cluster",
        body=JsonBody("PromoteStandbyBody"),
        returns=StandbyPromotion,
    ),
)
SWITCH_OVER = ActionOperation(
    "switchover",
    SwitchoverArguments,
    idempotent=True,
    permission="standby.switchover",
    redact=False,
    runs=Local.MEMBERSHIP,
    route=Route(
        "POST /standby/switchover",
        "Start moving the work and the votes to the standby location. The leader completes it.",
        tag="cluster",
        body=SwitchoverBody,
        returns=SwitchoverShape,
    ),
)
