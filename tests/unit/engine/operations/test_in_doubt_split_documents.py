"""When parts of a split document are in doubt, the document is resumed only once."""

from collections import Counter

import pytest

from molecule.engine.protocol.instructions import Finish
from molecule.model.effect import ErrorClass
from molecule.model.runtime.execution_states import ExecutionState
from tests.fakes.executions import Execution, a_process, documents
from tests.fakes.target import Target

PARTS = "{id: parts, type: split, path: '[$, $]'}, {id: tell, type: target.tell}"
TAKE_UP = {
    "finally": f"type: try, body: [{PARTS}], finally: [{{id: last, type: target.tell}}]",
    "into": "type: call, process: called, into: made",
    "repeat": f"type: repeat, until: $execution.round = 2, max: 3, delay: 1s, steps: [{PARTS}]",
}


def ended(execution: Execution) -> Finish:
    """Its end; a person says each time that it was done."""
    finish = execution.run()
    while finish.state is ExecutionState.IN_DOUBT:
        for key in [key for key, how in execution.kept.intents.items() if how == ""]:
            execution.answer(key, "done")
        finish = execution.run()
    return finish


@pytest.mark.parametrize("block", TAKE_UP.values(), ids=TAKE_UP)
@pytest.mark.parametrize("unknown", [1, 2])
def test_a_document_comes_again_once_however_many_parts_were_in_doubt(
    block: str, unknown: int
) -> None:
    process = a_process(
        f"steps: [{{id: all, {block}}}, {{id: after, type: target.tell}}]",
        called={"called": f"trigger: {{type: called}}\nsteps: [{PARTS}]"},
    )
    target = Target(failures={"all/tell": [(ErrorClass.TRANSIENT_UNKNOWN, True)] * unknown})
    finish = ended(Execution(process, documents({"n": 1}, {"n": 2}), target=target))
    assert finish.state is ExecutionState.COMPLETED
    assert set(Counter(target.keys()).values()) == {1}
    assert len({document.id for document in finish.documents}) == len(finish.documents)


@pytest.mark.parametrize("seed", range(12))
def test_no_document_is_lost_when_paths_in_a_finally_were_in_doubt(seed: int) -> None:
    paths = "{a: [{id: a, type: target.tell}], b: [{id: b, type: target.tell}]}"
    parallel = f"{{id: p, type: parallel, wait_for: 1, paths: {paths}}}"
    process = a_process(
        f"steps: [{{id: t, type: try, body: [{{id: x, type: target.put}}], finally: [{parallel}]}}]"
    )
    unknown = [(ErrorClass.TRANSIENT_UNKNOWN, True)]
    target = Target(failures={"t/p/a": unknown * (seed % 3), "t/p/b": unknown * (seed % 2 + 1)})
    inputs = documents({"n": 0}, {"n": 1})
    finish = ended(Execution(process, inputs, target=target, seed=seed))
    assert finish.state is ExecutionState.COMPLETED
    assert [document.value for document in finish.documents] == [{"n": 0}, {"n": 1}]
