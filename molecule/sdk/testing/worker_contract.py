"""Check a connector by deploying its examples to a real node, whose worker calls the target."""

import asyncio
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from textwrap import dedent
from typing import Any, Final

from molecule.component.conversions import plain_yaml
from molecule.component.http.paging import perform_all
from molecule.component.registry import Component
from molecule.component.spec import Example, Spec
from molecule.data.lists import packed_lists
from molecule.model.effect import Effect
from molecule.model.errors import StaleToken, StepError
from molecule.model.runtime.execution_states import ACTIVE
from molecule.sdk.testing import builders
from molecule.sdk.testing.assertions import Problems, require
from molecule.sdk.testing.contract import collect_violations
from molecule.sdk.testing.temporary_node import ENVIRONMENT, TemporaryNode, temporary_node

_POLL_S: Final = 0.2
_SILENT_TRIGGER_S: Final = 30.0
"""How long to watch a restarted trigger that reports nothing, such as an idle broker consumer."""
_KEEP_INPUT: Final = "steps: [{id: it, type: filter, if: 'true'}]\n"


async def check_in_worker(
    type_: str,
    settings: str,
    secrets: Mapping[str, str] | None = None,
    *,
    examples: Mapping[str, Example | None] | None = None,
    within_s: float = 60.0,
) -> dict[str, list[Any]]:
    """Run a connector's operations, triggers and connection test on a temporary node.

    The requests are real, so `settings` must name a fake or a sandbox. Each component runs the
    example in its spec, unless `examples` has another for its type, or None to skip it. `within_s`
    limits each wait. Returns the output values by type. Raises `ContractViolations`, which lists
    all problems, including those that `check_contract` finds.
    """
    registry, secrets, examples = builders.installed_components(), secrets or {}, examples or {}
    require(
        type_ in registry.connectors,
        f"the connector {type_} is not installed; list its module under the "
        "`molecule.components` entry points and run `pip install -e .`",
    )
    components = [
        one
        for one in registry.components()
        if one.connector == type_ and isinstance(one.spec, Spec) and one.spec.connection
    ]
    unknown = sorted(examples.keys() - {one.type for one in components})
    require(not unknown, f"examples: {type_} has no operation or trigger {', '.join(unknown)}")
    outputs: dict[str, list[Any]] = {}
    with Problems() as problems:
        for component in (registry.connector(type_), *components):
            collect_violations(component, registry, problems)
        builders.make_client(type_, settings, secrets)  # Invalid settings would fail every example.
        runs = [(one, examples.get(one.type, one.spec.example)) for one in components]
        require(any(example for _, example in runs), f"{type_} has no example to run")
        async with temporary_node(secrets) as node:
            runner = _ExampleRunner(node, type_, settings, secrets, within_s)
            for number, (component, example) in enumerate(runs):
                if example is None:
                    continue
                with problems.of(component.type):
                    process = f"example-{number}"
                    await runner.deploy(process, component, example)
                    if component.kind == "trigger":
                        outputs[component.type] = await runner.run_trigger(process)
                    else:
                        outputs[component.type] = await runner.run_operation(process, example)
            with problems.of(type_):
                await runner.test_connection()
    return outputs


class _InDoubt(AssertionError):
    """Raised when an example's write has an unknown outcome."""


