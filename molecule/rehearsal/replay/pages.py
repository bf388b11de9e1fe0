"""Replay one page of executions on a worker's event loop."""

import asyncio
import contextlib
import time
from collections.abc import AsyncIterator, Mapping
from dataclasses import dataclass, replace
from typing import Any, Final

from molecule.component.registry import Registry
from molecule.engine.state.run_state import ExecutionFacts
from molecule.model.codec import lossless_json
from molecule.model.document import Document, is_batch
from molecule.model.errors import InvalidInput, InvalidProcess, Unavailable
from molecule.model.replay_skips import NotReplayable, Skip
from molecule.model.runtime.execution_states import ExecutionState
from molecule.rehearsal.replay import carried_states, recorded_responses
from molecule.rehearsal.replay.carried_states import States
from molecule.rehearsal.replay.execution import ReplayedExecution
from molecule.rehearsal.replay.outcomes import BothRuns, skipped
from molecule.rehearsal.replay.reads import SharedReads
from molecule.rehearsal.replay.stored_state import StoredState
from molecule.rehearsal.replay.versions import Version
from molecule.support.sized_cache import SizedCache
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import worker_pb2 as w
from molecule.worker.attempts import attempt_start
from molecule.worker.attempts.runner import Services
from molecule.worker.node_client import assignment_client
from molecule.worker.node_client.kernel_lease import Fenced
from molecule.worker.runtime.connection_clients import ConnectionClients
from molecule.worker.runtime.opened_process import OpenedProcess
from molecule.worker.spilling.batch_store import BatchStore

_PAGE_S: Final = 1.0
"""After this time, a page starts no further execution."""
_EARLIER_S: Final = 5.0
"""The time for the executions that only build up the state for a single one."""
_STATE_BYTES_MAX: Final = 64 * 1024 * 1024
_ON_LOOP_BYTES_MAX: Final = 64 * 1024
_OPENED: Final[SizedCache[tuple[bytes, bytes], Version]] = SizedCache(32 * 1024 * 1024, count_max=4)


@dataclass(slots=True)
class Page:
    """The two versions, and the executions of one request."""

    services: Services
    arguments: Mapping[str, Any]
    files: Mapping[str, bytes]
    versions: Mapping[str, Version]
    readers: Mapping[Version, OpenedProcess]
    reads: int
    """The requests that this replay has sent to real systems, on all of its pages."""
    states: States = ()
    """What the earlier executions have stored in each version."""

    @property
    def carries_state(self) -> bool:
        """Whether the executions must run oldest first, each on the state of the earlier ones."""
        baseline = self.versions["baseline"]
        has_source = any(
            one.is_read and baseline.steps[at].connections
            for at, one in baseline.operations.items()
        )
        # Only the newest run of a schedule reads the source, so it has no predecessor.
        reads_once = self.readers and has_source and baseline.definition.trigger.type == "schedule"
        return self._uses_state and not reads_once

    @property
    def _uses_state(self) -> bool:
        return any(version.uses_state for version in self.versions.values())

    async def compare(self, execution: Mapping[str, Any]) -> dict[str, Any]:
        """Return the outcome of one execution."""
        try:
            both = await self.run_both(execution)
            result = await _result(both)
            if result["outcome"] == "same" and both.may_have_dropped_too_much:
                unclaimed = await _result(await self._run_on(self._empty_states(), execution))
                return result if unclaimed == result else skipped(Skip.UNKNOWN_STATE)
        except NotReplayable as stop:
            return skipped(stop.reason)
        return result

    async def run_both(self, execution: Mapping[str, Any]) -> BothRuns:
        """Run both versions on an execution's input. Raises `NotReplayable`."""
        if not self._uses_state:
            return await self._run_on((), execution)
        is_full = sum(state.size_bytes for state in self.states) > _STATE_BYTES_MAX
        if is_full or not (self.states and self.carries_state):
            self.states = self._empty_states()
        try:
            both = await self._run_on(self.states, execution)
        except NotReplayable:
            for state in self.states:
                state.miss_execution()
            raise
        had_completed = execution["state"] == ExecutionState.COMPLETED
        if had_completed and both.before.has_failed and both.before.state.has_hidden_rows:
            # The rows must have existed then, and today's values are the closest ones.
            return await self._run_on(self._empty_states(hides_rows=False), execution)
        return both

    def _empty_states(self, *, hides_rows: bool = True) -> States:
        limits, versions = self.services.limits, self.versions.values()
        return tuple(StoredState(one, limits, hides_rows=hides_rows) for one in versions)

    async def _run_on(self, states: States, execution: Mapping[str, Any]) -> BothRuns:
        if "skip" in execution:
            raise NotReplayable(Skip(execution["skip"]))
        baseline, candidate = self.versions.values()
        start = execution["begins_at"]
        if start and not (start in baseline.steps and start in candidate.steps):
            raise NotReplayable(Skip.NOT_REPRODUCED)
        facts = facts_of(execution, self.services)
        reads, is_new = self._shared_reads(), baseline.trigger != candidate.trigger
        reads.recorded.update(recorded_responses.of_execution(baseline, execution, self.files))
        for state in states:
            state.begin(facts.execution, facts.submitted_at_ms, reads)
        both, (old_state, new_state) = None, states or (None, None)
        try:
            async with asyncio.timeout(self.services.limits.worker_reply_ms_max * 0.75 / 1_000):
                inputs = await self._inputs(execution, reads)
                old = ReplayedExecution(
                    baseline, facts, inputs, reads, state=old_state, has_new_trigger=False
                )
                new = ReplayedExecution(
                    candidate, facts, inputs, reads, state=new_state, has_new_trigger=is_new
                )
                before = await old.replay()
                reads.start_candidate()
                batches = BatchStore(reads, self.services.spill)
                both = BothRuns(execution, inputs, before, await new.replay(), reads, batches)
                return both
        except TimeoutError:
            raise NotReplayable(Skip.TOO_LARGE) from None
        finally:
            self.reads += reads.sent
            carried_states.end_execution(states, both)

    def _shared_reads(self) -> SharedReads:
        baseline = self.versions["baseline"]
        readers, refusal = self.readers, Skip.CHANGED_READ if self.readers else Skip.NEEDS_READ
        if self.reads and baseline.definition.trigger.type == "schedule":
            readers, refusal = {}, Skip.ALREADY_READ
        return SharedReads(self.services, baseline.process.environment.name, readers, refusal)

    async def _inputs(
        self, execution: Mapping[str, Any], reads: SharedReads
    ) -> tuple[Document, ...]:
        if "digest" not in execution:
            return assignment_client.decode(self.files.get(f"{execution['id']}/input", b""))
        content = await reads.fetch(c.DocumentRef(digest=execution["digest"]))
        reads.reserve(len(content))
        return await asyncio.to_thread(assignment_client.decode, content)


