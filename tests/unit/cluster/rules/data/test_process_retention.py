"""The option `retain` gives a process its own retention cutoff on every replica."""

from molecule.cluster.apply import StateMachine
from molecule.cluster.invariants.state_checks import violations
from molecule.cluster.state.command_outcome import Applied, Outcome
from molecule.model.effect import COMPENSATION_PREFIX
from molecule.model.naming.ids import ProcessName
from molecule.wire.v1 import commands_pb2 as wire
from tests.unit.cluster.builders import ENVIRONMENT, NOW_MS, Replica, stored

BRIEF = (ENVIRONMENT, ProcessName("brief"))


def a_replica(**fields: int) -> Replica:
    replica = Replica(**fields)
    replica.deploy("brief", retain_ms=1)
    return replica


def end(replica: Replica, name: str, process: str = "brief", *, letters: int = 0) -> None:
    token = replica.start(name, process=process, input=stored(name))
    letter = wire.DeadLetter(document="d", step="s", payload=wire.Payload(inline=b"[]"))
    replica.end(name, token, dead_letters=[letter] * letters)


def purge(replica: Replica, before_ms: int, *, process: str = "brief") -> Outcome:
    horizon = wire.ProcessHorizon(environment=ENVIRONMENT, process=process, before_ms=before_ms)
    result = wire.PurgeEnded(epoch=replica.state.epoch, slice_max=2, processes=[horizon])
    return replica.say(purge_ended=result)


def test_documents_of_this_process_alone_are_let_go_in_slices() -> None:
    replica = a_replica()
    for name in ("e1", "e2", "e3"):
        end(replica, name)
    end(replica, "other", "orders")
    replica.at_ms = NOW_MS + 10
    end(replica, "e4")
    assert purge(replica, NOW_MS + 1) == Applied(2, {"left": True})
    assert violations(replica.state) == []
    assert purge(replica, NOW_MS + 1) == Applied(1, {"left": False})
    assert sorted(replica.state.documents) == ["e4", "other"]
    assert violations(replica.state) == []


def test_an_execution_with_dead_letters_follows_the_retention_of_the_cluster() -> None:
    replica = a_replica()
    end(replica, "e1", letters=1)
    replica.at_ms = NOW_MS + 10
    assert purge(replica, NOW_MS + 10) == Applied(0, {"left": False})
    assert sorted(replica.state.documents) == ["e1"]


def test_the_horizon_never_goes_back_nor_ahead_and_outlives_the_next_version() -> None:
    replica = a_replica()
    purge(replica, NOW_MS + 10**9)
    purge(replica, 5)
    replica.deploy("brief", trigger_on=True)
    assert replica.state.deployments[BRIEF].purged_before_ms == NOW_MS
    assert purge(replica, NOW_MS, process="nobody") == Applied(0, {"left": False})


def test_a_stale_write_for_a_purged_execution_adds_no_timeline_row() -> None:
    replica = a_replica()
    token = replica.start("e1", process="brief")
    replica.end("e1", token)
    assert len(replica.checkpoint("e1", token - 1, 1).changes.timeline) == 1
    replica.at_ms = NOW_MS + 10
    purge(replica, NOW_MS + 10)
    assert replica.checkpoint("e1", token - 1, 1).changes.timeline == []


def test_compensation_by_a_retry_is_recorded_although_the_original_is_purged() -> None:
    replica = a_replica()
    replica.end("e1", replica.start("e1", process="brief"), "FAILED")
    replica.at_ms = NOW_MS + 10
    purge(replica, NOW_MS + 10)
    token = replica.start("e2", process="brief", origin="e1")
    undone = wire.StepRecord(step="pay/undo", detail=f"{COMPENSATION_PREFIX}pay")
    changes = replica.end("e2", token, "FAILED", steps=[undone]).changes
    assert ("e1", "taken_back") in [(line.execution, line.kind) for line in changes.timeline]


def test_a_restored_replica_goes_on_alike() -> None:
    replica = a_replica()
    end(replica, "e1")
    end(replica, "e2")
    replica.at_ms = NOW_MS + 10
    end(replica, "e3")
    purge(replica, NOW_MS)
    machine = replica.machine
    again = Replica()
    again.machine = StateMachine.restore(
        machine.rows(), index=machine.index, term=1, rolling_hash=machine.rolling_hash
    )
    again.at_ms = replica.at_ms
    assert again.state.retained_of == replica.state.retained_of
    assert purge(again, NOW_MS + 1) == purge(replica, NOW_MS + 1) == Applied(2, {"left": False})
    assert again.machine.state_hash() == machine.state_hash()
