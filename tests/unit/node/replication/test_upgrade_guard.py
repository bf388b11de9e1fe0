"""Features of a new version are rejected at admission, so they cannot stop an old node."""

import asyncio
from dataclasses import replace

import pytest

from molecule.cluster.commands import COMMANDS
from molecule.cluster.rules import feature_gates
from molecule.cluster.state.cluster_state import OLDEST_LIVE_RULES, RULES_VERSION
from molecule.config import Limits
from molecule.definition.resources import new_fields
from molecule.model.errors import InvalidInput, LimitExceeded, NeedsFinalize
from molecule.node.replication import upgrade_guard
from molecule.wire.v1 import commands_pb2 as c
from tests.unit.cluster.builders import Replica
from tests.unit.node.replication.test_forwarder import Cluster

FINALIZE = c.Command(version=1, activate_rules=c.FinalizeUpgrade(rules=RULES_VERSION))
SUBMIT = c.Command(version=1, submit_execution=c.SubmitExecution())


@pytest.fixture
def replica(monkeypatch: pytest.MonkeyPatch) -> Replica:
    """An old cluster to which `drain_node` is news."""
    monkeypatch.setitem(
        COMMANDS, "drain_node", replace(COMMANDS["drain_node"], since=RULES_VERSION)
    )
    replica = Replica(nodes=0, rules=OLDEST_LIVE_RULES)
    replica.register("n1", software=feature_gates.software_string("0.9.0"), voter=True)
    return replica


DRAIN = c.Command(version=1, drain_node=c.DrainNode(node="n1"))


def test_a_newer_command_is_refused_with_the_command_that_switches_it_on(replica: Replica) -> None:
    upgrade_guard.check_commands(replica.state, [SUBMIT])
    with pytest.raises(NeedsFinalize, match=r"drain_node .* run `molecule upgrade finalize`"):
        upgrade_guard.check_commands(replica.state, [SUBMIT, DRAIN])
    replica.say(activate_rules=FINALIZE.activate_rules)
    upgrade_guard.check_commands(replica.state, [SUBMIT, DRAIN])


def test_the_end_of_an_upgrade_never_reaches_the_log_while_an_old_node_reads_it(
    replica: Replica,
) -> None:
    upgrade_guard.check_commands(replica.state, [FINALIZE])
    replica.register("n2", software=f"0.8.0+rules.{OLDEST_LIVE_RULES}", voter=True)
    with pytest.raises(NeedsFinalize, match="upgrade n2 first") as refused:
        upgrade_guard.check_commands(replica.state, [FINALIZE])
    assert refused.value.facts["old_nodes"] == ["n2"]
    assert refused.value.definite


@pytest.mark.usefixtures("replica")
async def test_an_older_leader_refuses_a_newer_command_but_not_the_rest_of_its_batch() -> None:
    nodes = Cluster("n2")
    nodes.fails = [InvalidInput("n1 sent a command of a kind that this version does not know")]
    async with asyncio.TaskGroup() as group:
        cancel = c.Command(version=1, cancel_execution=c.CancelExecution(execution="e"))
        asked = [group.create_task(_said(nodes, command)) for command in (DRAIN, cancel, cancel)]
        running = group.create_task(nodes.forwarder.run())
        refused, *others = [await one for one in asked]
        running.cancel()
    assert isinstance(refused, NeedsFinalize)
    assert refused.facts["old_nodes"] == ["n2"]
    assert others == [None, None]
    assert nodes.remote == [1, 2]


async def _said(nodes: Cluster, command: c.Command) -> Exception | None:
    try:
        await nodes.forwarder.propose([command])
    except NeedsFinalize as refused:
        return refused
    return None


def test_another_refusal_stays_what_it_is() -> None:
    too_much = LimitExceeded(limit="entry_bytes_max", allowed=1, asked=2)
    assert upgrade_guard.translate_old_leader_error(too_much, "drain_node", "n2") is too_much


@pytest.fixture
def declared_fields(monkeypatch: pytest.MonkeyPatch) -> None:
    fields = [
        ("sort", "stable"),
        ("*.watch", "if_same_name"),
        ("soap", "wss_timestamp"),
        ("environments", "key_tables"),
    ]
    monkeypatch.setattr(new_fields, "FIELDS", dict.fromkeys(fields, RULES_VERSION))


@pytest.mark.usefixtures("declared_fields")
@pytest.mark.parametrize(
    ("file", "text", "named"),
    [
        (
            "processes/a.yaml",
            "steps:\n- id: t\n  type: try\n  body:\n  - {id: s, type: sort, stable: true}",
            "stable in processes/a.yaml:5",
        ),
        (
            "processes/a.yaml",
            "trigger: {type: sftp.watch, if_same_name: newest}",
            "if_same_name in",
        ),
        ("connections/a.yaml", "connector: soap\noptions: {wss_timestamp: 5m}", "wss_timestamp in"),
        ("environments/a.yaml", "key_tables: [marks]", "key_tables in"),
    ],
)
async def test_a_new_field_waits_for_the_end_of_the_upgrade(file, text, named) -> None:
    files = {file: text.encode()}
    with pytest.raises(NeedsFinalize, match=f"{named}.* upgrade finalize"):
        await upgrade_guard.check_fields(Replica(rules=OLDEST_LIVE_RULES).state, files, Limits())
    await upgrade_guard.check_fields(Replica().state, files, Limits())


@pytest.mark.usefixtures("declared_fields")
async def test_data_that_is_named_like_a_new_field_is_accepted() -> None:
    text = b"steps: [{id: a, type: map, to: {stable: a, on_same_path: b, key_tables: c}}]"
    await upgrade_guard.check_fields(
        Replica(rules=OLDEST_LIVE_RULES).state, {"processes/a.yaml": text}, Limits()
    )
