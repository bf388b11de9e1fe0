"""Queues: put once, with one execution at a time, in order, within their bounds, and restored."""

import pytest

from molecule.cluster.apply import StateMachine
from molecule.cluster.invariants import state_checks
from molecule.cluster.state.command_outcome import Applied, Outcome, Rejected
from molecule.cluster.state.records.queue_item import QueueName
from molecule.model.naming.ids import ExecutionId, ProcessName
from molecule.wire.v1 import commands_pb2 as wire
from tests.unit.cluster.builders import ENVIRONMENT, Replica, reason

PARCELS = QueueName(ENVIRONMENT, "parcels")
FAILED = QueueName(ENVIRONMENT, "parcels.failed")


def taken(outcome: Outcome) -> str:
    assert isinstance(outcome, Applied), outcome
    return str(outcome.facts["value"])


def values(replica: Replica, name: QueueName = PARCELS) -> list[str]:
    """Of all items that are in the queue or with an execution."""
    assert state_checks.violations(replica.state) == []
    queue = replica.state.item_queues.get(name)
    return [item.value for item in queue.items.values()] if queue is not None else []


def filled(*items: str, **options: int) -> tuple[Replica, int]:
    """Items as `value` or `value:key`, put by an execution that has ended."""
    replica = Replica(**options)
    token = replica.start("putter")
    for number, text in enumerate(items):
        value, _, key = text.partition(":")
        assert isinstance(replica.put("putter", token, f"f{number}", value, key=key), Applied)
    replica.end("putter", token)
    return replica, replica.start("e1")


def test_a_repeated_put_adds_one_item() -> None:
    replica = Replica()
    token = replica.start("e1")
    first = replica.put("e1", token, "f1", "1")
    again = replica.put("e1", token, "f1", "1")
    assert isinstance(first, Applied)
    assert isinstance(again, Applied)
    assert first.facts["value"] == again.facts["value"]
    replica.confirm("e1", token, "f1")
    replica.checkpoint("e1", token, 1)
    assert reason(replica.put("e1", token, "f1", "1", sequence=0)) == "stale_sequence"
    assert values(replica) == ["1"]


def test_items_are_taken_in_order_by_one_execution_each() -> None:
    replica, first = filled("1", "2", "3")
    second = replica.start("e2")
    assert taken(replica.take("e1", first, "g")) == "[1]"
    assert taken(replica.take("e2", second, "g", 5)) == "[2,3]"
    assert taken(replica.take("e1", first, "h")) == "[]"
    assert len(values(replica)) == 3


def test_a_later_owner_gets_the_same_items_and_a_late_copy_none() -> None:
    replica, token = filled("1", "2")
    assert taken(replica.take("e1", token, "g")) == "[1]"
    replica.end("e1", token, "PENDING")
    assert replica.assign("e1")
    token = replica.execution("e1").token
    assert taken(replica.take("e1", token, "g")) == "[1]"
    replica.confirm("e1", token, "g")
    replica.checkpoint("e1", token, 1)
    assert reason(replica.take("e1", token, "g", sequence=0)) == "stale_sequence"
    # As after `failover: restart`, which begins anew under the same effect keys.
    assert taken(replica.take("e1", token, "g")) == "[1]"


def test_an_empty_answer_stays_empty_for_whoever_asks_again() -> None:
    replica, token = filled()
    assert taken(replica.take("e1", token, "g")) == "[]"
    other = replica.start("e2")
    replica.put("e2", other, "f", "1")
    assert taken(replica.take("e1", token, "g")) == "[]"
    assert taken(replica.take("e2", other, "g")) == "[1]"


@pytest.mark.parametrize(("state", "left"), [("COMPLETED", []), ("FAILED", ["1"])])
def test_an_item_is_gone_when_its_execution_completed(state: str, left: list[str]) -> None:
    replica, token = filled("1")
    replica.take("e1", token, "g")
    replica.end("e1", token, state)
    assert values(replica) == left


def test_a_cancelled_execution_gives_its_items_back_without_a_delay() -> None:
    replica, token = filled("1", "2")
    replica.take("e1", token, "g")
    replica.say(cancel_execution=wire.CancelExecution(execution="e1"))
    replica.end("e1", token, "PENDING", reason="stopped")
    assert taken(replica.take("e2", replica.start("e2"), "g")) == "[1]"


