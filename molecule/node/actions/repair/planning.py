"""Plan the repair of one execution or dead letter. Every repair command goes through here."""

import asyncio
from collections.abc import Mapping
from dataclasses import dataclass, replace
from typing import Any, Final, cast

from molecule.cluster.handlers.administration.bulk_commands import RUNNING_MAX
from molecule.cluster.state.cluster_state import Version
from molecule.model.errors import Conflict, InvalidInput, Purged, WrongState
from molecule.model.naming import part_ids
from molecule.model.runtime.execution_states import TERMINAL, ExecutionState
from molecule.node.actions.repair import input_index, inputs
from molecule.node.actions.repair.cases import CaseReader, Index, Subject
from molecule.node.actions.repair.commands import RepairCommands
from molecule.node.actions.repair.neighbours import Neighbours
from molecule.node.actions.repair.run_history import HistoryCache, Run
from molecule.node.actions.repair.source_reads import RecentReads, SourceReads
from molecule.node.actions.repair.sources import (
    Owner,
    RepairSources,
    letter_id,
    letter_of,
    owner_of,
)
from molecule.node.operation_handlers import View
from molecule.node.submission.submitter import Submitter
from molecule.repair import newer_inputs, planner, source_changes, unconfirmed_inputs
from molecule.repair.facts import Case, Plan, RepairRequest, Rows, Way
from molecule.repair.row_comparison import WatchedRows
from molecule.storage.row_types import DeadLetterRow
from molecule.support.sized_cache import SizedCache
from molecule.wire.v1 import door_pb2 as d

BEGINNING: Final = "/"
"""The step name that means "start from the first step"."""
RETRY: Final = (Way.RERUN, Way.RESUME)
_INDEXES_MAX: Final = 16
_INDEX_IDLE_S: Final = 60.0
_IndexName = tuple[type[Neighbours], Owner]


def request_of(options: Mapping[str, Any], *ways: Way) -> RepairRequest:
    """Return the request that the arguments of a command or a bulk action describe."""
    for name in ("repeat", "overwrite", "dismiss"):
        if not isinstance(options.get(name) or False, bool):
            raise InvalidInput(f"{name} must be true or false", field=name)
    start, skipped = options.get("from") or None, options.get("skip") or []
    if not isinstance(skipped, list):
        raise InvalidInput("skip must be a list of step paths", field="skip")
    if (rows := options.get("rows") or None) not in (None, *Rows):
        raise InvalidInput("rows must be `stored` or `current`", field="rows")
    return RepairRequest(
        ways=ways,
        may_repeat=bool(options.get("repeat")),
        may_overwrite=bool(options.get("overwrite")),
        rows=Rows(rows) if rows else None,
        is_corrected="document" in options,
        start="" if start == BEGINNING else start,
        skipped=tuple(map(str, skipped)),
    )


class Repairs:
    """Starts rounds of planning, and keeps the indexes that they share while they are in use."""

    def __init__(self, sources: RepairSources, submitter: Submitter) -> None:
        self.sources, self.submitter = sources, submitter
        self._runs: dict[str, Run] = {}
        self._histories = SizedCache[str, HistoryCache](RUNNING_MAX, count_max=RUNNING_MAX)
        self._reads = RecentReads()
        self._indexes: dict[_IndexName, tuple[Neighbours, asyncio.TimerHandle]] = {}

    def start(self, bulk_action: str = "") -> Planning:
        """Start a round on the replica's present state, optionally for a running bulk action."""
        history = self._histories.get(bulk_action) or HistoryCache(self._runs)
        if bulk_action:
            self._histories.put(bulk_action, history, 1)
        cases = CaseReader(self.sources, self._neighbours, history)
        reads = SourceReads(self.sources, cases, self._reads, bulk_action or object())
        return self._round(cases, reads)

    def start_preview(self) -> Planning:
        """Start a round that does not look for newer data. Its plans must only be displayed."""
        return self._round(CaseReader(self.sources, None, HistoryCache(self._runs)), None)

    def _round(self, cases: CaseReader, reads: SourceReads | None) -> Planning:
        commands = RepairCommands(self.sources, self.submitter, cases, reads)
        return Planning(self.sources, self.submitter, cases, commands, reads)

    def _neighbours(self, kind: type[Index], owner: Owner) -> Index:
        name: _IndexName = (kind, owner)
        index, timer = self._indexes.pop(name, (None, None))
        index = index or kind(self.sources, owner)
        if timer is not None:
            timer.cancel()
        if len(self._indexes) >= _INDEXES_MAX:
            self._indexes.pop(next(iter(self._indexes)))[1].cancel()
        timer = asyncio.get_running_loop().call_later(_INDEX_IDLE_S, self._forget, name)
        self._indexes[name] = (index, timer)
        return cast("Index", index)

    def _forget(self, name: _IndexName) -> None:
        if self._indexes[name][0].loading.locked():
            self._neighbours(*name)
        else:
            del self._indexes[name]


