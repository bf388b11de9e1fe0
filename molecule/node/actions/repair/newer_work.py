"""Find the writes that a repair could overwrite, and the executions with which it could race."""

from collections.abc import Iterable, Iterator
from itertools import islice
from typing import Final

from molecule.model.runtime.repair_profile import PredictedWrite, RepairProfile
from molecule.node.actions.repair.neighbours import Neighbour, Neighbours, since
from molecule.node.actions.repair.sources import RepairSources, letter_of, owner_of
from molecule.repair import ordering
from molecule.repair.facts import NewerWork, NewerWrite

_COMPARED_MAX: Final = 20
"""How many of the latest executions are compared for one record."""
_Outcomes = dict[str, list[tuple[PredictedWrite, bool]]]


class NewerWorkFinder:
    """Serves one round of planning."""

    def __init__(self, sources: RepairSources) -> None:
        self._sources = sources
        self._outcomes: dict[str, _Outcomes] = {}
        self._whole_attempts: set[str] = set()
        """The executions in `_outcomes` that are no redrive, whose document may be corrected."""

    async def find(
        self, index: Neighbours, own: Neighbour, profile: RepairProfile, planned: list[Neighbour]
    ) -> NewerWork:
        """Compare a repair with the index, and with the repairs that are planned before it."""
        writes = None
        if own.writes is not None:
            writes = {write: await self._newer(index, own, write) for write in own.writes}
        racing = list(_racing(own, (*index.running.values(), *planned), profile))
        return NewerWork(
            writes=writes,
            related=index.related.newer_than(own),
            unpredicted=index.unpredicted.newer_than(own),
            has_unknown_siblings=writes is None or index.unpredicted.has_same_input(own),
            is_complete=index.is_complete(own.age[0]),
            running=next((one.id for one in racing if one.is_repair), ""),
            running_newer=next((one.id for one in racing if one.age > own.age), ""),
            completed_read=await self._completed_read(index, own, profile),
        )

    async def _newer(
        self, index: Neighbours, own: Neighbour, write: PredictedWrite
    ) -> tuple[NewerWrite, ...]:
        found: list[NewerWrite] = []
        for other in since(index.by_record.get(write.record, []), (own.age[0], 0)):
            is_same_file = own.shares_file_with(other)
            if other.age < own.age and not is_same_file:
                continue
            is_tie, is_sibling = other.age == own.age, other.origin == own.origin
            outcomes = await self._outcomes_of(other)
            is_same_input = is_tie and is_sibling and other.id in self._whole_attempts
            for each, is_certain in outcomes.get(write.record, ()):
                if not (is_tie and is_sibling) or each.order[: len(write.order)] > write.order:
                    is_later = (is_sibling or not is_tie) and not is_same_file
                    is_same_list = is_same_input and each.step == write.step
                    found.append(
                        NewerWrite(other.id, each.fields, is_certain and is_later, is_same_list)
                    )
            if sum(not one.is_same_list for one in found) >= _COMPARED_MAX:
                break
        return tuple(found)

    async def _outcomes_of(self, other: Neighbour) -> _Outcomes:
        if other.id not in self._outcomes:
            outcomes: _Outcomes = {}
            for write, is_certain in await self._performed(other):
                outcomes.setdefault(write.record, []).append((write, is_certain))
            self._outcomes[other.id] = outcomes
        return self._outcomes[other.id]

    async def _performed(self, other: Neighbour) -> list[tuple[PredictedWrite, bool]]:
        """Return the predicted writes that may have happened, and whether that is certain."""
        view, writes = await self._sources.view(other.id), other.writes or []
        if view is None:
            return [(write, False) for write in writes]
        if not view["begins_at"]:
            self._whole_attempts.add(other.id)
        past = await self._sources.past(view)
        profile = await self._sources.former_profile(owner_of(view), view["version"])
        if profile is None or view.get("caught_errors") or not past.is_complete:
            return [(write, False) for write in writes]
        failed_at = {
            row.document: letter_of(row)
            async for row in self._sources.letters(other.id, only_open=False)
        }
        # A resumed execution lacks the documents that had become dead letters before.
        is_known = len(failed_at) == view["dead_letters"]
        if view.get("resumed_at"):
            origin = await self._sources.view(other.origin)
            is_known &= origin is not None and not origin["dead_letters"]
        ran_to_end = is_known and await self._sources.ran_to_end(view)
        return list(ordering.performed(writes, past, profile, failed_at, ran_to_end=ran_to_end))

    async def _completed_read(
        self, index: Neighbours, own: Neighbour, profile: RepairProfile
    ) -> str:
        later = since(
            index.completed_reads if profile.is_mirror or profile.reloads else [], own.age
        )
        for other in islice(later, _COMPARED_MAX):
            if other.age == own.age:
                break
            if profile.is_scheduled or other.origin == own.origin:
                return other.id
            content = await self._sources.input(other.id)
            if content is not None and content == await self._sources.input(own.origin):
                return other.id
        return ""


def _racing(
    own: Neighbour, others: Iterable[Neighbour], profile: RepairProfile
) -> Iterator[Neighbour]:
    has_unnamed = any(s.depends_on_order and not s.names_records for s in profile.steps.values())
    records = {write.record for write in own.writes or ()}
    for other in others:
        is_before = other.is_queued and other.labels == own.labels
        if other.age <= own.age and (is_before or not other.is_repair):
            continue
        is_related = not (own.labels and other.labels and own.labels.isdisjoint(other.labels))
        is_related &= not own.shares_file_with(other)
        is_unknown = has_unnamed or own.writes is None or other.writes is None
        if (is_unknown and is_related) or any(one.record in records for one in other.writes or ()):
            yield other
