"""Find the records of one type that need attention, and work through them within the limits.

A poll queues all changed and missing records before it writes any of them. A mass change therefore
pauses before its first overwrite or deletion.
"""

from collections.abc import Callable, Sequence
from dataclasses import replace
from typing import Final

from molecule.model.sync.links import SIDES, Link, RecordId, State, Status, WriteKind
from molecule.steps.sync.candidates.finder import SpellingScan
from molecule.steps.sync.contradictions.restores import ListedSigns, count_vanished
from molecule.steps.sync.pairing import IdSet, Pairing
from molecule.steps.sync.reconciler import HELD, Reconciler, WriteEvent
from molecule.steps.sync.update_only import Unmatched

_SUSPECTED: Final = {WriteKind.UPDATE: State.CHANGED, WriteKind.DELETE: State.MISSING}
_HELD_SAMPLE: Final = 3
_NOT_QUEUED: Final = (State.IGNORED, State.WRITING, State.IN_DOUBT)


class Poller:
    """Polls both sides of one record type."""

    def __init__(
        self, pairing: Pairing, status: Status, report: Callable[[WriteEvent], None]
    ) -> None:
        self.pairing, self.status = pairing, status
        self.reconciler = Reconciler(pairing, status, report)
        self._name, self._store = pairing.rules.name, pairing.store

    async def scan(self, *, is_full: bool) -> None:
        """Create or match the new records, and queue those that have changed or are missing."""
        pairing, status, rules = self.pairing, self.status, self.pairing.rules
        start_ms = pairing.now_ms()
        for kind, held in HELD.items():
            # Held writes wait for a user, and must not pass just because a day has gone by.
            if status.recent(kind) and not (await self._store.counts(self._name)).get(held):
                status.expire(kind, start_ms)
        await self.retry(State.WRITING, State.IN_DOUBT, is_forced=is_full)
        if is_full := is_full or status.mapping != rules.mapping:
            async for links in pairing.queue(*(one for one in State if one is not State.AGREED)):
                await self._queue(
                    [k for k in links if k.attention and not k.is_ended], State.CHANGED
                )
        await self._queue_due(State.REFUSED, State.AMBIGUOUS)
        is_moved = any(name == self._name for name, _ in pairing.evidence.moved)
        is_full = is_full or is_moved or await self._is_restored()
        is_full = is_full or start_ms - status.scanned_at_ms >= rules.scan_every_ms
        for side in SIDES:
            await self._scan(side, None if is_full else status.cursors[side])
        status.mapping, status.polled_at_ms = rules.mapping, start_ms
        if is_full:
            status.scanned_at_ms = start_ms

    async def finish_scan(self) -> None:
        """Act on what only the scans of all record types together can show."""
        status = self.status
        for side in self.pairing.evidence.newly_restored:
            # The older records of a restored side are not among its recent changes.
            if status.scanned_at_ms != status.polled_at_ms and status.cursors[side] is not None:
                await self._scan(side, None)
        if any(one.action == "recreate" for one in self.pairing.rules.on_delete):
            await self.retry(State.MISSING, is_forced=True)

    async def retry(self, *states: State, is_forced: bool = False) -> None:
        """Reconcile the records in these states whose next attempt is due."""
        async for links in self.pairing.queue(*states):
            await self.reconciler.revisit([one for one in links if is_forced or self._is_due(one)])

    async def resume_waiting(self) -> bool:
        """Reconcile the records whose parents are now linked, and return whether there were any."""
        has_resumed = False
        async for links in self.pairing.queue(State.WAITING, State.CONFLICT):
            awaited = {one for link in links for one in _parents(link)}
            for record, side in {one[:2] for one in awaited}:
                ids = [one[2] for one in awaited if one[:2] == (record, side)]
                parents = zip(ids, await self._store.links(record, side, ids), strict=True)
                awaited -= {(record, side, k) for k, x in parents if x and x.names_record(1 - side)}
            ready = [one for one in links if not awaited.issuperset(_parents(one))]
            has_resumed |= bool(ready)
            others = (one for one in links if one.state is State.WAITING and not _parents(one))
            await self.reconciler.revisit([*ready, *filter(self._is_due, others)])
        return has_resumed

    async def note_waits(self, *, is_exact: bool) -> bool:
        """Update the start of the longest wait, and return whether that has changed the status."""
        pairing, before_ms, since_ms = self.pairing, self.status.waiting_since_ms, 0
        if (await self._store.counts(self._name)).get(State.WAITING):
            since_ms = known_ms = before_ms or pairing.now_ms()
            if is_exact:
                since_ms = pairing.now_ms()
                async for links in pairing.queue(State.WAITING):
                    starts = (one.attention and one.attention.waiting_since_ms for one in links)
                    since_ms = min([since_ms, *(one or known_ms for one in starts)])
        self.status.waiting_since_ms = since_ms
        return since_ms != before_ms

    async def expire_history(self) -> None:
        """Remove the former values that are older than `keep_history`."""
        pairing = self.pairing
        await self._store.expire_history(
            self._name, pairing.now_ms(), pairing.rules.keep_history_ms
        )

    async def queue_relinked(self) -> None:
        """After a whole scan, queue the unchanged records whose parent has a new counterpart."""
        if self.pairing.rules.references and self.status.scanned_at_ms == self.status.polled_at_ms:
            async for links in self.pairing.queue(State.AGREED, State.OVERWRITTEN):
                await self._queue(await self.pairing.relinked(links), State.CHANGED)

    async def _is_restored(self) -> bool:
        """Read a few held records, because a list of changes omits those from a backup."""
        if self.status.cursors == [None, None]:
            return False
        for state in HELD.values():
            if held := (await self._store.counts(self._name)).get(state, 0):
                links, _ = await self._store.page(self._name, state)
                await self.reconciler.revisit(links[:_HELD_SAMPLE])
                if (await self._store.counts(self._name)).get(state, 0) < held:
                    return True
        return False

    async def release(self, kind: WriteKind) -> bool:
        """Apply the queued overwrites or deletions, unless they are too many."""
        if await self.room(kind) < 0:
            # Reading them shows which really need this write.
            await self.retry(_SUSPECTED[kind], is_forced=True)
            if await self.room(kind) < 0:
                return False
        counts = await self._store.counts(self._name)
        queues = (HELD[kind], _SUSPECTED[kind])
        self.reconciler.allowance[kind] = sum(counts.get(one, 0) for one in queues)
        try:
            await self.retry(*queues, is_forced=True)
        finally:
            self.reconciler.allowance[kind] = 0
        return True

    async def room(self, kind: WriteKind) -> int:
        """Return how many more records than the queued ones the limit allows."""
        rules, counts = self.pairing.rules, await self._store.counts(self._name)
        limit = rules.max_deletes if kind is WriteKind.DELETE else rules.max_overwrites
        queued = counts.get(HELD[kind], 0) + counts.get(_SUSPECTED[kind], 0)
        total = sum(counts.values()) - counts.get(State.DELETED, 0)
        total -= 0 if all(rules.creates) else counts.get(State.IGNORED, 0)
        spent = self.status.spent
        room = limit.of(total + spent.get(WriteKind.DELETE, 0)) - spent.get(kind, 0)
        if daily := rules.daily_limit(kind):
            deleted = sum(self.status.deleted.values())
            room = min(room, daily.of(total + deleted) - sum(self.status.recent(kind).values()))
        return max(0, room) - queued

    async def check(self, side: int, ids: Sequence[RecordId], *, may_delete: bool) -> None:
        """Reconcile the records that an event has named. Events share the next poll's limits."""
        reconciler = self.reconciler
        kinds = list(HELD) if may_delete else [WriteKind.UPDATE]
        tight = [kind for kind in kinds if await self.room(kind) < len(ids)]
        reconciler.allowance.update({kind: len(ids) for kind in kinds if kind not in tight})
        reconciler.saves_spent, reconciler.event_side = True, side
        try:
            await reconciler.reconcile(side, ids)
        finally:
            reconciler.allowance.update(dict.fromkeys(HELD, 0))
            reconciler.event_side = None
        for kind in tight:
            if await self.room(kind) >= 0:  # Few of the named records needed this write.
                await self.release(kind)
        if not may_delete and await self.room(WriteKind.DELETE) >= 0:
            async for links in self.pairing.queue(State.HELD_DELETE):
                await self._queue(links, State.MISSING)

    async def approve(self, kind: WriteKind) -> None:
        """Let the records that are held now pass the limit."""
        async for links in self.pairing.queue(HELD[kind]):
            changes = [(one, replace(one, state=_SUSPECTED[kind], approved=kind)) for one in links]
            await self._store.commit(self._name, changes)
            self.status.recent(kind).clear()

    async def _scan(self, side: int, cursor: object) -> None:
        pairing, present, last = self.pairing, IdSet(), None
        expected = sum((await self._store.counts(self._name)).values())
        linked, unmatched = 0, Unmatched(pairing)
        scan = SpellingScan.of_poll(pairing, side, self.status, cursor)
        signs = ListedSigns(pairing, side)
        async for page in pairing.pages(side, cursor):
            records = [one for one in page.records if present.add(one.id)]
            new, changed, last = {}, [], page
            unsettled = await pairing.unsettled(side, records)
            ids = [one.id for one in unsettled]
            links = await pairing.links(side, ids)
            for record, link in zip(unsettled, links, strict=True):
                if link is None:
                    new[record.id] = record
                elif pairing.differs(link, side, record):
                    changed.append(link)
                    signs.observe(link, record)
                    if link.is_paired and link.state not in _NOT_QUEUED:
                        self.reconciler.remember(side, record)
            linked += len(records) - len(new)
            await self._queue(changed, State.CHANGED, has_new_values=True)
            removed = await pairing.links(side, list(dict.fromkeys(page.removed)))
            unnoticed = [one for one in removed if one and one.last_seen(side) is not None]
            await self._queue(unnoticed, State.MISSING)
            await self._queue(await unmatched.awaiting(side, new.values()), State.CHANGED)
            joining = [key for key, one in new.items() if pairing.may_join(side, one)]
            await self.reconciler.reconcile(side, joining, new)
            if scan is not None:
                await scan.observe(records, dict(zip(ids, links, strict=True)))
        await signs.confirm()
        if cursor is None and linked != expected:
            has_absent = False
            async for known in pairing.queue(None):
                absent = [one for one in known if is_absent(one, side, present)]
                await self._queue(absent, State.MISSING)
                has_absent |= any(one.trail and one.trail.created for one in absent)
            if has_absent:
                await count_vanished(pairing, side, present)
        self.status.cursors[side] = last.cursor if last else None
        self.status.spellings[side] = scan and scan.spellings.encode()
        await self.reconciler.searches[1 - side].confirm_creates()

    async def _queue_due(self, *states: State) -> None:
        async for links in self.pairing.queue(*states):
            await self._queue(list(filter(self._is_due, links)), State.CHANGED)

    async def _queue(
        self, links: Sequence[Link], state: State, *, has_new_values: bool = False
    ) -> None:
        changes = []
        for link in links:
            if link.state not in _NOT_QUEUED or link.is_unmatched:
                # An approval covers the values that the user saw.
                is_outdated = has_new_values and link.approved is not WriteKind.CREATE
                # An edit on one side must not hide that the other side's list lacks the record.
                queue = link.state if has_new_values and link.state is State.MISSING else state
                queued = replace(link, state=queue, approved=None if is_outdated else link.approved)
                changes += [(link, queued)] if queued != link else []
        if changes:
            await self._store.commit(self._name, changes)

    def _is_due(self, link: Link) -> bool:
        return link.attention is None or link.attention.due_ms <= self.pairing.now_ms()


def is_absent(link: Link, side: int, present: IdSet) -> bool:
    """Return whether a whole list lacks a record that the last attempt saw."""
    is_expected = link.ids[side] is not None and link.last_seen(side) is not None
    return is_expected and link.ids[side] not in present


def _parents(link: Link) -> tuple[tuple[str, int, str | int], ...]:
    return link.attention.parents if link.attention else ()
