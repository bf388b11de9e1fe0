"""Query what each step of an execution did, and the documents that it output or failed with."""

import asyncio
from collections.abc import Callable, Mapping
from typing import Final

import orjson

from molecule.cluster.state.cluster_state import ClusterState
from molecule.model.codec import lossless_json
from molecule.model.encoding import quoted_secrets
from molecule.model.errors import NotFound, Unavailable
from molecule.model.naming import part_ids
from molecule.model.naming.ids import ExecutionId
from molecule.model.operations.declaration.base import ReadOperation
from molecule.model.operations.executions import (
    GET_DOCUMENTS,
    GET_FAILED_STEP,
    GET_REPEATS,
    GET_STEPS,
)
from molecule.model.runtime import document_samples
from molecule.model.runtime.failures import failed_steps
from molecule.model.runtime.versions.version_traits import LOADS, MAY_LOAD
from molecule.node.documents.payload_store import PayloadStore
from molecule.node.operation_handlers import View, handles_read
from molecule.node.queries.executions import load_progress
from molecule.node.queries.executions.lookup import ExecutionQueries
from molecule.node.queries.executions.past_effects import read_past_effects
from molecule.node.queries.executions.step_summary import StepSummary
from molecule.storage.state_store import StateStore

_EVENTS_MAX: Final = 50_000
"""How many timeline events one summary reads, including those of the execution's parts."""
_PARTS_MAX: Final = 200
_NO_FAILED_DOCUMENT: Final = (
    "No document was kept for this step. Either no single document failed here, or the process "
    "handled the error while recording was off."
)


class StepQueries:
    """Summarizes timelines, and reads inputs and recorded samples from the store."""

    def __init__(
        self,
        *,
        state: Callable[[], ClusterState],
        store: StateStore,
        payloads: PayloadStore,
        executions: ExecutionQueries,
    ) -> None:
        self._state, self._store, self._payloads = state, store, payloads
        self._executions = executions

    @handles_read(GET_STEPS)
    async def _steps(self, name: str, _query: Mapping[str, str]) -> View:
        execution = await self._executions.get(name, {})
        summary = StepSummary()
        left = await self._add_timeline(summary, name, _EVENTS_MAX, is_part=False)
        is_purged = left == _EVENTS_MAX
        summary.is_truncated |= len(summary.parts) > _PARTS_MAX
        for part in summary.parts[:_PARTS_MAX]:
            left = await self._add_timeline(summary, part, left, is_part=True)
        live = self._state().executions.get(ExecutionId(name))
        awaited = live.progress.awaited if live and live.progress else ()
        if live is not None and (step := await self._loading_step(name)):
            summary.mark_open(step)
        view = summary.view(execution, (signal.name for signal in awaited))
        return {**view, "purged": is_purged}

    async def _loading_step(self, name: str) -> str:
        """Return the step that is partway through a long list, which has no timeline event yet."""
        try:
            load = await load_progress.read_checkpointed(self._store, self._payloads, name)
        except Unavailable, orjson.JSONDecodeError:
            return ""  # The timeline alone still gives a useful summary.
        return load.step if load and (load.is_reading or load.done < load.total) else ""

    async def _add_timeline(
        self, summary: StepSummary, name: str, left: int, *, is_part: bool
    ) -> int:
        """Add about `left` events at most, and return how many more may be added."""
        cursor: str | None = ""
        while cursor is not None and left > 0:
            try:
                page = await self._executions.timeline(name, {"cursor": cursor})
            except NotFound:
                return left
            summary.add(page["items"], is_part=is_part)
            left, cursor = left - len(page["items"]), page["next"]
        summary.is_truncated |= cursor is not None
        return left

    @handles_read(GET_DOCUMENTS)
    async def _documents(self, name: str, query: Mapping[str, str]) -> View:
        execution = await self._executions.get(name, {})
        step = query.get("step", "")
        view = {"execution": name, "step": step, "documents": [], "total": 0, "truncated": False}
        is_live = name in self._state().executions
        if not is_live and self._executions.are_documents_purged(execution):
            return view | _missing("purged", "The execution's documents have been purged.")
        if execution["durability"] != "durable":
            return view | _missing("not_recorded", "A volatile execution stores no documents.")
        row = await self._store.payload(name, document_samples.slot(step) if step else "input")
        if row is None and step:
            first_part = part_ids.make_part_id(name, 1)
            row = await self._store.payload(first_part, document_samples.slot(step))
        if row is None and step:
            return view | _missing("not_recorded", document_samples.HOW_TO_RECORD)
        content = b"[]" if row is None else await self._payloads.read_row(row)
        if execution.get("part_of") and not step:
            content = await asyncio.to_thread(quoted_secrets.redact_part, content)
        sample = content if step else await asyncio.to_thread(document_samples.of_input, content)
        return {**view, **lossless_json.loads_stored(sample), "state": "available", "hint": ""}

    @handles_read(GET_FAILED_STEP)
    async def _failed_step(self, name: str, query: Mapping[str, str]) -> View:
        execution = await self._executions.get(name, {})
        step = query.get("step") or execution.get("step") or ""
        view = {"execution": name, "step": step, "document": None, "request": None}
        view |= {"document_id": "", "target": "", "truncated": False}
        is_live = name in self._state().executions
        if not is_live and self._executions.are_documents_purged(execution):
            return view | _missing("purged", "The execution's documents have been purged.")
        if execution["durability"] != "durable":
            return view | _missing("not_recorded", "A volatile execution stores no documents.")
        slot = document_samples.slot(failed_steps.sample_name(step))
        row = await self._store.payload(name, slot)
        # The child execution that failed the step is usually among the last.
        last = execution.get("parts_begun", 0)
        for number in range(last, max(last - _PARTS_MAX, 0), -1):
            row = row or await self._store.payload(part_ids.make_part_id(name, number), slot)
        if row is None:
            return view | _missing("not_recorded", _NO_FAILED_DOCUMENT)
        stored = failed_steps.decode(await self._payloads.read_row(row))
        return view | stored | {"state": "available", "hint": ""}

    @handles_read(GET_REPEATS)
    async def _repeats(self, name: str, _query: Mapping[str, str]) -> View:
        execution = await self._executions.get(name, {})
        attempts = await self._executions.retries.attempts(execution)
        past = await read_past_effects(self._read_timeline, attempts.every)
        version = self._state().versions.get((execution["process"], execution["version"]))
        loading = {LOADS, *(MAY_LOAD + step for step in past.expanded)}
        is_load = version and not (execution.get("begins_at") or loading.isdisjoint(version.traits))
        has_failed_midway = execution["state"] == "FAILED" and bool(past.once) and not past.undone
        return {
            "execution": name,
            "steps": list(past.once),
            "compensated": list(past.undone),
            "should_resume": has_failed_midway and not is_load,
            "is_planned": True,
            "is_complete": past.is_complete,
        }

    async def _read_timeline(self, _: ReadOperation, name: str, query: Mapping[str, str]) -> View:
        return await self._executions.timeline(name, query)


def _missing(state: str, hint: str) -> dict[str, str]:
    return {"state": state, "hint": hint}
