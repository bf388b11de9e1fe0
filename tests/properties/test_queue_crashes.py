"""Queues and lists under crashes and late copies: each document ends with one execution."""

import contextlib
from typing import Any

from hypothesis import given, settings
from hypothesis import strategies as st

from molecule.cluster.invariants import state_checks
from molecule.cluster.state.entry_changes import EntryResult
from molecule.cluster.state.records.queue_item import QueueName
from molecule.engine.protocol.instructions import Instruction
from molecule.model.codec import payload
from molecule.model.runtime.execution_states import ExecutionState
from molecule.wire.v1 import commands_pb2 as wire
from tests.fakes.executions import Crashed, a_process, at_points, documents
from tests.fakes.keyed_execution import KeyedExecution
from tests.fakes.target import Target
from tests.unit.cluster.builders import ENVIRONMENT, Replica

PUTS = """
steps:
  - {id: tell, type: target.put}
  - {id: hand, type: queue.put, queue: parcels, key: lane}
"""
TAKES = """
steps:
  - {id: fetch, type: queue.get, queue: parcels, max: 2}
  - {id: pack, type: target.put}
  - {id: rest, type: queue.get, queue: parcels, max: 9, output: {into: more}}
"""
GIVEN = documents(*({"id": f"d{number}", "lane": "ab"[number % 2]} for number in range(4)))


def queued(replica: Replica) -> list[str]:
    queue = replica.state.item_queues.get(QueueName(ENVIRONMENT, "parcels"))
    return [item.value for item in queue.items.values()] if queue is not None else []


@settings(max_examples=80, deadline=None)
@given(
    crashes=st.sets(st.integers(0, 60), max_size=6),
    late=st.lists(st.integers(0, 100), max_size=4),
    seed=st.integers(0, 1_000),
)
def test_each_document_is_put_once(crashes: set[int], late: list[int], seed: int) -> None:
    replica, dies, numbers = Replica(), at_points(crashes), iter(range(1_000_000))

    def crash(point: str, item: Instruction) -> bool:
        # Somewhere a copy of an earlier word arrives, in the name of whoever said it.
        if next(numbers) in late and execution.copies:
            replica.commit(execution.copies[seed % len(execution.copies)])
        return dies(point, item)

    execution = KeyedExecution(
        replica, "e1", a_process(PUTS), GIVEN, target=Target(), crash=crash, seed=seed
    )
    assert execution.run().state is ExecutionState.COMPLETED
    assert len(queued(replica)) == len(set(queued(replica))) == 4
    assert state_checks.violations(replica.state) == []


@settings(max_examples=120, deadline=None)
@given(
    turns=st.sets(st.integers(0, 30), max_size=6),
    dies_1=st.sets(st.integers(0, 30), max_size=4),
    dies_2=st.sets(st.integers(0, 30), max_size=4),
    late=st.integers(0, 40),
)
def test_each_item_goes_to_only_one_of_two_racing_executions(
    turns: set[int], dies_1: set[int], dies_2: set[int], late: int
) -> None:
    replica, target = Replica(), Target()
    KeyedExecution(replica, "e0", a_process(PUTS), GIVEN, target=Target()).run()
    process = a_process(TAKES)
    second = KeyedExecution(
        replica, "e2", process, documents({}), target=target, crash=at_points(dies_2)
    )
    first_dies, passed = at_points(dies_1), iter(range(1_000_000))

    def crash(point: str, item: Instruction) -> bool:
        number = next(passed)
        if number in turns and second.is_live:
            with contextlib.suppress(Crashed):
                second.attempt()
        if number == late and first.copies:
            replica.commit(first.copies[0])
        return first_dies(point, item)

    first: Any = KeyedExecution(replica, "e1", process, documents({}), target=target, crash=crash)
    first.run()
    if second.is_live:
        second.run()

    taken = []
    for one in (first, second):
        for document in one.finishes[-1].documents:
            more = document.value["more"] or []
            taken += [document.value, *(more if isinstance(more, list) else [more])]
    names = [item["id"] for item in taken]
    assert len(names) == len(set(names))
    assert len(names) + len(queued(replica)) == 4
    assert state_checks.violations(replica.state) == []


