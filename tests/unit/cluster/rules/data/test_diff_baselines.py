"""`diff` baselines: which set is current, and how long it stays in the document store."""

import pytest

from molecule.cluster.apply import StateMachine
from molecule.cluster.invariants import state_checks
from molecule.cluster.state.command_outcome import Applied, Outcome
from molecule.model.encoding.uncertain_baselines import UncertainBaseline
from molecule.wire.v1 import commands_pb2 as wire
from tests.unit.cluster.builders import Replica, reason


def before(outcome: Outcome) -> str:
    """The digest of the set that it is compared with; empty when it is the first one."""
    assert isinstance(outcome, Applied), outcome
    return str(outcome.facts["value"]).partition(" ")[0]


def kept(replica: Replica) -> dict[str, int]:
    """What the state refers to, and how often."""
    assert state_checks.violations(replica.state) == []
    return {digest: use.count for digest, use in replica.state.documents.items()}


def test_a_set_counts_from_the_completion_of_its_execution_on() -> None:
    replica = Replica()
    first, second = replica.start("e1"), replica.start("e2")
    assert before(replica.compare("e1", first, "f", "one")) == ""
    assert before(replica.compare("e2", second, "f", "two")) == ""
    replica.end("e1", first)
    assert kept(replica) == {"one": 1, "two": 1}
    third = replica.start("e3")
    assert before(replica.compare("e3", third, "f", "three")) == "one"
    assert kept(replica) == {"one": 2, "two": 1, "three": 1}
    replica.end("e3", third)
    assert kept(replica) == {"two": 1, "three": 1}


@pytest.mark.parametrize("state", ["FAILED", "CANCELLED"])
def test_the_set_of_an_execution_that_does_not_complete_is_forgotten(state: str) -> None:
    replica = Replica()
    token = replica.start("e1")
    replica.compare("e1", token, "f", "one")
    if state == "CANCELLED":
        replica.say(cancel_execution=wire.CancelExecution(execution="e1"))
    else:
        replica.end("e1", token, state)
    assert kept(replica) == {}
    assert before(replica.compare("e2", replica.start("e2"), "f", "two")) == ""


def test_a_repeated_comparison_uses_the_same_retained_baseline() -> None:
    replica = Replica()
    for name in ("e1", "e2"):
        token = replica.start(name)
        replica.compare(name, token, "f", f"of-{name}")
        replica.end(name, token)
    slow, fast = replica.start("e3"), replica.start("e4")
    assert before(replica.compare("e3", slow, "f", "slow")) == "of-e2"
    replica.compare("e4", fast, "f", "fast")
    replica.end("e4", fast)
    replica.end("e3", slow, "PENDING")
    replica.assign("e3")
    slow = replica.execution("e3").token
    assert before(replica.compare("e3", slow, "f", "slow")) == "of-e2"
    assert kept(replica) == {"of-e2": 1, "fast": 1, "slow": 1}
    # As after `failover: restart`, which begins anew under the same effect keys.
    replica.confirm("e3", slow, "f")
    replica.checkpoint("e3", slow, 1)
    assert before(replica.compare("e3", slow, "f", "slower")) == "fast"
    assert kept(replica) == {"fast": 2, "slower": 1}
    replica.end("e3", slow)
    assert kept(replica) == {"slower": 1}


def test_the_same_set_again_stays_in_the_store() -> None:
    replica = Replica()
    for name in ("e1", "e2"):
        token = replica.start(name)
        replica.compare(name, token, "f", "same")
        replica.end(name, token)
        assert kept(replica) == {"same": 1}


def test_steps_have_sets_of_their_own_and_old_tokens_none() -> None:
    replica = Replica()
    token = replica.start("e1")
    replica.compare("e1", token, "f", "one")
    replica.compare("e1", token, "g", "other", step="second")
    assert reason(replica.compare("e1", token - 1, "h", "late")) == "stale_token"
    assert reason(replica.compare("e1", token, "h", "")) == "invalid"
    replica.end("e1", token)
    token = replica.start("e2")
    assert before(replica.compare("e2", token, "f", "two", step="second")) == "other"


def test_a_restored_replica_compares_with_the_same() -> None:
    replica = Replica()
    token = replica.start("e1")
    replica.compare("e1", token, "f", "one")
    replica.end("e1", token)
    token = replica.start("e2")
    replica.compare("e2", token, "f", "two")
    machine = replica.machine
    replica.machine = StateMachine.restore(
        list(machine.rows()), index=machine.index, term=1, rolling_hash=b""
    )
    assert replica.machine.state_hash() == machine.state_hash()
    assert replica.state.baselines == machine.state.baselines
    assert replica.execution("e2").progress == machine.state.executions["e2"].progress  # type: ignore[index]  # an ExecutionId
    replica.end("e2", token)
    assert kept(replica) == {"two": 1}


def test_the_parts_of_a_long_list_are_kept_as_long_as_its_set() -> None:
    def parts(*digests):
        return [wire.DocumentRef(digest=digest, size_bytes=5) for digest in digests]

    replica = Replica()
    token = replica.start("e1")
    replica.compare("e1", token, "f", "one", refers_to=parts("a", "b"))
    replica.end("e1", token)
    token = replica.start("e2")
    replica.compare("e2", token, "f", "two", refers_to=parts("b", "c"))
    assert kept(replica) == {"one": 2, "a": 2, "b": 3, "two": 1, "c": 1}
    replica.end("e2", token)
    assert kept(replica) == {"two": 1, "b": 1, "c": 1}


@pytest.mark.parametrize("ending", ["FAILED", "CANCELLED", "COMPLETED"])
def test_a_set_that_may_have_been_written_stays_until_a_later_execution_has_seen_it(ending):
    replica = Replica()
    first, overlapping = replica.start("e1"), replica.start("e2")
    replica.compare("e1", first, "f", "one", has_target=True)
    replica.compare("e2", overlapping, "f", "two", has_target=True)
    if ending == "CANCELLED":
        replica.say(cancel_execution=wire.CancelExecution(execution="e1"))
    else:
        replica.end("e1", first, ending)
    replica.end("e2", overlapping)
    last = replica.start("e3")
    answer = before(replica.compare("e3", last, "f", "three", has_target=True, source="s"))
    sets = UncertainBaseline.decode(answer.encode())
    assert [one.digest for one in (sets.settled, *sets.unsettled)] == ["two", "one"]
    replica.compare("e3", last, "g", "both", stage="merge")
    machine, progress = replica.machine, replica.execution("e3").progress
    replica.machine = StateMachine.restore(
        list(machine.rows()), index=machine.index, term=1, rolling_hash=b""
    )
    assert replica.execution("e3").progress == progress
    replica.end("e3", last)
    assert kept(replica) == {"three": 1}


@pytest.mark.parametrize("path", ["old/find", "new/find"])
def test_a_baseline_that_an_earlier_release_stored_by_path_follows_its_step(path):
    replica = Replica()
    token = replica.start("e1")
    replica.compare("e1", token, "f", "one", step="old/find")
    replica.end("e1", token)
    command = wire.CompareSet(
        execution="e2",
        token=replica.start("e2"),
        effect_key="f",
        step=path,
        set=wire.DocumentRef(digest="two"),
        name="find",
        source="s",
        names_in_use=[path, "find"],
    )
    assert before(replica.say(compare_set=command)) == "one"
    replica.end("e2", command.token)
    assert kept(replica) == {"two": 1}
