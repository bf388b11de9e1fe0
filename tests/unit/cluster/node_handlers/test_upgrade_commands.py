"""Two versions in one cluster: which rules count, and how an upgrade ends."""

import pytest

from molecule.cluster.apply import StateMachine
from molecule.cluster.rules import feature_gates, replay_table
from molecule.cluster.state.cluster_state import RULES_VERSION
from molecule.cluster.state.command_outcome import Applied, Rejected, StopNode
from molecule.model.errors import DamagedData
from molecule.model.naming.ids import NodeId
from molecule.wire.v1 import commands_pb2 as wire
from tests.unit.cluster.builders import Replica

OLD = "0.1.0"
NEW = feature_gates.software_string("0.2.0")


def mixed(**nodes: str) -> Replica:
    """A cluster that 0.1.0 began; `nodes` run this software now."""
    replica = Replica(nodes=0, rules=replay_table.FIRST_RELEASE)
    for name, software in nodes.items():
        replica.register(name, software=software, voter=True)
    return replica


def finalize(replica: Replica, rules: int = RULES_VERSION) -> object:
    actor = wire.Actor(kind="user", name="ada")
    return replica.say(
        activate_rules=wire.FinalizeUpgrade(rules=rules, actor=actor, reason="all is well")
    )


def test_the_rules_version_is_derived_from_the_software_of_a_node() -> None:
    assert feature_gates.rules_of(NEW) == RULES_VERSION
    assert feature_gates.rules_of(OLD) == replay_table.FIRST_RELEASE
    assert feature_gates.version_of(NEW) == "0.2.0"


def test_a_new_leader_goes_on_with_the_rules_of_an_old_cluster() -> None:
    assert feature_gates.rules_to_claim(mixed().state) == replay_table.FIRST_RELEASE
    assert feature_gates.rules_to_claim(StateMachine().state) == RULES_VERSION


def test_an_upgrade_is_not_finalized_while_an_old_node_is_a_member() -> None:
    replica = mixed(n1=NEW, n2=OLD, n3=NEW)
    before = replica.machine.state_hash()
    assert finalize(replica) == Rejected("old_nodes", {"nodes": "n2"})
    assert replica.state.rules_version == replay_table.FIRST_RELEASE
    replica.say(report_node_death=wire.ReportNodeDeath(node="n2", life="1"))
    assert finalize(replica) == Rejected("old_nodes", {"nodes": "n2"}), "it comes back to the log"
    assert before != replica.machine.state_hash()


def test_a_worker_node_that_is_gone_does_not_hold_up_an_upgrade_and_is_refused_later() -> None:
    replica = mixed(n1=NEW)
    replica.register("w1", software=OLD)
    replica.say(report_node_death=wire.ReportNodeDeath(node="w1", life="1"))
    assert finalize(replica) == Applied(RULES_VERSION)
    again = replica.register("w1", life="2", software=OLD)
    assert again == Rejected("software_too_old", {"software": OLD, "rules": RULES_VERSION})
    assert isinstance(replica.register("w1", life="2", software=NEW), Applied)


def test_finalizing_twice_is_harmless_and_goes_neither_back_nor_beyond() -> None:
    replica = mixed(n1=NEW)
    assert finalize(replica) == Applied(RULES_VERSION)
    assert finalize(replica) == Applied(RULES_VERSION, {"repeated": True})
    with pytest.raises(StopNode, match="unsupported rules version"):
        finalize(replica, RULES_VERSION + 1)
    assert finalize(replica, replay_table.FIRST_RELEASE) == Rejected("invalid", {"field": "rules"})
    upgrade = replica.state.upgrades[RULES_VERSION]
    assert (upgrade.actor, upgrade.reason) == ("user:ada", "all is well")


def test_the_end_of_an_upgrade_survives_a_snapshot() -> None:
    replica = mixed(n1=NEW)
    finalize(replica)
    machine = replica.machine
    again = StateMachine.restore(machine.rows(), index=machine.index, term=1, rolling_hash=b"1")
    assert again.state.upgrades == replica.state.upgrades
    assert again.state_hash() == machine.state_hash()


def test_an_old_cluster_keeps_no_row_that_0_1_0_would_stop_at_and_a_finalized_one_does() -> None:
    replica = mixed(n1=NEW)
    assert "upgrades" not in {table for table, _, _ in replica.machine.rows()}
    finalize(replica)
    assert "upgrades" in {table for table, _, _ in replica.machine.rows()}


def test_a_state_of_rules_that_are_newer_than_this_software_is_refused() -> None:
    replica = mixed(n1=NEW)
    replica.state.rules_version = RULES_VERSION + 1
    with pytest.raises(DamagedData, match="install the same version of Molecule"):
        StateMachine.restore(replica.machine.rows(), index=1, term=1, rolling_hash=b"1")


def test_a_newer_field_is_ignored_until_the_upgrade_is_finalized(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(
        feature_gates, "FIELDS", {"Actor.kind": RULES_VERSION, "RegisterNode.zone": 6}
    )
    feature_gates._may_have_newer.cache_clear()
    try:
        replica = mixed()
        replica.register("n1", zone="north", slots=3)
        node = replica.state.nodes[NodeId("n1")]
        assert (node.zone, node.slots) == ("", 3)
        actor = wire.Actor(kind="user", name="ada")
        replica.say(put_environment=wire.PutEnvironment(environment="e", digest="2", actor=actor))
        assert replica.state.environments["e"].actor == ":ada", "inside of another message too"
        finalize(replica)
        replica.register("n1", life="2", zone="north")
        assert replica.state.nodes[NodeId("n1")].zone == "north"
    finally:
        feature_gates._may_have_newer.cache_clear()
