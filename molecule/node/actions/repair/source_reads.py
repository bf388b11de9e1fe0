"""Have a worker read a failure's source again, and compare the result with the stored rows."""

import asyncio
from collections.abc import Container, Hashable, Sequence
from contextlib import aclosing
from dataclasses import dataclass, replace
from functools import partial
from typing import Final, NamedTuple

from molecule.cluster.rules.data.once_per_record import Record
from molecule.cluster.rules.executions import repairs
from molecule.cluster.rules.write_order import pages
from molecule.model.design_tasks import Task
from molecule.model.naming.ids import Digest, ProcessName
from molecule.model.records.write_claims import split_digests
from molecule.model.runtime.execution_states import ExecutionState
from molecule.node.actions.repair import previews
from molecule.node.actions.repair.cases import CaseReader, Subject
from molecule.node.actions.repair.sources import Owner, RepairSources, letter_of, owner_of
from molecule.node.operation_handlers import View
from molecule.repair import row_comparison, source_changes
from molecule.repair.facts import Plan, Way
from molecule.repair.row_comparison import (
    ROWS_MAX,
    Difference,
    OfferedWrites,
    PlannedWrite,
    Preview,
    WatchedRows,
)
from molecule.repair.source_changes import Check
from molecule.storage.row_types import DeadLetterRow
from molecule.support.sized_cache import SizedCache
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1.write_log_pb2 import WriteEntry

_RUNS_MAX: Final = 1_000
_PAGES_MAX: Final = 256
_WRITES_KEPT_MAX: Final = 10 * ROWS_MAX
_REUSE_S: Final = 5.0
"""How long the items of one command share a read."""
_REUSE_FACTOR: Final = 4
"""A slow read is shared for this multiple of its duration, so reading never dominates a repair."""


class _Run(NamedTuple):
    """The documents with which a preview starts."""

    content: bytes
    begins_at: str = ""
    step: str = ""
    """The step that holds the documents; empty for a new read."""
    position: bytes = b""
    skipped: Sequence[str] = ()
    rows_max: int = ROWS_MAX
    sends_stored: bool = False


class _Read(NamedTuple):
    """The attempt that has read the stored rows, and the cluster time that a preview gets."""

    view: View
    at_ms: int


class _Taken(NamedTuple):
    """The writes that a repair has set out to send, and the cluster time of its plan."""

    at_ms: int
    writes: Sequence[PlannedWrite]


class RecentReads:
    """The previews that outlast a round of planning on one node."""

    def __init__(self) -> None:
        self.shared = SizedCache[Hashable, tuple[float, Preview]](_WRITES_KEPT_MAX, count_max=64)
        self.taken = SizedCache[Owner, list[_Taken]](_WRITES_KEPT_MAX, count_max=64)
        """Repairs mark their rows, so no later read shows that other failures had the same."""


