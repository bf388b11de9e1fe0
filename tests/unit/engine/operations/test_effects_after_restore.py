"""`once` effects that may have happened in the data-loss window of a restore."""

from copy import deepcopy

import pytest

from molecule.engine.protocol.instructions import Instruction, PerformRequest
from molecule.model.effect import ErrorClass
from molecule.model.runtime.execution_states import ExecutionState
from molecule.wire.v1 import commands_pb2 as c
from tests.fakes.executions import Execution, a_process, documents
from tests.fakes.keyed_execution import KeyedExecution
from tests.unit.cluster.builders import ENVIRONMENT, Replica
from tests.unit.engine.operations.test_in_doubt import TELL, VERIFY


def restored(verify: str, assume: str, *, happened: bool) -> Execution:
    """Of the effect `tell` nothing is known here; the target may have it."""
    execution = Execution(a_process(TELL % verify), documents({"n": 1}))
    if happened:
        before = Execution(a_process(TELL % verify), documents({"n": 1}), target=execution.target)
        assert before.run().state is ExecutionState.COMPLETED
    execution.assume, execution.restored_at_ms = assume, 1
    return execution


@pytest.mark.parametrize("happened", [True, False])
def test_verify_asks_the_target_before_anything_is_sent(happened: bool) -> None:
    execution = restored(VERIFY, "verify", happened=happened)
    assert execution.run().state is ExecutionState.COMPLETED
    assert execution.target.step_counts()["tell"] == 1


@pytest.mark.parametrize(("answer", "told"), [("done", 0), ("not_done", 1)])
def test_without_verify_a_person_is_asked_and_only_once(answer: str, told: int) -> None:
    execution = restored("", "verify", happened=False)
    assert execution.run().state is ExecutionState.IN_DOUBT
    assert execution.target.received == []
    execution.answer("e1/tell/0", answer)
    assert execution.run().state is ExecutionState.COMPLETED
    assert execution.target.step_counts().get("tell", 0) == told


@pytest.mark.parametrize("assume", ["verify", "done"])
def test_an_answer_still_counts_for_who_tries_again_much_later(assume: str) -> None:
    """Else the effect would be taken for done, and never be sent, or the person asked once more."""
    execution = restored(", retry: {max: 3, first: 1m, cap: 1m}", "verify", happened=False)
    assert execution.run().state is ExecutionState.IN_DOUBT
    execution.answer("e1/tell/0", "not_done")
    execution.assume = assume
    execution.target.failures["tell"] = [(ErrorClass.TRANSIENT_DEFINITE, False)]
    assert execution.run().state is ExecutionState.COMPLETED
    assert execution.attempts > 2
    assert execution.target.step_counts()["tell"] == 1


def test_an_answer_does_not_count_after_another_restore() -> None:
    execution = restored(", retry: {max: 3, first: 1m, cap: 1m}", "verify", happened=False)
    execution.run()
    execution.answer("e1/tell/0", "not_done")
    execution.target.failures["tell"] = [(ErrorClass.TRANSIENT_DEFINITE, False)]
    assert execution.attempt().state is ExecutionState.WAITING
    execution.restored_at_ms += 1
    assert execution.run().state is ExecutionState.IN_DOUBT
    assert "tell" not in execution.target.step_counts()


TELL_EACH = """
steps:
  - {id: each, type: foreach, concurrency: 3, steps: [{id: tell, type: target.tell}]}
  - {id: after, type: target.put}
"""


