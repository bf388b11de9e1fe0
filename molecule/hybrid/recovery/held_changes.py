"""Name the sites that a hub's successful change does not reach, or that lack a value for it."""

from collections.abc import Mapping
from typing import Any

from molecule.hybrid.deployment.actions import attached_sites
from molecule.hybrid.fanout.clusters import Clusters
from molecule.hybrid.feature_interface import HybridContext
from molecule.hybrid.moves import dropped_sites
from molecule.model.hybrid.relay import READ_SITE
from molecule.model.operations.declaration.base import ActionOperation, Audited, Operation
from molecule.model.operations.declaration.coverage import Covered, HubOnly
from molecule.model.operations.deployments import PROMOTE, ROLL_BACK
from molecule.model.operations.promotions import APPROVE_PROMOTION
from molecule.node.access import visibility
from molecule.node.moves import missing_values, site_holds


def rolls_out(operation: Operation) -> bool:
    """Return whether an operation makes a change that a rollout takes to the sites."""
    if not isinstance(operation, ActionOperation) or operation.audited is Audited.AS_READ:
        return False
    coverage = operation.coverage
    return coverage.rolls_out if isinstance(coverage, HubOnly) else coverage is Covered.ROLLED_OUT


def warnings(
    context: HybridContext,
    environment: str,
    process: str,
    response: Mapping[str, Any],
    clusters: Clusters | None,
) -> list[str]:
    """Return the warnings that a response lacks. Without `clusters`, they name no site."""

    def may_name(site: str) -> bool:
        return clusters is not None and clusters.permits(site, READ_SITE)

    environment, site = response.get("environment") or environment, response.get("site", "")
    found = site_holds.warnings(context.state(), environment, only_site=site, may_name=may_name)
    dropped = dropped_sites.of(context.records, environment, site) if environment else []
    if sites := sorted(each.site for each in dropped if not process or process in each.processes):
        found.append(
            f"this change does not reach {site_holds.site_names(sites, may_name)}, which left "
            f"{environment} and kept the earlier deployment. Attach each such site again, or stop "
            f"its work with `molecule site forget SITE --environment {environment} --pause`"
        )
    return [each for each in found if each not in response.get("warnings", ())]


async def unset_values(
    context: HybridContext, operation: Operation, environment: str, clusters: Clusters | None
) -> list[str]:
    """Check the sites' values after a rollback or a promotion. An `apply` checks them itself."""
    if clusters is None or operation not in (ROLL_BACK, PROMOTE, APPROVE_PROMOTION):
        return []
    sites = attached_sites(context.records, environment)
    visible = [site for site in sites if clusters.permits(site, READ_SITE)]
    with visibility.limited_to(clusters.actor, operation.permission):
        return await missing_values.of_deployed(
            context.state(), context.sources, environment, visible
        )
