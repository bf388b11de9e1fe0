"""A restore holds active executions and rejects commands of the previous generation."""

import pytest

from molecule.cluster.apply import StateMachine
from molecule.cluster.invariants import state_checks
from molecule.cluster.state.command_outcome import Applied, Outcome
from molecule.cluster.state.records.restore import NOT_ARCHIVED, ArchivedRange
from molecule.config import Timing
from molecule.model.naming.idempotency_keys import make_key
from molecule.model.naming.ids import Digest, ProcessName
from molecule.model.runtime.execution_states import ExecutionState
from molecule.scheduler.liveness import Liveness
from molecule.scheduler.trigger_placement import plan_triggers
from molecule.wire.v1 import commands_pb2 as wire
from tests.unit.cluster.builders import ENVIRONMENT, NOW_MS, Replica, reason, stored

HOUR_MS = 3_600_000
LATER_MS = NOW_MS + 7 * HOUR_MS
ANNA = wire.Actor(kind="user", name="anna")
_S = ExecutionState


def begin(replica: Replica, generation: int = LATER_MS) -> Outcome:
    outcome = replica.say(
        begin_generation=wire.BeginGeneration(generation=generation, cause="restore")
    )
    check(replica)
    return outcome


def release(replica: Replica, assume: str, *, triggers: bool = True, **fields: int) -> Outcome:
    outcome = replica.say(
        release_process=wire.ReleaseProcess(
            environment=ENVIRONMENT,
            process="orders",
            assume=assume,
            triggers=triggers,
            actor=ANNA,
            reason="seen",
            **fields,
        )
    )
    check(replica)
    return outcome


def check(replica: Replica) -> None:
    """Every invariant holds, and the rows of the state give the same state."""
    assert state_checks.violations(replica.state) == []
    machine = replica.machine
    twin = StateMachine.restore(machine.rows(), index=machine.index, term=1, rolling_hash=b"")
    assert twin.state_hash() == machine.state_hash()


def a_restored(**bounds: int) -> Replica:
    """One execution runs, one waits, one is pending; then seven hours are forgotten."""
    replica = Replica(**bounds)
    token = replica.start("runs")
    replica.intend("runs", token, "runs/tell/0")
    waits = replica.start("waits")
    replica.end("waits", waits, "WAITING", wait_until_ms=NOW_MS + 60_000, reason="timer")
    replica.submit("pending", expires_at_ms=NOW_MS + 60_000)
    begin(replica)
    replica.at_ms = LATER_MS + 1
    replica.register("n9", slots=4)
    return replica


def states(replica: Replica) -> dict[str, ExecutionState]:
    return {name: execution.state for name, execution in replica.state.executions.items()}


def test_all_that_was_active_is_held_and_nothing_of_it_starts() -> None:
    replica = a_restored()
    assert set(states(replica).values()) == {_S.HELD}
    replica.submit("new")
    assert states(replica)["new"] is _S.PENDING
    assert reason(replica.assign("new", "n9")) == "paused"
    result = wire.ReleaseParked(execution="pending", actor=ANNA)
    assert reason(replica.say(release_parked=result)) == "restored"


def test_a_restored_execution_stays_held_when_its_former_node_registers() -> None:
    replica = Replica()
    replica.deploy("local", failover="hold", timeout_ms=HOUR_MS)
    token = replica.start("e1", process="local")
    replica.say(report_node_death=wire.ReportNodeDeath(node="n1", life="1"))
    assert replica.execution("e1").held_for == "n1"
    begin(replica)
    replica.at_ms = LATER_MS
    replica.register("n1", life="2", slots=4)
    hold = wire.EndHold(epoch=replica.state.epoch, execution="e1", token=token)
    replica.say(end_hold=hold)
    # Its time-out stands still for as long as nobody has said what to assume.
    assert states(replica) == {"e1": _S.HELD}
    result = wire.ReleaseProcess(environment=ENVIRONMENT, process="local", assume="verify")
    assert replica.say(release_process=result) == Applied(1)
    assert isinstance(replica.assign("e1", "n1"), Applied)
    check(replica)


