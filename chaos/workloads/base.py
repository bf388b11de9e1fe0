"""Define the workload interface, and helpers that build process definitions.

All workloads of a run share one environment, one target and one history.

Invariant: a workload stops sending requests when it is signalled, and every request gets a response
record.
"""

import asyncio
import itertools
import json
import random
from collections.abc import Callable, Coroutine, Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from types import MappingProxyType
from typing import Any, Final, Protocol, runtime_checkable

from chaos.runner import servers as real
from chaos.runner.client import ENVIRONMENT, Client, succeeded
from chaos.runner.cluster_under_test import ClusterUnderTest
from chaos.runner.servers import Server
from molecule.chaos.history.header import DeclaredProcess, DeclaredStep
from molecule.chaos.history.recorder import HistoryRecorder
from molecule.chaos.history.records import Answered
from molecule.model.effect import Effect

STEP_TIMEOUT_S: Final = 5
EFFECT_TIMEOUT_MAX_S: Final = 8
"""The longest timeout of any step with an effect."""
RETRY: Final = "{max: 50, first: 200ms, cap: 2s}"
"""Enough retries to outlast every fault of the target, so that no execution fails."""
IN_LANES: Final = "{concurrency: {by: lane, limit: 1, on_park: block}}"
"""Process options that serialize the executions of each lane (concurrency key)."""
_TRIES_MAX: Final = 8
_PAUSE_S: Final = (0.05, 0.4)


@dataclass(slots=True)
class WorkloadContext:
    """The resources that all workloads of a run share."""

    cluster: ClusterUnderTest
    recorder: HistoryRecorder
    rng: random.Random
    stopping: asyncio.Event
    trouble: list[str] = field(default_factory=list)
    """Problems that no checker would detect. Any entry fails the run."""
    _names: Iterator[int] = field(default_factory=lambda: itertools.count(1))

    def client(self, name: str) -> Client:
        """Create a client that uses all nodes."""
        urls = tuple(self.cluster.url(node) for node in self.cluster.nodes)
        return Client(
            name, self.cluster.http, self.recorder, urls, random.Random(self.rng.random())
        )

    def unique_name(self, prefix: str) -> str:
        """Return a name with the given prefix that is unique within the run."""
        return f"{prefix}-{next(self._names)}"

    async def pause(self, seconds: float) -> None:
        """Sleep for `seconds`, or until the run stops."""
        try:
            async with asyncio.timeout(seconds):
                await self.stopping.wait()
        except TimeoutError:
            return

    async def submit_with_retries(
        self, client: Client, process: str, key: str, value: dict[str, Any], **options: Any
    ) -> Answered:
        """Submit with one key until accepted or out of retries; return the last response."""
        for tries in range(_TRIES_MAX):
            answered = await client.submit(process, key, value, **options)
            if succeeded(answered) or self.stopping.is_set():
                break
            await self.pause(client.rng.uniform(*_PAUSE_S) * (1 + tries))
        return answered


ClientLoop = Callable[[WorkloadContext, str], Coroutine[Any, Any, None]]
"""Runs one client of a workload, given its name."""


class Workload(Protocol):
    """A set of processes and the clients that exercise them."""

    name: str

    def processes(self) -> Mapping[str, str]:
        """Return the YAML definition of each process, by name."""

    def declared(self) -> Mapping[str, DeclaredProcess]:
        """Return the behaviour that the checkers may rely on, by process name."""

    def demands(self, minutes: float) -> Mapping[str, int]:
        """Return the minimum coverage for a run of this duration."""

    async def run(self, context: WorkloadContext) -> None:
        """Send requests until `context.stopping` is set."""


@runtime_checkable
class StoresEffects(Protocol):
    """A workload whose effects are stored on real servers."""

    async def read(self, cluster: ClusterUnderTest, recorder: HistoryRecorder) -> None:
        """Record the effects that the servers store at the end of the run."""


