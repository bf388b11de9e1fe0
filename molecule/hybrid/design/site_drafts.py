"""On a site, decide whether a draft of its hub may run.

Invariant: a draft runs only where the hub could deploy it now without a review at the site.
"""

from collections.abc import Mapping
from typing import Any

from molecule.access.grants import Resource
from molecule.access.policy import Actor, ActorKind
from molecule.hybrid.deployment import site_policy
from molecule.hybrid.feature_interface import HybridContext
from molecule.model.errors import Forbidden
from molecule.model.hybrid import policy_refusals
from molecule.model.operations.connections import CHECK_CONNECTION
from molecule.model.operations.declaration.base import Operation
from molecule.model.operations.design import SEND_STEP
from molecule.model.operations.replays import REPLAY
from molecule.node.design import live_tasks


def admit(
    context: HybridContext, operation: Operation, environment: str, *, has_files: bool
) -> Mapping[str, Any]:
    """Return the arguments that the site adds to a request, or raise its refusal."""
    if operation.relay is None or operation.relay.files != "design":
        return {}
    residency = context.residency
    if has_files or operation is not REPLAY:
        _require_deployable(context, environment)
        if operation is not CHECK_CONNECTION and not residency.shared(environment):
            raise policy_refusals.not_shared("running a draft", "structure", environment)
    if operation is SEND_STEP:
        residency.require_shared("payloads", environment, "confirming a draft's write")
    shows_values = residency.allows("design", environment) and residency.shares(
        "payloads", environment
    )
    return {"details_for_hub": True} if operation is REPLAY and shows_values else {}


def _require_deployable(context: HybridContext, environment: str) -> None:
    state, is_regulated = context.state(), context.config.security.is_regulated
    if not environment:
        advice = policy_refusals.remedy("site.environments", "ENVIRONMENT")
        raise Forbidden(f"the environment is not in the setting `site.environments`; {advice}")
    if refusal := site_policy.change_refusal(
        state, context.residency, environment, is_regulated=is_regulated
    ):
        raise Forbidden(f"the site does not run this draft, because {refusal.message}")
    rollout = Actor(ActorKind.HUB, "")
    live_tasks.require_unguarded(state, rollout, Resource(environment), place=" at the site")
    # Until the first deployment, no binding limits where the site's own secrets are sent.
    if is_regulated and context.bindings().policy(environment).stored.in_use is None:
        raise Forbidden(
            "the site has the regulated profile, so it runs drafts only after a first deployment "
            f"to {environment}: deploy a process there"
        )
