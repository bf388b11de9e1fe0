"""A `large` file stays in the cluster while an execution or a dead letter needs it."""

from molecule.model.codec import payload
from molecule.model.document import Document, DocumentRef, Stored
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import worker_pb2 as w
from tests.adapters.node.actions.executions.test_execution_retry import retry
from tests.adapters.node.gateway_fixture import GatewayFixture
from tests.adapters.node.one_node import make_dispatcher
from tests.adapters.node.submission.test_dispatch_step_handler import ask

PART = "ab" * 32
CONTENT = payload.encode_documents([Document("0", Stored("big.csv", [DocumentRef(PART, 9)]))])
LARGE = c.Payload(inline=CONTENT, refers_to=[c.DocumentRef(digest=PART, size_bytes=9)])


async def test_a_dispatched_execution_and_its_retry_keep_the_file(node):
    await node.deploy("prices")
    token = await node.start("e1")
    await node.commit_command(
        record_checkpoint=c.RecordCheckpoint(
            execution="e1", token=token, sequence=1, position=LARGE
        )
    )
    child = (await make_dispatcher(node).start(ask(token, input=CONTENT, sequence=1))).value
    end = c.EndAttempt(execution="e1", token=token, state="COMPLETED")
    await node.commit_command(end_attempt=end)
    assert node.state.documents[PART].count == 1
    await node.commit_command(cancel_execution=c.CancelExecution(execution=child))
    again = await retry(node, child, "again")
    assert node.state.executions[again].input.digests == (PART,)


async def test_a_retry_does_not_refer_to_a_file_that_is_already_gone(node):
    await node.submit("e1", input=c.Payload(inline=CONTENT))
    await node.commit_command(cancel_execution=c.CancelExecution(execution="e1"))
    await retry(node, "e1", "again")
    assert not node.state.documents


async def test_a_dead_letter_shows_a_summary_and_is_redriven_with_the_file(node):
    gateway, token = GatewayFixture(node), await node.start("e1")
    letter = c.DeadLetter(document="0", step="send", stood_at="send", payload=LARGE)
    await node.commit_command(
        end_attempt=c.EndAttempt(
            execution="e1", token=token, state="COMPLETED", dead_letters=[letter]
        )
    )
    node.replies = [w.WorkerReply()]
    shown = await gateway.act("redrive", f"{node.state.index}.0")
    assert shown["documents"][0]["value"] == {"name": "big.csv", "size_bytes": 9}
    assert node.state.executions[shown["redriven_as"]].input.digests == (PART,)
    row = await node.store.payload(shown["redriven_as"], "input")
    assert await node.payloads.read_row(row) == CONTENT
