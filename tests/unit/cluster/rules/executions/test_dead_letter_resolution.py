"""A dead letter is resolved once, by a discard or a redrive."""

from typing import Any

import pytest

from molecule.cluster.apply import StateMachine
from molecule.cluster.invariants.state_checks import violations
from molecule.cluster.rules.executions import dead_letter_resolution
from molecule.cluster.state.command_outcome import Applied, Outcome
from molecule.cluster.state.execution import Execution
from molecule.model.naming.ids import ExecutionId
from molecule.model.runtime.retention_classes import RetentionClass
from molecule.wire.v1 import commands_pb2 as wire
from tests.unit.cluster.builders import ENVIRONMENT, NOW_MS, Replica, reason, stored

KEY = "N14228"


def ledger(**options: Any) -> Replica:
    """A replica with a process whose dead letters hold their key."""
    replica = Replica(**options)
    replica.deploy("ledger", keyed=True, on_dead_letter="hold_key")
    return replica


def left(replica: Replica, name: str, count: int = 1, **payload: Any) -> list[str]:
    """An execution of the key ends and leaves letters; their ids."""
    replica.submit(name, process="ledger", concurrency_key=KEY)
    outcome = replica.assign(name)
    assert isinstance(outcome, Applied), outcome
    actual = [wire.DeadLetter(document=f"d{n}", step="tell", **payload) for n in range(count)]
    result = replica.end(name, outcome.value, dead_letters=actual)
    return [f"{row.index}.{row.number}" for row in result.changes.dead_letters]


def ref(replica: Replica, letter: str, execution: str, **fields: Any) -> wire.LetterRef:
    known = {
        "id": letter,
        "execution": execution,
        "environment": ENVIRONMENT,
        "process": "ledger",
        "concurrency_key": KEY,
        "seen_index": replica.state.index,
    }
    return wire.LetterRef(**{**known, **fields})


def discard(replica: Replica, letter: str, execution: str, **fields: Any) -> Outcome:
    actor = wire.Actor(kind="user", name="anna")
    result = wire.DiscardLetter(
        letter=ref(replica, letter, execution, **fields), actor=actor, reason="old"
    )
    return replica.say(discard_letter=result)


def redrive(replica: Replica, name: str, letter: str, execution: str, **fields: Any) -> Outcome:
    edited = fields.pop("edited", False)
    asked = {
        "process": "ledger",
        "concurrency_key": KEY,
        "origin": execution,
        "begins_at": "tell",
        "idempotency_key": f"deadletter/{letter}",
        **fields,
    }
    again = wire.Redrive(letter=ref(replica, letter, execution), edited=edited, reason="mended")
    return replica.submit(name, redrive=again, **asked)


def purge(replica: Replica, before_ms: int) -> Any:
    horizon = wire.Horizon(retention_class=RetentionClass.FAILED_DOCUMENTS, before_ms=before_ms)
    result = wire.PurgeEnded(epoch=replica.state.epoch, slice_max=100, horizons=[horizon])
    return replica.result(purge_ended=result)


def is_ready(replica: Replica, name: str) -> bool:
    return replica.execution(name).ready_serial > 0


def test_discarding_says_who_when_and_why_and_happens_once() -> None:
    replica = ledger()
    (letter,) = left(replica, "e1")
    assert discard(replica, letter, "e1") == Applied()
    known = dead_letter_resolution.find_resolved(replica.state, letter)
    assert known is not None
    assert (known.actor, known.reason, known.settled_at_ms) == ("user:anna", "old", NOW_MS)
    replica.at_ms += 5
    assert discard(replica, letter, "e1") == Applied(0, {"repeated": True})
    assert dead_letter_resolution.find_resolved(replica.state, letter) == known
    assert violations(replica.state) == []


def test_a_held_key_is_freed_when_its_last_dead_letter_is_settled() -> None:
    replica = ledger()
    first, second = left(replica, "e1", 2)
    replica.submit("e2", process="ledger", concurrency_key=KEY)
    discard(replica, first, "e1")
    discard(replica, first, "e1")
    assert not is_ready(replica, "e2")
    discard(replica, second, "e1")
    assert is_ready(replica, "e2")
    assert not replica.state.key_holds
    assert violations(replica.state) == []


def test_a_dead_letter_of_an_earlier_hold_does_not_free_a_later_one() -> None:
    replica = ledger()
    (old,) = left(replica, "e1")
    settled = wire.SettleKey(environment=ENVIRONMENT, process="ledger", concurrency_key=KEY)
    replica.say(settle_key=settled)
    left(replica, "e2")
    discard(replica, old, "e1")
    (hold,) = replica.state.key_holds.values()
    assert (hold.execution, hold.dead_letters) == ("e2", 1)