def test_an_item_that_fails_too_often_moves_to_the_failed_queue() -> None:
    replica, token = filled("1")
    replica.take("e1", token, "g")
    replica.end("e1", token, "FAILED")
    token = replica.start("e2")
    assert taken(replica.take("e2", token, "g")) == "[]", "not at once"
    replica.at_ms += 1_000
    assert taken(replica.take("e2", token, "h")) == "[1]"
    replica.end("e2", token, "FAILED")
    assert values(replica) == []
    assert values(replica, FAILED) == ["1"]
    # What fails there stays there.
    token = replica.start("e3")
    replica.take("e3", token, "g", queue="parcels.failed", tries=1)
    replica.end("e3", token, "FAILED")
    assert values(replica, FAILED) == ["1"]


def test_an_item_waits_until_the_previous_item_of_its_key_is_done() -> None:
    replica, first = filled("1:a", "2:a", "3:b", "4")
    assert taken(replica.take("e1", first, "g", 9)) == "[1,3,4]"
    second = replica.start("e2")
    assert taken(replica.take("e2", second, "g", 9)) == "[]"
    replica.end("e1", first, "FAILED")
    replica.at_ms += 500
    assert taken(replica.take("e2", second, "h", 9)) == "[]", "2 does not overtake 1"
    replica.at_ms += 500
    assert taken(replica.take("e2", second, "i", 9)) == "[1,3,4]"
    replica.end("e2", second)
    assert taken(replica.take("e3", replica.start("e3"), "g", 9)) == "[2]"


def test_a_delay_holds_back_one_item_and_those_of_its_key() -> None:
    replica = Replica()
    token = replica.start("e1")
    replica.put("e1", token, "f1", "1", key="a", delay_ms=5_000)
    replica.put("e1", token, "f2", "2", key="a")
    replica.put("e1", token, "f3", "3")
    assert taken(replica.take("e1", token, "g1", 9)) == "[3]"
    replica.at_ms += 5_000
    assert taken(replica.take("e1", token, "g2", 9)) == "[1]"


def test_bounds_are_kept_and_a_full_queue_is_told_from_an_item_that_is_too_large() -> None:
    replica = Replica(queue_items_max=2, queue_item_bytes_max=4, queues_bytes_max=755)
    token = replica.start("e1")
    assert replica.put("e1", token, "f1", "12345") == Rejected(
        "limit", {"limit": "queue_item_bytes_max"}
    )
    assert isinstance(replica.put("e1", token, "f2", "1234"), Applied)
    assert isinstance(replica.put("e1", token, "f3", "1"), Applied)
    assert replica.put("e1", token, "f4", "1") == Rejected(
        "queue_full", {"limit": "queue_items_max"}
    )
    assert isinstance(replica.put("e1", token, "f5", "123", queue="other"), Applied)
    assert replica.put("e1", token, "f6", "12", queue="other") == Rejected(
        "queue_full", {"limit": "queues_bytes_max"}
    )
    replica.take("e1", token, "g", 9)
    replica.end("e1", token)
    assert values(replica) == []
    assert replica.state.items_bytes == {ENVIRONMENT: 253}


@pytest.mark.parametrize("wrong", [{"queue": ""}, {"queue": "a/b"}, {"value": ""}])
def test_an_invalid_queue_name_or_value_is_refused(wrong: dict[str, str]) -> None:
    replica = Replica()
    token = replica.start("e1")
    assert reason(replica.put("e1", token, "f1", **{"value": "1", **wrong})) == "invalid"
    if "queue" in wrong:
        assert reason(replica.take("e1", token, "f1", **wrong)) == "invalid"  # type: ignore[arg-type]  # a queue


@pytest.mark.parametrize(
    ("bounds", "queue"),
    [({"queues_bytes_max": 502}, "sorted"), ({"queue_items_max": 2}, "parcels")],
)
def test_an_execution_that_took_an_item_may_put_one_into_a_full_queue(
    bounds: dict[str, int], queue: str
) -> None:
    replica = Replica(**bounds)
    first = replica.start("first")
    for number in (1, 2):
        assert isinstance(replica.put("first", first, f"k{number}", str(number)), Applied)
    assert reason(replica.put("first", first, "k3", "3")) == "queue_full"
    # Nothing else makes room: refused, no item would ever leave.
    token = replica.start("second", "n2")
    replica.take("second", token, "take")
    assert isinstance(replica.put("second", token, "put", "1", queue=queue), Applied)
    assert reason(replica.put("first", first, "k3", "3")) == "queue_full"
    more = [replica.put("second", token, f"more{at}", "1", queue=queue) for at in range(2)]
    assert [reason(outcome) for outcome in more] == ["", "queue_full"]
    replica.end("second", token)
    assert state_checks.violations(replica.state) == []