@dataclass(slots=True)
class _ExampleRunner:
    node: TemporaryNode
    connector: str
    settings: str
    secrets: Mapping[str, str]
    within_s: float
    connections: set[str] = field(default_factory=set)
    """The names of all examples' connections, which unfinished executions may still need."""
    connection: str = ""
    """The name that the last deployed example gives to the connection."""

    async def deploy(self, process: str, component: Component, example: Example) -> None:
        """Deploy one example in place of the previous one, so that each fails separately."""
        if component.kind == "trigger":
            builders.make_trigger(example.config)
            body = f"trigger:\n{builders.indented(example.config)}\n{_KEEP_INPUT}"
            switch = f"triggers: {{{process}: on}}\n"
        else:
            builders.make_step(example.config)
            body, switch = builders.steps_yaml(example.config), ""
        connection = plain_yaml.load(dedent(example.config))["connection"]
        self.connections.add(connection)
        addresses = "".join(
            f"  '{name}':\n{builders.indented(self.settings)}\n" for name in self.connections
        )
        files = {
            f"processes/{process}.yaml": f"molecule: 2\nprocess: {process}\n{body}",
            **{
                f"connections/{name}.yaml": f"connection: '{name}'\nconnector: {self.connector}\n"
                for name in self.connections
            },
            f"environments/{ENVIRONMENT}.yaml": (
                f"environment: {ENVIRONMENT}\n{switch}connections:\n{addresses}"
            ),
            **{f"tables/{table}.csv": text for table, text in example.tables.items()},
        }
        await self.node.call(
            "POST", "apply", {"files": files}, environment=ENVIRONMENT, prune="true"
        )
        self.connection = connection

    async def test_connection(self) -> None:
        if not self.connection:
            return
        path = f"connections/{ENVIRONMENT}/{self.connection}/test"
        for test in (await self.node.call("POST", path, {}))["items"]:
            require(test["result"] == "ok", f"the connection test failed: {test.get('error')}")

    async def run_operation(self, process: str, example: Example) -> list[Any]:
        submission = {"process": process, "documents": list(example.given or ({},))}
        accepted = await self.node.call("POST", "executions", submission)
        try:
            values = await self._output(accepted["execution"])
        except _InDoubt as error:
            # The result does not include the error behind the doubt, so reproduce it here.
            with Problems() as problems, problems.of(str(error)):
                await self._perform_locally(example, builders.Fence())
            raise
        if builders.make_step(example.config).effect is not Effect.PURE:
            await self._check_fencing(example)
        return values

    async def _check_fencing(self, example: Example) -> None:
        """Check that a write stops on a node that has lost the execution."""
        fence = builders.Fence(down=True)
        try:
            await self._perform_locally(example, fence)
        except StaleToken:
            return
        except StepError:
            if not fence.asked:
                return  # The first run may have used up the input, such as a file to move.
        raise AssertionError(
            "`perform` must let the exception of `call.before_send()` propagate"
            if fence.asked
            else "`perform` never calls `call.before_send()`, so a failover could repeat the write"
        )

    async def _perform_locally(self, example: Example, fence: builders.Fence) -> None:
        """Perform the example's first request in this process."""
        step = builders.make_step(example.config)
        documents = [builders.make_document(value) for value in example.given or ({},)]
        if step.spec.per == "list":
            documents = [builders.make_document(packed_lists.pack_documents(documents))]
        request = step.component.prepare(documents[0], builders.make_context(tables=example.tables))
        call = builders.make_call(timeout_s=self.within_s, fence=fence)
        client = builders.make_client(self.connector, self.settings, self.secrets)
        try:
            async with asyncio.timeout(self.within_s):
                await client.open()
                await perform_all(step.component, client, request, call, asyncio.sleep)
        finally:
            await client.close()

    async def run_trigger(self, process: str) -> list[Any]:
        """Wait for an execution, then restart the trigger as a failover would."""
        path = f"triggers/{ENVIRONMENT}/{process}"
        deadline = asyncio.get_running_loop().time() + self.within_s
        while not await self._executions(process):
            _require_healthy(await self.node.call("GET", path))
            require(
                asyncio.get_running_loop().time() < deadline,
                f"the trigger started no execution within {self.within_s:g} s; give the target an "
                "event for it, or skip it with `examples`",
            )
            await asyncio.sleep(_POLL_S)
        await self.node.call("POST", f"{path}/pause", {})
        paused = await self._poll(path, lambda status: not status["node"], self.within_s)
        before = {one: await self._output(one) for one in await self._executions(process)}
        await self.node.call("POST", f"{path}/resume", {})
        await self._wait_for_restart(path, paused["paused_at_ms"])
        added = [one for one in await self._executions(process) if one not in before]
        after = [await self._output(one) for one in added]
        for values in after:
            require(
                values not in before.values(),
                f"after a restart, the trigger ran {values!r} again; derive the idempotency key "
                "from the event alone",
            )
        return [value for values in (*before.values(), *after) for value in values]

    async def _wait_for_restart(self, path: str, paused_at_ms: int) -> None:
        def has_reported(status: Any) -> bool:
            return bool(status["failures"] or status["last_success_at_ms"] > paused_at_ms)

        await self._poll(path, lambda one: one["state"] in ("running", "failing"), self.within_s)
        status = await self._poll(path, has_reported, _SILENT_TRIGGER_S)
        _require_healthy(status)
        require(status["state"] == "running", f"after a restart, the trigger is {status['state']}")

    async def _executions(self, process: str) -> list[str]:
        """Return the IDs of a process's executions, oldest first."""
        ids: list[str] = []
        query = {"process": process, "sort": "accepted"}
        while True:
            page = await self.node.call("GET", "executions", **query)
            ids += (execution["id"] for execution in page["items"])
            if not page["next"]:
                return ids
            query["cursor"] = page["next"]

    async def _output(self, execution: str) -> list[Any]:
        path = f"executions/{execution}/result"
        result = await self._poll(path, lambda one: one["state"] not in ACTIVE, self.within_s)
        if result["state"] == "COMPLETED":
            return [document["value"] for document in result["documents"]]
        reason = (result.get("error") or {}).get("message") or "it did not finish in time"
        if result["state"] == "IN_DOUBT":
            raise _InDoubt("the example's execution is IN_DOUBT")
        if result["state"] in ACTIVE:
            for event in (await self.node.call("GET", f"executions/{execution}/timeline"))["items"]:
                reason = event["facts"].get("error") or reason
        raise AssertionError(f"the example's execution is {result['state']}: {reason}")

    async def _poll(self, path: str, is_done: Callable[[Any], bool], within_s: float) -> Any:
        """Read a resource until it meets the condition or the time is up, and return it."""
        deadline = asyncio.get_running_loop().time() + within_s
        while True:
            resource = await self.node.call("GET", path)
            if is_done(resource) or asyncio.get_running_loop().time() > deadline:
                return resource
            await asyncio.sleep(_POLL_S)


def _require_healthy(status: Mapping[str, Any]) -> None:
    require(not status["failures"], f"the trigger failed: {status['last_error']}")
