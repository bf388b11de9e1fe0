"""Recount what each environment uses, and compare it with the counters that quotas rely on."""

from collections.abc import Iterator

from molecule.cluster.rules.scheduling import quotas
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.records.quota import Usage
from molecule.model.runtime.execution_states import ExecutionState


def check(state: ClusterState) -> Iterator[str]:
    """Yield a message for each environment whose counters are wrong."""
    recounted = {name: Usage(token_last=usage.token_last) for name, usage in state.usage.items()}
    for execution in state.executions.values():
        usage = recounted.setdefault(execution.environment, Usage())
        usage.backlog += 1
        usage.running += execution.state is ExecutionState.ASSIGNED
        usage.documents_bytes += quotas.input_bytes(state, execution)
    for table in state.retained.values():
        for record in table.values():
            if record.environment:
                usage = recounted.setdefault(record.environment, Usage())
                usage.documents_bytes += quotas.documents_bytes(state, record.digests)
    for name, usage in recounted.items():
        if usage != (counted := quotas.usage_of(state, name)):
            yield f"usage of {name}: counted {counted}, recounted {usage}"
