"""The span that caused an execution: kept with it, and by its parts."""

import pytest

from molecule.cluster.lifecycle import execution_json
from molecule.cluster.rules import replay_table
from molecule.cluster.state.cluster_state import RULES_VERSION
from molecule.model.encoding import trace_context
from molecule.model.encoding.trace_context import Sampling, TraceContext
from tests.unit.cluster.builders import Replica
from tests.unit.cluster.rules.executions.test_child_executions import begin
from tests.unit.cluster.state.test_operator_controls import restored

CAME = TraceContext(b"t" * 16, b"s" * 8, Sampling.YES)


def test_trace_context_is_stored_shown_and_passed_to_parts() -> None:
    replica = Replica()
    token = replica.start("e1", trace=CAME.packed)
    begin(replica, "e1", token, "k")
    kept = [execution.trace for execution in restored(replica).executions.values()]
    assert kept == [CAME.packed] * 2
    shown = execution_json.execution_view(replica.state, replica.execution("e1"))
    assert shown["traceparent"] == CAME.header
    part = trace_context.execution_context("e1~1", replica.execution("e1~1").trace)
    assert part.trace == CAME.trace


@pytest.mark.parametrize(
    ("rules", "trace"), [(replay_table.FIRST_RELEASE, CAME.packed), (RULES_VERSION, b"odd")]
)
def test_members_with_older_rules_and_nonsense_keep_nothing(rules: int, trace: bytes) -> None:
    replica = Replica(rules=rules)
    replica.submit("e1", trace=trace)
    assert replica.execution("e1").trace == b""
