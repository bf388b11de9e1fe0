"""Operations on the policy with which a site limits its hub.

Invariant: they are never relayed, because a hub must not widen its own limits.
"""

from typing import Final, TypedDict

from molecule.model.operations.declaration.base import ActionOperation, ReadOperation
from molecule.model.operations.declaration.parameters import FRESH
from molecule.model.operations.declaration.placement import Local
from molecule.model.operations.declaration.routes import Route
from molecule.model.schemas.hybrid.policy import OwnPolicyShape, PolicyBody
from molecule.model.settings.named_policies import PolicyName


class PolicyArguments(TypedDict, total=False):
    """A change to a policy. The parts apply in the order of their fields."""

    reset: bool
    policy: PolicyName
    allow_control: bool
    remove: dict[str, list[str]]
    add: dict[str, list[str]]
    environment: str
    reason: str


GET_SITE_POLICY: Final = ReadOperation(
    "site_policy",
    permission="site.read",
    redact=False,
    runs=Local.LINK,
    query=(FRESH,),
    route=Route(
        "GET /uplink/policy",
        "Return what this site shares with its hub and lets it do.",
        name="get_site_policy",
        tag="sites",
        returns=OwnPolicyShape,
    ),
)
SET_SITE_POLICY: Final = ActionOperation(
    "set_site_policy",
    PolicyArguments,
    permission="site.set_policy",
    idempotent=True,
    redact=False,
    runs=Local.LINK,
    route=Route(
        "POST /uplink/policy",
        "Change this site's policy on all nodes, without a restart.",
        tag="sites",
        body=PolicyBody,
        returns=OwnPolicyShape,
    ),
)
