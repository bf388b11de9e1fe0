"""Run a process with real connectors through the worker's runner, with or without batches."""

import asyncio
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from functools import cache

from molecule.component.registry import discover
from molecule.config import Limits
from molecule.data.rows import long_results
from molecule.definition import package
from molecule.definition.resources.build_results import RunnableProcess
from molecule.model.codec import payload
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import worker_pb2 as w
from molecule.worker.runtime.opened_process import OpenedProcess
from molecule.worker.runtime.process_cache import ProcessCache
from tests.connectors import named_database
from tests.fakes import accepted_repeats
from tests.fakes.executions import documents
from tests.fakes.node_side import NodeSide, OwnerDied, Owners

SECRETS = {"env:PGWORD": "a-test-only-word", "env:WORD": "a-test-only-word"}
SECRETS |= named_database.SECRETS
_HEAD = "process: load\ntrigger: {type: manual}\n"
_registry = cache(lambda: discover(extensions=False))


@dataclass(frozen=True)
class Outcome:
    """Everything about a finished execution that must not depend on batches."""

    state: str
    error: str
    documents: tuple
    dead_letters: tuple
    """The document, the step and the error of each dead letter."""
    caught_errors: int

    @property
    def values(self):
        return [document.value for document in self.documents]


class _Opened(OpenedProcess):
    async def new_client(self, connection):
        return self.process.connections[connection].client(SECRETS.__getitem__)


class _Packages(ProcessCache):
    def __init__(self, opened):
        super().__init__(_registry(), Limits())
        self.opened = opened

    def open(self, version, environment):
        return self.opened


def _opened(steps: str, connections: Mapping[str, tuple[str, str]], files) -> RunnableProcess:
    texts = {
        "processes/load.yaml": f"molecule: 2\n{_HEAD}{steps}",
        "environments/test.yaml": "environment: test\nconnections:\n"
        + "".join(f"  {name}: {settings}\n" for name, (_, settings) in connections.items()),
        **{
            f"connections/{name}.yaml": f"connection: {name}\nconnector: {kind}\n"
            for name, (kind, _) in connections.items()
        },
        **(files or {}),
    }
    built = accepted_repeats.build(texts, "test", _registry())
    assert not built.findings, [str(finding) for finding in built.findings]
    (version,) = (one for one in built.versions if one.process == "load")
    return package.open_package(version.package, built.environment_settings, _registry())


class Load(Owners):
    """One execution. `connections` maps each name to its connector and its settings as YAML.

    `steps` may be a process that is already built.
    """

    def __init__(
        self,
        steps: str | RunnableProcess,
        connections: Mapping[str, tuple[str, str]],
        *inputs,
        batches=True,
        limits=None,
        files=None,
    ):
        process = _opened(steps, connections, files) if isinstance(steps, str) else steps
        super().__init__(process, documents(*(inputs or ({},))), NodeSide(), limits=limits)
        self.packages, self.batches = _Packages(_Opened(process)), batches

    def die_at(self, when: Callable[[w.FromWorker], bool], *, before=False):
        """Kill the owner at each message to the node for which `when` is true."""

        def check(message):
            if when(message):
                raise OwnerDied

        setattr(self.node, "before" if before else "after", check)

    async def outcome(self) -> Outcome:
        """Run attempts until the execution ends."""
        try:
            ended = await self.run()
        finally:
            await self.packages.opened.clients.close()
        letters = tuple(
            (*payload.decode_documents(self._content(one.payload)), one.step, one.error)
            for one in self.node.dead_letters
        )

        async def fetch(part):
            return self.node.store[part.digest]

        content = await long_results.expand(
            self._content(ended.result) or b"[]",
            fetch,
            asyncio.to_thread,
            bytes_max=self.limits.document_bytes_max,
        )
        result = payload.decode_documents(content)
        return Outcome(ended.state, ended.error, result, letters, ended.caught_errors)

    @property
    def warnings(self) -> str:
        """The warnings in the timeline."""
        return "\n".join(one.detail for one in self.node.timeline if "warning: " in one.detail)

    @property
    def used_batches(self) -> bool:
        """Whether a checkpoint or the result has referred to a batch."""
        return any(b'"columns":[[' in content[:100] for content in self.node.store.values())

    def _content(self, stored: c.Payload) -> bytes:
        is_stored = stored.WhichOneof("body") == "stored"
        return self.node.store[stored.stored.digest] if is_stored else stored.inline


async def same_with_and_without_batches(steps, connections, *inputs, **options) -> Outcome:
    """Run a process without effects both ways, and return the outcome that they must share."""
    expected = await Load(steps, connections, *inputs, batches=False, **options).outcome()
    assert await Load(steps, connections, *inputs, **options).outcome() == expected
    return expected
