"""The promotion rule of an environment, and the versions that have met it."""

from dataclasses import asdict, dataclass
from typing import Final

from molecule.access import policy
from molecule.access.policy import Actor
from molecule.cluster.state.cluster_state import ClusterState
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
    """Return the rule of an environment, or None if it has none."""
    record = state.access.get(RULES.name, environment)
    return None if record is None else RULES.decode(record)


def conditions_of(state: ClusterState, environment: str) -> list[str]:
    """Return the names of the conditions that an environment's rule sets."""
    rule = rule_of(state, environment) or PromotionRule()
    return [condition for condition, is_on in asdict(rule).items() if is_on]


def accepts_requests(state: ClusterState, environment: str, actor: Actor) -> bool:
    """Return whether an environment requires approval or is visible to the actor.

    Any other environment may belong to another tenant, so even its name stays hidden.
    """
    return "approval" in conditions_of(state, environment) or policy.allows_somewhere(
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
