"""Work goes only to nodes that have the extras and extensions of its process."""

import pytest

from molecule.config import Timing
from molecule.model.errors import InvalidInput
from molecule.node.actions.deployments import required_software
from molecule.scheduler import node_selection, placement_hint, trigger_placement
from molecule.scheduler.liveness import Liveness
from molecule.wire.v1 import commands_pb2 as wire
from tests.unit.cluster.builders import ENVIRONMENT, Replica, reason

PLAIN = ["molecule"]
FULL = ["molecule", "kafka", "mysql"]


def cluster_with(*installed, rules=7):
    cluster = Replica(nodes=0, rules=rules)
    for number, names in enumerate(installed, 1):
        cluster.register(f"n{number}", slots=4, installed=names)
    drivers = required_software.drivers({"db": {"url": "mysql://h/d"}, "api": {}})
    cluster.say(put_environment=wire.PutEnvironment(environment=ENVIRONMENT, drivers=drivers))
    common = {"trigger_on": True, "has_trigger": True}
    cluster.deploy("component", requires=["kafka"], **common)
    cluster.deploy("dialect", gates=[wire.GatePolicy(connection="db")], **common)
    return cluster


@pytest.mark.parametrize("second", [FULL, []], ids=["reported", "not reported"])
@pytest.mark.parametrize(("process", "extra"), [("component", "kafka"), ("dialect", "mysql")])
def test_hints_executions_and_triggers_avoid_a_node_without_the_extra(process, extra, second):
    cluster = cluster_with(PLAIN, second)
    state, now = cluster.state, {"now_ms": 0, "timing": Timing()}
    submission = cluster.submission("e1", process=process)
    assert placement_hint.choose(state, submission, reserved={}, near="n1").node == "n2"

    cluster.submit("e1", process=process, hint=wire.PlacementHint(node="n1", incarnation=1))
    assert reason(cluster.assign("e1", "n1")) == "labels"
    (rejected,) = node_selection.explain(state, cluster.execution("e1"), Liveness(), **now)
    assert (rejected.node, rejected.reason) == ("n1", f"software {extra}")
    triggers = trigger_placement.plan_triggers(state, Liveness(), **now)
    assert [trigger.node for trigger in triggers] == ["n2", "n2"]


def test_the_fields_are_ignored_until_the_upgrade_is_finalized():
    cluster = cluster_with(PLAIN, rules=6)
    assert cluster.start("e1", process="component") == 1


def test_apply_needs_one_node_that_has_everything():
    state = cluster_with([*PLAIN, "kafka"], [*PLAIN, "mysql"]).state
    required_software.check(state, "p", ["kafka"])
    with pytest.raises(InvalidInput, match=r"such as n1.*pip install 'PATH\[mysql\]'"):
        required_software.check(state, "p", ["kafka", "mysql"])


def test_apply_names_the_missing_extras_of_all_processes_in_one_command():
    state = cluster_with(PLAIN, [*PLAIN, "kafka"]).state
    needs = {"a": ["mysql"], "b": ["kafka"], "c": ["kafka", "redis"], "d": ["extension:acme"]}
    shortages = [
        required_software.shortage(state, process, names, voters_only=False)
        for process, names in needs.items()
    ]
    with pytest.raises(InvalidInput) as refusal:
        required_software.refuse(shortages)
    message = refusal.value.message
    assert message.startswith("the processes a, c, d need the extension `acme` and the `mysql`")
    assert "such as n2" in message
    assert "pip install 'PATH[mysql,redis]'" in message
    assert refusal.value.facts["missing"] == ["extension:acme", "mysql", "redis"]
