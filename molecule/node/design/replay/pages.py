"""Replay past executions in a worker, one page at a time.

Invariant: a replay commits nothing, and this process keeps no payload between pages.
"""

import asyncio
import contextlib
import secrets
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace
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
from molecule.storage.history.history_search import Order
from molecule.storage.row_types import HistoryQuery, HistoryRow
from molecule.storage.state_store import StateStore
from molecule.wire.v1 import worker_pb2 as w

WINDOW_MS: Final = 7 * 86_400_000
LIMIT: Final = 10_000
_PAGE_SIZE_MAX: Final = 200
_PAGE_BYTES_MAX: Final = 2 * 1024 * 1024
_OLDEST_FIRST: Final = Order("accepted", descending=False)
_FACTS: Final = (
    *("id", "origin", "state", "version", "accepted_at_ms", "begins_at", "track", "file"),
    *("steps", "dead_letters", "caught_errors", "documents_failed"),
)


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
            progress = await self._start(comparison, window_ms, limit, fields.get("execution"))
        if progress.digest != comparison.digest:
            raise Conflict("one of the two versions changed during the replay: start it again")
        # The summary and the cursor name fields, and no response filter can remove them there.
        is_shared = call.actor.kind is not ActorKind.HUB or fields.get("details_for_hub", False)
        has_details = is_shared and policy.allows(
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
        sampled, _ = await self._describe(comparison)
        executions, files = await self._inputs([row], sampled)
        if reason := executions[0].get("skip"):
            raise NotFound(f"{name} cannot become a test case. {EXPLANATIONS[reason]}")
        arguments = {"executions": executions, "expect": call.arguments.get("expect", "baseline")}
        return await self._run(Task.REPLAY_TEST_CASE, comparison, arguments, files)

    async def _start(
        self, comparison: Comparison, window_ms: int, limit: int, only: str | None = None
    ) -> Progress:
        until_ms = self.now_ms() + 1
        progress = Progress(
            digest=comparison.digest, since_ms=max(until_ms - window_ms, 0), until_ms=until_ms
        )
        progress.sampled, progress.carries_state = await self._describe(comparison)
        if only:
            progress.only, progress.total = frozenset([only]), 1
            return progress
        query = _query(comparison, progress)
        progress.total = await self.store.reports.count(query, limit)
        if progress.carries_state and progress.total == limit:
            progress.first_ended_ms = await self._end_of_oldest(query, limit)
        return progress

    async def _describe(self, comparison: Comparison) -> tuple[list[str], bool]:
        reply = await self._run(Task.REPLAY, comparison, {"executions": []}, {})
        return reply["sampled"], reply["carries_state"]

    async def _end_of_oldest(self, query: HistoryQuery, count: int) -> int:
        """Return when the oldest of the `count` newest executions ended."""
        cursor, size = "", self.store.page_size_max
        while True:
            page = await self.store.history(query, cursor=cursor, limit=min(size, count))
            cursor, count = page.cursor, count - len(page.rows)
            if not (cursor and count):
                return page.rows[-1].ended_at_ms if cursor else 0

    async def _next_rows(
        self, query: HistoryQuery, progress: Progress, size: int
    ) -> tuple[Sequence[HistoryRow], bool]:
        """Return the executions of the next page, and whether more follow."""
        if progress.carries_state:
            order = replace(_OLDEST_FIRST, after=progress.after)
            rows = await self.store.reports.sorted_rows(query, order, size + 1)
            return rows[:size], len(rows) > size
        page = await self.store.history(query, cursor=progress.position, limit=size)
        return page.rows, bool(page.cursor)

    async def _advance(
        self, comparison: Comparison, progress: Progress, *, has_details: bool
    ) -> list[ReplayExample]:
        """Replay the next page, as far as the worker gets in its time, and return new examples."""
        size = min(progress.page_size, progress.total - progress.done, _PAGE_SIZE_MAX)
        size = max(1, min(size, self.store.page_size_max))
        query = _query(comparison, progress)
        rows, has_more = await self._next_rows(query, progress, size)
        executions, files = await self._inputs(rows, progress.sampled)
        state = secrets.token_hex(16)
        arguments = {
            "executions": executions,
            "reads": progress.reads,
            "remaining": progress.total - progress.done,
            "state": comparison.digest + progress.state,
            "next_state": comparison.digest + state,
        }
        if progress.carries_state and progress.only and rows:
            order = Order(_OLDEST_FIRST.field, descending=True, after=_OLDEST_FIRST.key(rows[0]))
            before = await self.store.reports.sorted_rows(
                replace(query, only=None), order, _PAGE_SIZE_MAX
            )
            earlier, inputs = await self._inputs(before, progress.sampled)
            arguments["earlier"], files = earlier[::-1], files | inputs
        reply = await self._run(Task.REPLAY, comparison, arguments, files)
        results, examples = reply["results"], []
        for execution, result in zip(executions, results, strict=False):
            if execution["durability"] == "dry run":
                continue
            progress.count(result)
            if has_details and "example" in result and progress.add_details(result):
                examples.append(result["example"])
        progress.reads, progress.page_size = reply["reads"], 2 * len(results) + 1
        if len(results) == len(rows) and not has_more:
            progress.total = progress.done
        elif progress.carries_state:
            progress.after, progress.state = _OLDEST_FIRST.key(rows[len(results) - 1]), state
        else:
            progress.position = sql_queries.history_cursor(rows[len(results) - 1])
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
        ended_from_ms=max(progress.since_ms, progress.first_ended_ms),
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
