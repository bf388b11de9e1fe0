"""Features of a new version are rejected at admission, so they cannot stop an old node."""

import asyncio
import json
from contextlib import nullcontext
from dataclasses import replace

import pytest

from molecule.cluster.commands import COMMANDS
from molecule.cluster.rules import feature_gates, replay_table
from molecule.cluster.state.cluster_state import RULES_VERSION
from molecule.component.registry import discover
from molecule.config import Limits
from molecule.definition import package
from molecule.model.errors import InvalidInput, LimitExceeded, NeedsFinalize
from molecule.node.replication import upgrade_guard
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import worker_pb2 as w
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
    replica = Replica(nodes=0, rules=replay_table.FIRST_RELEASE)
    replica.register("n1", software=feature_gates.software_string("0.2.0"), voter=True)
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
    replica.register("n2", software="0.1.0", voter=True)
    with pytest.raises(NeedsFinalize, match="upgrade n2 first") as refused:
        upgrade_guard.check_commands(replica.state, [FINALIZE])
    assert refused.value.facts["old_nodes"] == ["n2"]
    assert refused.value.definite


async def test_an_older_leader_refuses_a_newer_command_but_not_the_rest_of_its_batch() -> None:
    nodes = Cluster("n2")
    nodes.fails = [InvalidInput("n1 sent a command of a kind that this version does not know")]
    async with asyncio.TaskGroup() as group:
        cancel = c.Command(version=1, cancel_execution=c.CancelExecution(execution="e"))
        asked = [group.create_task(_said(nodes, command)) for command in (FINALIZE, cancel, cancel)]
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
    assert upgrade_guard.translate_old_leader_error(too_much, "finalize_upgrade", "n2") is too_much


@pytest.mark.parametrize(
    ("file", "text", "named"),
    [
        (
            "processes/a.yaml",
            "steps:\n- id: t\n  type: try\n  body:\n  - {id: s, type: sort, keep_order: true}",
            "keep_order in processes/a.yaml:5",
        ),
        ("processes/a.yaml", "trigger: {type: sftp.watch, if_grown: new_records}", "if_grown in"),
        ("connections/a.yaml", "connector: soap\noptions: {wss_timestamp: 5m}", "wss_timestamp in"),
        ("environments/a.yaml", "key_tables: [marks]", "key_tables in"),
    ],
)
async def test_a_new_field_waits_for_the_end_of_the_upgrade(file, text, named) -> None:
    files = {file: text.encode()}
    with pytest.raises(NeedsFinalize, match=f"{named}.* upgrade finalize"):
        await upgrade_guard.check_fields(Replica(rules=7).state, files, Limits())
    await upgrade_guard.check_fields(Replica(rules=8).state, files, Limits())


async def test_data_that_is_named_like_a_new_field_is_accepted() -> None:
    text = b"steps: [{id: a, type: map, to: {keep_order: a, on_same_path: b, key_tables: c}}]"
    await upgrade_guard.check_fields(Replica(rules=7).state, {"processes/a.yaml": text}, Limits())


@pytest.mark.parametrize("auth", ["oidc", "mtls"])
def test_new_listener_authentication_waits_for_the_end_of_the_upgrade(auth: str) -> None:
    options = c.VersionOptions(listener=c.Listener(auth=auth))
    versions = [w.BuiltVersion(process="orders", options=options)]
    with pytest.raises(NeedsFinalize, match=f"auth: {auth} in orders .* upgrade finalize"):
        upgrade_guard.check_components(Replica(rules=6).state, versions)
    upgrade_guard.check_components(Replica(rules=7).state, versions)


@pytest.mark.parametrize(
    ("expression", "is_refused"),
    [
        ('$parse_decimal(n, "0.00", {"strict": true})', True),
        ("$amount(n)", True),
        ('{"strict": true, "n": $parse_decimal(n, "0.00", {"decimal": ","})}', False),
    ],
)
def test_strict_number_parsing_needs_rules_version_12(expression, is_refused):
    process = {
        "molecule": 2,
        "process": "p",
        "steps": [{"id": "m", "type": "map", "to": expression}],
    }
    files = {
        "processes/p.yaml": json.dumps(process).encode(),
        "environments/e.yaml": b"environment: e",
        "functions/amount.jsonata": b'function($n) { $parse_decimal($n, "0", {"strict": true}) }',
    }
    built = package.build(files, "e", discover())
    versions = [w.BuiltVersion(process="p", components=built.versions[0].components)]
    upgrade_guard.check_components(Replica(rules=12).state, versions)
    refusal = pytest.raises(NeedsFinalize, match="parse_decimal with strict in p")
    with refusal if is_refused else nullcontext():
        upgrade_guard.check_components(Replica(rules=11).state, versions)
