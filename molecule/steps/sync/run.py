"""The actions of one execution of a sync. Each can be interrupted and repeated at any point."""

from collections.abc import Awaitable, Callable, Collection, Sequence
from typing import Final, Self

from molecule.model.errors import Conflict, NotFound, StepError
from molecule.model.sync.answers import FOR_ALL, Answer, check_count
from molecule.model.sync.links import (
    SIDE_NAMES,
    Link,
    RecordId,
    State,
    WriteKind,
)
from molecule.steps.sync.answering import Answered, answer_each, answer_one, skip_unapplied
from molecule.steps.sync.contradictions import comebacks, new_copies, run_start
from molecule.steps.sync.contradictions.suspicions import Suspicions
from molecule.steps.sync.cycles import break_cycles
from molecule.steps.sync.pairing import Pairing, is_outage
from molecule.steps.sync.polling import Poller
from molecule.steps.sync.reconciler import HELD, WriteEvent

_PARENT_DEPTH_MAX: Final = 20


class SyncRun:
    """Runs the record types of a sync, which are given with parents before their children."""

    def __init__(self, pollers: Sequence[Poller]) -> None:
        self._pollers = {one.pairing.rules.name: one for one in pollers}
        self._errors: dict[str, StepError] = {}

    @classmethod
    async def open(
        cls, pairings: Sequence[Pairing], report: Callable[[WriteEvent], None] = lambda _: None
    ) -> Self:
        """Load each record type's status, and forget links whose IDs belong to other sides."""
        pollers, suspicions = [], Suspicions()

        def report_write(event: WriteEvent) -> None:
            if event.attempt.is_written is not False:
                suspicions.note_write(event.record, event.attempt.link, event.intent)
            report(event)

        for pairing in pairings:
            pairing.suspicions = suspicions
            status = await run_start.load_status(pairing)
            rules, store = pairing.rules, pairing.store
            if status.identity != rules.identity:
                status = await run_start.start_again(pairing, status)
            names = list(rules.connections), list(rules.match), run_start.collection_of(rules)
            if (status.connections, status.match, status.collection) != names:
                status.connections, status.match, status.collection = names
                await store.save_status(rules.name, status)
            pollers.append(Poller(pairing, status, report_write))
        await run_start.gather_evidence(pairings)
        return cls(pollers)

    async def poll(self, *, is_full: bool = False) -> None:
        """Synchronize whatever has changed. `is_full` ignores cursors and retry delays.

        The error of one record type is raised after the others have been synchronized.
        """
        self._errors = {}
        await self._scan(is_full=is_full)
        await self._for_each(Poller.finish_scan)
        await self._for_each(lambda one: one.release(WriteKind.UPDATE))
        await self._resume_waiting()
        await self._delete()
        # Finding a record missing may have created or matched it again.
        await self._resume_waiting()
        await self._for_each(Poller.queue_relinked)
        await self._for_each(lambda one: one.release(WriteKind.UPDATE))
        for name, poller in self._pollers.items():
            if name not in self._errors:
                await self._finish(poller)
            status, counts = poller.status, await poller.pairing.store.counts(name)
            status.error = self._errors[name].message if name in self._errors else ""
            status.spent = {k: n for k, n in status.spent.items() if counts.get(HELD[WriteKind(k)])}
            status.cycle += not counts.get(State.HELD_UPDATE)
            await poller.note_waits(is_exact=True)
            await poller.expire_history()
            await poller.pairing.store.save_status(name, status)
        for error in self._errors.values():
            raise error

    async def check(self, record: str, side: int, ids: Sequence[RecordId], depth: int = 0) -> None:
        """Synchronize the records that an event has named, and any parents that they lack."""
        poller, ids = self._poller(record), list({str(one): one for one in ids}.values())
        pairing = poller.pairing
        # A parent's deletion may cascade, so it waits for the poll that judges its children.
        await poller.check(side, ids, may_delete=not self._children(record))
        if pairing.rules.references and depth < _PARENT_DEPTH_MAX:
            links = await pairing.links(side, ids)
            parents = {p for one in links if one and one.attention for p in one.attention.parents}
            for name, own_side, parent in sorted(parents, key=str):
                if (await pairing.store.links(name, own_side, [parent]))[0] is None:
                    await self.check(name, own_side, [parent], depth + 1)
            if parents:
                await self.check(record, side, ids, _PARENT_DEPTH_MAX)
        await poller.expire_history()
        if await poller.note_waits(is_exact=False):
            await pairing.store.save_status(record, poller.status)

    async def approve(
        self, kinds: Collection[WriteKind] = HELD, record: str = "", at_most: int | None = None
    ) -> None:
        """Apply the held overwrites or deletions. Raises `Conflict` if they exceed `at_most`."""
        pollers = [self._poller(record)] if record else self._pollers.values()
        counts = [await one.pairing.store.counts(one.pairing.rules.name) for one in pollers]
        held = sum(one.get(HELD[kind], 0) for one in counts for kind in kinds)
        if at_most is not None and held > at_most:
            raise Conflict(f"{held:,} changes are held now, not {at_most:,}; review them again")
        for poller in pollers:
            for kind in kinds:
                await poller.approve(kind)
        await self.poll()

    async def answer(
        self, record: str, side: int, record_id: RecordId, answer: Answer, candidate: str = ""
    ) -> dict[str, Answered]:
        """Apply a user's answer about one record. Raises `NotFound` or `Conflict`."""
        poller = self._poller(record)
        pairing = poller.pairing
        if (stored := (await pairing.links(side, [record_id]))[0]) is None:
            raise NotFound(f"{record} has no record {record_id} at the {SIDE_NAMES[side]}")
        if answer in FOR_ALL and stored.state is State.CONFLICT and stored.doubt is not None:
            return await self._answer_restore(answer, stored.doubt[0])
        result = Answered()
        result.add(stored, await answer_one(pairing, stored, answer, candidate))
        await poller.reconciler.revisit(result.links)
        await skip_unapplied(pairing, result)
        return {record: result}

    async def _answer_restore(self, answer: Answer, side: int) -> dict[str, Answered]:
        """Answer for the records of every type that one side's restore has held."""
        results = {name: Answered() for name in self._pollers}
        for name, poller in self._pollers.items():
            async for links in poller.pairing.queue(State.CONFLICT):
                held = [one for one in links if one.doubt and one.doubt[0] == side]
                await answer_each(poller.pairing, held, answer, results[name])
        return await self._apply(answer, results)

    async def answer_named(
        self, answer: Answer, named: Sequence[tuple[str, int, RecordId]]
    ) -> dict[str, Answered]:
        """Apply one answer to records, each given by its type, side and ID."""
        found: dict[str, dict[str, Link]] = {
            self._poller(x[0]).pairing.rules.name: {} for x in named
        }
        results = {record: Answered() for record in found}
        for record, side, own in named:
            if link := (await self._poller(record).pairing.links(side, [own]))[0]:
                found[record][str(link.ids)] = link
            else:
                results[record].skip(f"{record} has no record {own} at the {SIDE_NAMES[side]}")
        for record, links in found.items():
            await answer_each(
                self._poller(record).pairing, [*links.values()], answer, results[record]
            )
        return await self._apply(answer, results)

    async def answer_all(
        self, answer: Answer, state: State, at_most: int, record: str = ""
    ) -> dict[str, Answered]:
        """Apply one answer to all records in a state. Raises `Conflict` beyond `at_most`."""
        pollers = [self._poller(record)] if record else self._pollers.values()
        pairings = {one.pairing.rules.name: one.pairing for one in pollers}
        counts = [await one.store.counts(name) for name, one in pairings.items()]
        check_count(state, sum(one.get(state, 0) for one in counts), at_most)
        results = {name: Answered() for name in pairings}
        for name, pairing in pairings.items():
            async for links in pairing.queue(state):
                await answer_each(pairing, links, answer, results[name])
        return await self._apply(answer, results)

    async def _apply(self, answer: Answer, results: dict[str, Answered]) -> dict[str, Answered]:
        if not any(one.links for one in results.values()):
            reason = next((one.reason for one in results.values() if one.reason), "none is left")
            raise Conflict(f"the answer applies to none of the records: {reason}")
        if answer in FOR_ALL:
            # Records that have lost their link must be matched before any is created or deleted.
            await run_start.gather_evidence([one.pairing for one in self._pollers.values()])
            await self.poll(is_full=True)
        else:
            for name, poller in self._pollers.items():
                await poller.reconciler.revisit(results[name].links if name in results else ())
        for name, result in results.items():
            await skip_unapplied(self._pollers[name].pairing, result)
        return results

    async def _scan(self, *, is_full: bool) -> None:
        """Scan all types. A child that comes before the end of its parents' scan waits for it."""
        unscanned = next(iter(self._pollers.values())).pairing.evidence.unscanned
        for name, poller in self._pollers.items():
            if await poller.pairing.store.counts(name):
                unscanned.add(name)

        async def scan(poller: Poller) -> None:
            await poller.scan(is_full=is_full)
            unscanned.discard(poller.pairing.rules.name)

        try:
            await self._for_each(scan)
        finally:
            unscanned.clear()

    async def _finish(self, poller: Poller) -> None:
        run_start.note_poll(poller.pairing, poller.status)
        await new_copies.warn(poller.pairing, poller.status)
        if not self._errors and poller.status.scanned_at_ms == poller.status.polled_at_ms:
            await comebacks.forget_ended(poller.pairing)

    async def _resume_waiting(self) -> None:
        for _ in range(_PARENT_DEPTH_MAX):
            if not (
                await self._for_each(Poller.resume_waiting)
                or await self._for_each(lambda one: break_cycles(one, self._working()))
            ):
                break

    def _working(self) -> dict[str, Poller]:
        return {name: one for name, one in self._pollers.items() if name not in self._errors}

    async def _delete(self) -> None:
        """Delete children first, and no parent while the deletion of its children is held."""
        finished: set[str] = set()

        async def delete(poller: Poller) -> None:
            name = poller.pairing.rules.name
            # In a cycle, the turn of some children comes later, so their limit decides.
            names = list(self._working())
            later = set(names[: names.index(name)]).intersection(self._children(name))
            passing = {k for k in later if await self._pollers[k].room(WriteKind.DELETE) >= 0}
            if not (finished | passing).issuperset(self._children(name)):
                await poller.retry(State.MISSING, is_forced=True)
            elif await poller.release(WriteKind.DELETE):
                finished.add(name)

        await self._for_each(delete, order=-1)

    async def _for_each(
        self, action: Callable[[Poller], Awaitable[bool | None]], order: int = 1
    ) -> bool:
        results = []
        for name, poller in list(self._pollers.items())[::order]:
            try:
                results.append(name not in self._errors and await action(poller))
            except StepError as error:
                self._errors[name], poller.status.error = error, error.message
                if is_outage(error):
                    await poller.pairing.store.save_status(name, poller.status)
                    raise
        return any(results)

    def _children(self, record: str) -> list[str]:
        return [
            name
            for name, poller in self._pollers.items()
            if name != record and any(one.ref == record for one in poller.pairing.rules.references)
        ]

    def _poller(self, record: str) -> Poller:
        if record not in self._pollers:
            known = ", ".join(self._pollers)
            raise NotFound(f"the sync has no record type {record!r}; use one of: {known}")
        return self._pollers[record]
