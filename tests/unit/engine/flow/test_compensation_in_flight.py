"""The cluster records a compensable effect while its outcome is still unknown."""

import pytest

from molecule.engine.protocol.instructions import Instruction, PerformRequest
from molecule.model.runtime.execution_states import ExecutionState
from tests.fakes.executions import Crashed
from tests.fakes.target import Target
from tests.unit.engine.flow.test_compensation import (
    PERMANENT,
    an_execution,
    compensable_step,
    received_effects,
)

S = ExecutionState


def test_an_execution_cancelled_during_its_first_effect_is_compensated() -> None:
    recorded = []

    def crash(point: str, instruction: Instruction) -> bool:
        is_sent = isinstance(instruction, PerformRequest) and instruction.step.path == "flight"
        if is_sent:
            recorded.append(execution.undo)
        return is_sent and point == "after"

    execution = an_execution(
        f"  - {compensable_step('flight')}\n  - {compensable_step('hotel')}", crash=crash
    )
    with pytest.raises(Crashed):
        execution.attempt()
    assert recorded == ["registered"] * 2, "else the cluster ends it at once, whatever it did"
    execution.is_cancelled = True
    assert execution.run().state is S.CANCELLED
    assert received_effects(execution) == ["flight", "flight/unflight"]


def test_an_effect_that_definitely_failed_is_not_compensated() -> None:
    target = Target(failures={"safe/flight": [(PERMANENT, False)]})
    caught = "[{steps: [{id: caught, type: log, message: x}]}]"
    execution = an_execution(
        f"""
  - {{id: safe, type: try, body: [{compensable_step("flight", "safe/")}], catch: {caught}}}
  - {{id: w, type: wait, for: 1h}}
""",
        target=target,
    )
    assert execution.attempt().state is S.WAITING
    assert (execution.kept.intents_ever, execution.undo) == (["e1/safe/flight/0"], "")
