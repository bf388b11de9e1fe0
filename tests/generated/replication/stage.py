"""Run a replicating process on a node in this process, one poll of its trigger at a time."""

import asyncio
import contextlib
import json

from molecule.cluster.views import replication_views
from molecule.wire.v1 import worker_pb2 as w
from molecule.worker.services.replication import comparisons
from molecule.worker.services.trigger_runner import TriggerRunner
from tests.fakes.working_node import working_node
from tests.generated.replication.systems import LOCAL

_POLLS_MAX = 25


class _SteppedTrigger(TriggerRunner):
    def now_ms(self):
        return self.test_node.at_ms

    async def wait(self, seconds):
        self.resumed = asyncio.Event()
        self.paused.set_result(None)
        await self.resumed.wait()


class Stage:
    """The process `job`, whose source is the connection `source`."""

    def __init__(self, node, source, targets):
        self.node, self.source, self.targets = node, source, targets
        self._trigger = self._task = None

    async def deploy(self, steps, *, files=(), **trigger):
        await self.stop()
        trigger = {"type": "sql.replicate", "connection": "source", "method": "cdc"} | trigger
        read = {"id": "read", "type": "sql.extract", "connection": "source"}
        process = {"molecule": 2, "process": "job", "steps": [read, *steps]}
        systems = {"source": self.source, **self.targets}
        texts = {
            "processes/job.yaml": json.dumps(process | {"trigger": {"tables": ["*"], **trigger}}),
            "environments/dev.yaml": "environment: dev\ntriggers: {job: on}\nconnections:\n"
            + "".join(f"  {name}: {one.settings}\n" for name, one in systems.items()),
            **{
                f"connections/{name}.yaml": f"connection: {name}\nconnector: {one.connector}\n"
                for name, one in systems.items()
            },
            **dict(files),
        }
        await self.node.apply(texts)

    def write(self, target, **fields):
        type_ = f"{self.targets[target].connector}.write"
        return {"id": target, "type": type_, "connection": target, **fields}

    @property
    def tables(self):
        return replication_views.find(self.node.node.state, "dev/job").tables

    async def poll(self):
        """Let the trigger look at its source once, without running the executions."""
        self.node.node.at_ms += 11_000
        if self._task is None:
            self._trigger = await self.node.trigger(_SteppedTrigger)
            self._trigger.test_node = self.node.node
            self._task = asyncio.create_task(self._trigger._run_once())
        else:
            self._trigger.resumed.set()
        paused = self._trigger.paused = asyncio.get_running_loop().create_future()
        await asyncio.wait([paused, self._task], return_when=asyncio.FIRST_COMPLETED)
        if self._task.done():
            await self.stop()

    async def stop(self):
        """End the trigger without warning, so that it loses all that it has in memory."""
        task, self._task = self._task, None
        if task is not None:
            task.cancel()
            with contextlib.suppress(asyncio.CancelledError):
                await task

    async def catch_up(self, *statements, failing=()):
        """Run the statements, and replicate until the status says that all tables have them."""
        await self.source.run(*statements)
        node = self.node.node
        since_ms = node.at_ms
        for _ in range(_POLLS_MAX):
            await self.poll()
            await self.node.settle()
            behind = [
                one.table
                for name, one in self.tables.items()
                if one.is_copied and name not in failing
                if one.current_at_ms <= since_ms or one.table.is_load_due or one.table.error
            ]
            if not behind:
                return
            node.at_ms = max(node.at_ms, *(table.retry_at_ms for table in behind))
            node.at_ms += 3_600_000 if any(table.note for table in behind) else 0
            if any(table.failures > 4 for table in behind):
                break
        status = await self.node.read("replication", "dev/job")
        raise AssertionError(f"the replication does not catch up: {status['tables']}")

    async def compare(self):
        tables = [one.table.encode() for one in self.tables.values() if one.is_copied]
        version = self.node.node.state.deployments["dev", "job"].version
        order = w.TestConnection(environment="dev", version=version, comparison={"tables": tables})
        return [one async for one in comparisons.compare(self.node._processes, order)]


@contextlib.asynccontextmanager
async def staged(servers, folder, source, targets):
    for name in servers.keys() & {source, *targets}:
        await servers[name].clear()
    systems = {name: servers.get(name) or LOCAL[name](folder) for name in targets}
    (folder / "node").mkdir()
    async with working_node(folder / "node") as node:
        stage = Stage(node, servers[source], systems)
        try:
            yield stage
        finally:
            await stage.stop()
