"""The keys of a batch expire with the batch's timestamp, so a repeated batch never runs again."""

from molecule.model.naming.idempotency_keys import make_key
from molecule.wire.v1 import commands_pb2 as wire
from tests.unit.cluster.builders import NOW_MS, Replica, reason
from tests.unit.cluster.node_handlers.test_restore_commands import HOUR_MS, check

BATCH = make_key(NOW_MS, bytes(10))


def run(replica, position):
    name = f"e{position}"
    replica.end(name, replica.start(name, idempotency_key=f"{BATCH}/{position}"))


def repeat(replica, position):
    outcome = replica.submit(f"again {position}", idempotency_key=f"{BATCH}/{position}")
    check(replica)
    return reason(outcome)


def test_a_batch_that_is_repeated_after_the_window_is_too_old():
    replica = Replica()
    run(replica, 0)
    run(replica, 1)
    replica.at_ms += HOUR_MS + 1
    assert [repeat(replica, position) for position in (0, 1)] == ["too_old", "too_old"]


def test_a_long_batch_continues_after_its_first_keys_were_forgotten():
    replica = Replica(dedup_keys_max=2)
    for position in range(5):
        run(replica, position)
        replica.at_ms += HOUR_MS // 2
    assert repeat(replica, 0) == "too_old"
    assert repeat(replica, 5) == ""


def test_a_forgotten_item_is_too_old_although_its_predecessor_still_runs():
    replica = Replica()
    replica.start("slow", idempotency_key=f"{BATCH}/0")
    run(replica, 1)
    replica.at_ms += HOUR_MS + 1
    assert repeat(replica, 1) == "too_old"


def test_older_rules_do_not_read_the_timestamp_of_a_batch():
    replica = Replica(rules=7)
    run(replica, 0)
    replica.at_ms += HOUR_MS + 1
    assert repeat(replica, 0) == ""
    assert not replica.state.keys_forgotten


def test_a_future_key_from_before_the_upgrade_does_not_block_expiry():
    replica = Replica(rules=7)
    key = f"{make_key(NOW_MS + 1_000 * HOUR_MS, bytes(10))}/0"
    replica.end("e1", replica.start("e1", idempotency_key=key))
    assert reason(replica.say(activate_rules=wire.FinalizeUpgrade(rules=8))) == ""
    replica.at_ms += HOUR_MS + 1
    replica.submit("e2")
    assert not replica.state.ended
    assert not replica.state.batches_forgotten
