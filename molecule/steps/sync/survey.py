"""Plan a run: make its decisions for every record, and count them without writing."""

from collections import Counter
from collections.abc import Sequence
from typing import Final

from molecule.component.sync.values import all_stored, is_empty
from molecule.model.sync.links import SIDES, SOURCE, Intent, Link, RecordId, State, WriteKind
from molecule.model.sync.reports import EXAMPLES_MAX, Report
from molecule.steps.sync.assessment import Assessor
from molecule.steps.sync.children.summary import changed_names, declared_names, line_counts
from molecule.steps.sync.contradictions import run_start
from molecule.steps.sync.contradictions.cascades import CascadeForecast
from molecule.steps.sync.contradictions.restores import count_vanished
from molecule.steps.sync.cycles import Graph, Key, creatable, has_cycle, key_of, keys_of
from molecule.steps.sync.decision import UNLINKED, Decision
from molecule.steps.sync.pairing import Attempt, IdSet, Pairing, batches
from molecule.steps.sync.polling import is_absent

_POSTPONED_MAX: Final = 50_000


async def survey(pairings: Sequence[Pairing]) -> list[Report]:
    """Return what a run would do now. This changes neither a side nor the links."""
    current = [await run_start.as_next_run(one) for one in pairings]
    evidence = await run_start.gather_evidence(current)
    reports = await _reports(current)
    # The records that were planned before a restore became evident are held too.
    return await _reports(current) if evidence.newly_restored else reports


async def _reports(pairings: Sequence[Pairing]) -> list[Report]:
    planned: dict[tuple[str, int, str], RecordId] = {}
    parents = {field.ref for one in pairings for field in one.rules.references}
    types = [one.rules for one in pairings]
    is_cyclic, surveys, forecast = has_cycle(types), [], CascadeForecast()
    for pairing in pairings:
        name = pairing.rules.name
        unfinished = parents if is_cyclic else {name}
        surveys.append(_Survey(pairing, planned, unfinished, forecast, is_parent=name in parents))
    for pairing in pairings:
        name = pairing.rules.name
        if name in parents and (is_cyclic or any(k.ref == name for k in pairing.rules.references)):
            await _note_absent(pairing, planned)
    for group in [surveys] if is_cyclic else [[one] for one in surveys]:
        for stage in (_Survey.scan, _Survey.follow_parents):
            for one in group:
                await stage(one)
            graph = {key: some for one in group for key, some in one.awaited().items()}
            new = creatable(graph, types, lambda key: planned.get(key, UNLINKED) is not UNLINKED)
            planned.update({key: f"new {key[2]}" for key in new})
            for one in group:
                await one.resume()
    forecast.holds.correct()
    for pairing, one in zip(pairings, surveys, strict=True):
        one.report.cascades = await forecast.count(pairing)
    return [one.report for one in surveys]


async def _note_absent(pairing: Pairing, planned: dict[Key, RecordId]) -> None:
    """Make children wait for the absent parents that the plan would only judge after them."""
    name = pairing.rules.name
    for side in SIDES if await pairing.store.counts(name) else ():
        present = IdSet()
        async for page in pairing.pages(side):
            for record in page.records:
                present.add(record.id)
        async for links in pairing.queue(None):
            for link in (one for one in links if is_absent(one, side, present)):
                planned |= {(name, one, str(link.ids[one])): UNLINKED for one in SIDES}