@dataclass(frozen=True, slots=True)
class Planning:
    """One round of planning. Each method returns a plan with the subject that it is about."""

    sources: RepairSources
    submitter: Submitter
    cases: CaseReader
    commands: RepairCommands
    reads: SourceReads | None

    async def finished(self, name: str) -> View:
        """Return an execution that can be repaired, or raise the reason why it cannot."""
        if (parent := part_ids.parent_of(name)) is not None:
            raise InvalidInput(
                f"{name} is a child execution: retry its parent {parent}, which retries all its "
                "children"
            )
        view = await self.sources.reads.executions.get(name, {})
        if view["state"] not in TERMINAL:
            raise WrongState(
                f"execution {name} is {view['state']}, and only a finished execution can be "
                "retried; release, resolve or cancel it",
                state=view["state"],
            )
        return view

    async def latest(self, view: View) -> View:
        """Return the latest attempt at an execution's documents that is still in the history."""
        later = (await self.cases.family(view["origin"])).later(view["id"])
        return (await self.sources.view(later[-1]) if later else None) or view

    async def execution(
        self,
        view: View,
        request: RepairRequest,
        version: str = "",
        edits: Mapping[str, Any] | None = None,
    ) -> tuple[Subject, Plan]:
        """Plan the repair of a finished execution, optionally with new values for its input."""
        content = await self.sources.input(view["id"])
        if edits is not None and content is not None:
            content = await self.sources.payloads.expand(content)
            content = inputs.edit_input(content, edits, execution=view["id"])
        chosen = self._version(owner_of(view), version)
        return await self._decide(await self.cases.of_execution(view, chosen, content), request)

    async def dead_letter(
        self, row: DeadLetterRow, content: bytes, request: RepairRequest, version: str = ""
    ) -> tuple[Subject, Plan]:
        """Plan the repair of an open dead letter."""
        letter, view = letter_of(row), None
        if not letter.is_unsubmitted and (view := await self.sources.view(row.execution)) is None:
            raise Purged(
                f"dead letter {letter_id(row)} cannot be redriven because its execution "
                f"{row.execution} was purged, along with its keys: submit the document as "
                "a new execution, then discard the dead letter"
            )
        chosen = self._version((row.environment, row.process), version)
        if chosen.durability != "durable":
            raise Conflict(
                f"process {row.process} is now {chosen.durability}, and a redrive needs a durable "
                "version: specify the version that it originally ran on (version)"
            )
        return await self._decide(await self.cases.of_letter(row, view, chosen, content), request)

    async def _decide(self, subject: Subject, request: RepairRequest) -> tuple[Subject, Plan]:
        case, whole = subject.case, None
        for path in request.skipped:
            if path not in case.profile.steps or not case.profile.steps[path].can_skip:
                names = ", ".join(one.path for one in case.profile.steps.values() if one.can_skip)
                raise InvalidInput(
                    f"{path} cannot be skipped; these writes can be: {names or 'none'}",
                    field="skip",
                )
        if subject.view is not None and planner.needs_whole(case, request):
            whole = await self._whole(subject)
        case = replace(case, whole=whole.case if whole else None)
        plan = planner.plan(case, request)
        if self.reads and (steps := source_changes.unclear_writes(case, plan)):
            case = replace(case, overtaken=await self.reads.overtaken(subject, steps))
            plan = planner.plan(case, request)
        if self.reads and (check := source_changes.required_check(case, request, plan)):
            difference = await self.reads.compare(subject, plan, check)
            plan = planner.plan(replace(case, difference=difference), request)
        if whole and plan.way is Way.RERUN and plan.execution == whole.case.execution:
            subject = whole
        if steps := newer_inputs.exposed_steps(case, request, plan):
            outdated = await input_index.outdated_writes(
                self.sources, self.cases, subject, plan, steps
            )
            case = replace(case, outdated=outdated)
            plan = planner.plan(case, request) if outdated else plan
            plan = await self._confirmed(subject, case, request, plan)
        return subject, plan

    async def _confirmed(
        self, subject: Subject, case: Case, request: RepairRequest, plan: Plan
    ) -> Plan:
        """Return the plan, or a question if its input may have been cancelled unnoticed."""
        if not (steps := newer_inputs.exposed_steps(case, request, plan)):
            return plan
        rows = WatchedRows()
        if self.reads and (case.former_profile or case.profile).has_watched_rows:
            rows = await self.reads.watched_rows(subject)
        if rows.has_changed and await input_index.has_newer_input(
            self.sources, self.cases, subject
        ):
            rows = WatchedRows()  # The keys have shown whether the change is a record of its own.
        is_dispatched = await self._is_dispatched(subject)
        reviewed = unconfirmed_inputs.review(case, plan, steps, rows, is_dispatched=is_dispatched)
        is_needless = reviewed.way is Way.ASK and await input_index.is_all_sent(
            self.sources, self.cases, subject, plan, steps
        )
        return plan if is_needless else reviewed

    async def _is_dispatched(self, subject: Subject) -> bool:
        """Return whether other executions have supplied the input, or may have."""
        if subject.view is None:
            return False
        first = await self.sources.view(subject.case.origin)
        return first is None or first["actor"].startswith(("execution:", "collect:"))

    async def _whole(self, part: Subject) -> Subject | None:
        family = await self.cases.family(part.case.origin)
        view = await self.sources.view(family.chains[family.origin][-1])
        # An execution that was cancelled runs again only if the operator selects it.
        if view is None or view["state"] == ExecutionState.CANCELLED:
            return None
        content = await self.sources.input(view["id"])
        return await self.cases.of_execution(view, part.version, content)

    def _version(self, owner: Owner, version: str) -> Version:
        request = d.SubmitRequest(environment=owner[0], process=owner[1], version=version)
        return self.submitter.find_deployment(request)[1]


def refusal(summary: str, plan: Plan, advice: str = "") -> Conflict:
    """Return the error for a plan that starts nothing."""
    steps = ", ".join(dict.fromkeys(step for one in plan.objections for step in one.steps))
    return Conflict(
        f"{summary}: {planner.explain(plan)}{planner.named_records(plan)}{advice}", steps=steps
    )
