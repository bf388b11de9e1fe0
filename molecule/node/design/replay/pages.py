"""Replay past executions in a worker, one page at a time and newest first.

Invariant: a replay commits nothing, and keeps no payload after a page has been returned.
"""

import asyncio
import contextlib
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Final

import orjson

from molecule.access import policy
from molecule.access.grants import Resource
from molecule.access.policy import ActorKind
from molecule.model.design_tasks import Task
from molecule.model.errors import Conflict, NotFound
from molecule.model.operations.replays import REPLAY, REPLAY_TEST_CASE, ReplayArguments
from molecule.model.replay_skips import EXPLANATIONS, Skip
from molecule.model.responses.replays import ReplayExample, ReplayPage
from molecule.model.runtime import document_samples
from molecule.node.access.payloads.payload_guard import READ_PAYLOADS
from molecule.node.design.replay.candidates import Candidates, Comparison
from molecule.node.design.replay.progress import Progress
from molecule.node.design.worker_tasks import WorkerTasks
from molecule.node.operation_handlers import ActionCall, View, handles_action
from molecule.storage import sql_queries
from molecule.storage.row_types import HistoryQuery, HistoryRow
from molecule.storage.state_store import StateStore
from molecule.wire.v1 import worker_pb2 as w

WINDOW_MS: Final = 7 * 86_400_000
LIMIT: Final = 10_000
_PAGE_SIZE_MAX: Final = 200
_PAGE_BYTES_MAX: Final = 2 * 1024 * 1024
_FACTS: Final = ("id", "origin", "state", "version", "accepted_at_ms", "begins_at", "track")