@dataclass(frozen=True, slots=True)
class SourceReads:
    """Serves one round of planning. Rounds with the same `command` share their reads."""

    sources: RepairSources
    cases: CaseReader
    recent: RecentReads
    command: Hashable

    async def compare(self, subject: Subject, plan: Plan, check: Check) -> Difference:
        """Return how the rows that a plan would send or give up differ from the source's."""
        case, source = subject.case, subject.case.profile.source
        if (read := await self._read_of(subject, check)) is None:
            return Difference(unknown="the execution that read them was purged")
        current = await self._current(subject, read, check)
        digests = (await self.cases.history.past(read.view)).read_digests
        is_same = case.is_load and all(
            digests.get(x, "?") == current.read_digests.get(x) for x in case.profile.reads
        )
        if is_same and not (current.has_lookups and check is Check.UNCHANGED):
            return Difference()
        if current.problem:
            return Difference(unknown=current.problem)
        stored = await self._preview(subject, read, await self._stored(subject, plan, check))
        offered, since_ms = current.offered, read.view["accepted_at_ms"]
        problem = next((one.problem for one in stored if one.problem), "")
        if check is Check.UNCHANGED:
            if problem:
                return Difference(unknown=problem)
            steps, written = source_changes.final_steps(case, plan), set[bytes]()
        else:
            steps = source_changes.accumulating_steps(case)
            taken = self.recent.taken.get(subject.owner) or ()
            if more := [write for one in taken if one.at_ms >= since_ms for write in one.writes]:
                offered = OfferedWrites([*current.writes, *more])
            written = await self._written_since(subject, since_ms)
            # Such a run has only dead letters left, and the repair of each compares its own row.
            has_ended = case.ran_to_end and source and case.past.passed[source.step] and not stored
            if not (problem or has_ended or any(one.writes for one in stored)):
                problem = "none of them is stored"
        difference = row_comparison.compare(
            (write for one in stored for write in one.writes),
            offered,
            steps=steps,
            mark=source.mark if source else "",
            is_delivered=partial(self._is_delivered, subject, plan, steps, written),
        )
        return replace(difference, unknown=problem)

    async def watched_rows(self, subject: Subject) -> WatchedRows:
        """Return whether the source still has the rows with which a watch started the failure."""
        content = await self.sources.input(subject.case.origin) if subject.view else subject.content
        if not content:
            return WatchedRows(problem="their input was purged")
        if len(content) > previews.INPUT_BYTES_MAX:
            return WatchedRows(problem="they are too large")
        task, files = Task.CHECK_WATCHED_ROWS, {"input": content}
        answer = await previews.ask(
            self.sources, subject.owner, subject.version.id, task, {}, files
        )
        return WatchedRows(problem=answer) if isinstance(answer, str) else WatchedRows(**answer)

    async def overtaken(self, subject: Subject, steps: Sequence[str]) -> tuple[str, ...]:
        """Return the steps whose records, after a new read, a newer input has written."""
        origin = await self.sources.view(subject.case.origin)
        read = await self._read_of(subject, Check.PRESENT)
        written = await self._written_since(subject, origin["accepted_at_ms"] if origin else 0)
        if not written or read is None:
            return tuple(steps) if written else ()
        current = await self._current(subject, read, Check.PRESENT)
        named = {
            one.step
            for one in current.writes
            if not written.isdisjoint(split_digests(bytes.fromhex(one.logged)))
        }
        return tuple(path for path in steps if current.problem or path in named)

    async def note_start(self, subject: Subject, plan: Plan) -> None:
        """Remember the rows that a repair is about to take out of a worklist."""
        source, is_stored = subject.case.profile.source, source_changes.uses_stored_rows(plan)
        if source is None or source.is_certain or not (source.mark and subject.case.is_load):
            return
        is_long = subject.case.past.passed[source.step] > ROWS_MAX
        if is_long or (read := await self._read_of(subject, Check.PRESENT)) is None:
            return
        if is_stored:
            runs = await self._stored(subject, plan, Check.UNCHANGED)
            writes = (await self._preview(subject, read, runs))[0].writes
        else:
            writes = (await self._current(subject, read, Check.PRESENT)).writes
        taken = [*(self.recent.taken.get(subject.owner) or ()), _Taken(read.at_ms, writes)]
        while (count := sum(len(one.writes) + 1 for one in taken)) > _WRITES_KEPT_MAX / 2:
            del taken[0]
        self.recent.taken.put(subject.owner, taken, count)

    async def _read_of(self, subject: Subject, check: Check) -> _Read | None:
        family = await self.cases.family(subject.case.origin)
        if (view := await self.sources.view(family.reader_of(subject.case.execution))) is None:
            return None
        # A query may depend on the time, and a rerun gets the present one.
        now_ms = self.sources.state().time_ms
        return _Read(view, now_ms if check is Check.PRESENT else view["accepted_at_ms"])

    async def _current(self, subject: Subject, read: _Read, check: Check) -> Preview:
        """Return what a new run with the same input would write."""
        case, source = subject.case, subject.case.profile.source
        job = (check is Check.PRESENT and case.others.job) or read.view["id"]
        name = (self.command, subject.owner, subject.version.id, job)
        until_s, current = self.recent.shared.get(name) or (0.0, None)
        if current is None or _now_s() > until_s:
            if (content := await self.sources.input(read.view["id"])) is None:
                return Preview(problem="the input of their read was purged")
            is_long = source is not None and case.past.passed[source.step] > ROWS_MAX
            run = _Run(content, rows_max=0 if is_long else 2 * ROWS_MAX)
            started_s = _now_s()
            (current,) = await self._preview(subject, read, [run])
            until_s = _now_s() + max(_REUSE_S, _REUSE_FACTOR * (_now_s() - started_s))
            self.recent.shared.put(name, (until_s, current), len(current.writes))
        return current

    async def _written_since(self, subject: Subject, since_ms: int) -> set[bytes]:
        """Return the records that other inputs have written, from data that is not older."""
        state, owner = self.sources.state(), (subject.owner[0], ProcessName(subject.owner[1]))
        log, written = state.write_logs.get(owner), set[bytes]()
        for number in range(log.last_page, 0, -1)[:_PAGES_MAX] if log else ():
            for entry in pages.entries(state, owner, number):
                is_newer = entry.at_ms >= since_ms and entry.origin != subject.case.origin
                if is_newer and entry.outcome == WriteEntry.WRITTEN:
                    written.update(split_digests(entry.records))
            if pages.newest_before(state, owner, number) < (since_ms, 0):
                break
            await asyncio.sleep(0)
        return written

    def _is_delivered(
        self,
        subject: Subject,
        plan: Plan,
        steps: Container[str],
        written: set[bytes],
        writes: Sequence[PlannedWrite],
    ) -> bool:
        """Return whether the keys of `once_per` and the write log show that a row was sent."""
        profile, state = subject.case.profile, self.sources.state()

        def is_sent(write: PlannedWrite) -> bool:
            if not (profile.steps[write.step].has_once_per and write.key):
                records = split_digests(bytes.fromhex(write.logged))
                return bool(write.logged) and written.issuperset(records)
            row = Record.find(state, subject.owner[0], bytes.fromhex(write.key), "").row
            return row.HasField("last") and not (row.last.is_uncertain or plan.repeats_records)

        return all(is_sent(one) for one in writes if one.step in steps)

    async def _stored(self, subject: Subject, plan: Plan, check: Check) -> list[_Run]:
        """Return the documents that a plan continues, or else all that it would close."""
        view = subject.view or {}
        if check is Check.UNCHANGED:
            run = _Run(
                subject.content,
                plan.begins_at,
                plan.begins_at,
                skipped=plan.skipped,
                sends_stored=True,
            )
            if plan.way is Way.RESUME:
                position = await self._position(subject.point)
                run = run._replace(begins_at=view["begins_at"], position=position)
            return [run]
        if plan.way is Way.NOTHING and subject.letter is not None:
            stood_at = letter_of(subject.letter).stood_at
            return [_Run(subject.content, stood_at, stood_at)]
        family, runs = await self.cases.family(subject.case.origin), []
        for name in family.within(plan.execution) if plan.covers_parts else [view["id"]]:
            if (attempt := await self.sources.view(name)) is not None:
                runs += await self._owed_by(subject, attempt, with_letters=plan.covers_parts)
        return runs[:_RUNS_MAX]

    async def _owed_by(self, subject: Subject, view: View, *, with_letters: bool) -> list[_Run]:
        sources, runs, name = self.sources, [], view["id"]
        is_open = not repairs.is_closed(sources.state(), name)
        if is_open and view["state"] != ExecutionState.COMPLETED:
            point, content = await sources.resume_point(view), await sources.input(name) or b""
            outlines = (one.outline for one in subject.case.profile.steps.values())
            is_usable = point is not None and not point.refusal and point.outline in outlines
            source = subject.case.profile.source
            is_read = (
                source
                and point
                and subject.case.past.passed[source.step]
                and point.step != source.step
            )
            if point and is_usable and is_read and sources.has_documents(view, point):
                position = await self._position(point)
                runs.append(_Run(content, view["begins_at"], point.step, position))
            elif view["begins_at"] and content:
                runs.append(_Run(content, view["begins_at"], view["begins_at"]))
        if with_letters and view["dead_letters"]:
            async with aclosing(sources.letters(name, only_open=True)) as rows:
                async for row in rows:
                    if len(runs) >= _RUNS_MAX:
                        break
                    if (letter := letter_of(row)).stood_at and not letter.is_unreadable:
                        content = await sources.payloads.read_row(row)
                        runs.append(_Run(content, letter.stood_at, letter.stood_at))
        return runs

    async def _position(self, point: c.ResumePoint | None) -> bytes:
        position = point.position if point else c.Payload()
        if position.HasField("stored"):
            return await self.sources.payloads.get(Digest(position.stored.digest))
        return position.inline

    async def _preview(self, subject: Subject, read: _Read, runs: Sequence[_Run]) -> list[Preview]:
        return await _preview(self.sources, subject.version.id, read, runs)


