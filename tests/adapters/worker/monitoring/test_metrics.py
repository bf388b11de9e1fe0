"""The metrics that a worker reports after running real processes and connections."""

import base64
import socket
from collections.abc import AsyncIterator
from pathlib import Path

import orjson
import pytest

from molecule.config import Limits
from molecule.definition import package
from molecule.engine.protocol.instructions import Finish
from molecule.model.codec import payload
from molecule.model.runtime.execution_states import ExecutionState
from molecule.telemetry.metrics import worker_metric_definitions
from molecule.telemetry.metrics.node_metrics import NodeMetrics
from molecule.wire.v1 import worker_pb2 as w
from molecule.worker.attempts import volatile_executions
from molecule.worker.attempts.runner import Services
from molecule.worker.monitoring.metrics import AttemptMetrics, WorkerMetrics
from molecule.worker.node_client.cluster_clock import ClusterClock
from molecule.worker.runtime.process_cache import ProcessCache
from molecule.worker.security import secret_expiry
from molecule.worker.services.trigger_runner import TriggerRunner
from molecule.worker.steps.step_executor import StepExecutor
from tests.adapters.worker.attempts.test_volatile_executions import NoCalls
from tests.components.builders import REGISTRY
from tests.fakes.executions import documents
from tests.fakes.metric_values import figure
from tests.fakes.node_side import HeldLease

ENDS_S = 1_900_000_000
TOKEN = f"e30.{base64.urlsafe_b64encode(orjson.dumps({'exp': ENDS_S})).decode().rstrip('=')}.x"
PROCESS = """
molecule: 2
process: orders
steps:
  - id: read
    type: sql.query
    connection: stock
    statement: SELECT 1 AS one
  - {id: shape, type: map, to: {one: one}}
"""
ASKING = """
molecule: 2
process: asking
steps:
  - id: ask
    type: http.request
    connection: desk
    method: GET
    path: /late
    retry: {max: 2, first: 1ms}
    on_error: dead_letter
"""
ENDLESS = """
molecule: 2
process: endless
steps:
  - {id: spin, type: map, to: {n: "($f := function($n) { $f($n + 1) }; $f(1))"}}
"""


class Counted:
    """A worker whose words are summed up by a node at once."""

    def __init__(self, folder: Path) -> None:
        # Whoever calls it is refused, and nobody else can get it.
        self.closed = socket.socket()
        self.closed.bind(("127.0.0.1", 0))
        port = self.closed.getsockname()[1]
        (folder / "token").write_text(TOKEN)
        environment = f"""
environment: test
connections:
  stock: {{url: "sqlite:///{folder}/stock.db", pool: 3}}
  desk:
    base_url: "http://127.0.0.1:{port}"
    auth: {{type: bearer}}
    credential: "file:{folder}/token"
"""
        files = {
            "processes/orders.yaml": PROCESS,
            "processes/asking.yaml": ASKING,
            "processes/endless.yaml": ENDLESS,
            "connections/stock.yaml": "connection: stock\nconnector: sql\n",
            "connections/desk.yaml": "connection: desk\nconnector: http\n",
            "environments/test.yaml": environment,
        }
        content = {path: text.encode() for path, text in files.items()}
        made = package.build(content, "test", REGISTRY)
        assert made.findings == ()
        self.packages = ProcessCache(REGISTRY, Limits())
        for version in made.versions:
            self.packages.put(version.process, version.package)
        self.packages.put("environment:test", made.environment_settings)
        self.metrics = NodeMetrics(software="1", limits=Limits())
        self.words = 0
        self.now_s = 0.0
        self.counting = WorkerMetrics(self._heard, node="n1", now_s=lambda: self.now_s)
        self.services = Services(
            NoCalls(),
            HeldLease(),
            ClusterClock(),
            self.packages,
            StepExecutor(),
            Limits(),
            settle_ms=10,
            metrics=self.counting,
        )

    def _heard(self, message: w.FromWorker) -> None:
        self.words += 1
        self.metrics.workers.add("w1", message.measured)

    async def run(self, process: str, value: object = None) -> str:
        order = w.RunVolatile(
            execution="e1",
            process=process,
            version=process,
            environment="test",
            input=payload.encode_documents(documents(value)),
            attempt=1,
            submitted_at_ms=1_700_000_000_000,
            cluster_time_ms=1_700_000_000_000,
            deadline_in_ms=600_000,
        )
        recorded: list[w.WorkerReply] = []
        await volatile_executions.run(order, self.services, recorded.append)
        return recorded[-1].volatile.state

    def tell(self) -> None:
        """As the worker does each second."""
        self.now_s += 1
        self.counting.sample_clients(self.packages)
        self.counting.report()

    def figure(self, name: str, **labels: str) -> float | None:
        return figure(self.metrics.registry, name, **labels)


