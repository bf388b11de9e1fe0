"""`collect`: documents of many executions are in a list that waits, or in one execution's input."""

from typing import Any

import pytest

from molecule.cluster.apply import StateMachine
from molecule.cluster.invariants import state_checks
from molecule.cluster.state.command_outcome import Applied, Outcome, Rejected
from molecule.cluster.state.entry_changes import EntryResult
from molecule.cluster.state.execution import Execution
from molecule.config import Limits, Timing
from molecule.model.naming.ids import ExecutionId
from molecule.scheduler.liveness import Liveness
from molecule.scheduler.planner import Moment, plan
from molecule.wire.v1 import commands_pb2 as wire
from tests.unit.cluster.builders import ENVIRONMENT, Replica, reason


def began(outcome: Outcome) -> str:
    """The execution that goes on with the list; empty when it is not complete."""
    assert isinstance(outcome, Applied), outcome
    return str(outcome.facts.get("value", ""))


def waiting(replica: Replica) -> list[str]:
    """What is in lists that wait."""
    assert state_checks.violations(replica.state) == []
    queues = replica.state.item_queues.values()
    return [item.value for queue in queues for item in queue.items.values()]


def execution_of(replica: Replica, outcome: Outcome) -> Execution:
    return replica.state.executions[ExecutionId(began(outcome))]


def input_of(result: EntryResult) -> list[bytes]:
    """What the executions begin with that this entry accepted."""
    rows = [row for row in result.changes.payloads if row.slot == "input"]
    return [row.payload.inline for row in rows if row.payload is not None]


def planned(replica: Replica) -> list[wire.Command]:
    """What a leader would do about lists now."""
    liveness = Liveness()
    liveness.track_nodes(replica.state, now_ms=0)
    moment = Moment(0, replica.at_ms)
    found = plan(replica.state, liveness, moment, timing=Timing(), limits=Limits())
    return [one.command for one in found if one.reason == "collected"]


def three(**bounds: int) -> tuple[Replica, list[int]]:
    replica = Replica(slots=9, **bounds)
    return replica, [replica.start(f"e{number}") for number in (1, 2, 3)]


def test_the_list_goes_on_in_one_execution_like_the_one_that_brought_the_last() -> None:
    replica, tokens = three()
    keyed = replica.start("e4", track={"order": "7"}, priority=3, concurrency_key="c")
    assert began(replica.collect("e1", tokens[0], "f", "1", count=3)) == ""
    assert began(replica.collect("e2", tokens[1], "g", "2", count=3)) == ""
    assert waiting(replica) == ["1", "2"]
    last = wire.CollectDocument(
        execution="e4", token=keyed, effect_key="h", step="gather", key="k", document="3", count=3
    )
    result = replica.result(collect_document=last)
    execution = execution_of(replica, result.outcomes[0])
    assert input_of(result) == [b"[1,2,3]"]
    assert (execution.begins_at, execution.process, execution.version) == ("gather", "orders", "v1")
    assert (execution.track, execution.priority) == ((("order", "7"),), 3)
    assert (execution.concurrency_key, execution.actor) == ("c", "collect:gather")
    assert waiting(replica) == []
    assert replica.state.collections == {}


def test_a_document_is_added_once_however_often_its_command_is_repeated() -> None:
    replica, (first, second, _) = three()
    replica.collect("e1", first, "f", "1", count=2)
    assert began(replica.collect("e1", first, "f", "1", count=2)) == ""
    replica.confirm("e1", first, "f")
    replica.checkpoint("e1", first, 1)
    assert reason(replica.collect("e1", first, "f", "1", count=2, sequence=0)) == "stale_sequence"
    # As after `failover: restart`, which begins anew under the same effect keys.
    assert began(replica.collect("e1", first, "f", "1", count=2)) == ""
    assert waiting(replica) == ["1"]
    name = began(replica.collect("e2", second, "g", "2", count=2))
    assert name == began(replica.collect("e2", second, "g", "2", count=2))
    assert waiting(replica) == []
    assert len(replica.state.executions) == 4


def test_keys_and_steps_have_lists_of_their_own() -> None:
    replica, (first, second, third) = three()
    replica.collect("e1", first, "f", "1", count=2)
    assert began(replica.collect("e2", second, "g", "2", count=2, key="other")) == ""
    assert began(replica.collect("e3", third, "h", "3", count=2, step="second")) == ""
    assert len(replica.state.collections) == 3
    assert began(replica.collect("e3", third, "i", "4", last=True))
    assert waiting(replica) == ["2", "3"]


def test_a_collected_document_stays_in_the_list_after_its_execution_ends() -> None:
    replica, (first, second, third) = three()
    replica.collect("e1", first, "f", "1")
    replica.collect("e2", second, "g", "2")
    replica.end("e1", first)
    replica.end("e2", second, "FAILED")
    result = replica.result(
        collect_document=wire.CollectDocument(
            execution="e3",
            token=third,
            effect_key="h",
            step="gather",
            key="k",
            document="3",
            last=True,
        )
    )
    assert input_of(result) == [b"[1,2,3]"]