COLLECTS = """
steps:
  - {id: tell, type: target.put}
  - {id: gather, type: collect, by: lane, max: 2}
  - {id: whole, type: aggregate, by: {lane: lane}, count: n, list: {ids: id}}
  - {id: last, type: target.put}
"""


class Stored(Replica):
    """Keeps what executions begin with, as a store that follows the log."""

    def __init__(self) -> None:
        self.inputs: dict[str, bytes] = {}
        super().__init__()

    def commit(self, *commands: wire.Command) -> EntryResult:
        result = super().commit(*commands)
        for row in result.changes.payloads:
            if row.slot == "input" and row.payload:
                self.inputs[row.owner] = row.payload.inline
        return result


@settings(max_examples=60, deadline=None)
@given(
    crashes=st.lists(st.sets(st.integers(0, 30), max_size=4), min_size=4, max_size=4),
    late=st.integers(0, 40),
)
def test_a_list_goes_on_with_each_document_once(crashes: list[set[int]], late: int) -> None:
    replica, process, target = Stored(), a_process(COLLECTS), Target()
    brought: list[KeyedExecution] = []
    passed = iter(range(1_000_000))

    def crash(point: str, item: Instruction) -> bool:
        one = brought[-1]
        if next(passed) == late and one.copies:
            replica.commit(one.copies[0])
        return dies[len(brought) - 1](point, item)

    dies = [at_points(points) for points in crashes]
    for number, document in enumerate(GIVEN):
        brought.append(
            KeyedExecution(replica, f"e{number}", process, (document,), target=target, crash=crash)
        )
        assert brought[-1].run().documents == ()

    seen = []
    for name, execution in list(replica.state.executions.items()):
        assert execution.begins_at == "gather"
        documents_of = payload.decode_documents(replica.inputs[name])
        other = KeyedExecution(replica, name, process, documents_of, target=target)
        other.begins_at = execution.begins_at
        seen += [document.value for document in other.run().documents]
    assert sorted(seen, key=str) == [
        {"lane": "a", "n": 2, "ids": ["d0", "d2"]},
        {"lane": "b", "n": 2, "ids": ["d1", "d3"]},
    ]
    assert len(set(target.received)) == 6
    assert state_checks.violations(replica.state) == []


COMPARES = """
steps:
  - {id: tell, type: target.put}
  - {id: find, type: diff, by: id}
  - {id: last, type: target.put}
"""
SETS = st.dictionaries(st.sampled_from("abcd"), st.integers(0, 2), min_size=1)


def changed(before: dict[str, int], now: dict[str, int]) -> set[tuple[str, str]]:
    both = before.keys() & now.keys()
    return (
        {("added", key) for key in now.keys() - before.keys()}
        | {("removed", key) for key in before.keys() - now.keys()}
        | {("changed", key) for key in both if before[key] != now[key]}
    )


@settings(max_examples=60, deadline=None)
@given(
    sets=st.lists(SETS, min_size=1, max_size=4),
    crashes=st.sets(st.integers(0, 60), max_size=6),
    late=st.integers(0, 60),
)
def test_each_set_is_compared_with_the_last_one_that_was_completed(
    sets: list[dict[str, int]], crashes: set[int], late: int
) -> None:
    replica, process, dies = Replica(), a_process(COMPARES), at_points(crashes)
    passed = iter(range(1_000_000))
    executions: list[KeyedExecution] = []

    def crash(point: str, item: Instruction) -> bool:
        if next(passed) == late and executions[0].copies:
            replica.commit(executions[0].copies[0])
        return dies(point, item)

    before: dict[str, int] = {}
    for number, now in enumerate(sets):
        all_of_them = documents(*({"id": key, "n": n} for key, n in now.items()))
        name = f"e{number}"
        executions.append(
            KeyedExecution(replica, name, process, all_of_them, target=Target(), crash=crash)
        )
        found = executions[-1].run().documents
        assert {(one.value["change"], one.value["key"]) for one in found} == changed(before, now)
        before = now
    assert state_checks.violations(replica.state) == []
