"""Predict the keyed writes that concern a failure which is older than the write log.

Invariant: no input that was accepted under rules version 11 is repaired with a prediction.
"""

from collections import defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import replace
from functools import cache
from typing import Final, NamedTuple

from pydantic import TypeAdapter

from molecule.cluster.rules import feature_gates
from molecule.cluster.state.cluster_state import ClusterState
from molecule.model.runtime.versions.repair_profile import PredictedWrite, RepairProfile
from molecule.node.actions.repair.neighbours import (
    INPUT_BYTES_MAX,
    ByLabel,
    Neighbour,
    Neighbours,
)
from molecule.node.actions.repair.sources import Owner, RepairSources, letter_of
from molecule.node.operation_handlers import View
from molecule.repair.facts import NewerWork, NewerWrite
from molecule.wire.v1 import worker_pb2 as w

_BATCH_BYTES_MAX: Final = 8 * 1024 * 1024
"""Enough for a full batch of messages with their headers."""
_WRITES_MAX: Final = 200_000

_Predictions = list[list[PredictedWrite] | None]


class _Performed(NamedTuple):
    by: Neighbour
    write: PredictedWrite
    is_certain: bool


def applies_to(state: ClusterState, own: Neighbour) -> bool:
    """Return whether the data of a repair is known to be older than the write log."""
    return own.age[0] > 0 and not feature_gates.has_record_guarantees(state, own.age[0])


class PredictedNeighbours(Neighbours):
    """Also indexes the executions by the records that their stored inputs lead to."""

    def __init__(self, sources: RepairSources, owner: Owner) -> None:
        super().__init__(sources, owner)
        self._unpredicted, self._write_count = ByLabel(), 0
        self._by_record: dict[str, list[_Performed]] = defaultdict(list)

    async def compare(
        self, newer: NewerWork, own: Neighbour, profile: RepairProfile, run: w.RunExecution | None
    ) -> NewerWork:
        """Add the predictions to `newer`. `run` is the repair, unless its input is unusable."""
        writes = None
        if run is not None and profile.names_records and len(run.input) <= _bytes_max(profile):
            (writes,) = await self._predict([run])
        named = {path for path, one in profile.steps.items() if one.names_records}
        named = set() if writes is None else named
        unpredicted = self._unpredicted.newer_than(own)
        has_unknown_siblings = writes is None or self._unpredicted.has_same_input(own)
        return replace(
            newer,
            unchecked={x: unpredicted if x in named else newer.related for x in profile.steps},
            unlisted_rows=frozenset(profile.steps.keys() - (() if has_unknown_siblings else named)),
            must_rewrite=has_unknown_siblings,
            predicted={write: tuple(self._newer(own, write)) for write in writes or ()},
        )

    def _newer(self, own: Neighbour, write: PredictedWrite) -> Iterator[NewerWrite]:
        for other, each, is_certain in self._by_record.get(write.record, ()):
            is_sibling = (other.origin, other.age) == (own.origin, own.age)
            is_later_row = each.order[: len(write.order)] > write.order
            if own.shares_file_with(other):
                yield NewerWrite(other.id, each.fields, is_certain=False, is_sibling=False)
            elif is_later_row if is_sibling else other.age >= own.age:
                yield NewerWrite(other.id, each.fields, is_certain, is_sibling)

    async def _on_indexed(self, added: Sequence[tuple[View, Neighbour]]) -> None:
        batch: list[tuple[View, Neighbour, w.RunExecution]] = []
        size_bytes = 0
        for view, one in added:
            if (run := await self._run_of(view)) is None:
                self._unpredicted.add(one)
                continue
            if batch and (batch[0][2].version != run.version or size_bytes > INPUT_BYTES_MAX):
                await self._add_batch(batch)
                batch, size_bytes = [], 0
            batch.append((view, one, run))
            size_bytes += len(run.input)
        if batch:
            await self._add_batch(batch)

    async def _add_batch(self, batch: list[tuple[View, Neighbour, w.RunExecution]]) -> None:
        predictions = await self._predict([run for _, _, run in batch])
        for (view, one, _), writes in zip(batch, predictions, strict=True):
            if writes is None:
                self._unpredicted.add(one)
            else:
                await self._add_writes(view, one, writes)

    async def _add_writes(self, view: View, one: Neighbour, writes: list[PredictedWrite]) -> None:
        profile = await self._sources.former_profile(self._owner, view["version"])
        # A prediction does not know which documents a `dedup` or a `catch` has taken out.
        is_known = profile and not (profile.saves_progress or view.get("caught_errors"))
        has_finished = bool(is_known) and await self._sources.ran_to_end(view)
        rows = [row async for row in self._sources.letters(one.id, only_open=False)]
        lost = tuple(f"{row.document}." for row in rows)
        letters = ((letter_of(row), row.document) for row in rows)
        refused = {(x.failed_at, document) for x, document in letters if not x.may_be_done}
        for write in writes:
            if (write.step, write.document) not in refused:
                is_certain = has_finished and not f"{write.document}.".startswith(lost)
                self._by_record[write.record].append(_Performed(one, write, is_certain))
        self._write_count += len(writes)

    async def _run_of(self, view: View) -> w.RunExecution | None:
        profile = await self._sources.former_profile(self._owner, view["version"])
        if not (profile and profile.names_records) or self._write_count > _WRITES_MAX:
            return None
        # An input that has crashed a worker must not reach a shared one.
        if view["input_size_bytes"] > _bytes_max(profile) or view["runs_alone"]:
            return None
        if (content := await self._sources.input(view["id"])) is None:
            return None
        return w.RunExecution(
            execution=view["id"],
            origin=view["origin"],
            version=view["version"],
            begins_at=view["begins_at"],
            submitted_at_ms=view["accepted_at_ms"],
            skipped=view.get("skipped"),
            input=content,
        )

    async def _predict(self, runs: list[w.RunExecution]) -> _Predictions:
        """Return the records that each run of one version overwrites, or None if unknown."""
        for run in runs:
            run.rules = self._sources.state().rules_version
        question = w.EvaluateDoor(predictions=runs)
        reply = await self._sources.evaluate(self._owner, runs[0].version, question)
        return _adapter().validate_json(reply.description)


@cache
def _adapter() -> TypeAdapter[_Predictions]:
    return TypeAdapter(_Predictions)


def _bytes_max(profile: RepairProfile) -> int:
    return _BATCH_BYTES_MAX if profile.batches_messages else INPUT_BYTES_MAX