def test_a_redrive_runs_before_executions_that_waited_for_the_key() -> None:
    replica = ledger()
    (letter,) = left(replica, "e1")
    replica.submit("e2", process="ledger", concurrency_key=KEY)
    assert isinstance(redrive(replica, "e3", letter, "e1"), Applied)
    assert not replica.state.key_holds
    assert [is_ready(replica, name) for name in ("e2", "e3")] == [False, True]
    assert violations(replica.state) == []
    restored = StateMachine.restore(
        replica.machine.rows(), index=replica.state.index, term=1, rolling_hash=b"x"
    )
    assert restored.state.key_queues == replica.state.key_queues
    outcome = replica.assign("e3")
    assert isinstance(outcome, Applied)
    replica.end("e3", outcome.value)
    assert is_ready(replica, "e2")


def test_a_redrive_runs_under_a_held_key_and_holds_it_again_when_it_fails() -> None:
    replica = ledger()
    first, second = left(replica, "e1", 2)
    replica.submit("e2", process="ledger", concurrency_key=KEY)
    redrive(replica, "e3", first, "e1")
    redrive(replica, "e4", second, "e1")
    assert [is_ready(replica, name) for name in ("e2", "e3", "e4")] == [False, True, False]
    outcome = replica.assign("e3")
    assert isinstance(outcome, Applied)
    result = replica.end("e3", outcome.value, dead_letters=[wire.DeadLetter(document="d0")])
    (again,) = (f"{row.index}.{row.number}" for row in result.changes.dead_letters)
    assert [is_ready(replica, name) for name in ("e2", "e4")] == [False, True]
    outcome = replica.assign("e4")
    assert isinstance(outcome, Applied)
    replica.end("e4", outcome.value)
    assert not is_ready(replica, "e2")
    discard(replica, again, "e3")
    assert is_ready(replica, "e2")
    assert violations(replica.state) == []


def test_a_dead_letter_is_redriven_once_however_often_it_is_requested() -> None:
    replica = ledger()
    (letter,) = left(replica, "e1")
    redrive(replica, "e2", letter, "e1")
    known = replica.execution("e2")
    assert (known.begins_at, known.origin) == ("tell", "e1")
    # Long after its idempotency key is forgotten, too.
    token = replica.assign("e2")
    assert isinstance(token, Applied)
    replica.end("e2", token.value)
    replica.at_ms += 10 * 86_400_000
    replica.submit("other")
    again = redrive(replica, "e3", letter, "e1")
    assert ExecutionId("e2") not in replica.state.ended
    assert isinstance(again, Applied)
    assert again.facts["execution"] == "e2"
    assert ExecutionId("e3") not in replica.state.executions


def test_a_settled_dead_letter_cannot_be_settled_differently() -> None:
    replica = ledger()
    first, second = left(replica, "e1", 2)
    redrive(replica, "e2", first, "e1")
    assert reason(discard(replica, first, "e1")) == "letter_redriven"
    assert reason(redrive(replica, "e3", first, "e1", body_digest="edit")) == "letter_redriven"
    discard(replica, second, "e1")
    assert reason(redrive(replica, "e4", second, "e1")) == "letter_discarded"
    assert set(replica.state.executions) == {"e2"}


def test_a_refused_redrive_leaves_the_dead_letter_open() -> None:
    replica = ledger(pending_executions_max=2)
    (letter,) = left(replica, "e1")
    replica.submit("e2")
    assert reason(redrive(replica, "e3", letter, "e1")) == "overloaded"
    assert dead_letter_resolution.find_resolved(replica.state, letter) is None
    assert replica.state.key_holds


def test_a_dead_letter_of_a_running_execution_cannot_be_discarded() -> None:
    replica = ledger()
    token = replica.start("e1", process="ledger")
    result = replica.checkpoint("e1", token, 1, dead_letters=[wire.DeadLetter(document="d")])
    (row,) = result.changes.dead_letters
    assert reason(discard(replica, f"{row.index}.{row.number}", "e1")) == "wrong_state"


@pytest.mark.parametrize("letter", ["", "1", "x.0", "0.1", "1.0/a", "1.0 "])
def test_an_invalid_dead_letter_id_is_refused(letter: str) -> None:
    assert reason(discard(ledger(), letter, "e1")) == "invalid"


def test_an_old_document_never_ends_newer_work() -> None:
    replica = Replica()
    replica.deploy("ledger", keyed=True, overlap="replace")
    (letter,) = left(replica, "e1")
    token = replica.start("e2", process="ledger", concurrency_key=KEY)
    redrive(replica, "e3", letter, "e1")
    assert replica.execution("e2").token == token
    assert not is_ready(replica, "e3")


