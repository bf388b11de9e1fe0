"""After a restore, a submission that may be a retry has its `once` effects verified."""

import pytest

from molecule.cluster.rules.executions import data_loss_window
from molecule.cluster.state.command_outcome import Applied
from molecule.cluster.views import restore_views
from molecule.model.naming.idempotency_keys import make_key
from molecule.model.runtime.versions import version_traits
from molecule.wire.v1 import commands_pb2 as wire
from tests.unit.cluster.builders import ENVIRONMENT, Replica, reason
from tests.unit.cluster.node_handlers.test_restore_commands import (
    HOUR_MS,
    LATER_MS,
    begin,
    check,
    release,
)
from tests.unit.cluster.rules.executions.test_data_loss_window import assumed

DAY_MS = 24 * HOUR_MS


def restored(*, traits=(), **settings):
    replica = Replica(**settings)
    replica.deploy("watch", trigger_on=True, has_trigger=True, traits=traits)
    begin(replica)
    replica.at_ms = LATER_MS + 1
    replica.register("n9", slots=4)
    return replica


def release_watch(replica, **fields):
    """Release the process `watch`, and return the fields of its trigger's submissions."""
    target = {"environment": ENVIRONMENT, "process": "watch"}
    command = wire.ReleaseProcess(**target, assume="verify", triggers=True, **fields)
    assert isinstance(replica.say(release_process=command), Applied)
    return assign_trigger(replica)


def assign_trigger(replica):
    assignment = wire.AssignTrigger(
        environment=ENVIRONMENT,
        process="watch",
        epoch=replica.state.epoch,
        node="n9",
        incarnation=replica.state.nodes["n9"].incarnation,
    )
    replica.say(assign_trigger=assignment)
    return {"process": "watch", "trigger_token": replica.state.triggers[ENVIRONMENT, "watch"].token}


@pytest.mark.parametrize(
    ("assume", "expected"), [("verify", "verify"), ("done", "verify"), ("repeat", "")]
)
def test_a_retry_is_verified_before_and_after_the_release_unless_effects_may_repeat(
    assume, expected
):
    replica = restored()
    replica.submit("while held", idempotency_key="order-1001")
    replica.at_ms += DAY_MS
    release(replica, assume)
    assert replica.execution("while held").progress.assume == expected
    replica.at_ms += HOUR_MS - 1
    assert assumed(replica, "after the release", idempotency_key="order-1002") == expected
    replica.at_ms += 1
    assert assumed(replica, "after the window", idempotency_key="order-1003") == ""


@pytest.mark.parametrize(
    ("key", "expected"),
    [
        (make_key(LATER_MS + 1, bytes(10)), ""),
        (f"{make_key(LATER_MS + 1, bytes(10))}/0", ""),
        (make_key(LATER_MS + 50_000, bytes(10)), "verify"),
        (make_key(LATER_MS - 1, b"\xff" * 10).upper(), "verify"),
        ("9b2e4f0a-3c1d-4e5f-8a6b-7c8d9e0f1a2b", "verify"),
        ("batch-7/0", "verify"),
        ("test/orders/order-1001", "verify"),
    ],
)
def test_only_a_plausible_timestamp_proves_that_a_key_is_new(key, expected):
    replica = restored()
    release(replica, "verify")
    assert assumed(replica, "e1", idempotency_key=key) == expected


def test_a_listeners_lost_key_is_doubted_for_as_long_as_it_would_be_kept():
    replica = restored()
    sent = {"process": "watch", "key_kept_ms": 30 * DAY_MS}
    release_watch(replica)
    replica.at_ms += 29 * DAY_MS
    assert assumed(replica, "e1", idempotency_key="order-1", **sent) == "verify"
    replica.at_ms += 2 * DAY_MS
    assert assumed(replica, "e2", idempotency_key="order-2", **sent) == ""


def test_a_batch_from_the_data_loss_window_is_too_old():
    key = f"{make_key(LATER_MS - 1, bytes(10))}/0"
    assert reason(restored().submit("e1", idempotency_key=key)) == "too_old"


def test_a_process_that_the_backup_lacks_is_protected_once_it_is_applied_again():
    replica = restored()
    replica.deploy("newer")
    key = make_key(LATER_MS - 1, bytes(10))
    assert reason(replica.submit("e1", process="newer", idempotency_key=key)) == "too_old"
    assert assumed(replica, "e2", process="newer") == "verify"
    replica.at_ms += HOUR_MS
    assert assumed(replica, "e3", process="newer") == ""


def test_the_period_of_a_trigger_starts_with_its_first_input_of_unknown_age():
    replica = restored()
    trigger = release_watch(replica)
    replica.at_ms += DAY_MS
    now = {"came_at_ms": replica.at_ms}
    assert assumed(replica, "new offset", **trigger, **now, names_event=True) == ""
    assert assumed(replica, "row", **trigger, names_event=True) == "verify"
    replica.at_ms += HOUR_MS - 1
    assert assumed(replica, "file sent again", **trigger, **now) == "verify"
    replica.at_ms += 1
    assert assumed(replica, "later row", **trigger, names_event=True) == ""


def test_the_period_does_not_run_out_while_the_trigger_waits_for_room():
    replica = restored(pending_per_process_max=1)
    trigger = release_watch(replica)
    assert assumed(replica, "first", **trigger) == "verify"
    replica.at_ms += DAY_MS
    replica.say(cancel_execution=wire.CancelExecution(execution="first"))
    assert assumed(replica, "second", **trigger) == "verify"


def test_the_period_does_not_run_out_while_the_trigger_is_paused():
    replica = restored()
    assert assumed(replica, "first", **release_watch(replica)) == "verify"
    for paused in (True, False):
        pause = wire.PauseTrigger(environment=ENVIRONMENT, process="watch", paused=paused)
        replica.say(pause_trigger=pause)
        replica.at_ms += DAY_MS
    assert assumed(replica, "second", **assign_trigger(replica)) == "verify"


def test_an_operator_lengthens_or_ends_the_period():
    replica = restored()
    release_watch(replica, verify_for_ms=DAY_MS)
    until_ms = replica.at_ms + DAY_MS
    replica.at_ms += DAY_MS - 1
    release_watch(replica)
    assert restore_views.verifies_until_ms(replica.state, (ENVIRONMENT, "watch")) == until_ms
    assert assumed(replica, "call", process="watch") == "verify"
    trigger = release_watch(replica, verify_for_ms=0)
    assert assumed(replica, "next call", process="watch") == ""
    assert assumed(replica, "row", **trigger) == ""
    assert assumed(replica, "old message", **trigger, came_at_ms=LATER_MS - 1) == "verify"


def test_a_process_that_lost_its_claims_or_baselines_verifies_even_new_keys():
    replica = restored(traits=[version_traits.SKIPS_SEEN_INPUT])
    release_watch(replica)
    key = make_key(replica.at_ms, bytes(10))
    assert assumed(replica, "webhook", process="watch", idempotency_key=key) == "verify"


def test_a_second_restore_starts_the_period_again():
    replica = restored()
    release_watch(replica, verify_for_ms=0)
    begin(replica, LATER_MS + DAY_MS)
    replica.at_ms = LATER_MS + DAY_MS
    replica.register("n9", life="2", slots=4)
    assert assumed(replica, "row", **release_watch(replica)) == "verify"


def test_before_finalizing_the_state_is_unchanged_but_a_node_can_recognise_a_retry():
    replica = restored(rules=7)
    release(replica, "verify")
    assert data_loss_window.may_repeat_lost_submission(replica.state, replica.submission("e1"))
    assert assumed(replica, "e1") == ""
    check(replica)
