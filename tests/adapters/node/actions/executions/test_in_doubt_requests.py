"""An operator can read the request of an in-doubt effect."""

import orjson

from molecule.model.operations.declaration.base import ReadOperation
from molecule.model.operations.executions import GET_IN_DOUBT_REQUEST
from molecule.node.operation_handlers import View, find_handlers
from molecule.node.queries.executions.in_doubt_requests import InDoubtRequestQueries
from molecule.node.queries.executions.lookup import ExecutionQueries
from molecule.wire.v1 import commands_pb2 as c
from tests.adapters.node.one_node import OneNode


async def read(node: OneNode, operation: ReadOperation, **query: str) -> View:
    executions = ExecutionQueries(state=lambda: node.state, store=node.store, page_size_max=10)
    queries = InDoubtRequestQueries(
        store=node.store, payloads=node.payloads, execution=executions.get
    )
    handlers = find_handlers(ReadOperation, [queries])
    return await handlers[operation.name].method("e1", query)


async def test_requests_are_read_from_the_checkpoint_or_the_document_store(node: OneNode) -> None:
    token = await node.start("e1")
    large = await node.payloads.put(orjson.dumps({"target": "bank", "body": "large"}))
    frame = {"key": "small", "request": {"inline": {"target": "bank", "body": {"amount": 5}}}}
    position = c.Payload(inline=orjson.dumps({"version": 2, "roots": [frame]}))
    reference = c.DocumentRef(digest=large.digest, size_bytes=large.size_bytes)
    intents = [
        c.Intent(effect_key="small", step="pay", effect="once"),
        c.Intent(effect_key="large", step="pay", effect="once", request=reference),
    ]
    await node.commit_command(
        record_checkpoint=c.RecordCheckpoint(
            execution="e1", token=token, sequence=1, position=position
        )
    )
    await node.commit_command(
        record_intents=c.RecordIntents(execution="e1", token=token, intents=intents)
    )
    await node.commit_command(
        end_attempt=c.EndAttempt(execution="e1", token=token, state="IN_DOUBT")
    )
    operation = GET_IN_DOUBT_REQUEST
    assert (await read(node, operation, effect="small"))["sent"] == {"amount": 5}
    assert (await read(node, operation, effect="large"))["sent"] == "large"
    assert (await read(node, operation, effect="other"))["outcome"] == "not_stored"
