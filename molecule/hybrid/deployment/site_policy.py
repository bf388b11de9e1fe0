"""Decide, on a site, whether the hub may deploy to an environment and which errors it may see."""

from molecule.cluster.state.cluster_state import ClusterState
from molecule.hybrid.residency import Residency
from molecule.model.errors import (
    ApprovalRequired,
    ChecksFailed,
    CredentialNotApproved,
    InvalidProcess,
    MoleculeError,
    TestsRequired,
)
from molecule.model.hybrid import policy_refusals
from molecule.model.hybrid.deployment import PROBLEM_LENGTH_MAX, Problem
from molecule.model.hybrid.report import Trust
from molecule.model.settings import credential_bindings, outbound_grants, outbound_list
from molecule.model.settings.outbound_list import OutboundList
from molecule.model.settings.security_settings import SecuritySettings
from molecule.node.access import promotion_rules
from molecule.node.access.records import site_attachment_records


def ownership_refusal(
    state: ClusterState, residency: Residency, environment: str
) -> Problem | None:
    """Return why the hub may not see or manage the environment, or None if it may."""
    if not residency.includes(environment):
        return Problem(
            code="environment_not_shared",
            message=f"the site's setting `site.environments` does not include {environment}; "
            + policy_refusals.remedy("site.environments", environment),
        )
    if site_attachment_records.is_managed(state, environment):
        return None
    # An environment that is unchanged since a hub deployed it can be attached again.
    deployments = state.deployed_in(environment)
    authors = [each.actor for each in deployments]
    if deployments:
        authors.append(state.environments[environment].actor)
    if all(map(site_attachment_records.is_from_hub, authors)):
        return None
    return Problem(
        code="local_environment",
        message=(
            f"the site has deployed its own processes to {environment}: delete them at the site, "
            "or use another environment"
        ),
    )


def change_refusal(
    state: ClusterState, residency: Residency, environment: str, *, is_regulated: bool
) -> Problem | None:
    """Return why the hub may not change the environment now, or None if it may."""
    if refusal := ownership_refusal(state, residency, environment):
        return refusal
    if not site_attachment_records.is_managed(state, environment):
        message = f"the site has not yet learned that {environment} is attached to it"
        return Problem(code="not_attached", message=message, is_temporary=True)
    return outbound_refusal(state, environment, is_regulated=is_regulated)


def outbound_refusal(
    state: ClusterState, environment: str, *, is_regulated: bool
) -> Problem | None:
    """Refuse an unrestricted environment at a site that is regulated or restricts any other.

    Otherwise the hub could escape the allow lists by choosing a new name.
    """
    restricted = state.access.kinds.get(outbound_list.RECORD_KIND, {})
    if environment in restricted or not (restricted or is_regulated):
        return None
    cause = "has the regulated profile" if is_regulated else "restricts outbound connections"
    return Problem(
        code="outbound_list_required",
        message=(
            f"the site {cause}, but {environment} has no allow list: run "
            f"`molecule environment outbound set {environment}` at the site"
        ),
    )


def trust(state: ClusterState, residency: Residency, security: SecuritySettings) -> Trust:
    """Return how far the site trusts the hub's deployers."""
    lists = state.access.kinds.get(outbound_list.RECORD_KIND, {})
    if not lists and not security.is_regulated:
        return "full" if security.trust_hub else "restricted"
    if open_environments(state, residency, security):
        return "partial"
    return "restricted" if any(map(residency.includes, lists)) else "none"


def open_environments(
    state: ClusterState, residency: Residency, security: SecuritySettings
) -> list[str]:
    """Return the environments in which neither grants nor a narrow list limit the hub."""
    lists = state.access.kinds.get(outbound_list.RECORD_KIND, {})
    unlisted = [
        name
        for name, settings in state.environments.items()
        if security.trust_hub
        if name not in lists and site_attachment_records.is_from_hub(settings.actor)
    ]
    wide = [name for name, record in lists.items() if _is_wide(OutboundList.decode(record.value))]
    return sorted(filter(residency.includes, unlisted + wide))


def _is_wide(allowed: OutboundList) -> bool:
    return outbound_list.allows_all_hosts_or_files(allowed.hosts, allowed.file_roots)


def policy_version(state: ClusterState, environment: str) -> str:
    """Return a value that changes with the environment's allow list, bindings, rule and grants."""
    kinds = (outbound_list.RECORD_KIND, credential_bindings.RECORD_KIND, promotion_rules.RULES.name)
    records = (state.access.get(kind, environment) for kind in kinds)
    # The grants that a hub's own attempt adds must not make it repeat a rejected request.
    grants = sum(
        name.rpartition("/")[0] == environment
        and not site_attachment_records.is_from_hub(record.actor)
        for name, record in state.access.kinds.get(outbound_grants.RECORD_KIND, {}).items()
    )
    return "/".join(map(str, (*(record.version if record else 0 for record in records), grants)))


def describe_error(residency: Residency, error: MoleculeError, environment: str = "") -> Problem:
    """Return the error as the hub may see it. Errors in the hub's own files keep their message."""
    if not isinstance(error, InvalidProcess | ChecksFailed | TestsRequired | ApprovalRequired):
        error = residency.filter_error(error, environment)
    return to_problem(error)


def to_problem(error: MoleculeError) -> Problem:
    """Return an error's code and message, and whether a later attempt may succeed unchanged."""
    return Problem(
        code=error.code[:64],
        message=error.message[:PROBLEM_LENGTH_MAX],
        is_temporary=error.retryable or isinstance(error, ApprovalRequired | CredentialNotApproved),
    )