class _Survey:
    def __init__(
        self,
        pairing: Pairing,
        planned: dict[Key, RecordId],
        unfinished: set[str],
        forecast: CascadeForecast,
        *,
        is_parent: bool,
    ) -> None:
        self._forecast, self._unfinished = forecast, unfinished
        """The record types whose records may still be planned after one of this type."""
        self._pairing, self._planned, self._is_parent = pairing, planned, is_parent
        self._assessor = Assessor(pairing, planned)
        self.report = Report(pairing.rules.name)
        self._present, self._counted = (IdSet(), IdSet()), (IdSet(), IdSet())
        self._examples: Counter[str] = Counter()
        self._offered = (IdSet(), IdSet())
        """The candidates of ambiguous records, which are part of the same question."""
        self._incomplete = IdSet()
        self._deleted: dict[str, int] = {}
        """By a link's IDs, the side of each planned deletion that a later match may cancel."""
        self._created = IdSet()
        """The match values of the planned creates."""
        self._postponed: list[Attempt] = []
        """The attempts that wait for a record which may be listed later."""

    async def scan(self) -> None:
        """Count the listed and the linked records."""
        for side in SIDES:
            await self._scan(side)
            await count_vanished(self._pairing, side, self._present[side])
        async for links in self._pairing.queue(None):
            doubtful = []
            for link in links:
                if self._is_counted(link) or (
                    link.is_ended and str(link.ids) not in self._incomplete
                ):
                    continue
                if link.is_ignored:
                    self.report.left_alone += 1
                elif (
                    link.state not in (State.AGREED, State.OVERWRITTEN)
                    or str(link.ids) in self._incomplete
                    or any(is_absent(link, side, self._present[side]) for side in SIDES)
                ):
                    doubtful.append(Attempt(link, link.copy()))
                else:
                    self.report.matched += 1
            await self._assess(doubtful)

    async def follow_parents(self) -> None:
        """Count the unchanged records whose parent gets a new counterpart."""
        if self._pairing.rules.references:
            async for links in self._pairing.queue(State.AGREED, State.OVERWRITTEN):
                unchanged = [one for one in links if not self._is_counted(one)]
                relinked = await self._pairing.relinked(unchanged, self._planned)
                self.report.matched -= len(relinked)
                await self._assess([Attempt(one, one.copy()) for one in relinked])

    def _is_counted(self, link: Link) -> bool:
        return any(link.ids[side] in self._counted[side] for side in SIDES)

    def awaited(self) -> Graph:
        """Return the parents for which the postponed new records wait."""
        return {
            key_of(self.report.record, one.link): keys_of(one.decision.parents)
            for one in self._postponed
            if one.decision and one.decision.parents and not one.link.is_paired
        }

    async def resume(self) -> None:
        """Decide for the postponed records."""
        for attempt in self._postponed:
            attempt.decision = None
        for batch in batches(self._postponed, self._pairing.batch_size):
            await self._assessor.assess(batch)
            for attempt in batch:
                self._count(attempt, may_postpone=False)
        self._postponed.clear()

    async def _scan(self, side: int) -> None:
        pairing = self._pairing
        async for page in pairing.pages(side):
            records = [one for one in page.records if self._present[side].add(one.id)]
            records = [one for one in records if one.id not in self._counted[side]]
            attempts, links = [], await pairing.links(side, [one.id for one in records])
            for record, link in zip(records, links, strict=True):
                if link is None and not pairing.may_join(side, record):
                    self.report.left_alone += record.id not in self._offered[side]
                elif link is None or (
                    not link.is_ignored
                    and (not link.is_paired or pairing.differs(link, side, record))
                ):
                    attempts.append(Attempt.of(link, side, record.id))
                    if pairing.sides[side].lists_current:
                        attempts[-1].take(pairing.rules, side, record)
            await self._assess(attempts, is_listed=True)

    async def _assess(self, attempts: Sequence[Attempt], *, is_listed: bool = False) -> None:
        for batch in batches(attempts, self._pairing.batch_size):
            await self._assessor.assess(batch)
            for attempt in batch:
                # A new record that is listed later may take the place of a deleted one.
                was_paired = attempt.stored is not None and attempt.stored.is_paired
                if is_listed and was_paired and None in attempt.records:
                    self._incomplete.add(str(attempt.stored and attempt.stored.ids))
                    continue
                self._count(attempt, may_postpone=len(self._postponed) < _POSTPONED_MAX)

    def _stop_twin(self, attempt: Attempt) -> None:
        """Predict that a record will find the copy of its twin, which the run creates first."""
        decision, link = attempt.decision, attempt.link
        if decision and decision.writes and not link.is_paired and link.approved is None:
            values = [decision.writes[0].expected.get(k) for k in self._pairing.rules.match]
            key = [str(one).strip().lower() if "@" in str(one) else one for one in values]
            if not all(map(is_empty, values)) and not self._created.add(repr(key)):
                attempt.stop(State.AMBIGUOUS, "Another record has the same match values.")

    def _count(self, attempt: Attempt, *, may_postpone: bool) -> None:
        self._stop_twin(attempt)
        report, link, decision = self.report, attempt.link, attempt.decision
        for side, own in enumerate(link.ids):
            if own is not None:
                self._counted[side].add(own)
        for candidate, _ in attempt.candidates:
            self._offered[1 - link.origin].add(candidate)
        if decision is None or attempt.is_dropped:
            return
        for former in filter(None, (attempt.stored, attempt.absorbed) if self._is_parent else ()):
            self._planned |= {(report.record, s, str(former.ids[s])): UNLINKED for s in SIDES}
        if self._is_parent and (link.is_paired or decision.writes):
            for side, own in enumerate(link.ids):
                other = link.ids[1 - side]
                is_dead = attempt.shown[1 - side] is None or any(
                    one.kind is WriteKind.DELETE for one in decision.writes
                )
                self._planned[report.record, side, str(own)] = (
                    f"new {own}" if other is None else UNLINKED if is_dead else other
                )
        self._forecast.note(report.record, link, decision)
        awaited = {one[0] for one in decision.parents}
        is_behind = bool(awaited & self._unfinished) if awaited else decision.state is State.WAITING
        if may_postpone and is_behind:
            self._postponed.append(attempt)
        else:
            self._add_to_report(attempt, decision)

    def _writes_back(self, attempt: Attempt, decision: Decision) -> list[Intent]:
        """Predict that a new record's own fields replace the values in the original."""
        if attempt.link.is_paired or not decision.writes:
            return []
        create = decision.writes[0]
        before = {
            one.name: create.origin[one.name]
            for one in self._pairing.rules.fields
            if one.owner == create.side
            and one.name not in create.expected
            and not is_empty(create.origin[one.name])
        }
        return [Intent(1 - create.side, WriteKind.UPDATE, {}, {}, before)] if before else []

    def _track_deletion(self, attempt: Attempt, decision: Decision) -> None:
        """Take back the deletion of a copy that a recreated record has matched."""
        report = self.report
        if attempt.absorbed and (side := self._deleted.pop(str(attempt.absorbed.ids), -1)) >= 0:
            report.deletes[side] -= 1
            report.differences -= 1
            report.examples = [one for one in report.examples if one["ids"] != attempt.absorbed.ids]
        if any(one.action == "recreate" for one in self._pairing.rules.on_delete):
            sides = (
                k.side for k in decision.writes if k.kind in (WriteKind.DELETE, WriteKind.MARK)
            )
            self._deleted.update((str(attempt.link.ids), one) for one in sides)

    def _add_to_report(self, attempt: Attempt, decision: Decision) -> None:
        report, link = self.report, attempt.link
        self._forecast.holds.note(self._pairing.rules, attempt, decision, report)
        is_kept = link.is_marked or attempt.shown[SOURCE] is None
        if decision.state is State.IGNORED or (decision.state is State.DELETED and is_kept):
            report.left_alone += 1  # The declaration keeps this record.
            return
        is_offered = link.ids[link.origin] in self._offered[link.origin]
        if decision.state is State.AMBIGUOUS and link.origin != SOURCE and is_offered:
            return
        report.matched += None not in attempt.shown
        self._track_deletion(attempt, decision)
        for intent in (*decision.writes, *self._writes_back(attempt, decision)):
            totals = {WriteKind.CREATE: report.creates, WriteKind.UPDATE: report.updates}
            totals.get(intent.kind, report.deletes)[intent.side] += 1
            report.fields[intent.side].update(declared_names(self._pairing.rules, intent))
            report.lines += line_counts(self._pairing.rules, intent)
        if decision.state is not State.AGREED:
            report.states[decision.state] += 1
        elif not decision.writes:
            return
        report.differences += 1
        action = decision.writes[0].kind if decision.state is State.AGREED else decision.state
        self._examples[action] += 1
        if self._examples[action] <= EXAMPLES_MAX:
            written = (
                name
                for intent in decision.writes
                for name in changed_names(self._pairing.rules, intent)
            )
            report.examples.append(
                {
                    "ids": link.ids,
                    "action": action.value,
                    "fields": [*decision.fields, *written],
                    "message": decision.message,
                    "values": [one and all_stored(one) for one in attempt.shown],
                }
            )
