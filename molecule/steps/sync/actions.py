"""Carry out the action of one execution, and describe its result."""

from collections import Counter, defaultdict
from collections.abc import Mapping, Sequence
from dataclasses import fields
from typing import Any, Final

from molecule.component.contract import Reply
from molecule.component.sync.declaration import SyncDeclaration
from molecule.component.sync.host import SyncHost
from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError
from molecule.model.sync.answers import Answer
from molecule.model.sync.commands import NOT_STORED, UNSYNCHRONIZED, Action
from molecule.model.sync.history import KEEP, Selection
from molecule.model.sync.links import SIDE_NAMES, SOURCE, State, WriteKind
from molecule.model.sync.reports import Report
from molecule.model.sync.writes import SyncedWrite
from molecule.steps.sync import binding, unfinished_writes
from molecule.steps.sync.answering import Answered
from molecule.steps.sync.comparison.check import compare
from molecule.steps.sync.comparison.lists import INCOMPLETE_LIST
from molecule.steps.sync.contradictions import run_start, weak_signs
from molecule.steps.sync.history.undo import undo
from molecule.steps.sync.reconciler import WriteEvent
from molecule.steps.sync.run import SyncRun
from molecule.steps.sync.survey import survey

_ON_REPEAT: Final = {
    Action.ANSWER_MANY: Action.POLL,
    Action.APPROVE: Action.POLL,
    Action.ANSWER: Action.CHECK,
}
"""A decision is stored before any request. A repeat would apply it to what its user never saw."""