@runtime_checkable
class LeavesFailures(Protocol):
    """A workload whose work is complete only after a final repair."""

    async def finish(self, context: WorkloadContext) -> None:
        """Repair the open failures, after the faults and the clients have stopped."""


async def run_clients(
    context: WorkloadContext, client_loop: ClientLoop, names: Iterable[str]
) -> None:
    """Run one client per name concurrently, and wait until all have finished."""
    async with asyncio.TaskGroup() as group:
        for name in names:
            group.create_task(client_loop(context, name))


def process_header(process: str, *, options: str = "", trigger: str = "{type: manual}") -> str:
    """Return the YAML header of a process definition."""
    options_line = f"options: {options}\n" if options else ""
    return (
        f"molecule: 2\nprocess: {process}\nowner: chaos@example.com\n"
        f"trigger: {trigger}\n{options_line}"
    )


def idempotent_step(step: str) -> str:
    """Return the YAML of an idempotent step, which the target deduplicates by key."""
    return f"""  - id: {step}
    type: http.request
    connection: target
    method: POST
    path: "/keyed/{step}/${{name}}"
    effect: idempotent
    timeout: {STEP_TIMEOUT_S}s
    retry: {RETRY}
    output: keep
"""


def once_step(step: str, *, timeout_s: int = STEP_TIMEOUT_S) -> str:
    """Return the YAML of a `once` step with a `verify` block."""
    return f"""  - id: {step}
    type: http.request
    connection: target
    method: POST
    path: "/plain/{step}/${{name}}"
    effect: once
    timeout: {timeout_s}s
    retry: {RETRY}
    output: keep
    verify:
      steps:
        - id: ask_{step}
          type: http.request
          connection: target
          path: "/plain/{step}/${{name}}"
          timeout: {STEP_TIMEOUT_S}s
      done_if: status = 200
      not_done_if: status = 404
"""


def exactly_once_step(step: str, type_: str, **fields: str) -> str:
    """Return the YAML of a step whose server stores the effect key with the effect."""
    lines = [f"    {name}: {value}\n" for name, value in fields.items()]
    return f"""  - id: {step}
    type: {type_}
{"".join(lines)}    exactly_once: true
    timeout: {STEP_TIMEOUT_S}s
    retry: {RETRY}
    output: keep
"""


def declare_idempotent(*steps: str) -> tuple[DeclaredStep, ...]:
    """Declare steps built by `idempotent_step` for the checkers."""
    return tuple(
        DeclaredStep(step=step, effect=Effect.IDEMPOTENT, takes_key=True) for step in steps
    )


def declare_once(*steps: str) -> tuple[DeclaredStep, ...]:
    """Declare steps built by `once_step` for the checkers."""
    return tuple(DeclaredStep(step=step, effect=Effect.ONCE) for step in steps)


def repository_files(
    workloads: Iterable[Workload],
    *,
    target: str,
    servers: Mapping[str, Server] = MappingProxyType({}),
    edition: int = 0,
    triggers_on: bool = True,
) -> dict[str, str]:
    """Return the files to deploy. A different `edition` creates new process versions."""
    processes = {
        name: text for workload in workloads for name, text in workload.processes().items()
    }
    triggered = [name for name, text in processes.items() if "{type: manual}" not in text]
    switch = "on" if triggers_on else "off"
    environment = {
        "environment": ENVIRONMENT,
        "connections": {
            "target": {"base_url": target},
            **{name: dict(server.connection) for name, server in servers.items()},
        },
        "triggers": dict.fromkeys(triggered, switch),
    }
    note = f"  - {{id: edition, type: log, message: edition {edition}}}\n"
    files = {
        f"processes/{name}.yaml": text.replace("steps:\n", f"steps:\n{note}", 1)
        for name, text in processes.items()
    }
    files["connections/target.yaml"] = "connection: target\nconnector: http\n"
    for name in servers:
        files[f"connections/{name}.yaml"] = (
            f"connection: {name}\nconnector: {real.connector_of(name)}\n"
        )
    files[f"environments/{ENVIRONMENT}.yaml"] = json.dumps(environment)
    return files