async def preview_letters(
    sources: RepairSources, view: View, version: str, rows: Sequence[DeadLetterRow]
) -> list[Preview]:
    """Return what each of an execution's dead letters would write, from its step on."""
    runs = []
    for row in rows:
        stood_at = letter_of(row).stood_at
        runs.append(_Run(await sources.payloads.read_row(row), stood_at, stood_at))
    return await _preview(sources, version, _Read(view, view["accepted_at_ms"]), runs)


async def _preview(
    sources: RepairSources, version: str, read: _Read, runs: Sequence[_Run]
) -> list[Preview]:
    if not runs:
        return []
    if sum(len(one.content) + len(one.position) for one in runs) > previews.INPUT_BYTES_MAX:
        return [Preview(problem="they are too large")] * len(runs)
    owner, files, orders = owner_of(read.view), dict[str, bytes](), []
    for number, run in enumerate(runs):
        files |= {f"{number}/input": run.content, f"{number}/position": run.position}
        order = {"id": read.view["id"], "origin": read.view["origin"]}
        order |= {"accepted_at_ms": read.at_ms, "rows_max": run.rows_max}
        order |= {"begins_at": run.begins_at, "step": run.step, "skipped": list(run.skipped)}
        orders.append(order | {"sends_stored": run.sends_stored})
    answer = await previews.ask(
        sources, owner, version, Task.PREVIEW_WRITES, {"runs": orders}, files
    )
    if isinstance(answer, str):
        return [Preview(problem=answer)] * len(runs)
    results = (Preview(**one) for one in answer["previews"])
    return [replace(x, writes=tuple(map(PlannedWrite._make, x.writes))) for x in results]


def _now_s() -> float:
    return asyncio.get_running_loop().time()