def facts_of(execution: Mapping[str, Any], services: Services) -> ExecutionFacts:
    """Return the facts that give a replay the ids, the clock and the seed of an execution."""
    order = w.RunExecution(
        execution=execution["id"],
        origin=execution["origin"],
        submitted_at_ms=execution["accepted_at_ms"],
        begins_at=execution["begins_at"],
        batches=True,
    )
    return replace(
        attempt_start.execution_facts(order, settle_ms=services.settle_ms),
        spreads=False,
        keeps_journal=False,
        has_key_sets=False,
        inherits_keys=False,
        keeps_decisions=False,
        checks_rows=False,
        keeps_failures=True,
    )


async def _result(both: BothRuns) -> dict[str, Any]:
    is_large = both.reads.held_bytes > _ON_LOOP_BYTES_MAX or any(map(is_batch, both.inputs))
    return await asyncio.to_thread(both.result) if is_large else both.result()


@contextlib.asynccontextmanager
async def opened(task: w.DesignTask, services: Services, registry: Registry) -> AsyncIterator[Page]:
    """Open a task's versions, with clients of their own that close afterwards."""
    arguments = lossless_json.loads_stored(task.arguments)
    versions = {
        side: await open_version(task, side, services, registry)
        for side in ("baseline", "candidate")
    }
    credentials = services.packages.credentials
    clients = ConnectionClients(credentials)
    readers = {
        versions[side]: OpenedProcess(versions[side].process, credentials, clients=clients)
        for side in arguments["readers"]
    }
    try:
        page = Page(services, arguments, task.files, versions, readers, arguments.get("reads", 0))
        try:
            async with asyncio.timeout(_EARLIER_S):
                for execution in arguments.get("earlier", ()):
                    with contextlib.suppress(NotReplayable):
                        await page.run_both(execution)
        except TimeoutError:
            page.states = ()
        yield page
    except Fenced:
        raise Unavailable("the worker has lost its lease") from None
    finally:
        await clients.close()


async def open_version(
    task: w.DesignTask, side: str, services: Services, registry: Registry
) -> Version:
    """Return the version that a task's files hold for one side. Raises `InvalidInput`."""
    key = task.files[f"{side}/package"], task.files[f"{side}/settings"]
    if (version := _OPENED.get(key)) is None:
        try:
            version = await asyncio.to_thread(Version, *key, registry, services.limits)
        except InvalidProcess as error:
            name, environment = "active" if side == "baseline" else "new", task.deployed.environment
            causes = "; ".join(f"{one.where}: {one.what}" for one in error.findings)
            raise InvalidInput(
                f"the {name} version cannot run in {environment}: {causes}"
            ) from None
        _OPENED.put(key, version, sum(map(len, key)))
    return version


async def run(task: w.DesignTask, services: Services, registry: Registry) -> dict[str, Any]:
    """Return the results of the task's first executions, and the steps whose samples help."""
    async with opened(task, services, registry) as page:
        page.states = page.states or carried_states.take(page.arguments.get("state", ""))
        results, until_s = [], time.monotonic() + _PAGE_S
        for execution in page.arguments["executions"]:
            results.append(await page.compare(execution))
            if time.monotonic() > until_s:
                break
        if page.carries_state and len(results) < page.arguments.get("remaining", 0):
            carried_states.keep(page.arguments["next_state"], page.states)
        steps = recorded_responses.sampled_steps(page.versions["baseline"])
        return {
            "results": results,
            "reads": page.reads,
            "sampled": [one.path for one in steps],
            "carries_state": page.carries_state,
        }