def test_a_settled_dead_letter_is_purged_with_its_documents_after_its_retention() -> None:
    replica = ledger()
    (letter,) = left(replica, "e1", payload=stored("the letter"))
    redrive(replica, "e3", letter, "e1", edited=True, input=stored("the edit"))
    replica.at_ms += 10
    assert purge(replica, NOW_MS).changes.purged_dead_letters == []
    outcome = replica.assign("e3")
    assert isinstance(outcome, Applied)
    replica.end("e3", outcome.value)
    assert sorted(replica.state.documents) == ["the edit", "the letter"]
    changes = purge(replica, replica.at_ms).changes
    index, _, number = letter.partition(".")
    assert changes.purged_dead_letters == [(int(index), int(number))]
    assert (f"letter/{letter}", "edit", None) in changes.payloads
    # It is still the input of what was accepted instead.
    assert {name: use.count for name, use in replica.state.documents.items()} == {"the edit": 1}
    assert not replica.state.letters
    assert violations(replica.state) == []


def test_a_delayed_command_does_not_settle_a_purged_dead_letter_again() -> None:
    replica = ledger()
    (letter,) = left(replica, "e1")
    seen = replica.state.index
    redrive(replica, "e2", letter, "e1")
    replica.at_ms += 10
    purge(replica, replica.at_ms)
    assert reason(discard(replica, letter, "e1", seen_index=seen)) == "stale_read"


def test_the_oldest_settled_dead_letters_are_dropped_first_at_the_limit(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(dead_letter_resolution, "RESOLVED_MAX", 2)
    replica = ledger()
    found = left(replica, "e1", 3)
    for letter in found:
        discard(replica, letter, "e1")
    assert list(replica.state.resolved_letters) == found[1:]


def test_a_legal_hold_lifts_the_limit_until_it_is_released(monkeypatch) -> None:
    monkeypatch.setattr(dead_letter_resolution, "RESOLVED_MAX", 2)
    replica = ledger()

    def set_hold(value):
        change = wire.AccessChange(kind="legal_hold", name=f"{ENVIRONMENT}/audit", value=value)
        replica.say(change_access=wire.ChangeAccess(changes=[change]))

    *held, last = left(replica, "e1", 5)
    set_hold(b'{"process": "ledger", "reason": "audit"}')
    for letter in held:
        discard(replica, letter, "e1")
    assert list(replica.state.resolved_letters) == held
    set_hold(b"")
    discard(replica, last, "e1")
    assert list(replica.state.resolved_letters) == [held[-1], last]


def test_open_dead_letters_without_stored_documents_take_no_memory() -> None:
    replica = ledger()
    left(replica, "e1", 3, payload=wire.Payload(inline=b"[]"))
    assert replica.state.letters == {}


def test_with_a_limit_over_one_no_more_run_than_may() -> None:
    replica = Replica()
    replica.deploy("ledger", keyed=True, on_dead_letter="hold_key", concurrency_limit=2)
    tokens = [replica.start(name, process="ledger", concurrency_key=KEY) for name in ("e1", "e2")]
    replica.submit("e3", process="ledger", concurrency_key=KEY)
    replica.end("e1", tokens[0])
    letters_of = replica.end("e2", tokens[1], dead_letters=[wire.DeadLetter(document="d")] * 2)
    first, second = (f"{row.index}.{row.number}" for row in letters_of.changes.dead_letters)
    assert isinstance(replica.assign("e3"), Applied)
    redrive(replica, "e4", first, "e2")
    redrive(replica, "e5", second, "e2")
    assert [is_ready(replica, name) for name in ("e4", "e5")] == [True, False]
    assert violations(replica.state) == []


def test_a_re_drive_looks_at_few_of_the_many_that_wait_behind_it() -> None:
    class Counted(dict[ExecutionId, Execution]):
        looks = 0

        def __getitem__(self, name: ExecutionId) -> Execution:
            self.looks += 1
            return super().__getitem__(name)

    looks = []
    for waiting in (300, 900):
        replica = ledger()
        (letter,) = left(replica, "e1")
        fields = {"process": "ledger", "concurrency_key": KEY}
        asked = [replica.submission(f"w{number}", **fields) for number in range(waiting)]
        replica.commit(*(wire.Command(version=1, submit_execution=one) for one in asked))
        replica.state.executions = counted = Counted(replica.state.executions)
        assert isinstance(redrive(replica, "e2", letter, "e1"), Applied)
        assert is_ready(replica, "e2")
        looks.append(counted.looks)
    assert looks[0] == looks[1]
