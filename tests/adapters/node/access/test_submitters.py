"""An approval knows who submitted its execution, even after the API token is gone."""

from molecule.access.policy import Actor, ActorKind
from molecule.node.access.approvers import SubmitterLookup
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import door_pb2 as d
from tests.adapters.node.gateway_fixture import GatewayFixture
from tests.adapters.node.one_node import ENVIRONMENT

ANNAS_TOKEN = Actor(ActorKind.TOKEN, "revoked", owner=Actor(ActorKind.USER, "anna"))


async def submit(node, actor, key, **fields):
    submission = d.Submission(idempotency_key=key, input=b"[]", **fields)
    request = d.SubmitRequest(environment=ENVIRONMENT, process="orders", submissions=[submission])
    command = await GatewayFixture(node).submitter.prepare_command(actor, request)
    await node.commit_command(submit_execution=command)
    return command.execution


async def test_the_owner_of_a_revoked_token_submitted_its_retries_and_children_too(node):
    lookup = SubmitterLookup(lambda: node.state, node.store)
    first = await submit(node, ANNAS_TOKEN, "first")
    assert await lookup.subjects(first) == ["token:revoked", "user:anna"]

    await node.commit_command(cancel_execution=c.CancelExecution(execution=first))
    assert first not in node.state.executions
    retry = await submit(node, Actor(ActorKind.USER, "ben"), "retry", origin=first)
    child = await submit(node, Actor(ActorKind.EXECUTION, retry), "child")
    assert {"user:anna", "user:ben"} <= set(await lookup.subjects(child))
