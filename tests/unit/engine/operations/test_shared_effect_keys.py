"""`once` effects that share a custom `effect_key` still happen once each."""

from collections import Counter

import pytest

from molecule.engine.checkpoints import positions
from molecule.model.codec import payload
from molecule.model.effect import ErrorClass
from molecule.model.runtime.execution_states import ExecutionState
from tests.fakes.executions import Execution, a_process, at_points, documents
from tests.fakes.target import Target

KEY = "effect_key: \"'order/x/1'\""
BESIDE = {
    "steps": f"""
steps:
  - id: both
    type: parallel
    paths:
      one: [{{id: book, type: target.tell, body: "'a flight'", {KEY}}}]
      two: [{{id: bill, type: target.tell, body: "'a bill'", {KEY}}}]
""",
    "documents": f"""
steps:
  - id: each
    type: foreach
    concurrency: 2
    steps: [{{id: book, type: target.tell, body: n, {KEY}}}]
""",
}


@pytest.mark.parametrize("is_unknown", [False, True], ids=["answered", "in doubt"])
@pytest.mark.parametrize("steps", BESIDE.values(), ids=BESIDE)
def test_effects_with_one_key_happen_one_after_the_other_and_once(
    steps: str,
    is_unknown: bool,
) -> None:
    process = a_process(steps)
    given = documents({"n": 1}, {"n": 2}) if "foreach" in steps else documents({"n": 1})
    for point in range(16):
        target = Target()
        if is_unknown:
            target.failures["x"] = [(ErrorClass.TRANSIENT_UNKNOWN, True)]
        execution = Execution(process, given, target=target, crash=at_points([point]), seed=point)
        finish = execution.run()
        while finish.state is ExecutionState.IN_DOUBT:
            (key,) = (key for key, how in execution.kept.intents.items() if how == "")
            # A person sees the request and looks for it at the target.
            asked = positions.requests(execution.kept.position, execution.kept.blobs)[key]
            arrived = payload.encode_value(asked.body) in {body for _, body in target.received}
            execution.answer(key, "done" if arrived else "not_done")
            finish = execution.run()
        assert finish.state is ExecutionState.COMPLETED
        assert execution.most_at_once <= 1
        assert Counter(Counter(body for _, body in target.received).values()) == {1: 2}, point
