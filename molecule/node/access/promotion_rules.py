"""The promotion rule of an environment, and the versions that have met it."""

from dataclasses import asdict, dataclass, replace
from typing import Final

from molecule.access import policy
from molecule.access.grants import Resource
from molecule.access.policy import Actor, ActorKind
from molecule.cluster.state.cluster_state import ClusterState
from molecule.model.operations.deployments import PROMOTE
from molecule.model.operations.promotions import GET_PROMOTION
from molecule.node.access.records.record_store import RecordKind

CHECKS: Final = ("tests", "lint", "owner")


@dataclass(frozen=True, slots=True)
class PromotionRule:
    """The conditions for changing what is deployed in an environment."""

    approval: bool = False
    tests: bool = False
    lint: bool = False
    owner: bool = False
    deployer: bool = False
    """Whether a change needs approval unless its author may promote to the environment."""

    @property
    def checks(self) -> tuple[str, ...]:
        """The names of the checks that each new version must pass."""
        return tuple(name for name in CHECKS if getattr(self, name))


@dataclass(frozen=True, slots=True)
class Clearance:
    """The approval and the checks with which a version was deployed to an environment."""

    approver: str
    checks: tuple[str, ...]


RULES: Final = RecordKind("promotion_rule", PromotionRule)
CLEARANCES: Final = RecordKind("promotion_clearance", Clearance)


def clearance_name(environment: str, process: str, version: str) -> str:
    """Return the name of the record of a version's clearance."""
    return f"{environment}/{process}/{version}"


def rule_of(state: ClusterState, environment: str) -> PromotionRule | None:
    """Return the conditions that apply to every author, or None if there are none."""
    rule = replace(_stored(state, environment), deployer=False)
    return None if rule == PromotionRule() else rule


def _stored(state: ClusterState, environment: str) -> PromotionRule:
    record = state.access.get(RULES.name, environment)
    return PromotionRule() if record is None else RULES.decode(record)


def needs_approval(state: ClusterState, actor: Actor, target: Resource) -> bool:
    """Return whether a change that `actor` makes to `target` must wait for another user."""
    return _stored(state, target.environment).approval or needs_deployer(state, actor, target)


def needs_deployer(state: ClusterState, actor: Actor, target: Resource) -> bool:
    """Return whether the condition `deployer` keeps `actor` from changing `target` directly."""
    if not _stored(state, target.environment).deployer:
        return False
    is_rollout = actor.kind is ActorKind.HUB and not actor.limits  # It has passed the hub's rule.
    # A cluster's only environment is also the one in which its designers work.
    is_later_stage = target.environment in state.environments and len(state.environments) > 1
    return is_later_stage and not (is_rollout or policy.allows(actor, PROMOTE.permission, target))


def is_guarded(state: ClusterState, actor: Actor, target: Resource) -> bool:
    """Return whether files that `actor` has written must pass an approval or checks to run."""
    return rule_of(state, target.environment) is not None or needs_deployer(state, actor, target)


def conditions_of(state: ClusterState, environment: str) -> list[str]:
    """Return the names of the conditions that an environment's rule sets."""
    return [name for name, is_on in asdict(_stored(state, environment)).items() if is_on]


def accepts_requests(state: ClusterState, environment: str, actor: Actor) -> bool:
    """Return whether an environment requires approval or is visible to the actor.

    Any other environment may belong to another tenant, so even its name stays hidden.
    """
    return _stored(state, environment).approval or policy.allows_somewhere(
        actor, GET_PROMOTION.permission, environment
    )


def is_cleared(state: ClusterState, environment: str, process: str, version: str) -> bool:
    """Return whether the version has met the environment's rule before, or there is no rule."""
    rule = rule_of(state, environment)
    if rule is None:
        return True
    record = state.access.get(CLEARANCES.name, clearance_name(environment, process, version))
    if record is None:
        return False
    clearance = CLEARANCES.decode(record)
    has_approval = bool(clearance.approver) or not rule.approval
    return has_approval and set(rule.checks) <= set(clearance.checks)
