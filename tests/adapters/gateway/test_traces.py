"""One trace from a caller over two owners of an execution and back in through a listener."""

import asyncio
import re
from collections.abc import AsyncIterator, Iterator
from contextlib import asynccontextmanager, contextmanager
from typing import Any

import httpx2
import pytest

from molecule.api import server as api_server
from molecule.api.application import build
from molecule.component.registry import discover
from molecule.config import Limits
from molecule.definition.process.parser import parse_process
from molecule.definition.process.subprocess_calls import ProcessIndex
from molecule.definition.resources.build_results import Environment, ProcessStamper, RunnableProcess
from molecule.model.encoding import trace_context
from molecule.model.naming.ids import VersionId
from molecule.telemetry import otlp
from molecule.telemetry.span_recorder import SpanRecorder
from molecule.wire.v1 import worker_pb2 as w
from molecule.wire.v1.door_pb2 import SubmitRequest
from molecule.worker.monitoring.metrics import WorkerMetrics
from tests.adapters.gateway.collector import Collector
from tests.adapters.gateway.conftest import Authority
from tests.components.builders import a_client
from tests.fakes.executions import documents
from tests.fakes.gateway_service import TOKEN, FakeGatewayService
from tests.fakes.node_side import NodeSide, OwnerDied, Owners
from tests.fakes.telemetry import a_config
from tests.unit.api.ingress.test_handler import a_listener

CALLER = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"
STEPS = """
  - {id: first, type: http.request, connection: desk, method: POST, path: /in/dev/orders/1}
  - {id: second, type: http.request, connection: desk, path: /in/dev/orders/2}
"""
CANARY = "a name that stays inside"


@pytest.fixture
async def collector() -> AsyncIterator[Collector]:
    async with Collector() as made:
        yield made


def a_process() -> RunnableProcess:
    parsed = parse_process(
        f"molecule: 2\nprocess: orders\ntrigger: {{type: manual}}\nsteps:{STEPS}".encode(),
        "processes/orders.yaml",
        discover(),
        Limits(),
        connections={"desk": "http"},
        tables=set(),
        processes=ProcessIndex({}, Limits()),
    )
    assert parsed.definition is not None, [str(finding) for finding in parsed.findings]
    environment, version = Environment("test"), VersionId("v1")
    definition = parsed.definition
    stamper = ProcessStamper(definition.options, environment, definition.name, version, Limits())
    return RunnableProcess(definition, version, environment, {}, {}, stamper)


@contextmanager
def spans_of(node: str, role: str, collector: Collector, **settings: Any) -> Iterator[SpanRecorder]:
    """As the processes of a node open them."""
    config = a_config(node, collector=collector.url, **settings)
    made = otlp.start_recorder(config, {}, role=role)
    assert made is not None
    yield made


@asynccontextmanager
async def a_gateway(
    node_client: FakeGatewayService, authority: Authority, spans: SpanRecorder
) -> AsyncIterator[str]:
    context = api_server.tls_context(authority.files, setting="http_tls")
    listening = api_server.bind("127.0.0.1:0", setting="http")
    server = api_server.create_server(
        build(node_client, Limits(), spans=spans), context, limits=Limits()
    )
    async with asyncio.TaskGroup() as group:
        group.create_task(server.serve(sockets=[listening]))
        yield f"https://127.0.0.1:{listening.getsockname()[1]}"
        server.stop()


async def a_desk(url: str, authority: Authority) -> Any:
    """The client of the connection that leads to the listeners."""
    where = f'base_url: "{url}", ca_file: "{authority.files.ca}"'
    settings = f'{{{where}, auth: {{type: bearer}}, credential: "env:IT"}}'
    client = a_client("http", settings, {"env:IT": TOKEN})
    await client.open()
    return client


async def scraped(url: str, authority: Authority) -> str:
    """As Prometheus reads the gateway when it keeps exemplars."""
    async with httpx2.AsyncClient(verify=authority.trust(), trust_env=False) as client:
        accepted = {"accept": "application/openmetrics-text", "authorization": f"Bearer {TOKEN}"}
        return (await client.get(f"{url}/metrics", headers=accepted)).text


async def test_spans_of_both_owners_and_their_requests_share_one_trace(
    node_client: FakeGatewayService, authority: Authority, collector: Collector
) -> None:
    listeners = [a_listener(method=method, reply="accepted") for method in ("POST", "GET")]
    node_client.resources["listeners"] = {"items": listeners}
    node = NodeSide(after=_die_behind_the_first_request())
    with (
        spans_of("n1", "worker/1", collector) as first,
        spans_of("n2", "worker/1", collector) as second,
        spans_of("n3", "gateway", collector) as front,
    ):
        async with a_gateway(node_client, authority, front) as url:
            client = await a_desk(url, authority)
            owners = Owners(a_process(), documents({"name": CANARY}), node, target=client)
            came = trace_context.parse_header(CALLER)
            assert came is not None
            owners.trace = came.packed
            owners.counting = WorkerMetrics(node="n1", spans=first)
            await owners.attempt()
            assert node.ended is None
            owners.counting = WorkerMetrics(node="n2", spans=second)
            await owners.run()
            await client.close()
            metrics = await scraped(url, authority)
        for spans in (first, second, front):
            # The first ones to be sent wait for the library, which a cold disk brings slowly.
            await asyncio.to_thread(spans.close, within_s=120)

    assert {span.trace for span in collector.spans} == {came.trace.hex()}
    requests = collector.named("http.request")
    assert sorted(span.told["molecule.node"] for span in requests) == ["n1", "n2"]
    (whole,) = (span for span in collector.spans if "molecule.state" in span.told)
    assert (whole.parent, whole.told["molecule.state"]) == (came.span.hex(), "COMPLETED")
    assert {span.parent for span in requests} == {whole.span}
    # What went out came back in: the listener's request is caused by that of the step.
    instance = "service.instance.id"
    answered = [span for span in collector.spans if span.told[instance] == "n3/gateway"]
    assert {span.parent for span in answered} == {span.span for span in requests}
    assert {span.name for span in answered} == {"POST /in/{below:path}", "GET /in/{below:path}"}
    asked = [call for call in node_client.calls if isinstance(call, SubmitRequest)]
    caused = [trace_context.unpack(call.credentials.trace) for call in asked]
    assert {one.span.hex() for one in caused if one} == {span.span for span in answered}
    ends = re.findall(r"http_request_duration_seconds_bucket.* # {trace_id=\"(.*?)\"}", metrics)
    assert set(ends) == {came.trace.hex()}
    assert CANARY.encode() not in collector.content
    assert TOKEN.encode() not in collector.content


def _die_behind_the_first_request() -> Any:
    """The cluster knows of the first answer; its owner does not live to hear that."""
    was_sent = False

    def after(message: w.FromWorker) -> None:
        nonlocal was_sent
        kinds = [command.WhichOneof("kind") for command in message.word.commands]
        if "confirm_effects" in kinds and not was_sent:
            was_sent = True
            raise OwnerDied

    return after
