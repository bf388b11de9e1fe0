"""Completion subscriptions: each event is queued once, and cycles are cut."""

from typing import Any

import orjson
import pytest

from molecule.cluster.invariants import state_checks
from molecule.cluster.snapshot import state_decoder, state_encoder
from molecule.cluster.state.command_outcome import Applied
from molecule.cluster.state.records.queue_item import QueueName
from molecule.model.naming import queue_names
from molecule.model.naming.ids import ExecutionId
from molecule.wire.v1 import commands_pb2 as wire
from tests.unit.cluster.builders import ENVIRONMENT, Replica

ALL = ("COMPLETED", "FAILED", "CANCELLED")


def hears(replica: Replica, process: str = "tell", of: str = "orders", on: Any = ALL) -> None:
    hearing = wire.Hearing(process=of, states=on)
    replica.deploy(process, trigger_on=True, has_trigger=True, hearing=hearing)


def told(replica: Replica, process: str = "tell") -> list[dict[str, Any]]:
    assert state_checks.violations(replica.state) == []
    queue = replica.state.item_queues.get(
        QueueName(ENVIRONMENT, queue_names.completion_queue(process))
    )
    return [orjson.loads(item.value) for item in queue.items.values()] if queue else []


def taken(replica: Replica, name: str, process: str = "tell") -> str:
    """The execution that the trigger makes of the first end."""
    place = QueueName(ENVIRONMENT, queue_names.completion_queue(process))
    serial = next(iter(replica.state.item_queues[place].items))
    item = wire.QueueItem(queue=place.queue, serial=serial)
    assert isinstance(replica.submit(name, process=process, item=item), Applied)
    return name


def test_an_end_is_told_with_what_is_known_of_it() -> None:
    replica = Replica()
    hears(replica)
    token = replica.start("e1", track={"order": "7"})
    assert told(replica) == []
    replica.end("e1", token, "FAILED", error_code="http_404", error="no", step="ask")
    (end,) = told(replica)
    assert (end["process"], end["execution"], end["state"]) == ("orders", "e1", "FAILED")
    assert end["error"] == {"code": "http_404", "message": "no", "step": "ask"}
    assert (end["track"], end["ended_at_ms"]) == ({"order": "7"}, replica.at_ms)


@pytest.mark.parametrize(("state", "count"), [("COMPLETED", 0), ("FAILED", 1)])
def test_only_subscribed_end_states_are_delivered(state: str, count: int) -> None:
    replica = Replica()
    hears(replica, on=["FAILED"])
    replica.end("e1", replica.start("e1"), state)
    assert len(told(replica)) == count


def test_an_attempt_that_is_not_the_last_one_is_no_end() -> None:
    replica = Replica()
    hears(replica)
    replica.end("e1", replica.start("e1"), "PENDING")
    assert told(replica) == []
    replica.assign("e1")
    replica.end("e1", replica.execution("e1").token)
    replica.end("e1", replica.state.ended[ExecutionId("e1")].token)
    assert len(told(replica)) == 1


def test_the_end_of_a_part_is_none_of_its_process() -> None:
    replica = Replica()
    hears(replica)
    token = replica.start("e1")
    part = wire.BeginPart(
        execution="e1",
        token=token,
        effect_key="k",
        step="each",
        input=wire.Payload(inline=b"[]"),
    )
    assert isinstance(replica.say(begin_part=part), Applied)
    replica.assign("e1~1")
    replica.end("e1~1", replica.execution("e1~1").token)
    assert told(replica) == []
    replica.end("e1", token)
    assert [end["execution"] for end in told(replica)] == ["e1"]


def test_every_active_subscriber_of_the_process_gets_the_end() -> None:
    replica = Replica()
    hears(replica)
    hears(replica, "count")
    hears(replica, "other", of="elsewhere")
    off = wire.ActivateVersion(environment=ENVIRONMENT, process="count", version="v1")
    replica.end("e1", replica.start("e1"))
    replica.say(activate_version=off)
    replica.end("e2", replica.start("e2"))
    found = {name: [end["execution"] for end in told(replica, name)] for name in ("tell", "count")}
    assert found == {"tell": ["e1", "e2"], "count": ["e1"]}
    assert told(replica, "other") == []


def test_subscribers_and_their_queues_survive_a_snapshot() -> None:
    replica = Replica()
    hears(replica)
    replica.end("e1", replica.start("e1"))
    restored = state_decoder.load_state(
        state_encoder.all_rows(replica.state), index=replica.state.index
    )
    assert restored.subscribers == replica.state.subscribers != {}
    assert restored.item_queues == replica.state.item_queues


def test_processes_that_cause_each_other_come_to_an_end() -> None:
    replica = Replica(dispatch_depth_max=3)
    hears(replica, "ping", of="pong")
    hears(replica, "pong", of="ping")
    name, ends = "e0", 0
    replica.submit(name, process="ping")
    while True:
        replica.assign(name)
        result = replica.end(name, replica.execution(name).token)
        ends += 1
        process = "pong" if ends % 2 else "ping"
        if not told(replica, process):
            break
        name = taken(replica, f"e{ends}", process)
    assert ends == 4
    (line,) = [line for line in result.changes.timeline if line.kind == "not_heard"]
    assert line.facts == {"process": "ping", "limit": "dispatch_depth_max"}


def test_an_end_that_has_no_room_is_told_in_the_timeline() -> None:
    replica = Replica(queue_items_max=1)
    hears(replica)
    replica.end("e1", replica.start("e1"))
    result = replica.end("e2", replica.start("e2"))
    assert [end["execution"] for end in told(replica)] == ["e1"]
    (line,) = [line for line in result.changes.timeline if line.kind == "not_heard"]
    assert line.facts == {"process": "tell", "limit": "queue_items_max"}
