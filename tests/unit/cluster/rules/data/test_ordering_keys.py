"""Items with one ordering key are handled one at a time, whichever processes read the queue."""

import pytest

from molecule.cluster.rules.data import item_queues
from molecule.cluster.state.records.queue_item import QueueName
from molecule.wire.v1 import commands_pb2 as wire
from tests.unit.cluster.builders import ENVIRONMENT, Replica, reason
from tests.unit.cluster.node_handlers.test_restore_commands import check

PARCELS = QueueName(ENVIRONMENT, "parcels")


def first_item_running(**settings):
    """Return a replica, the token of the execution for Ada's first item, and her second item."""
    replica = Replica(**settings)
    replica.deploy("other")
    token = replica.start("put")
    first, second, _ = (
        wire.QueueItem(
            queue="parcels",
            serial=int(replica.put("put", token, value, value, key=key).facts["value"]),
        )
        for value, key in (("1", "ada"), ("2", "ada"), ("3", "bob"))
    )
    return replica, replica.start("e1", item=first, concurrency_key="ada"), second


def offered(replica, trigger):
    check(replica)
    items = item_queues.available(replica.state, PARCELS, count=9, bytes_max=9999, trigger=trigger)
    return [item.value for item in items]


@pytest.mark.parametrize("state", ["COMPLETED", "FAILED"])
def test_a_key_waits_for_the_execution_of_another_process(state):
    replica, token, second = first_item_running()
    assert offered(replica, "other") == ["3"]
    assert reason(replica.submit("e2", process="other", item=second)) == "item_key_busy"
    replica.end("e1", token, state)
    assert offered(replica, "other") == ["2", "3"]
    assert reason(replica.submit("e2", process="other", item=second)) == ""


def test_queue_get_skips_a_key_that_a_trigger_is_working_on():
    replica, _, _ = first_item_running()
    assert replica.take("get", replica.start("get"), "take").facts["value"] == "[3]"


def test_the_same_trigger_queues_the_next_item_behind_its_concurrency_key():
    replica, token, second = first_item_running()
    assert offered(replica, "orders") == ["2", "3"]
    assert reason(replica.submit("e2", item=second, concurrency_key="ada")) == ""
    replica.end("e1", token)
    check(replica)
    assert list(replica.state.item_keys.values()) == [{"orders": 1}]


def test_a_cancelled_execution_blocks_its_key_until_its_owner_has_stopped():
    replica, token, _ = first_item_running()
    replica.say(cancel_execution=wire.CancelExecution(execution="e1"))
    assert offered(replica, "other") == ["3"]
    replica.end("e1", token, "PENDING", reason="stopped")
    assert offered(replica, "other") == ["2", "3"]


def test_older_rules_do_not_block_the_key():
    replica, _, _ = first_item_running(rules=7)
    assert offered(replica, "other") == ["2", "3"]