def test_words_and_nodes_of_the_generation_before_do_not_count() -> None:
    replica = Replica()
    replica.register("voter", voter=True)
    token = replica.start("e1")
    begin(replica)
    (late,) = replica.end("e1", token).outcomes
    assert reason(late) == "stale_token"
    # Workers may come back as they are; a voter has a log that is worth nothing any more.
    assert {name: node.is_up for name, node in replica.state.nodes.items()} == {
        "n1": False,
        "n2": False,
    }
    replica.at_ms = LATER_MS
    replica.register("n9", slots=1)
    release(replica, "repeat")
    outcome = replica.assign("e1", "n9")
    assert isinstance(outcome, Applied)
    # Above each token that the lost seven hours may have given out.
    assert outcome.value > LATER_MS * 1_000


def test_the_first_epoch_after_a_restore_exceeds_those_of_the_data_loss_window() -> None:
    replica = Replica()
    forgotten = replica.state.epoch + 5
    begin(replica)
    claim = wire.ClaimLeadership(node="n9")
    outcome = replica.say(claim_leadership=claim)
    assert isinstance(outcome, Applied)
    # It takes a lower one for that of a leader who was replaced.
    assert outcome.value > forgotten


def test_no_version_of_a_credential_is_used_twice() -> None:
    replica = Replica()

    def set_(version: int) -> str:
        sealed = wire.SealedValue(master_key="k", data_key=b"d", value=b"%d" % version)
        result = wire.SetCredential(
            environment=ENVIRONMENT, name="db", version=version, sealed=sealed
        )
        return reason(replica.say(set_credential=result))

    assert set_(1) == ""
    begin(replica)
    # In the forgotten time there was a second one. Its seal would hold for this version.
    assert set_(2) == "credentials_changed"
    assert set_(replica.state.credentials_version + 1) == ""
    check(replica)


def test_a_generation_is_greater_than_the_one_before() -> None:
    replica = Replica()
    begin(replica)
    assert reason(begin(replica)) == "stale_generation"
    assert isinstance(begin(replica, LATER_MS + 1), Applied)


def test_a_key_from_the_data_loss_window_is_refused_as_too_old() -> None:
    replica = a_restored()
    key = make_key(LATER_MS - HOUR_MS, bytes(10))
    assert reason(replica.submit("again", idempotency_key=key)) == "too_old"
    key = make_key(LATER_MS + 1, bytes(10))
    assert reason(replica.submit("fresh", idempotency_key=key)) == ""


@pytest.mark.parametrize(
    ("assume", "kept", "resolution"),
    [("done", "done", "done"), ("verify", "verify", ""), ("repeat", "", "not_done")],
)
def test_a_release_resolves_open_intents_by_the_assumption_of_the_operator(
    assume: str, kept: str, resolution: str
) -> None:
    replica = a_restored()
    assert release(replica, assume) == Applied(3)
    assert set(states(replica).values()) == {_S.PENDING}
    progress = replica.execution("runs").progress
    assert progress is not None
    assert progress.assume == kept
    assert [intent.resolution for intent in progress.intents.values()] == [resolution]
    assert isinstance(replica.assign("pending", "n9"), Applied)  # it has not expired meanwhile
    assert release(replica, assume) == Applied(0, {"repeated": True})


def test_release_with_verify_is_refused_while_a_request_may_be_in_flight() -> None:
    early = Replica()
    early.intend("e1", early.start("e1"), "e1/tell/0")
    begin(early)
    assert reason(release(early, "verify")) == "too_early"
    assert isinstance(release(early, "done"), Applied)


def test_triggers_stay_off_until_somebody_says_so() -> None:
    replica = Replica()
    replica.deploy("watch", trigger_on=True, has_trigger=True)
    begin(replica)
    replica.at_ms = LATER_MS
    replica.register("n9", slots=1)

    def planned() -> list[str]:
        heard = Liveness()
        node = replica.state.nodes["n9"]  # type: ignore[index]  # a NodeId
        heard.record_heartbeat(node.id, node.incarnation, now_ms=0)
        found = plan_triggers(replica.state, heard, now_ms=0, timing=Timing())
        return [one.process for one in found]

    def let_go(*, triggers: bool) -> None:
        result = wire.ReleaseProcess(
            environment=ENVIRONMENT, process="watch", assume="done", triggers=triggers
        )
        replica.say(release_process=result)

    assert planned() == []
    let_go(triggers=False)
    assert planned() == []
    let_go(triggers=True)
    assert planned() == ["watch"]
    deployment = replica.state.deployments[ENVIRONMENT, ProcessName("watch")]
    assert deployment.trigger_since_ms == LATER_MS  # what fell into the gap is not made up for


