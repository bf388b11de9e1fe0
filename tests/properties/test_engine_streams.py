"""Documents larger than memory: split little by little, with the same effects as all at once."""

from unittest import mock

import orjson
from hypothesis import given, settings
from hypothesis import strategies as st

from molecule.formats import streaming_split
from molecule.model.effect import ErrorClass
from molecule.model.runtime.execution_states import ExecutionState
from tests.fakes.executions import Execution, a_process, at_points, documents
from tests.fakes.target import Target
from tests.properties.process_strategies import Numbering, Step, trees, written
from tests.properties.test_engine_crashes import without_reads

FOREACH = """
steps:
  - {{id: parts, type: split, format: json_lines}}
  - {{id: each, type: foreach, size: {size}, concurrency: {at_once}, steps: {steps}}}
  - {{id: behind, type: target.put}}
"""


@settings(max_examples=100, deadline=None)
@given(
    steps=trees(),
    sizes=st.tuples(*(st.integers(low, high) for low, high in ((1, 3), (1, 3), (1, 5), (0, 12)))),
    crashes=st.sets(st.integers(0, 150), max_size=6),
    unknown=st.lists(st.booleans(), max_size=2),
    seed=st.integers(0, 1_000),
)
def test_a_stored_document_has_the_effects_of_one_in_memory_whatever_the_crashes(
    steps: list[Step],
    sizes: tuple[int, ...],
    crashes: set[int],
    unknown: list[bool],
    seed: int,
) -> None:
    numbering = Numbering()
    made = written(numbering.steps(steps, ""))
    called = {
        name: f"trigger: {{type: called}}\nsteps: {written(inner)}"
        for name, inner in numbering.called.items()
    }
    size, at_once, at_a_time, records = sizes
    text = FOREACH.format(size=size, at_once=at_once, steps=made)
    process = a_process(text, called=called)
    lines = b"".join(orjson.dumps({"n": n}) + b"\n" for n in range(records))
    whole = Execution(process, documents(lines.decode()), seed=seed)
    whole.signal("go")
    state = whole.run().state

    once = {step.path for step in process.definition.all_steps() if step.type == "target.tell"}
    target = Target()
    every = made + "".join(called.values())
    may_doubt = not any(word in every for word in ("type: raise", "when_empty", "type: repeat"))
    for path in sorted(once)[:may_doubt]:
        target.failures[path] = [(ErrorClass.TRANSIENT_UNKNOWN, was) for was in unknown]
    streamed = Execution(process, (), target=target, crash=at_points(crashes), seed=seed)
    streamed.given = documents(streamed.stored.keep("lines.json", lines))
    streamed.signal("go")
    with mock.patch.object(streaming_split, "_BATCH_RECORDS", at_a_time):
        finish = streamed.run()

    assert finish.state is state is ExecutionState.COMPLETED
    ended, wanted = without_reads(streamed), without_reads(whole)
    if unknown or "return" in every:
        # Parts of one document that are in doubt, or handed back, stand in the order of their end.
        ended.sort(key=repr)
        wanted.sort(key=repr)
    assert ended == wanted
    sent = target.keys()
    assert set(sent) == set(whole.target.keys())
    assert all(sent.count(key) == 1 for key in sent if "tell" in key)
    assert streamed.kept.intents == {}
