"""What OpenAPI says the node process answers is what its read models give, field for field."""

from types import SimpleNamespace
from typing import Any
from unittest.mock import AsyncMock

import pytest

from molecule.cluster.lifecycle import execution_json
from molecule.cluster.state.cluster_state import ClusterState, Deployment, Group, Node, Version
from molecule.cluster.state.execution import Execution, Intent, PayloadSummary, Progress
from molecule.config import NodeConfig, TlsFiles
from molecule.model.effect import Effect
from molecule.model.naming.ids import (
    EffectKey,
    ExecutionId,
    GroupId,
    IdempotencyKey,
    Incarnation,
    NodeId,
    ProcessName,
    Token,
    VersionId,
)
from molecule.model.responses import executions, processes
from molecule.model.responses.administration import cluster
from molecule.model.runtime.execution_states import ExecutionState
from molecule.node.queries.router import QueryRouter
from tests.fakes.response_models import assert_matches
from tests.fakes.triggers import empty_trigger_health

ECHO = ProcessName("echo")
V1 = VersionId("ab" * 32)


def _state() -> ClusterState:
    state = ClusterState(leader=NodeId("n1"))
    state.nodes[NodeId("n1")] = Node(
        id=NodeId("n1"),
        life="l1",
        incarnation=Incarnation(1),
        labels={"zone": "a"},
        zone="a",
        slots=8,
        rpc_address="127.0.0.1:1",
        http_address="127.0.0.1:2",
        software="0.1",
        voter=True,
        registered_at_ms=1,
    )
    state.versions_of[ECHO] = {V1: None}
    state.versions[ECHO, V1] = Version(
        process=ECHO,
        id=V1,
        failover="resume",
        keyed=False,
        concurrency_limit=0,
        timeout_ms=0,
        crash_budget=3,
        priority=0,
        require={},
        prefer={},
        has_trigger=False,
        on_dead_letter="continue",
        tracked=False,
        hold_for_ms=600_000,
        isolation="shared",
        overlap="allow",
        on_park="block",
        share=1,
        zone="",
        spread="",
        package=PayloadSummary(3),
        put_at_ms=1,
        actor="token/admin",
    )
    state.deployments["dev", ECHO] = Deployment("dev", ECHO, V1, False, 1, "token/admin")
    state.groups[GroupId("g1")] = Group(GroupId("g1"), "dev", ECHO)
    state.executions[ExecutionId("e1")] = _in_doubt()
    return state


def _in_doubt() -> Execution:
    intent = Intent(
        effect_key=EffectKey("e1/tell/0"),
        step="tell",
        document="0",
        effect=Effect.ONCE,
        target="https://desk/late",
        request_digest="cd" * 32,
        request_size_bytes=9,
        verifiable=True,
        token=Token(4),
        recorded_at_ms=1,
        deadline_at_ms=2,
    )
    return Execution(
        id=ExecutionId("e1"),
        environment="dev",
        process=ECHO,
        version=V1,
        idempotency_key=IdempotencyKey("k1"),
        body_digest=b"",
        concurrency_key="",
        group=GroupId(""),
        origin="",
        actor="token/admin",
        track=(("plane", "N14228"),),
        input=PayloadSummary(2),
        priority=0,
        accepted_at_ms=1,
        deadline_at_ms=0,
        accepted_serial=1,
        state=ExecutionState.IN_DOUBT,
        progress=Progress(intents={intent.effect_key: intent}),
    )


def test_execution_is_told_as_its_view_gives_it() -> None:
    state = _state()
    assert_matches(
        execution_json.execution_view(state, state.executions[ExecutionId("e1")]),
        executions.Execution,
    )


@pytest.mark.parametrize(
    ("resource", "name", "model"),
    [
        ("cluster", "", cluster.ClusterShape),
        ("nodes", "", cluster.NodePage),
        ("node", "n1", cluster.NodeShape),
        ("processes", "", processes.ProcessPage),
        ("process", "echo", processes.ProcessShape),
        ("execution", "e1", executions.Execution),
    ],
)
async def test_resource_is_told_as_the_node_process_gives_it(
    resource: str, name: str, model: type
) -> None:
    config = NodeConfig(
        id="n1",
        data="data",
        tls=TlsFiles(ca="ca", certificate="c", key="k"),
        admin_token_file="t",
    )
    unused: Any = None
    state = _state()
    reads = QueryRouter(
        config=config,
        state=lambda: state,
        store=SimpleNamespace(records=unused, payload=AsyncMock(return_value=None)),
        payloads=unused,
        leader=lambda: "n1",
        members=lambda: {"voters": ["n1"], "learners": []},
        triggers=empty_trigger_health(),
    )

    assert_matches(await reads.read_resource(resource, name, {}), model)
