"""Random processes whose rounds are spread over nodes, killed at random points.

They do what they do when each round runs in its place: same results, same effects, as often.
"""

from typing import Any

from hypothesis import event, given, settings
from hypothesis import strategies as st

from molecule.cluster.invariants import state_checks
from molecule.model.effect import ErrorClass
from molecule.model.runtime.execution_states import ExecutionState
from tests.fakes.dispatching_execution import PayloadReplica
from tests.fakes.distributed_execution import DistributedExecution
from tests.fakes.executions import Execution, a_process, at_points, documents
from tests.fakes.target import Target
from tests.properties.process_strategies import Numbering, Step, trees, written
from tests.properties.test_engine_crashes import without_reads

_OF_WHOLE = {"await": "wait", "book": "tell"}
"""Leaves that no part can have, and what stands for them here."""


def spread_out(found: Any) -> Any:
    """The same steps, in which every outer `foreach` spreads its rounds, if it may."""
    if isinstance(found, list):
        return [spread_out(one) for one in found]
    if not isinstance(found, dict) or found.get("each"):
        return found  # no document could leave a part alone
    if found.get("type") == "foreach" and found == _for_parts(found):
        return {**found, "concurrency": found["concurrency"] + 1, "spread": True}
    return {name: spread_out(value) for name, value in found.items()}


def _for_parts(found: Any) -> Any:
    if isinstance(found, list):
        return [_for_parts(one) for one in found]
    if isinstance(found, dict):
        return {name: _for_parts(value) for name, value in found.items()}
    return _OF_WHOLE.get(found, found) if isinstance(found, str) else found


@st.composite
def with_rounds(draw: st.DrawFn) -> list[Step]:
    """Steps that begin with a `foreach` that has several rounds."""
    size, at_once = draw(st.integers(1, 2)), draw(st.integers(1, 3))
    inner = _for_parts(draw(trees(depth=1)))
    each: Step = {"type": "foreach", "size": size, "concurrency": at_once, "steps": inner}
    return [each, *draw(trees(depth=1))]


@settings(max_examples=100, deadline=None)
@given(
    steps=with_rounds(),
    number=st.integers(3, 6),
    crashes=st.sets(st.integers(0, 200), max_size=6),
    unknown=st.lists(st.booleans(), max_size=2),
    seed=st.integers(0, 1_000),
)
def test_a_distributed_foreach_has_the_same_effects_despite_crashes(
    steps: list[Step], number: int, crashes: set[int], unknown: list[bool], seed: int
) -> None:
    def process(given: list[Step]) -> Any:
        numbering = Numbering()
        made = numbering.steps(given, "")
        called = {
            name: f"trigger: {{type: called}}\nsteps: {written(inner)}"
            for name, inner in numbering.called.items()
        }
        return a_process("steps: " + written(made), called=called)

    given_documents = documents(*({"n": n} for n in range(number)))
    calm = Execution(process(steps), given_documents, seed=seed)
    state = calm.run().state

    replica = PayloadReplica()
    spread = process(spread_out(steps))
    once = {step.path for step in spread.definition.all_steps() if step.type == "target.tell"}
    target = Target()
    # As in the test without parts: there a document in doubt may fare otherwise than the others.
    may_doubt = not any(word in str(steps) for word in ("'raise'", "'refill'", "'repeat'"))
    for path in sorted(once)[:may_doubt]:
        target.failures[path] = [(ErrorClass.TRANSIENT_UNKNOWN, was) for was in unknown]
    crash = at_points(crashes)
    stormy = DistributedExecution(
        replica, spread, given_documents, target=target, crash=crash, seed=seed
    )
    finish = stormy.run()
    event(f"parts: {min(len(stormy.parts), 3)}")

    assert finish.state is state is ExecutionState.COMPLETED, finish
    assert without_reads(stormy) == without_reads(calm)
    assert set(stormy.target.keys()) == set(calm.target.keys())
    for key in set(stormy.target.keys()):
        path = key.split("/", 1)[1].rsplit("/", 1)[0]
        sent = [content for name, content in stormy.target.received if name == key]
        assert len(set(sent)) == 1, f"{key} was sent with other bytes: {sent}"
        assert path not in once or len(sent) == 1, f"{key} arrived {len(sent)} times"
    assert not replica.state.executions
    assert state_checks.violations(replica.state) == []
