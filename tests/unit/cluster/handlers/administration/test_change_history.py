"""`cluster changes`: a line for each change, who made it and why, bounded."""

import pytest

from molecule.cluster.rules import feature_gates
from molecule.cluster.state.records import operator_controls
from molecule.wire.v1 import commands_pb2 as wire
from tests.unit.cluster.builders import ENVIRONMENT, Replica
from tests.unit.cluster.state.test_operator_controls import restored

ANNA = wire.Actor(kind="user", name="anna")


def lines(replica: Replica, count: int) -> list[tuple[str, str, str]]:
    """The newest lines."""
    found = list(replica.state.controls.history.values())[-count:]
    return [(one.kind, one.subject, one.text) for one in found]


def activate(replica: Replica, version: str) -> None:
    result = wire.PutVersion(
        process="orders", version=version, package=wire.Payload(inline=version.encode())
    )
    replica.say(put_version=result)
    moved = wire.ActivateVersion(environment=ENVIRONMENT, process="orders", version=version)
    replica.say(activate_version=moved)


def test_deployments_rollbacks_and_overrides_are_recorded_with_actor_and_reason() -> None:
    replica = Replica()
    activate(replica, "v2")
    activate(replica, "v1")
    result = wire.PauseProcess(
        environment=ENVIRONMENT, process="orders", paused=True, actor=ANNA, reason="wrong prices"
    )
    replica.say(pause_process=result)
    replica.say(pause_process=result)
    assert lines(replica, 3) == [
        ("deployment", "test/orders", "activated version v2 instead of v1"),
        ("rollback", "test/orders", "rolled back to version v1 instead of v2"),
        ("lever", "process test/orders", "paused"),
    ]
    last = list(restored(replica).controls.history.values())[-1]
    assert (last.actor, last.reason, last.at_ms) == ("user:anna", "wrong prices", replica.at_ms)


def test_a_rollback_and_a_drain_are_told_with_their_reasons() -> None:
    replica = Replica()
    activate(replica, "v2")
    back = wire.ActivateVersion(
        environment=ENVIRONMENT, process="orders", version="v1", actor=ANNA, reason="wrong prices"
    )
    replica.say(activate_version=back)
    replica.say(drain_node=wire.DrainNode(node="n1", actor=ANNA, reason="new disk"))
    replica.say(undrain_node=wire.UndrainNode(node="n1", actor=ANNA, reason="it is in"))
    result = list(restored(replica).controls.history.values())[-3:]
    assert [one.reason for one in result] == ["wrong prices", "new disk", "it is in"]


def test_an_upgrade_of_a_node_is_told_and_work_is_not() -> None:
    replica = Replica()
    replica.register("n2", life="2", software=feature_gates.software_string("0.2.0"))
    before = len(replica.state.controls.history)
    replica.end("e1", replica.start("e1"))
    assert lines(replica, 1) == [("upgrade", "n2", "runs 0.2.0 instead of unknown")]
    assert len(replica.state.controls.history) == before


def test_a_restore_and_the_release_of_a_process_are_recorded() -> None:
    replica = Replica()
    begin = wire.BeginGeneration(generation=replica.at_ms, cause="restore")
    replica.say(begin_generation=begin)
    released = wire.ReleaseProcess(
        environment=ENVIRONMENT, process="orders", assume="verify", triggers=True, actor=ANNA
    )
    for _ in range(2):
        replica.say(release_process=released)
    assert lines(replica, 2) == [
        ("restore", "cluster", "goes on from a backup: what was active is held"),
        ("restore", "process test/orders", "released, assumed of its effects: verify"),
    ]


def test_repeated_table_edits_and_purges_are_recorded_once_with_a_count() -> None:
    replica = Replica()
    for key in ("de", "fr", "it"):
        change = wire.TableChange(table="rates", key=key, action="put", value="19")
        replica.say(edit_table=wire.EditTable(environment=ENVIRONMENT, change=change, actor=ANNA))
    horizon = wire.Horizon(retention_class="failed_documents", before_ms=replica.at_ms)
    for actor, epoch in ((ANNA, 0), (ANNA, 0), (None, replica.state.epoch)):
        result = wire.PurgeEnded(epoch=epoch, horizons=[horizon], slice_max=5, actor=actor)
        replica.say(purge_ended=result)
    assert lines(replica, 2) == [
        ("table", "table test/rates", "row put"),
        ("purge", "cluster", "purged of what had ended: failed documents"),
    ]
    assert [one.times for one in replica.state.controls.history.values()][-2:] == [3, 2]


def test_a_secret_is_never_told() -> None:
    replica = Replica()
    sealed = wire.SealedValue(master_key="m", data_key=b"dk", value=b"hidden")
    result = wire.SetCredential(
        environment=ENVIRONMENT, name="crm", version=1, sealed=sealed, actor=ANNA
    )
    replica.say(set_credential=result)
    assert lines(replica, 1) == [("credential", "test/crm", "set")]


def test_a_node_that_cannot_stay_up_is_two_lines_with_a_count() -> None:
    replica = Replica()
    before = len(replica.state.controls.history)
    for life in range(2, 52):
        replica.at_ms += 10_000
        replica.say(report_node_death=wire.ReportNodeDeath(node="n2", life=str(life - 1)))
        replica.register("n2", life=str(life))
    found = list(replica.state.controls.history.values())[before:]
    assert [(one.text, one.times) for one in found] == [("ended", 50), ("started", 50)]


def test_lines_are_kept_for_thirty_days_and_bounded(monkeypatch: pytest.MonkeyPatch) -> None:
    replica = Replica()
    for _ in range(3):
        replica.at_ms += operator_controls.HISTORY_RETENTION_MS // 2
        activate(replica, f"v{replica.at_ms}")
    assert len(replica.state.controls.history) == 3
    monkeypatch.setattr(operator_controls, "HISTORY_ENTRIES_MAX", 5)
    for number in range(9):
        activate(replica, f"w{number}")
    assert len(replica.state.controls.history) == 5
    restored(replica)


def test_older_rules_keep_no_lines() -> None:
    assert Replica(rules=5).state.controls.history == {}
