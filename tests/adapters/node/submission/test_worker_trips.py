"""A listener's request needs one trip to a worker, and gets the same response as with three."""

import itertools

import orjson
import pytest

from molecule.component.triggering import TRIGGER_PROPERTY
from molecule.model.codec import payload
from molecule.model.document import Document
from molecule.node.submission import submitter
from molecule.wire.v1 import door_pb2 as d
from molecule.wire.v1 import worker_pb2 as w
from molecule.worker.attempts import volatile_executions
from molecule.worker.services import node_requests
from tests.adapters.node.gateway_fixture import GatewayFixture
from tests.adapters.node.one_node import ENVIRONMENT, OneNode
from tests.adapters.node.submission.test_speculative_reads import GET, SLOW, started
from tests.simulation.whole import processes

__all__ = ["started"]

NEXT = "{id: next, type: map, to: {next: $trigger.path.id + 1}}"
READ = f"{{id: a, {GET}}}"
RESPOND = "{id: answer, type: respond, status: 201}"


def lookup(*steps, trigger="", options="{}"):
    declared = f"path: '/p/{{id}}', parameters: {{id: integer}}, result: one, auth: none{trigger}"
    return (
        f"trigger: {{type: http.listen, method: GET, {declared}}}\n"
        f"options: {options}\nsteps: [{', '.join(steps)}]"
    )


@pytest.fixture
def worker_calls(started, monkeypatch):
    """Answer and list the node's separate requests. The test appends the worker's services."""
    services, asked, numbers = [], [], itertools.count()
    monkeypatch.setattr(submitter, "new_execution_id", lambda _: f"e{next(numbers)}")

    async def ask_worker(node, request):
        asked.append("response" if request.door.HasField("outcome") else "check")
        packages = services[-1].packages
        return await node_requests.handle_request(
            request, packages, processes.registry(), node.limits
        )

    monkeypatch.setattr(OneNode, "ask_worker", ask_worker)
    return services, asked


def request_for(id_):
    facts = {"name": "p", "method": "GET", "path": {"id": id_}, "query": {}, "headers": {}}
    return payload.encode_documents([Document("0", None, properties={TRIGGER_PROPERTY: facts})])


async def get(node, id_, *, key="k"):
    request = d.SubmitRequest(
        environment=ENVIRONMENT,
        process="p",
        listener="GET /p/{id}",
        wait_ms=30_000,
        submissions=[d.Submission(idempotency_key=key, input=request_for(id_), content=id_)],
    )
    return (await node.service.submit(request, 60.0)).results[0]


def response(result):
    return result.answer.status, orjson.loads(result.answer.body)


@pytest.mark.parametrize(
    ("steps", "status"), [((NEXT,), 200), ((READ, NEXT), 200), ((READ, NEXT, RESPOND), 201)]
)
async def test_one_trip_stores_and_answers_the_same_as_three(started, worker_calls, steps, status):
    services, asked = worker_calls
    seen = []
    for speculates in (True, False):
        text = lookup(*steps, options="{track: {customer: $trigger.path.id + 100}}")
        async with started(text, speculates=speculates) as node:
            services.append(node.services)
            result = await get(node, "7")
            assert response(result) == (status, {"next": 8})
            assert asked == ([] if speculates else ["check", "response"])
            stored = await node.node.store.payload(result.execution, "input")
            view = await GatewayFixture(node.node).read("execution", result.execution)
            assert view["track"] == {"customer": "107"}
            seen.append((result.answer, await node.node.payloads.read_row(stored)))
    assert seen[0] == seen[1]


async def test_a_repeated_request_gets_the_first_response_without_a_second_read(
    started, worker_calls
):
    async with started(lookup(READ, NEXT)) as node:
        worker_calls[0].append(node.services)
        first, second = await get(node, "7"), await get(node, "7")
        assert (second.repeated_key, second.answer, node.reads) == (True, first.answer, 1)


async def test_a_refused_request_reads_nothing_and_does_not_slow_the_next_one(
    started, worker_calls
):
    services, asked = worker_calls
    async with started(lookup(READ, NEXT)) as node:
        services.append(node.services)
        refused = await get(node, "seven")
        assert orjson.loads(refused.refused_facts) == {"in": "path", "field": "id"}
        assert (node.reads, node.runs) == (0, [])
        assert response(await get(node, "7", key="other")) == (200, {"next": 8})
        assert (node.runs, asked) == (["completed"], [])


async def test_a_derived_key_is_looked_up_before_anything_is_read(started, worker_calls):
    async with started(lookup(READ, NEXT, trigger=", dedup: $trigger.path.id")) as node:
        worker_calls[0].append(node.services)
        first, second = await get(node, "7"), await get(node, "7", key="other")
        assert response(first) == response(second) == (200, {"next": 8})
        assert (second.execution, node.reads) == (first.execution, 1)


async def test_a_slow_read_continues_with_the_converted_request(started, worker_calls):
    services, asked = worker_calls
    async with started(lookup(READ, NEXT), [SLOW]) as node:
        services.append(node.services)
        result = await get(node, "7")
        assert response(result) == (200, {"next": 8})
        assert (node.runs, node.reads, asked) == (["continued"], 1, ["response"])
        stored = await node.node.store.payload(result.execution, "input")
        (document,) = payload.decode_documents(await node.node.payloads.read_row(stored))
        assert document.properties[TRIGGER_PROPERTY]["path"] == {"id": 7}


@pytest.mark.parametrize(
    ("steps", "expected"),
    [
        ((NEXT,), [(200, b'{"next":8}')]),
        ((NEXT, RESPOND), [(201, b'{"next":8}'), None]),
        (("{id: long, type: map, to: {text: '$pad(\"\", 70000)'}}",), [None]),
        (("{id: bad, type: raise, code: broken}",), [None]),
    ],
    ids=["result", "early", "large", "failed"],
)
async def test_a_volatile_run_sends_a_small_response_along(started, steps, expected):
    async with started(lookup(*steps, options="{durability: volatile}")) as node:
        order = w.RunVolatile(execution="v1", process="p", environment=ENVIRONMENT, attempt=1)
        order.version = node.node.state.deployments[ENVIRONMENT, "p"].version
        order.input, order.listens, order.checked = request_for("7"), True, True
        replies = []
        await volatile_executions.run(order, node.services, replies.append)
    assert [
        (report.response.status, report.response.body) if report.HasField("response") else None
        for report in (reply.volatile for reply in replies)
    ] == expected