@pytest.fixture
async def worker(tmp_path: Path) -> AsyncIterator[Counted]:
    made = Counted(tmp_path)
    yield made
    made.services.step_executor.close()
    await made.packages.close()
    made.closed.close()


async def test_steps_documents_and_requests_are_counted_and_reported_in_batches(
    worker: Counted,
) -> None:
    for _ in range(5):
        assert await worker.run("orders") == "COMPLETED"
    assert worker.words == 1
    worker.tell()
    assert worker.words == 2
    assert (
        worker.figure("documents_total", environment="test", process="orders", outcome="completed")
        == 5
    )
    for step_type in ("sql.query", "map"):
        labels = {"environment": "test", "process": "orders", "step_type": step_type}
        assert worker.figure("step_duration_seconds_count", **labels) == 5
    stock = {"environment": "test", "connection": "stock"}
    assert worker.figure("connection_requests_total", **stock, outcome="done") == 5
    assert worker.figure("connection_request_duration_seconds_count", **stock) == 5
    assert worker.figure("connection_reachable", **stock, node="n1") == 1
    assert worker.figure("connection_pool", **stock, state="free") == 3
    async with worker.packages.open("orders", "test").pool("stock").slot():
        worker.tell()
    assert worker.figure("connection_pool", **stock, state="used") == 1
    assert worker.figure("connection_pool", **stock, state="free") == 2
    worker.tell()
    words = worker.words
    worker.tell()
    assert worker.words == words


async def test_an_isolated_worker_reports_its_metrics_when_its_execution_finishes(
    worker: Counted,
) -> None:
    """It is ended as soon as its execution is over, and may have told something just before."""
    worker.counting.tally.count(worker_metric_definitions.SCHEDULE_MISSED, "test", "orders")
    worker.counting.report()
    order = w.RunExecution(execution="e1", process="orders", environment="test", alone=True)
    done = Finish(ExecutionState.COMPLETED, tuple(documents(1)), None, (), (), ())
    AttemptMetrics(worker.counting, order).record_finish(done)
    assert (
        worker.figure("documents_total", environment="test", process="orders", outcome="completed")
        == 1
    )


async def test_a_target_that_refuses_is_not_reachable_and_retries_name_the_class(
    worker: Counted,
) -> None:
    await worker.run("asking")
    worker.tell()
    desk = {"environment": "test", "connection": "desk"}
    definite = "transient.definite"
    assert worker.figure("connection_requests_total", **desk, outcome=definite) == 3
    assert worker.figure("connection_reachable", **desk, node="n1") == 0
    retried = {"environment": "test", "process": "asking", "connection": "desk", "class_": definite}
    assert worker.figure("retries_total", **retried) == 2
    assert (
        worker.figure("documents_total", environment="test", process="asking", outcome="failed")
        == 1
    )
    name = next(one for one in worker.packages.credentials.expiries)[1]
    ends = worker.figure("credential_expiry_timestamp_seconds", environment="test", credential=name)
    assert ends == ENDS_S


async def test_expressions_that_take_too_long_are_counted(worker: Counted) -> None:
    assert await worker.run("endless") == "FAILED"
    worker.tell()
    assert worker.figure("expression_timeouts_total", environment="test", process="endless") == 1


async def test_a_schedule_tells_how_late_it_fired_and_what_it_missed(worker: Counted) -> None:
    runner = TriggerRunner(w.RunTrigger(environment="test", process="nightly"), worker.services)
    runner.report_fired(700)
    runner.report_missed(3)
    worker.tell()
    assert worker.figure("schedule_lateness_seconds_sum") == 0.7
    assert worker.figure("schedule_missed_total", environment="test", process="nightly") == 3


def test_only_a_secret_that_says_so_has_an_end() -> None:
    assert secret_expiry.expires_s(TOKEN) == ENDS_S
    for other in ("", "hunter2", "a.b.c", "e30.W10.x", "-----BEGIN CERTIFICATE-----\nx"):
        assert secret_expiry.expires_s(other) is None