def test_a_list_whose_time_is_over_goes_on_as_it_is() -> None:
    replica, (first, second, _) = three()
    replica.collect("e1", first, "f", "1", timeout_ms=5_000)
    replica.at_ms += 4_000
    replica.collect("e2", second, "g", "2", timeout_ms=60_000)
    assert planned(replica) == []
    ((until_ms, name),) = replica.state.collection_ends
    early = wire.EndCollection(
        epoch=replica.state.epoch, environment=ENVIRONMENT, name=name.queue, until_ms=until_ms
    )
    assert reason(replica.say(end_collection=early)) == "too_early"
    replica.at_ms += 1_000
    (command,) = planned(replica)
    result = replica.commit(command)
    assert input_of(result) == [b"[1,2]"]
    assert replica.commit(command).outcomes == (Rejected("unknown_collection"),)
    assert (planned(replica), waiting(replica)) == ([], [])


def test_a_list_waits_while_nothing_more_is_accepted() -> None:
    replica, (first, second, _) = three(pending_executions_max=3)
    replica.collect("e1", first, "f", "1", count=2, timeout_ms=5_000)
    full = replica.collect("e2", second, "g", "2", count=2)
    assert full == Rejected("overloaded", {"limit": "pending_executions_max"})
    assert waiting(replica) == ["1"]
    replica.at_ms += 5_000
    assert planned(replica) == []
    replica.end("e1", first)
    assert len(planned(replica)) == 1
    assert began(replica.collect("e2", second, "g", "2", count=2))


@pytest.mark.parametrize(
    ("bounds", "refused"),
    [
        ({"queue_item_bytes_max": 2}, Rejected("limit", {"limit": "queue_item_bytes_max"})),
        ({"collection_bytes_max": 255}, Rejected("limit", {"limit": "collection_bytes_max"})),
        ({"queues_bytes_max": 255}, Rejected("queue_full", {"limit": "queues_bytes_max"})),
    ],
)
def test_bounds_are_kept(bounds: dict[str, int], refused: Rejected) -> None:
    replica, (first, second, _) = three(**bounds)
    assert isinstance(replica.collect("e1", first, "f", "1"), Applied)
    assert replica.collect("e2", second, "g", "123456") == refused
    assert waiting(replica) == ["1"]


def test_a_list_that_is_complete_needs_no_room_where_lists_wait() -> None:
    replica, (first, second, third) = three(queues_bytes_max=566)
    replica.collect("e1", first, "f", "1", count=2, key="a")
    replica.collect("e2", second, "g", "2", count=2, key="b")
    full = replica.collect("e3", third, "h", "3", count=3, key="a")
    assert full == Rejected("queue_full", {"limit": "queues_bytes_max"})
    # Nothing else makes room: refused, both would wait until their time is over.
    assert began(replica.collect("e3", third, "h", "3", count=2, key="a"))
    assert waiting(replica) == ["2"]


def test_an_old_token_and_an_old_leader_change_nothing() -> None:
    replica, (first, *_) = three()
    assert reason(replica.collect("e1", first - 1, "f", "1")) == "stale_token"
    assert reason(replica.say(end_collection=wire.EndCollection(epoch=0))) == "stale_epoch"
    fields: dict[str, Any] = {"step": ""}
    assert reason(replica.collect("e1", first, "f", "1", **fields)) == "invalid"


def test_a_restored_replica_goes_on_with_the_same_lists() -> None:
    replica, (first, second, third) = three()
    replica.collect("e1", first, "f", "1", key="a")
    replica.collect("e2", second, "g", "2", key="a")
    replica.collect("e3", third, "h", "3", key="b")
    machine = replica.machine
    replica.machine = StateMachine.restore(
        sorted(machine.rows(), reverse=True), index=machine.index, term=1, rolling_hash=b""
    )
    assert replica.machine.state_hash() == machine.state_hash()
    result = wire.CollectDocument(
        execution="e3", token=third, effect_key="i", step="gather", key="a", document="4", count=3
    )
    assert input_of(replica.result(collect_document=result)) == [b"[1,2,4]"]
    assert waiting(replica) == ["3"]


def test_a_list_keeps_its_large_files_and_passes_them_to_its_execution() -> None:
    replica = Replica()
    for name, is_last in (("a", False), ("b", True)):
        token = replica.start(name)
        parts = [wire.DocumentRef(digest=name * 64, size_bytes=9)]
        outcome = replica.collect(name, token, name, "{}", refers_to=parts, last=is_last)
        replica.end(name, token)
        assert replica.state.documents[name * 64].count == 1
    assert replica.execution(outcome.facts["value"]).input.digests == ("a" * 64, "b" * 64)
    assert replica.state.documents["a" * 64].count == 1
