"""How the leader has every node test a connection, and what becomes of those that are silent."""

from dataclasses import dataclass, field

import pytest

from molecule.config import Limits
from molecule.model.errors import NoLeader, Unavailable
from molecule.model.naming.ids import NodeId
from molecule.node.leader.connection_tests import (
    ConnectionTestCoordinator,
    cluster_tester,
    worker_tester,
)
from molecule.wire.v1 import peer_pb2 as p
from molecule.wire.v1 import worker_pb2 as w

ORDER = w.TestConnection(connection="crm")


@dataclass
class Node:
    """Answers at once what it has to say, if anything."""

    tests: ConnectionTestCoordinator
    name: str
    says: w.ConnectionTested | None
    heard: list[p.Test] = field(default_factory=list)

    def send(self, message: p.ToAgent) -> None:
        self.heard.append(message.test)
        if self.says is not None:
            answer = p.Tested(number=message.test.number, told=self.says)
            self.tests.record_result(NodeId(self.name), answer)


async def test_each_node_is_asked_once_and_a_silent_one_is_told_so() -> None:
    tests = ConnectionTestCoordinator(Limits(connection_test_ms_max=1))
    well, silent = w.ConnectionTested(seen="answered"), None
    nodes = {NodeId(name): Node(tests, name, says) for name, says in (("a", well), ("b", silent))}
    reply = await tests.run_test(nodes, ORDER)
    assert [(one.node, one.told.seen, one.told.code) for one in reply.nodes] == [
        ("a", "answered", ""),
        ("b", "", "timed_out"),
    ]
    assert [len(node.heard) for node in nodes.values()] == [1, 1]


async def test_an_answer_that_comes_too_late_is_for_nobody() -> None:
    tests = ConnectionTestCoordinator(Limits(connection_test_ms_max=1))
    nodes = {NodeId("a"): Node(tests, "a", None)}
    await tests.run_test(nodes, ORDER)
    tests.record_result(NodeId("a"), p.Tested(number=1, told=w.ConnectionTested(seen="the first")))
    reply = await tests.run_test(nodes, ORDER)
    assert reply.nodes[0].told.code == "timed_out"


async def test_a_worker_error_is_reported_as_a_failed_test() -> None:
    async def dies(_request: w.WorkerRequest) -> w.WorkerReply:
        raise Unavailable("the worker ended")

    async def refuses(request: w.WorkerRequest) -> w.WorkerReply:
        return w.WorkerReply(code="not_found", message=request.test_connection.connection)

    assert (await worker_tester(dies)(ORDER)).code == "unavailable"
    assert (await worker_tester(refuses)(ORDER)).error == "crm"


async def test_the_leader_is_asked_wherever_it_is() -> None:
    class Leads:
        async def test_connection(self, order: w.TestConnection) -> p.TestReply:
            return p.TestReply(nodes=[p.TestReply.OfNode(node=f"here {order.connection}")])

    class Knows:
        async def test_connection(self, node: str, order: w.TestConnection) -> p.TestReply:
            return p.TestReply(nodes=[p.TestReply.OfNode(node=f"{node} {order.connection}")])

    leader: list[str | None] = ["n1", "n2", None]
    test = cluster_tester("n1", lambda: leader.pop(0), Leads(), Knows())
    assert (await test(ORDER)).nodes[0].node == "here crm"
    assert (await test(ORDER)).nodes[0].node == "n2 crm"
    with pytest.raises(NoLeader):
        await test(ORDER)


def delivering(tests: ConnectionTestCoordinator, **says: w.ConnectionTested) -> dict[NodeId, Node]:
    return {NodeId(name): Node(tests, name, result) for name, result in says.items()}


async def test_a_delivery_is_made_by_one_node_the_leader_first() -> None:
    tests = ConnectionTestCoordinator(Limits(connection_test_ms_max=1))
    well = w.ConnectionTested(delivered=True)
    nodes = delivering(tests, a=well, b=well)
    reply = await tests.deliver(nodes, ORDER, first="b")
    assert [one.node for one in reply.nodes] == ["b"]
    assert nodes[NodeId("a")].heard == []


async def test_a_delivery_goes_on_to_the_next_node_until_it_arrived() -> None:
    tests = ConnectionTestCoordinator(Limits(connection_test_ms_max=1))
    failed, well = w.ConnectionTested(code="refused"), w.ConnectionTested(delivered=True)
    # The last version took a delivery for a test, and says only that the target is there.
    old = w.ConnectionTested(seen="answered")
    reply = await tests.deliver(delivering(tests, a=failed, b=old), ORDER, first="a")
    assert [one.told.code for one in reply.nodes] == ["refused", "too_old"]
    reply = await tests.deliver(delivering(tests, a=failed, b=well), ORDER, first="a")
    assert [one.told.delivered for one in reply.nodes] == [False, True]
    assert not (await tests.deliver({}, ORDER, first="a")).nodes