@pytest.mark.parametrize("is_restored", [True, False])
def test_a_checkpointed_answer_survives_a_crash_but_not_a_restore(is_restored: bool) -> None:
    """The documents resume one by one, so checkpoints hold the answers for the later ones."""
    execution = Execution(a_process(TELL_EACH), documents(*({"n": n} for n in range(4))))
    execution.assume, execution.restored_at_ms = "verify", 1
    assert execution.run().state is ExecutionState.IN_DOUBT
    for key in list(execution.kept.intents):
        execution.answer(key, "not_done")
    execution.forgets_resolved, backups = True, []

    def back_up(point: str, instruction: Instruction) -> bool:
        if not execution.kept.intents and b'"not_done"' in execution.kept.position:
            backups.append(deepcopy(execution.kept))
            return not is_restored and len(backups) == 1
        return False

    execution.crash = back_up
    assert execution.run().state is ExecutionState.COMPLETED
    assert backups
    for backup in list(backups) if is_restored else ():
        execution.kept, execution.restored_at_ms, execution.is_lost = backup, 2, True
        assert execution.run().state is ExecutionState.IN_DOUBT
        for key in list(execution.kept.intents):
            execution.answer(key, "done")
        assert execution.run().state is ExecutionState.COMPLETED
    assert execution.target.step_counts()["each/tell"] == 4


def test_verify_waits_for_a_request_that_the_lost_primary_may_have_sent() -> None:
    execution = restored(VERIFY, "verify", happened=False)
    execution.primary_lost_at_ms = execution.now_ms
    assert execution.attempt().state is ExecutionState.WAITING
    Execution(a_process(TELL % VERIFY), documents({"n": 1}), target=execution.target).run()
    assert execution.run().state is ExecutionState.COMPLETED
    assert execution.target.step_counts()["tell"] == 1


def test_done_sends_nothing_and_goes_on_behind_the_effect() -> None:
    execution = restored("", "done", happened=False)
    assert execution.run().state is ExecutionState.COMPLETED
    assert execution.target.step_counts() == {"after": 1}
    assert execution.kept.intents == {}


def test_a_retry_after_a_definite_failure_does_not_verify_again() -> None:
    execution = restored(VERIFY, "verify", happened=False)
    execution.target.failures["tell"] = [(ErrorClass.TRANSIENT_DEFINITE, False)]
    sent: list[str] = []

    def listen(point: str, instruction: Instruction) -> bool:
        if point == "before" and isinstance(instruction, PerformRequest):
            sent.append(instruction.step.type)
        return False

    execution.crash = listen
    assert execution.run().state is ExecutionState.COMPLETED
    assert sent == ["target.ask", "target.tell", "target.tell", "target.put"]


FETCH = """
steps:
  - {id: fetch, type: queue.get, queue: parcels}
  - {id: tell, type: target.tell}
"""


@pytest.mark.parametrize(
    ("assume", "state", "sent"),
    [("verify", ExecutionState.IN_DOUBT, 0), ("repeat", ExecutionState.COMPLETED, 1)],
)
def test_effects_for_a_queue_item_from_before_a_restore_follow_the_assumption(
    assume: str, state: ExecutionState, sent: int
) -> None:
    replica = Replica()
    token = replica.start("first")
    for number in (0, 1):
        replica.put("first", token, f"first/put/{number}", '{"n":1}')
    replica.end("first", token)
    restored_ms = replica.at_ms + 1_000
    replica.say(begin_generation=c.BeginGeneration(generation=restored_ms, cause="restore"))
    replica.at_ms = restored_ms + 1
    replica.register("n1", life="2", slots=4)
    result = c.ReleaseProcess(
        environment=ENVIRONMENT, process="orders", assume=assume, verify_for_ms=0
    )
    replica.say(release_process=result)

    def took(name: str) -> KeyedExecution:
        execution = KeyedExecution(replica, name, a_process(FETCH), documents({}))
        execution.run()
        return execution

    old = took("old")
    assert (old.finishes[-1].state, len(old.target.received)) == (state, sent)
    # The next owner begins with it.
    progress = replica.execution("old").progress if not sent else None
    assert progress is None or progress.assume == "verify"
    replica.say(cancel_execution=c.CancelExecution(execution="old"))
    queue = c.PurgeQueue(environment=ENVIRONMENT, queue="parcels", through=1 << 40, items_max=9)
    replica.say(purge_queue=queue)
    token = replica.start("second")
    replica.put("second", token, "second/put/0", '{"n":2}')
    new = took("new")
    assert (new.finishes[-1].state, len(new.target.received)) == (ExecutionState.COMPLETED, 1)
