"""Random processes with lists, parts and races, whose owners die or hand them back anywhere."""

import random
from collections import Counter
from copy import deepcopy

from hypothesis import given, settings
from hypothesis import strategies as st

from molecule.definition.process.model import MaxFailed
from molecule.model.effect import ErrorClass
from molecule.model.runtime.execution_states import ExecutionState
from tests.fakes.executions import Execution, a_process, at_points, documents
from tests.fakes.target import Target
from tests.properties.handing_back import HandedBack
from tests.properties.process_strategies import BLOCKS, Numbering, Step, trees, written
from tests.properties.test_engine_crashes import without_reads
from tests.properties.test_engine_failures import ended, harsher, no_effect_is_repeated

LISTS: tuple[Step, ...] = (
    {"type": "split", "path": "[{'n': n}, {'n': n + 1}]"},
    {"type": "sort", "by": {"by": "n % 3", "order": "descending"}},
    {"type": "aggregate", "by": {"odd": "n % 2"}, "sum": {"n": "n"}},
)


def richer(steps: list[Step], chance: random.Random, *, races: bool) -> list[Step]:
    """The same with steps that split and join lists, and `finally`; with `races`, who is first
    counts."""
    found: list[Step] = []
    for step in steps:
        made = {**step}
        for name in ("then", "else", "default", "steps", "body"):
            if isinstance(made.get(name), list):
                made[name] = richer(made[name], chance, races=races)
        if made["type"] in ("branch", "parallel"):
            made["paths"] = {
                name: richer(part, chance, races=races) for name, part in made["paths"].items()
            }
        if made["type"] == "try" and chance.random() < 0.5:
            made["finally"] = [{"id": f"{made['id']}-last", "type": "target.put"}]
        if races and made["type"] == "foreach":
            made |= {"ordered": False, "concurrency": 3}
        if races and made["type"] == "parallel" and "take" not in made:
            made["wait_for"] = "any"
        found.append(made)
        if chance.random() < (0.5 if made["type"] in BLOCKS else 0.2):
            found.append({"id": f"{made['id']}-list", **deepcopy(chance.choice(LISTS))})
    return found


@settings(max_examples=100, deadline=None)
@given(
    steps=trees(),
    number=st.integers(1, 4),
    ends=st.tuples(
        st.sets(st.integers(0, 150), max_size=3),
        st.sets(st.integers(1, 80), min_size=1, max_size=4),
    ),
    races=st.booleans(),
    seed=st.integers(0, 100_000),
)
def test_effects_are_the_same_after_crashes_and_handovers(
    steps: list[Step],
    number: int,
    ends: tuple[set[int], set[int]],
    races: bool,
    seed: int,
) -> None:
    crashes, leaves = ends
    numbering, chance = Numbering(), random.Random(seed)
    made = richer(numbering.steps(steps, ""), chance, races=races)
    called = {
        name: f"trigger: {{type: called}}\nsteps: {written(inner)}"
        for name, inner in numbering.called.items()
    }
    process = a_process("steps: " + written(made), called=called)
    values = documents(*({"n": n} for n in range(number)))
    calm = Execution(process, values, seed=seed)
    calm.signal("go")
    state = calm.run().state
    stormy = HandedBack(process, values, leaves=leaves, crash=at_points(crashes), seed=seed)
    stormy.signal("go")

    assert stormy.run().state is state

    once = {step.path for step in process.definition.all_steps() if step.type == "target.tell"}
    contents: dict[str, set[bytes]] = {}
    for key, content in stormy.target.received:
        contents.setdefault(key, set()).add(content)
    assert all(len(found) == 1 for found in contents.values()), contents
    for key, count in Counter(stormy.target.keys()).items():
        if key.split("/", 1)[1].rsplit("/", 1)[0] in once:
            assert count == 1, f"{key} arrived {count} times"
    if state is ExecutionState.COMPLETED and not races:
        assert without_reads(stormy) == without_reads(calm)
        assert set(stormy.target.keys()) == set(calm.target.keys())
    assert stormy.kept.intents == {}


@settings(max_examples=60, deadline=None)
@given(
    steps=trees(),
    number=st.integers(1, 3),
    crashes=st.sets(st.integers(0, 100), max_size=2),
    leaves=st.sets(st.integers(1, 60), max_size=2),
    seed=st.integers(0, 100_000),
)
def test_no_effect_in_doubt_is_repeated_after_crashes_and_handovers(
    steps: list[Step], number: int, crashes: set[int], leaves: set[int], seed: int
) -> None:
    numbering, chance = Numbering(), random.Random(seed)
    races = chance.random() < 0.5
    made = harsher(richer(numbering.steps(steps, ""), chance, races=races), chance)
    called = {
        name: f"trigger: {{type: called}}\nsteps: {written(richer(inner, chance, races=races))}"
        for name, inner in numbering.called.items()
    }
    process = a_process("steps: " + written(made), called=called, max_failed=MaxFailed(1_000))
    target = Target()
    for step in process.definition.all_steps():
        if step.type == "target.tell" and chance.random() < 0.6:
            unknown = [(ErrorClass.TRANSIENT_UNKNOWN, chance.random() < 0.7)]
            target.failures[step.path] = unknown * chance.randint(1, 3)
    values = documents(*({"n": n} for n in range(number)))
    execution = HandedBack(
        process, values, target=target, leaves=leaves, crash=at_points(crashes), seed=seed
    )
    execution.signal("go")

    finish = ended(execution, chance)

    no_effect_is_repeated(process, target)
    assert len({document.id for document in finish.documents}) == len(finish.documents)