@dataclass(frozen=True, slots=True)
class Replays:
    """Serves the replay API, and gives other handlers a verdict that they can trust."""

    candidates: Candidates
    store: StateStore
    tasks: WorkerTasks
    now_ms: Callable[[], int]

    async def verdict(
        self,
        comparison: Comparison,
        *,
        within_s: float,
        window_ms: int = WINDOW_MS,
        limit: int = LIMIT,
    ) -> ReplayPage:
        """Replay all pages, and return only counts. `next` is set if the time ran out."""
        progress = await self._start(comparison, window_ms, limit)
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(within_s):
                while progress.done < progress.total:
                    await self._advance(comparison, progress, has_details=False)
        return _page(comparison, progress, [])

    @handles_action(REPLAY)
    async def _replay(self, call: ActionCall[ReplayArguments]) -> View:
        comparison, fields = await self.candidates.of_call(call), call.arguments
        if cursor := fields.get("cursor"):
            progress = Progress.of_cursor(cursor)
        else:
            window_ms, limit = fields.get("window_ms", WINDOW_MS), fields.get("limit", LIMIT)
            progress = await self._start(comparison, window_ms, limit)
            if only := fields.get("execution"):
                progress.only, progress.total = frozenset([only]), 1
        if progress.digest != comparison.digest:
            raise Conflict("one of the two versions changed during the replay: start it again")
        # The summary and the cursor name fields, and no response filter can remove them there.
        has_details = call.actor.kind is not ActorKind.HUB and policy.allows(
            call.actor, READ_PAYLOADS, Resource(comparison.environment, call.name)
        )
        examples = await self._advance(comparison, progress, has_details=has_details)
        if not fields.get("values", True):
            examples = [{**example, "differences": []} for example in examples]
        return _page(comparison, progress, examples)

    @handles_action(REPLAY_TEST_CASE)
    async def _test_case(self, call: ActionCall[ReplayArguments]) -> View:
        comparison, name = await self.candidates.of_call(call), call.arguments["execution"]
        policy.require(call.actor, READ_PAYLOADS, Resource(comparison.environment, call.name))
        row = await self.store.history_one(name)
        if row is None or (row.environment, row.process) != (comparison.environment, call.name):
            raise NotFound(f"{call.name} has no finished execution {name} in this environment")
        executions, files = await self._inputs([row], await self._sampled_steps(comparison))
        if reason := executions[0].get("skip"):
            raise NotFound(f"{name} cannot become a test case. {EXPLANATIONS[reason]}")
        arguments = {"executions": executions, "expect": call.arguments.get("expect", "baseline")}
        return await self._run(Task.REPLAY_TEST_CASE, comparison, arguments, files)

    async def _start(self, comparison: Comparison, window_ms: int, limit: int) -> Progress:
        until_ms = self.now_ms() + 1
        progress = Progress(
            digest=comparison.digest, since_ms=max(until_ms - window_ms, 0), until_ms=until_ms
        )
        progress.total = await self.store.reports.count(_query(comparison, progress), limit)
        progress.sampled = await self._sampled_steps(comparison)
        return progress

    async def _sampled_steps(self, comparison: Comparison) -> list[str]:
        reply = await self._run(Task.REPLAY, comparison, {"executions": []}, {})
        return list(reply["sampled"])

    async def _advance(
        self, comparison: Comparison, progress: Progress, *, has_details: bool
    ) -> list[ReplayExample]:
        """Replay the next page, as far as the worker gets in its time, and return new examples."""
        size = min(progress.page_size, progress.total - progress.done, _PAGE_SIZE_MAX)
        size = max(1, min(size, self.store.page_size_max))
        query = _query(comparison, progress)
        page = await self.store.history(query, cursor=progress.position, limit=size)
        executions, files = await self._inputs(page.rows, progress.sampled)
        arguments = {"executions": executions, "reads": progress.reads}
        reply = await self._run(Task.REPLAY, comparison, arguments, files)
        results, examples = reply["results"], []
        for execution, result in zip(executions, results, strict=False):
            if execution["durability"] == "dry run":
                continue
            progress.count(result)
            if has_details and "example" in result and progress.add_details(result):
                examples.append(result["example"])
        progress.reads, progress.page_size = reply["reads"], 2 * len(results) + 1
        if len(results) == len(page.rows) and not page.cursor:
            progress.total = progress.done
        else:
            progress.position = sql_queries.history_cursor(page.rows[len(results) - 1])
        return examples

    async def _inputs(
        self, rows: Sequence[HistoryRow], sampled: Sequence[str]
    ) -> tuple[list[dict[str, Any]], dict[str, bytes]]:
        """Return the executions and their small inputs. The worker fetches the large ones."""
        slots = ("input", *map(document_samples.slot, sampled))
        stored = await self.store.payloads([(row.execution, at) for row in rows for at in slots])
        executions, files, size_bytes = [], {}, 0
        for row in rows:
            view, payload = orjson.loads(row.body), stored.get((row.execution, "input"))
            execution = {name: view.get(name) for name in _FACTS}
            execution["durability"] = view.get("durability", "durable")
            if execution["durability"] != "durable":
                execution["skip"] = Skip.VOLATILE
            elif view.get("input_erased"):
                execution["skip"] = Skip.ERASED
            elif payload is not None and payload.digest:
                execution["digest"] = payload.digest
            elif payload is None and view.get("input_size_bytes") != 0:
                execution["skip"] = Skip.EXPIRED
            executions.append(execution)
            for slot in slots:
                if (small := stored.get((row.execution, slot))) and small.inline:
                    files[f"{row.execution}/{slot}"] = small.inline
                    size_bytes += len(small.inline)
            if size_bytes > _PAGE_BYTES_MAX:
                break
        return executions, files

    async def _run(
        self,
        task: Task,
        comparison: Comparison,
        arguments: Mapping[str, Any],
        files: dict[str, bytes],
    ) -> dict[str, Any]:
        return await self.tasks.run(
            task,
            {**arguments, "readers": comparison.readers},
            files | comparison.files,
            w.Deployed(environment=comparison.environment),
        )


def _query(comparison: Comparison, progress: Progress) -> HistoryQuery:
    return HistoryQuery(
        process=comparison.process,
        environment=comparison.environment,
        ended_from_ms=progress.since_ms,
        ended_to_ms=progress.until_ms,
        only=progress.only,
    )


def _page(comparison: Comparison, progress: Progress, examples: list[ReplayExample]) -> ReplayPage:
    return {
        "process": comparison.process,
        "environment": comparison.environment,
        "baseline": comparison.baseline.identity,
        "candidate": comparison.candidate.identity,
        "digest": comparison.digest,
        "since_ms": progress.since_ms,
        "until_ms": progress.until_ms,
        "total": progress.total,
        "done": progress.done,
        "verdict": progress.verdict(),
        "summary": progress.summary(),
        "counts": progress.counts(),
        "skipped": progress.skipped(),
        "fields": [{"field": name, "count": n} for name, n in progress.fields.most_common()],
        "reads": progress.reads,
        "examples": examples,
        "next": progress.cursor if progress.done < progress.total else None,
    }
