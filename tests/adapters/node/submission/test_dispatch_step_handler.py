"""What a node makes of an execution that starts another one."""

import pytest

from molecule.model.codec import payload
from molecule.model.document import Document
from molecule.model.errors import NoLeader, StorageFull, Unavailable
from molecule.model.naming.ids import DocumentId, ExecutionId
from molecule.wire.v1 import worker_pb2 as w
from tests.adapters.node.one_node import ENVIRONMENT, OneNode, make_dispatcher

INPUT = payload.encode_documents([Document(DocumentId("0"), {"n": 1})])


def ask(token: int, process: str = "prices", **fields: object) -> w.DispatchAsk:
    asked = w.DispatchAsk(
        execution="e1",
        token=token,
        effect_key="e1/start/0",
        environment=ENVIRONMENT,
        process=process,
        input=INPUT,
    )
    asked.MergeFrom(w.DispatchAsk(**fields))  # type: ignore[arg-type]  # its fields
    return asked


async def test_a_dispatched_execution_gets_its_concurrency_key_and_starts_once(
    node: OneNode,
) -> None:
    await node.deploy("prices", keyed=True, concurrency_limit=1)
    token = await node.start("e1")
    stamp = w.WorkerReply(stamps=[w.DoorStamp(concurrency_key="plane")])
    node.replies = [stamp, stamp]
    result = await make_dispatcher(node).start(ask(token))
    assert result.applied
    started = node.state.executions[ExecutionId(result.value)]
    assert (started.process, started.concurrency_key) == ("prices", "plane")
    assert (started.actor, started.depth) == ("execution:e1", 1)
    again = await make_dispatcher(node).start(ask(token, input=INPUT))
    assert again.value == result.value


async def test_another_document_for_the_same_effect_starts_nothing(node: OneNode) -> None:
    await node.deploy("prices")
    first = await make_dispatcher(node).start(ask(await node.start("e1")))
    # A retry of the first one, with a mended process.
    token = await node.start("e9", origin="e1")
    other = payload.encode_documents([Document(DocumentId("0"), {"n": 2})])
    asked = ask(token)
    asked.execution, asked.input = "e9", other
    assert (await make_dispatcher(node).start(asked)).value == first.value


async def test_a_refused_dispatch_returns_its_error_code(node: OneNode) -> None:
    await node.deploy("reads", durability="volatile")
    token = await node.start("e1")
    result = await make_dispatcher(node).start(ask(token, "nowhere"))
    assert (result.applied, result.code) == (False, "unknown_process")
    result = await make_dispatcher(node).start(ask(token, "reads"))
    assert (result.applied, result.code) == (False, "invalid_input")
    await node.deploy("prices")
    result = await make_dispatcher(node).start(ask(token + 1))
    assert result.code == "stale_token"
    result = await make_dispatcher(node).start(ask(token, sequence=7))
    assert (result.code, result.current) == ("stale_sequence", 0)


async def test_a_transient_dispatch_failure_is_raised_for_a_retry(node: OneNode) -> None:
    await node.deploy("prices", keyed=True)
    token = await node.start("e1")
    node.replies = [w.WorkerReply(code="unavailable", message="no worker yet")]
    with pytest.raises(Unavailable):
        await make_dispatcher(node).start(ask(token))

    async def nobody_leads() -> None:
        raise NoLeader("no node leads at the moment")

    # It may have been deployed through another node a moment ago, and nobody can tell now.
    with pytest.raises(NoLeader):
        await make_dispatcher(node, nobody_leads).start(ask(token, "elsewhere"))


async def test_a_full_disk_is_an_error_of_the_step_that_it_may_try_again(node: OneNode) -> None:
    await node.deploy("prices")
    token = await node.start("e1")

    def full(**_: object) -> None:
        raise StorageFull("the disk of node n1 is full")

    result = await make_dispatcher(node, room=full).start(ask(token))
    assert (result.applied, result.code) == (False, "storage_full")

    first = await make_dispatcher(node).start(ask(token))
    # Asked again it began long ago: told otherwise, the step would fail, or begin it once more.
    assert (await make_dispatcher(node, room=full).start(ask(token))).value == first.value

    async def catch_up() -> None:
        node.state.keys.update(behind)

    behind = dict(node.state.keys)
    node.state.keys.clear()
    assert (await make_dispatcher(node, catch_up, room=full).start(ask(token))).value == first.value