class ActionRunner:
    """Runs one action. Without `compare_every_ms`, a poll never compares."""

    def __init__(self, declaration: SyncDeclaration, host: SyncHost, compare_every_ms: int) -> None:
        self._connections, self._host = declaration.connections, host
        self._compare_every_ms = compare_every_ms
        self._pairings = binding.bind(declaration, host)
        self._rules = {one.rules.name: one.rules for one in self._pairings}
        self._written: defaultdict[str, Counter[str]] = defaultdict(Counter)
        self._answered: dict[str, Answered] = {}
        self._last_failures: dict[str, str] = {}
        self.failure: StepError | None = None
        """After `run`: why the execution must fail, although the other records are written."""

    async def run(self, command: Mapping[str, Any]) -> Reply:
        """Return the step's output and its line for the timeline."""
        if self._host.is_repeat and command["action"] in _ON_REPEAT:
            command = {**command, "action": _ON_REPEAT[command["action"]].value}
        if command["action"] in (Action.PLAN_UNDO, Action.UNDO):
            return await self._undo(command)
        try:
            reports = {one.record: one for one in await self._act(command)}
        except StepError as error:
            # A failed step has no line of its own, but its writes have taken effect.
            if self._written:
                error.message = "; ".join((error.message, *self._unstored(), *self._warnings()))
            raise
        records, lines = [], []
        for name in self._rules:
            stored, written = await self._host.store.counts(name), await self._all_written(name)
            counts = {state.value: count for state, count in stored.items()}
            record: dict[str, Any] = {"record": name, "counts": counts, "written": dict(written)}
            parts = [f"{written.total():,} written", *(f"{n:,} {k}" for k, n in counts.items())]
            if report := reports.get(name):
                record |= {
                    "summary": report.summary(),
                    "report": report_view(report, self._connections),
                }
            if answered := self._answered.get(name):
                record["answers"] = {
                    "record": name,
                    "answered": len(answered.links),
                    "skipped": answered.skipped,
                    "reason": answered.reason,
                }
            records.append(record)
            lines.append(f"{name}: {report.summary() if report else ', '.join(parts)}")
        lines += self._warnings()
        unfinished, has_failed = await self._unfinished_writes(Action(command["action"]))
        if (unstored := self._unstored()) or has_failed:
            self.failure = StepError(
                "; ".join(filter(None, (*unstored, unfinished, *lines))),
                error_class=ErrorClass.DATA,
                error_code=NOT_STORED if unstored else UNSYNCHRONIZED,
            )
        elif unfinished:
            lines.append(f"warning: {unfinished}")
        return Reply(({"action": command["action"], "records": records},), "; ".join(lines))

    async def _all_written(self, record: str) -> Counter[str]:
        """Count the execution's writes. Only the history has those of an earlier attempt."""
        host, stored = self._host, Counter[str]()
        if host.is_repeat and host.execution:
            async for _, entry in host.store.history(record, Selection(host.execution)):
                stored[str(entry.kind)] += entry.kind != KEEP
        return self._written[record] | stored

    async def _unfinished_writes(self, action: Action) -> tuple[str, bool]:
        # An event or an answer concerns a few records, and does not account for the others.
        is_partial = action in (Action.PLAN, Action.COMPARE, Action.CHECK, Action.ANSWER)
        earlier = {} if is_partial else dict.fromkeys(self._rules, "")
        ignored = {
            one.rules.name: self._host.redact(one.unstored.refusal)
            for one in self._pairings
            if one.unstored.refusal
        }
        return await unfinished_writes.describe(self._host, earlier | ignored | self._last_failures)

    def _unstored(self) -> list[str]:
        return [line for one in self._pairings for line in one.unstored.failures(one.rules.name)]

    def _warnings(self) -> list[str]:
        copied = (line for one in self._pairings for line in weak_signs.warnings_of(one))
        return [*binding.warnings_of(self._pairings), *copied]

    async def _undo(self, command: Mapping[str, Any]) -> Reply:
        given = {k: command[k] for k in ("execution", "since_ms", "until_ms", "id") if k in command}
        side = SIDE_NAMES.index(command["side"]) if "side" in command else None
        is_plan, record = command["action"] == Action.PLAN_UNDO, command.get("record")
        if is_plan:
            for pairing in self._pairings:
                await run_start.load_status(pairing)
        else:
            await SyncRun.open(self._pairings)
        selection = Selection(**given, side=side)
        reports = await undo(
            self._pairings, selection, is_plan=is_plan, report_write=self._count, record=record
        )
        views = [one.view() for one in reports]
        line = "; ".join(f"{one['record']}: {one['summary']}" for one in views)
        return Reply(({"action": command["action"], "records": views},), line)

    async def _act(self, command: Mapping[str, Any]) -> Sequence[Report]:
        action, record = Action(command["action"]), command.get("record", "")
        if action is Action.PLAN:
            await binding.verify_fields(self._pairings)
            return await survey(self._pairings)
        if action is Action.COMPARE:
            return await compare(self._pairings)
        run = await SyncRun.open(self._pairings, self._count)
        side = SIDE_NAMES.index(command.get("side", "source"))
        if action is Action.CHECK:
            await run.check(record, side, command["ids"])
        elif action is Action.ANSWER:
            answer = Answer(command["answer"])
            own, candidate = command["ids"][0], command["candidate"]
            self._answered = await run.answer(record, side, own, answer, candidate)
        elif action is Action.ANSWER_MANY:
            self._answered = await _answer_many(run, command)
        elif action is Action.APPROVE:
            await run.approve([WriteKind(one) for one in command["kinds"]], record, command["max"])
        else:
            await run.poll(is_full=action is Action.FIX)
            for name, planned in command.get("overwrites", {}).items():
                if 0 < (await self._host.store.counts(name)).get(State.HELD_UPDATE, 0) <= planned:
                    await run.approve([WriteKind.UPDATE], name)
            if await self._must_compare(action):
                return await self._compare(run, reopens=action is Action.FIX)
            if action is Action.FIX:
                return (await self._compare_twice(run, reopens=True))[1]
        return ()

    async def _must_compare(self, action: Action) -> bool:
        every_ms, now_ms = self._compare_every_ms, self._host.now_ms()
        for name in self._rules if every_ms or action is Action.FIX else ():
            status = await self._host.store.status(name)
            is_due = every_ms and now_ms - status.compared_at_ms >= every_ms
            if is_due or (action is Action.FIX and status.differences):
                return True
        return False

    async def _compare_twice(
        self, run: SyncRun, *, reopens: bool
    ) -> tuple[Sequence[Report], Sequence[Report]]:
        """Return the reports before and after a poll, which runs only if the sides differ."""
        first = await compare(self._pairings, reopens=reopens)
        if not any(one.differences for one in first):
            return first, first
        await run.poll()
        return first, await compare(self._pairings)

    async def _compare(self, run: SyncRun, *, reopens: bool) -> Sequence[Report]:
        """Store the number of differences that outlast a poll. The others are only recent edits."""
        try:
            first, second = await self._compare_twice(run, reopens=reopens)
        except StepError as error:
            # This raises the alert, and keeps each later poll from repeating the comparison.
            for name in self._rules if error.error_code == INCOMPLETE_LIST else ():
                await self._save_comparison(name, 1 if name == error.facts.get("record") else None)
            raise
        for before, after in zip(first, second, strict=True):
            await self._save_comparison(after.record, _lasting(before, after))
        return second

    async def _save_comparison(self, record: str, differences: int | None) -> None:
        status = await self._host.store.status(record)
        status.compared_at_ms = self._host.now_ms()
        status.differences = status.differences if differences is None else differences
        await self._host.store.save_status(record, status)

    def _count(self, event: WriteEvent) -> None:
        rules, attempt, intent = self._rules[event.record], event.attempt, event.intent
        if event.error is None:
            self._written[event.record][intent.kind.value] += 1
        else:
            self._last_failures[event.record] = (
                f"The last failed {intent.kind} at {self._connections[intent.side]}: "
                f"{self._host.redact(event.error.message)}"
            )
        shown = attempt.shown[SOURCE] or attempt.shown[1 - SOURCE] or attempt.link.agreed[SOURCE]
        keys = {name: shown.get(name) for name in rules.match}
        keys[event.record] = attempt.link.ids[SOURCE]
        system = f"{self._connections[intent.side]}/{event.record}"
        code = event.error.error_code if event.error else ""
        is_unknown = bool(event.error and event.error.error_class is ErrorClass.TRANSIENT_UNKNOWN)
        self._host.report(SyncedWrite(system, intent.kind.value, keys, code, is_unknown))


async def _answer_many(run: SyncRun, command: Mapping[str, Any]) -> dict[str, Answered]:
    answer = Answer(command["answer"])
    if selected := command.get("selected"):
        named = [(one["record"], SIDE_NAMES.index(one["side"]), one["id"]) for one in selected]
        return await run.answer_named(answer, named)
    state = State(command["state"])
    return await run.answer_all(answer, state, command["max"], command.get("record", ""))


def _lasting(before: Report, after: Report) -> int:
    if any(one.differences > len(one.examples) for one in (before, after)):
        return min(before.differences, after.differences)
    earlier = [one["ids"] for one in before.examples]
    return sum(one["ids"] in earlier for one in after.examples)


def report_view(report: Report, connections: Sequence[str]) -> dict[str, Any]:
    """Return a report as plain JSON values."""
    return {one.name: getattr(report, one.name) for one in fields(report)} | {
        "connections": list(connections),
        "fields": [dict(one) for one in report.fields],
        "lines": dict(report.lines),
        "states": {state.value: count for state, count in report.states.items()},
    }
