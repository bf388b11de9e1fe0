"""Work that is resubmitted after a restore may already have had its effects."""

from dataclasses import replace
from typing import Any

from molecule.cluster.rules.executions import data_loss_window
from molecule.cluster.state.command_outcome import Applied
from molecule.cluster.state.records.queue_item import Item, QueueName
from molecule.model.naming import execution_ids, queue_names
from molecule.model.naming.ids import ProcessName
from molecule.wire.v1 import commands_pb2 as wire
from tests.unit.cluster.builders import ENVIRONMENT, Replica
from tests.unit.cluster.node_handlers.test_restore_commands import (
    HOUR_MS,
    LATER_MS,
    a_restored,
    begin,
    check,
    release,
)


def assumed(replica: Replica, name: str, **fields: Any) -> str:
    """What is assumed of the effects of a new execution."""
    assert isinstance(replica.submit(name, **fields), Applied)
    check(replica)
    progress = replica.execution(name).progress
    return progress.assume if progress is not None else ""


def test_input_from_before_a_restore_has_its_effects_verified() -> None:
    replica = a_restored()
    release(replica, "verify", verify_for_ms=0)
    replica.at_ms = LATER_MS + HOUR_MS
    old, new = LATER_MS - 1, LATER_MS + 1
    assert assumed(replica, "message", came_at_ms=old) == "verify"
    assert assumed(replica, "retry", origin=execution_ids.make_id(old, 7)) == "verify"
    letter = wire.LetterRef(execution=execution_ids.make_id(old, 8))
    assert is_old(replica, redrive=wire.Redrive(letter=letter))
    # A record that a trigger could not read was left by no execution.
    letter = wire.LetterRef(id=f"{replica.state.generation.from_index}.0", execution="a group")
    assert is_old(replica, redrive=wire.Redrive(letter=letter))
    letter.id = f"{replica.state.generation.from_index + 1}.0"
    assert not is_old(replica, redrive=wire.Redrive(letter=letter))
    item = Item(1, "{}", "", put_at_ms=old, due_at_ms=0)
    assert is_old(replica, item)
    assert not is_old(replica, replace(item, put_at_ms=new))
    assert assumed(replica, "next", came_at_ms=new, origin=execution_ids.make_id(new, 7)) == ""
    assert assumed(replica, "call") == ""
    # Who says that all may be repeated need not be asked, nor after the next deployment.
    release(replica, "repeat")
    assert assumed(replica, "repeated", came_at_ms=old) == ""
    replica.deploy("orders", trigger_on=True)
    assert assumed(replica, "repeated again", came_at_ms=old) == ""


def test_only_an_execution_that_the_backup_does_not_know_has_new_keys() -> None:
    replica = a_restored()
    release(replica, "verify", verify_for_ms=0)
    assumed(replica, "message", came_at_ms=LATER_MS - 1)
    assumed(replica, "retry", origin=execution_ids.make_id(LATER_MS - 1, 7))
    assumed(replica, "call")
    state = replica.state
    new = [one.id for one in state.executions.values() if data_loss_window.has_new_keys(state, one)]
    assert new == ["message"]


def is_old(replica: Replica, item: Item | None = None, **fields: Any) -> bool:
    name = f"e{len(replica.state.executions)}"
    replica.submit(name)
    command = wire.SubmitExecution(**fields)
    return data_loss_window.flag_submission(replica.state, replica.execution(name), command, item)


def test_without_a_restore_nothing_old_is_asked_about() -> None:
    assert assumed(Replica(), "message", came_at_ms=1) == ""


def test_an_execution_started_by_a_released_one_verifies_its_effects() -> None:
    replica = a_restored()
    release(replica, "verify", verify_for_ms=0)
    outcome = replica.assign("runs", "n9")
    assert isinstance(outcome, Applied)
    replica.say(
        dispatch_execution=wire.DispatchExecution(
            execution="runs",
            token=outcome.value,
            effect_key="runs/start/0",
            submission=replica.submission("child"),
        )
    )
    progress = replica.execution("child").progress
    assert progress is not None
    assert progress.assume == "verify"


