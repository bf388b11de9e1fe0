"""A witness gets no work, hands off leadership, and stops if it cannot be a witness."""

import pytest
from pydantic import ValidationError

from molecule.config import NodeConfig
from molecule.node.backup.writer_and_key_selection import candidate_voters
from molecule.node.membership.witness import WitnessPolicy
from molecule.scheduler import trigger_placement
from molecule.scheduler.explanations import restart_safety
from molecule.scheduler.explanations.drain_preview import plan_drain
from molecule.scheduler.liveness import Liveness
from molecule.scheduler.node_selection import NodeSelector, NotChosen
from molecule.wire.v1 import commands_pb2 as wire
from tests.unit.cluster.builders import Replica

VOTERS = ("n1", "n2", "n3")


def config(**fields):
    settings = {
        "id": "n3",
        "data": "data",
        "witness": True,
        "peers": [{"id": name, "rpc": f"{name}:7400"} for name in VOTERS],
        "tls": {"ca": "ca", "certificate": "certificate", "key": "key"},
        "admin_token_file": "digest",
    }
    return NodeConfig.model_validate(settings | fields)


def cluster(witnesses=("n3",), **options):
    replica = Replica(nodes=0, **options)
    for name in VOTERS:
        is_witness = name in witnesses
        replica.register(name, voter=True, witness=is_witness, slots=0 if is_witness else 4)
    return replica


class Group:
    def __init__(self, **lags):
        self.behind, self.alive, self.transfers = lags, VOTERS, []

    def voters_alive(self):
        return self.alive

    def lags(self):
        return self.behind

    def transfer_leadership(self, to=None):
        self.transfers.append(to)


def policy(replica, group=None, *, node="n3", offsets=None):
    return WitnessPolicy(
        config=config(id=node),
        life="1",
        group=group,
        state=lambda: replica.state,
        voters=lambda: VOTERS,
        leads=lambda: True,
        clock_offsets_ms=lambda: offsets or {},
        on_refused=pytest.fail,
    )


@pytest.mark.parametrize(
    ("fields", "message"),
    [
        ({"peers": []}, "cannot be the only voter"),
        ({"role": "worker", "id": "n4"}, "a witness is a voter"),
    ],
)
def test_a_witness_needs_other_voters(fields, message):
    with pytest.raises(ValidationError, match=message):
        config(**fields)


def test_a_witness_gets_no_executions_or_triggers():
    replica = cluster(witnesses=("n1", "n3"))
    replica.deploy("files", has_trigger=True, trigger_on=True)
    state, timing = replica.state, config().timing

    selector = NodeSelector(state, Liveness(), now_ms=0, timing=timing)
    choice = selector.choose("test", state.versions["orders", "v1"])
    assert choice.not_chosen == (NotChosen("n1", "witness"), NotChosen("n3", "witness"))
    triggers = trigger_placement.plan_triggers(state, Liveness(), now_ms=0, timing=timing)
    assert [trigger.node for trigger in triggers] == ["n2"]
    assert plan_drain(state, state.nodes["n2"]).refusal == "no_other_node"
    assert not restart_safety.check_restart(state, VOTERS, "n2", {}).safe


def test_a_witness_is_the_last_choice_for_a_backup():
    assert candidate_voters(cluster().state) == ["n2", "n1", "n3"]


def test_the_witness_leads_until_a_full_voter_has_caught_up():
    group = Group(n1=0, n2=5_000)
    group.alive = ("n2", "n3")
    witness = policy(cluster(), group)
    witness.hand_off(now_s=0)
    assert group.transfers == []
    group.behind["n2"] = 3
    witness.hand_off(now_s=1)
    assert group.transfers == ["n2"]


def test_after_a_failed_transfer_the_other_voter_is_asked_and_then_both_get_a_pause():
    group = Group(n1=0, n2=1)
    witness = policy(cluster(), group)
    for now_s in (0, 0.1, 1, 2, 5):
        witness.hand_off(now_s=now_s)
    assert group.transfers == ["n1", "n2"]
    witness.hand_off(now_s=6.5)
    assert group.transfers == ["n1", "n2", "n1"]


def test_a_voter_that_is_stopping_or_has_a_wrong_clock_does_not_take_over():
    replica, group = cluster(), Group(n1=0, n2=1)
    replica.say(drain_node=wire.DrainNode(node="n1", life="1"))
    assert policy(replica, group).preferred_successor() == "n2"
    assert policy(replica, group, offsets={"n2": 60_000}).preferred_successor() is None


def test_the_last_of_only_witnesses_stops():
    replica = cluster(witnesses=VOTERS)
    assert "every voter would be a witness" in policy(replica).refusal()
    assert policy(replica, node="n2").refusal() == ""
    assert policy(cluster()).refusal() == ""
