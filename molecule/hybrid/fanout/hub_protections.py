"""Find the protections of an environment that stay at the hub when it is attached to sites."""

from molecule.cluster.state.records.quota import QUOTA_KIND
from molecule.hybrid.feature_interface import HybridContext
from molecule.model.operations import environments, erasure
from molecule.model.operations.declaration.base import Operation
from molecule.model.operations.declaration.coverage import HubOnly
from molecule.model.settings import outbound_list
from molecule.node.access.encryption import ENCRYPTION
from molecule.node.retention.policies import HOLDS, POLICIES


def protections_not_at_sites(context: HybridContext, environment: str) -> list[str]:
    """Return a warning for each protection that the environment has here, and no site receives."""
    records, access, prefix = context.records, context.state().access, f"{environment}/"
    is_set: dict[Operation, object] = {
        # The request of one environment encrypts all of them.
        environments.ENABLE_ENCRYPTION: records.all(ENCRYPTION),
        environments.SET_OUTBOUND: access.get(outbound_list.RECORD_KIND, environment),
        environments.SET_QUOTA: access.get(QUOTA_KIND, environment),
        environments.CHANGE_BINDING: context.bindings().policy(environment).stored.bound,
        erasure.SET_RETENTION_POLICY: any(one.startswith(prefix) for one in records.all(POLICIES)),
        erasure.PLACE_HOLD: any(one.startswith(prefix) for one in records.all(HOLDS)),
    }
    return [
        _warning(operation.coverage, environment)
        for operation, value in is_set.items()
        if value and isinstance(operation.coverage, HubOnly)
    ]


def _warning(coverage: HubOnly, environment: str) -> str:
    sentences = (
        f"{coverage.subject} of {environment} covers only the hub, not its sites.",
        coverage.note,
        f"At each site, run `{coverage.command.format(environment=environment)}`.",
    )
    return " ".join(filter(None, sentences))