def test_an_old_token_moves_nothing() -> None:
    replica, token = filled("1")
    assert reason(replica.put("e1", token - 1, "f", "2")) == "stale_token"
    assert reason(replica.take("e1", token - 1, "g")) == "stale_token"
    assert values(replica) == ["1"]


def test_a_restored_replica_hands_out_the_same() -> None:
    replica, token = filled("1:a", "2:a", "3", "4:b")
    replica.take("e1", token, "g")
    replica.end("e1", token, "FAILED")
    token = replica.start("e2")
    replica.take("e2", token, "g")
    machine = replica.machine
    rows = sorted(machine.rows(), reverse=True)
    replica.machine = StateMachine.restore(
        rows, index=machine.index, term=1, rolling_hash=machine.rolling_hash
    )
    assert replica.machine.state_hash() == machine.state_hash()
    assert replica.state.item_queues == machine.state.item_queues
    assert taken(replica.take("e2", token, "h", 9)) == "[4]"
    replica.end("e2", token, "FAILED")
    assert state_checks.violations(replica.state) == []


def with_trigger(*items: str) -> tuple[Replica, int]:
    """A process whose trigger takes from the queue; the trigger's token."""
    replica, _ = filled(*items)
    replica.deploy("packing", trigger_on=True, has_trigger=True)
    given = wire.AssignTrigger(
        epoch=replica.state.epoch,
        environment=ENVIRONMENT,
        process="packing",
        node="n1",
        incarnation=1,
    )
    outcome = replica.say(assign_trigger=given)
    assert isinstance(outcome, Applied), outcome
    return replica, outcome.value


def submitted(replica: Replica, name: str, serial: int, token: int, **fields: str) -> Outcome:
    item = wire.QueueItem(queue="parcels", serial=serial)
    return replica.submit(name, process="packing", trigger_token=token, item=item, **fields)


def test_an_item_leaves_its_queue_in_the_entry_that_accepts_its_execution() -> None:
    replica, token = with_trigger("1:a", "2:a")
    first, second = replica.state.item_queues[PARCELS].items
    assert isinstance(submitted(replica, "x1", first, token), Applied)
    assert values(replica) == ["2"]
    again = submitted(replica, "x2", first, token, idempotency_key="key of x1")
    assert isinstance(again, Applied)
    assert again.facts["execution"] == "x1"
    assert reason(submitted(replica, "x3", first, token)) == "item_taken"
    assert isinstance(submitted(replica, "x4", second, token), Applied)
    assert values(replica) == []
    assert {"x1", "x4"} <= set(replica.state.executions)


def test_an_item_that_an_execution_has_is_not_submitted() -> None:
    replica, token = with_trigger("1")
    (serial,) = replica.state.item_queues[PARCELS].items
    replica.take("e1", replica.execution("e1").token, "g")
    assert reason(submitted(replica, "x1", serial, token)) == "item_taken"


def test_a_trigger_sets_aside_what_is_no_input() -> None:
    replica, token = with_trigger("1:a", "2:a")
    first, _ = replica.state.item_queues[PARCELS].items
    item = wire.QueueItem(queue="parcels", serial=first)

    def aside(token: int) -> Outcome:
        return replica.say(
            set_item_aside=wire.SetItemAside(
                environment=ENVIRONMENT, process="packing", trigger_token=token, item=item
            )
        )

    assert reason(aside(token - 1)) == "stale_token"
    assert isinstance(aside(token), Applied)
    assert aside(token) == Applied(0, {"repeated": True})
    assert (values(replica), values(replica, FAILED)) == (["2"], ["1"])
    assert replica.state.triggers[ENVIRONMENT, ProcessName("packing")].token == token
    assert ExecutionId("e1") in replica.state.executions
