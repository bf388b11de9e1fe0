"""Decide which submissions may run before they are committed.

Both the receiving node and the state machine apply this rule.
"""

from molecule.cluster.rules import replay_table
from molecule.cluster.rules.scheduling import quotas
from molecule.cluster.state.cluster_state import ClusterState, Version
from molecule.model.runtime.versions import version_traits
from molecule.wire.v1 import commands_pb2 as wire


def is_eligible(
    version: Version, submission: wire.SubmitExecution, state: ClusterState | None = None
) -> bool:
    """Return whether the process has no effects and nothing needs a live execution record.

    Without `state`, only pure processes are eligible.
    """
    if not (version.is_pure or (state and _may_read(state, version, submission.environment))):
        return False
    return _is_eligible_version(version) and not (
        submission.concurrency_key
        or submission.expires_in_ms
        or submission.expires_at_ms
        # The remaining fields belong to retries, redrives and triggers.
        or submission.origin
        or submission.begins_at
        or submission.came_at_ms
        or submission.group
        or submission.trigger_token
        or submission.rerun_failed_before_ms
        or submission.HasField("redrive")
        or submission.HasField("item")
    )


def is_candidate(version: Version) -> bool:
    """Return whether any submission of this version can be eligible."""
    has_no_effects = version.is_pure or version_traits.ONLY_READS in version.traits
    return has_no_effects and _is_eligible_version(version)


def _may_read(state: ClusterState, version: Version, environment: str) -> bool:
    """Return whether the process only reads, and no cluster-wide limit has to count it first."""
    if (
        version_traits.ONLY_READS not in version.traits
        or state.rules_version < replay_table.SPECULATIVE_READS
    ):
        return False
    quota = quotas.quota_of(state, environment)
    if quota is not None and (quota.running or quota.rate):
        return False
    return not any(gate.is_gated for gate in version.gates)


def _is_eligible_version(version: Version) -> bool:
    return (
        version.isolation == "shared"
        and version.overlap == "allow"
        and not (version.keyed or version.prefer or version.spread)
        and not (version.timeout_ms or version.expires_ms or version.deadline)
    )
