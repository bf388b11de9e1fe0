"""Find the writes that a repair could overwrite, and the executions with which it could race."""

from collections.abc import AsyncIterator, Iterable, Iterator
from typing import Final

from molecule.model.runtime.repair_profile import PredictedWrite, RepairProfile
from molecule.node.actions.repair.neighbours import Neighbour, Neighbours, since
from molecule.node.actions.repair.sources import RepairSources, letter_of, owner_of
from molecule.node.operation_handlers import View
from molecule.repair import ordering
from molecule.repair.facts import NewerWork, NewerWrite
from molecule.repair.ordering import Outcome

_COMPARED_MAX: Final = 20
"""How many of the latest executions are compared for one record."""
_Outcomes = dict[str, list[Outcome]]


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
            outcomes = (await self._outcomes_of(other)).get(write.record, ())
            is_redriven = other.id not in self._whole_attempts
            is_in_turn = is_sibling and any(
                one.is_in_turn and _is_same(one.write, write) for one in outcomes
            )
            for each, is_certain, _ in outcomes:
                if not (is_tie and is_sibling) or each.order[: len(write.order)] > write.order:
                    is_later = (is_sibling or not is_tie) and not is_same_file
                    sibling = each if is_tie and is_sibling else None
                    found.append(
                        NewerWrite(
                            other.id,
                            each.fields,
                            is_certain and is_later,
                            sibling,
                            is_redriven,
                            is_in_turn,
                        )
                    )
            if sum(one.sibling is None for one in found) >= _COMPARED_MAX:
                break
        return tuple(found)

    async def _outcomes_of(self, other: Neighbour) -> _Outcomes:
        if other.id not in self._outcomes:
            outcomes: _Outcomes = {}
            for outcome in await self._performed(other):
                outcomes.setdefault(outcome.write.record, []).append(outcome)
            self._outcomes[other.id] = outcomes
        return self._outcomes[other.id]

    async def _performed(self, other: Neighbour) -> list[Outcome]:
        """Return the predicted writes that may have happened."""
        view, writes = await self._sources.view(other.id), other.writes or []
        if view is None:
            return [Outcome(write) for write in writes]
        if not view["begins_at"]:
            self._whole_attempts.add(other.id)
        past = await self._sources.past(view)
        profile = await self._sources.former_profile(owner_of(view), view["version"])
        if profile is None or view.get("caught_errors") or not past.is_complete:
            return [Outcome(write) for write in writes]
        # A resumed execution lacks the documents that had become dead letters before.
        failed_at, is_known = {}, True
        async for one in self._with_resumed(view):
            if one is None:
                is_known = False
                break
            own = {
                row.document: letter_of(row)
                async for row in self._sources.letters(one["id"], only_open=False)
            }
            is_known &= len(own) == one["dead_letters"]
            failed_at.update(own)
        ran_to_end = is_known and await self._sources.ran_to_end(view)
        outcomes = ordering.performed(writes, past, profile, failed_at, ran_to_end=ran_to_end)
        return [one if is_known else one._replace(is_in_turn=False) for one in outcomes]

    async def _with_resumed(self, view: View | None) -> AsyncIterator[View | None]:
        """Yield an execution and those that it continues, with None for one that was purged."""
        yield view
        while view is not None and view.get("resumed_at") and view["id"] != view["origin"]:
            view = await self._sources.view(view.get("repair_of") or view["origin"])
            yield view


def _is_same(one: PredictedWrite, other: PredictedWrite) -> bool:
    return (one.step, one.document) == (other.step, other.document)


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