def test_an_item_stays_as_old_as_the_restore_whatever_queue_it_goes_to() -> None:
    replica = Replica()
    replica.put("first", replica.start("first"), "first/put/0", '"a"')
    begin(replica)
    replica.at_ms = LATER_MS + HOUR_MS
    replica.register("n9", slots=4)
    release(replica, "verify", verify_for_ms=0)
    hearing = wire.Hearing(process="orders", states=["COMPLETED"])
    replica.deploy("audit", trigger_on=True, has_trigger=True, hearing=hearing)

    def ages(queue: str) -> list[bool]:
        items = replica.state.item_queues[QueueName(ENVIRONMENT, queue)].items.values()
        return [item.put_at_ms <= LATER_MS for item in items]

    token = replica.start("takes", "n9")
    replica.take("takes", token, "takes/take/0", tries=1)
    replica.end("takes", token, "FAILED")
    assert ages("parcels.failed") == [True]
    # What was active may have put its items in the forgotten time, and they were worked on.
    outcome = replica.assign("first", "n9")
    assert isinstance(outcome, Applied)
    replica.put("first", outcome.value, "first/put/1", '"b"')
    replica.put("new", replica.start("new", "n9"), "new/put/0", '"c"')
    assert ages("parcels") == [True, False]
    # And who hears of its end may have heard of it before.
    replica.end("first", outcome.value)
    assert ages(queue_names.completion_queue(ProcessName("audit"))) == [True]
    check(replica)


def test_a_caller_verifies_its_effects_when_its_child_took_an_old_item() -> None:
    replica = Replica()
    replica.put("first", replica.start("first"), "first/put/0", '"a"')
    begin(replica)
    replica.at_ms = LATER_MS + HOUR_MS
    replica.register("n9", slots=9)
    release(replica, "verify", verify_for_ms=0)

    def assumed_behind(name: str, *, takes: bool) -> str:
        token = replica.start(name, "n9")
        child = replica.submission(f"{name} child")
        replica.say(
            dispatch_execution=wire.DispatchExecution(
                execution=name, token=token, effect_key="k", submission=child, wait=True
            )
        )
        started = replica.assign(f"{name} child", "n9")
        assert isinstance(started, Applied)
        if takes:
            replica.take(f"{name} child", started.value, "take")
        replica.end(f"{name} child", started.value)
        check(replica)
        progress = replica.execution(name).progress
        return progress.assume if progress is not None else ""

    assert assumed_behind("asks", takes=True) == "verify"
    assert assumed_behind("new", takes=False) == ""


def test_a_list_with_a_document_of_before_is_asked_about() -> None:
    replica = Replica()
    for name, key in (("before", "a"), ("goes on", "b")):
        replica.collect(name, replica.start(name), f"{name}/gather/0", '"1"', key=key)
    begin(replica)
    replica.at_ms = LATER_MS + HOUR_MS
    replica.register("n9", slots=9)
    release(replica, "verify", verify_for_ms=0)

    def brought(name: str, token: int, key: str) -> str:
        outcome = replica.collect(name, token, f"{name}/gather/1", '"2"', key=key, last=True)
        assert isinstance(outcome, Applied), outcome
        check(replica)
        progress = replica.execution(str(outcome.facts["value"])).progress
        return progress.assume if progress is not None else ""

    # It may have begun its execution in the forgotten time, with the same documents.
    assert brought("new", replica.start("new", "n9"), "a") == "verify"
    assert brought("newer", replica.start("newer", "n9"), "c") == ""
    outcome = replica.assign("goes on", "n9")
    assert isinstance(outcome, Applied)
    assert brought("goes on", outcome.value, "d") == "verify"
    # Nobody brings another one: its time is over.
    ((until_ms, waits),) = replica.state.collection_ends
    result = wire.EndCollection(
        epoch=replica.state.epoch, environment=ENVIRONMENT, name=waits.queue, until_ms=until_ms
    )
    ended = replica.say(end_collection=result)
    assert isinstance(ended, Applied)
    progress = replica.execution(str(ended.facts["execution"])).progress
    assert progress is not None
    assert progress.assume == "verify"
