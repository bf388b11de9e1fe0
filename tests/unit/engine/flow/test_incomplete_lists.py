"""`diff` rejects an incomplete list, because a missing document would look deleted."""

from dataclasses import replace
from typing import Any

import pytest

from molecule.engine.protocol.instructions import Finish
from molecule.model.effect import ErrorClass
from molecule.model.errors import Conflict
from molecule.model.runtime.execution_states import ExecutionState
from tests.fakes.dispatching_execution import PayloadReplica
from tests.fakes.distributed_execution import DistributedExecution
from tests.fakes.executions import a_process, at_points, documents
from tests.fakes.keyed_execution import KeyedExecution
from tests.fakes.repair_plans import RedriveRequest, check_redrive
from tests.fakes.target import Target
from tests.unit.cluster.builders import Replica

GIVEN = documents(*({"id": f"c{number}"} for number in range(4)))
DIFF = "{id: changes, type: diff, by: id}"


def run_process(replica: Replica, name: str, steps: str, **given: Any) -> Finish:
    process = a_process(f"steps: [{steps}]")
    return KeyedExecution(replica, name, process, GIVEN, **given).run()


def changes(finish: Finish) -> list[tuple[str, str]]:
    assert finish.state is ExecutionState.COMPLETED, finish.failure
    return [(document.value["change"], document.value["key"]) for document in finish.documents]


@pytest.mark.parametrize(
    ("on_error", "behind"),
    [
        ("dead_letter", DIFF),
        ("fail_document", f"{{id: in, type: guard, name: g, concurrency: 1, body: [{DIFF}]}}"),
    ],
)
def test_a_document_that_failed_is_not_taken_for_gone(on_error: str, behind: str) -> None:
    replica = Replica()
    assert len(changes(run_process(replica, "e1", behind))) == 4
    bad = f"{{id: bad, type: raise, code: X, when: id = 'c0', on_error: {on_error}}}"
    steps = f"{bad}, {{id: put, type: target.put}}, {behind}"
    for point in range(0, 12, 3):
        finish = run_process(replica, f"e2-{point}", steps, crash=at_points([point]))
        assert finish.failure is not None, finish
        assert (finish.state, finish.failure.code) == (ExecutionState.FAILED, "incomplete")
    assert changes(run_process(replica, "e3", behind)) == []


@pytest.mark.parametrize(
    "step",
    [
        "{id: few, type: filter, if: id != 'c2'}",
        "{id: few, type: return, when: id = 'c2'}",
        "{id: few, type: raise, code: X, when: id = 'c2', on_error: drop}",
    ],
)
def test_a_document_dropped_on_purpose_counts_as_removed(step: str) -> None:
    replica = Replica()
    changes(run_process(replica, "e1", DIFF))
    found = run_process(replica, "e2", f"{step}, {DIFF}")
    assert ("removed", "c2") in [
        (one.value.get("change"), one.value.get("key")) for one in found.documents
    ]


def test_a_dead_letter_in_another_path_does_not_make_the_list_incomplete() -> None:
    replica = Replica()
    tell = "{id: tell, type: target.put, on_error: dead_letter}"
    steps = f"{{id: both, type: parallel, take: b, paths: {{a: [{tell}], b: [{DIFF}]}}}}"
    for number in range(5):
        target = Target(failures={"both/tell": [(ErrorClass.PERMANENT, False)]})
        finish = run_process(replica, f"e{number}", steps, target=target, seed=number)
        assert finish.state is ExecutionState.COMPLETED, finish.failure


@pytest.mark.parametrize("on_error", ["fail", "dead_letter"])
def test_a_verified_doubt_in_a_part_keeps_the_list_complete_but_a_dead_letter_does_not(
    on_error: str,
) -> None:
    """One that was in doubt went on alone there, and came back with the others."""
    verify = "{steps: [{id: ask, type: target.ask, of: each/tell}], done_if: count > 0}"
    tell = f"{{id: tell, type: target.tell, verify: {verify}, on_error: {on_error}}}"
    each = f"{{id: each, type: foreach, size: 2, concurrency: 2, spread: true, steps: [{tell}]}}"
    unknown = (ErrorClass.TRANSIENT_UNKNOWN, True)
    refused = (ErrorClass.PERMANENT, False)
    target = Target(failures={"each/tell": [unknown if on_error == "fail" else refused]})
    process = a_process(f"steps: [{each}, {DIFF}]")
    finish = DistributedExecution(PayloadReplica(), process, GIVEN, target=target).run()
    if on_error == "fail":
        assert len(changes(finish)) == len(GIVEN)
    else:
        assert finish.failure is not None
        assert finish.failure.code == "incomplete"


def test_a_redrive_through_a_diff_step_needs_permission_to_repeat() -> None:
    bad = "{id: bad, type: raise, code: X, on_error: dead_letter}"
    definition = a_process(f"steps: [{bad}, {DIFF}, {{id: put, type: target.put}}]").definition
    asked = RedriveRequest("bad", "bad", "bad", "raised", "X", may_repeat=False)
    with pytest.raises(Conflict, match="changes"):
        check_redrive(definition, asked)
    check_redrive(definition, replace(asked, may_repeat=True))
    check_redrive(definition, replace(asked, begins_at="put"))
