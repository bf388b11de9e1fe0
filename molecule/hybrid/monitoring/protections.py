"""Report, on a site, the encryption and the allow list that really apply to an environment."""

import re
from typing import Any, get_args

from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.views import outbound_views
from molecule.hybrid.residency import Residency
from molecule.model.hybrid import report
from molecule.model.settings.hybrid_settings import Shared, SiteSettings
from molecule.model.settings.outbound_list import OutboundList
from molecule.node.access.encryption import ENCRYPTION


def of(state: ClusterState, settings: SiteSettings, environment: str) -> dict[str, Any]:
    """Return the fields of a `SiteEnvironment`."""
    stored = outbound_views.stored_list(state, environment)
    # The first environment that enables encryption does so for the whole cluster.
    fields = {
        "encrypted": bool(state.access.kinds.get(ENCRYPTION.name)),
        "restricted": bool(stored),
    }
    if not stored or not _shares_hosts(Residency(settings), environment):
        return fields
    hosts = OutboundList.decode(stored).hosts
    valid = [host for host in hosts if re.fullmatch(report.GLOB_PATTERN, host)]
    listed = valid[: report.PATTERNS_MAX]
    return {**fields, "allowed_hosts": listed, "allowed_hosts_omitted": len(hosts) - len(listed)}


def _shares_hosts(residency: Residency, environment: str) -> bool:
    """Return whether the site has opted in to showing the hub everything.

    The list describes the site's network, including hosts that the hub has never named. No single
    opt-in covers that, and an upgrade must not widen one.
    """
    shares_all = residency.shared(environment).issuperset(get_args(Shared))
    return shares_all and residency.allows("administer")