def test_an_effect_in_doubt_before_the_backup_can_still_be_resolved() -> None:
    replica = Replica()
    token = replica.start("e1")
    replica.intend("e1", token, "e1/tell/0")
    replica.end("e1", token, "IN_DOUBT")
    begin(replica)
    replica.at_ms = LATER_MS
    release(replica, "done")
    result = wire.Answer(effect_key="e1/tell/0", answer="not_done")
    outcome = replica.say(resolve_effects=wire.ResolveEffects(execution="e1", answers=[result]))
    assert outcome == Applied(0, {"state": "PENDING"})


def test_a_restore_cancels_bulk_actions_fire_orders_and_join_tokens() -> None:
    replica = Replica()
    replica.deploy("files", trigger_on=True, has_trigger=True)
    replica.submit("e1")
    replica.say(begin_bulk=wire.BeginBulk(bulk="b1", action="retry", items=["e1"]))
    fire = wire.OrderTrigger(environment=ENVIRONMENT, process="files", group="g", fire=True)
    replica.say(order_trigger=fire)
    replica.say(create_join_token=wire.CreateJoinToken(digest="t", role="voter", lifetime_ms=9))
    begin(replica)
    steering = replica.state.controls
    assert [(one.is_finished, one.stopped_by) for one in steering.bulks.values()] == [
        (True, "restored")
    ]
    assert [order.fire for order in steering.orders.values()] == [0]
    assert replica.state.join_tokens == {}


def test_a_generation_that_no_row_can_hold_is_refused() -> None:
    assert reason(begin(Replica(), 2**62)) == "invalid"


def test_the_last_backup_is_remembered() -> None:
    replica = Replica()
    replica.say(record_backup=wire.RecordBackup(node="n2", name="a.backup", index=7, size_bytes=9))
    check(replica)
    assert (replica.state.backup.name, replica.state.backup.made_at_ms) == ("a.backup", NOW_MS)


def archived(replica: Replica, above: int, index: int) -> Outcome:
    result = wire.RecordArchived(node="n2", above=above, index=index, through_ms=NOW_MS)
    return replica.say(record_archived=result)


def test_the_archive_of_the_log_is_told_without_a_gap() -> None:
    replica = Replica()
    assert reason(archived(replica, 3, 4)) == "gap"
    archived(replica, 0, 0)
    since = replica.state.index
    assert replica.state.archived == ArchivedRange(since, since, NOW_MS)
    for name in ("e1", "e2", "e3"):
        replica.submit(name)
    assert reason(archived(replica, since + 1, since + 2)) == "gap"
    assert reason(archived(replica, since, since + 9)) == "invalid"
    archived(replica, since, since + 2)
    known = replica.state.archived
    assert (known.since_index, known.index) == (since, since + 2)
    # Another voter archived the same, and less: what is there stays.
    archived(replica, since, since + 1)
    assert replica.state.archived == known
    check(replica)


def test_a_new_generation_begins_another_archive() -> None:
    replica = Replica()
    archived(replica, 0, 0)
    begin(replica)
    assert replica.state.archived == NOT_ARCHIVED


def test_a_document_records_the_index_of_its_first_reference() -> None:
    replica = Replica()
    replica.submit("e1", input=stored("ab" * 32))
    since = replica.state.index
    replica.submit("e2", input=stored("ab" * 32))
    assert replica.state.documents[Digest("ab" * 32)].since_index == since
    check(replica)
    # As before for who follows the rules of 0.1.0: its replicas keep no such number.
    old = Replica(rules=5)
    old.submit("e1", input=stored("ab" * 32))
    assert old.state.documents[Digest("ab" * 32)].since_index == 0


def test_a_document_referenced_by_each_checkpoint_keeps_its_first_index() -> None:
    """Else each piece of the archived log would bring the same large document once more."""
    replica = Replica()
    token = replica.start("e1")
    replica.checkpoint("e1", token, 1, position=stored("cd" * 32, 100, "ab" * 32))
    since = replica.state.documents[Digest("ab" * 32)].since_index
    replica.checkpoint("e1", token, 2, position=stored("ef" * 32, 100, "ab" * 32))
    assert replica.state.documents[Digest("ab" * 32)].since_index == since
    assert Digest("cd" * 32) not in replica.state.documents
