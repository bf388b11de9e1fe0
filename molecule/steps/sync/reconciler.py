"""Bring given records into agreement: decide, commit the intents, write, and read back."""

from collections.abc import Callable, Mapping, Sequence
from typing import Any, Final, NamedTuple

from molecule.component.sync.sides import (
    PartlyWritten,
    Stale,
    SyncRecord,
    SyncWrite,
    WriteResult,
    Written,
)
from molecule.component.sync.values import all_stored, is_empty
from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError
from molecule.model.sync.history import Former
from molecule.model.sync.links import (
    SIDE_NAMES,
    SIDES,
    SOURCE,
    Attention,
    Intent,
    Link,
    LinkChange,
    LostValue,
    RecordId,
    State,
    Status,
    Values,
    WriteKind,
)
from molecule.steps.sync import recovery
from molecule.steps.sync.assessment import LOST_VALUES_MAX, Assessor
from molecule.steps.sync.children.entries import without_lines
from molecule.steps.sync.children.writes import shows_lists, written_lists
from molecule.steps.sync.contradictions.former_values import extend_trail
from molecule.steps.sync.contradictions.nested_objects import (
    erased_members,
    members_at_risk,
    unsent_members,
    with_large_members,
)
from molecule.steps.sync.contradictions.reused_ids import retire_reused
from molecule.steps.sync.contradictions.side_effects import SentWrite
from molecule.steps.sync.contradictions.unsent_children import unread_message
from molecule.steps.sync.decision import Decision
from molecule.steps.sync.history import kept_children, recording
from molecule.steps.sync.history.former_copies import FormerCopies, FormerValues
from molecule.steps.sync.history.whole_records import complete_deletions
from molecule.steps.sync.pairing import Attempt, Pairing, batches, is_outage
from molecule.support.paged_link_store import LinkTooLarge

_WRITES_MAX: Final = 8
"""The writes of one attempt, after which a record that keeps changing waits for the next poll."""
_LIST_AGE_MS_MAX: Final = 10_000
_LISTED_MAX: Final = 1_000
_RETRY_MS_MAX: Final = 5 * 60_000
_IGNORED_RETRY_MS_MAX: Final = 24 * 3_600_000
_IMMEDIATE_RETRIES: Final = 3
_TRANSIENT: Final = (ErrorClass.TRANSIENT_DEFINITE, ErrorClass.TRANSIENT_UNKNOWN)
HELD: Final = {WriteKind.UPDATE: State.HELD_UPDATE, WriteKind.DELETE: State.HELD_DELETE}


class WriteEvent(NamedTuple):
    """A write that a side has accepted or refused, for the execution's counts and tracing."""

    record: str
    attempt: Attempt
    intent: Intent
    error: StepError | None


class Reconciler:
    """Reconciles the records of one type."""

    def __init__(
        self, pairing: Pairing, status: Status, report: Callable[[WriteEvent], None]
    ) -> None:
        self._pairing, self._rules = pairing, pairing.rules
        self._status, self._report = status, report
        self._assessor = Assessor(pairing, status=status)
        self.searches = self._assessor.matcher.searches
        self._replaced = set(status.replaced)
        self._former_copies = FormerCopies(pairing)
        self.allowance = dict.fromkeys(HELD, 0)
        """The number of further records that may be overwritten or deleted. Others are held."""
        self.saves_spent = False
        """Whether each write is counted durably, because no queue holds the whole change."""
        self.event_side: int | None = None
        """The side whose event is being handled."""
        self._listed: dict[tuple[int, RecordId], tuple[SyncRecord, int]] = {}

    def remember(self, side: int, record: SyncRecord) -> None:
        """Keep a changed record that was just listed, to save its attempt one read."""
        if self._pairing.sides[side].lists_current and len(self._listed) < _LISTED_MAX:
            self._listed[side, record.id] = record, self._pairing.now_ms() + _LIST_AGE_MS_MAX

    async def create_before(self, links: list[Link], parents: list[tuple[str, int, str]]) -> None:
        """Create records without their references to these parents, which wait for them."""
        self._assessor.deferred = parents
        try:
            await self.revisit(links)
        finally:
            self._assessor.deferred = []

    async def revisit(self, links: Sequence[Link]) -> None:
        """Reconcile the records of stored links."""
        for side in SIDES:
            await self.reconcile(side, [one.ids[side] for one in links if one.origin == side])

    async def reconcile(
        self,
        side: int,
        ids: Sequence[RecordId],
        listed: Mapping[RecordId, SyncRecord] | None = None,
    ) -> None:
        """Reconcile the records with these distinct IDs. `listed` has those that were just read."""
        pairing = self._pairing
        listed_until_ms = pairing.now_ms() + _LIST_AGE_MS_MAX
        for batch in batches(ids, pairing.create_batch_size(side)):
            attempts = await self._start(side, batch)
            # A match can take over another link, which must not be in the same batch.
            if paired := [one for one in attempts if one.link.is_paired]:
                single = [one.link.ids[side] for one in attempts if not one.link.is_paired]
                for at, some in enumerate(batches(paired, pairing.batch_size)):
                    own_ids = [one.link.ids[side] for one in some]
                    current = await self._start(side, own_ids) if at else some
                    await self._run(current, self._take_remembered(current))
                attempts = await self._start(side, single)
            from_list = []
            if listed and pairing.sides[side].lists_current and pairing.now_ms() < listed_until_ms:
                from_list = [(one, side) for one in attempts if one.stored is None]
                for attempt, _ in from_list:
                    attempt.take(self._rules, side, listed[attempt.link.ids[side]])
            await self._run(attempts, from_list)

    def _take_remembered(self, attempts: Sequence[Attempt]) -> list[tuple[Attempt, int]]:
        taken = []
        for attempt in attempts:
            for side in SIDES:
                record, until_ms = self._listed.pop((side, attempt.link.ids[side]), (None, 0))
                if record and attempt.link.intent is None and self._pairing.now_ms() < until_ms:
                    attempt.take(self._rules, side, record)
                    taken.append((attempt, side))
        return taken

    async def _start(self, side: int, ids: Sequence[RecordId]) -> list[Attempt]:
        may_join = side == SOURCE or self._rules.is_two_way
        return [
            Attempt.of(link, side, record_id)
            for record_id, link in zip(ids, await self._pairing.links(side, ids), strict=True)
            if (may_join if link is None else not link.is_ignored)
        ]

    async def _run(
        self, attempts: Sequence[Attempt], from_list: Sequence[tuple[Attempt, int]]
    ) -> None:
        for remaining in range(_WRITES_MAX, -_WRITES_MAX - 1, -1):
            if not attempts:
                return
            try:
                await self._assessor.assess(attempts)
                from_list = await self._read_before_writing(from_list)
                await self._former_copies.prepare(attempts)
            except StepError:
                if remaining < _WRITES_MAX:
                    await recovery.finish_deletions(self._pairing, attempts)
                    await self._commit(attempts)  # Keep the confirmations.
                raise
            await recovery.finish_deletions(self._pairing, attempts)
            if remaining == _WRITES_MAX and len(attempts) > self._pairing.batch_size:
                attempts = await self._without_overwrites(attempts)
                from_list = [one for one in from_list if any(one[0] is x for x in attempts)]
            if remaining == 0:
                for attempt in attempts:
                    self._refuse_if_unchanged(attempt)
            spent = dict(self._status.spent)
            writes = [
                (one, write)
                for one in attempts
                if (write := self._next(one, may_write=remaining + one.extra_writes > 0))
            ]
            if self.saves_spent and self._status.spent != spent:
                await self._pairing.store.save_status(self._rules.name, self._status)
            children = await self._keep_or_hold(writes)
            writes = [one for one in writes if one[0].link.intent]
            writes = await self._commit_intents(attempts, writes)
            attempts = [one for one, _ in writes]
            from_list = [one for one in from_list if one[0].is_open]
            try:
                await self._send(writes)
            except StepError:
                await self._commit(attempts)
                await kept_children.warn_if_gone(self._pairing, children)
                raise
            # A crash before the read-back must not lose the IDs of the created records.
            await self._commit([one for one in attempts if _has_only_id(one)])
            await kept_children.warn_if_gone(self._pairing, children)

    async def _keep_or_hold(
        self, writes: Sequence[tuple[Attempt, SyncWrite]]
    ) -> kept_children.Kept:
        """Keep what writes may destroy, and take the intent from each for which that fails."""
        for attempt, error in await complete_deletions(self._pairing, writes):
            self._hold(attempt, error)
        children, obstacles = await kept_children.keep(self._pairing, writes)
        for attempt, error in obstacles:
            if error.error_class in _TRANSIENT:
                self._hold(attempt, error)
            elif intent := attempt.link.intent:
                attempt.link.intent, message = None, unread_message(intent.side, error)
                attempt.decision = Decision(attempt.link.agreed, (), State.CONFLICT, message)
                self._conclude(attempt, attempt.decision)
        return children

    def _hold(self, attempt: Attempt, cause: StepError) -> None:
        if (intent := attempt.link.intent) is None:
            return
        message = (
            f"The write to the {SIDE_NAMES[intent.side]} waits, because the values that it would "
            f"destroy cannot be read for the history: {cause.message.rstrip('.')}. If they are "
            "large, raise the step's `timeout`."
        )
        self._refuse_unsent(attempt, message)
        error = StepError(message, error_class=ErrorClass.DATA, error_code=cause.error_code)
        self._report(WriteEvent(self._rules.name, attempt, intent, error))

    def _refuse_unsent(self, attempt: Attempt, message: str) -> None:
        attempt.link.intent, attempt.refusals[attempt.link.origin] = None, message
        attempt.decision = Decision(attempt.link.agreed, (), State.REFUSED)
        self._conclude(attempt, attempt.decision)

    def _refuse_if_unchanged(self, attempt: Attempt) -> None:
        """Take the last `Stale` result for a refusal if no edit explains it.

        This waits until the writes are used up, because some applications accept a repeat.
        """
        if attempt.stale_write is None:
            return
        intent, before, error = attempt.stale_write
        side, now = intent.side, attempt.records[intent.side]
        if not (before and now) or before.version != now.version:
            return
        if before.version or before.values == now.values:
            attempt.refusals[side] = f"The write to the {SIDE_NAMES[side]} failed: {error.message}"
            attempt.extra_writes = _WRITES_MAX  # The other side may still need its write.
            self._report(WriteEvent(self._rules.name, attempt, intent, error))

    async def _without_overwrites(self, attempts: Sequence[Attempt]) -> list[Attempt]:
        """Finish the matched records of a batch of creates in small batches, and return the rest.

        An unconditional update must closely follow its read, or it may overwrite an edit.
        """
        matched: list[Attempt] = []
        others: list[Attempt] = []
        for attempt in attempts:
            writes = attempt.decision.writes if attempt.decision and attempt.link.is_paired else ()
            (matched if writes and not attempt.unclear else others).append(attempt)
        for some in batches(matched, self._pairing.batch_size):
            for attempt in some:
                attempt.decision, attempt.is_read = None, [False, False]
            await self._run(some, [])
        return others

    async def _read_before_writing(
        self, from_list: Sequence[tuple[Attempt, int]]
    ) -> list[tuple[Attempt, int]]:
        """Decide again where a write would rely on a list's older copy. Return the other copies."""
        outdated, others = {}, []
        for attempt, side in from_list:
            if attempt.decision and any(one.side == side for one in attempt.decision.writes):
                attempt.is_read[side], outdated[id(attempt)] = False, attempt
            else:
                others.append((attempt, side))
        for attempt in outdated.values():
            attempt.decision = None
        if outdated:
            await self._assessor.assess(list(outdated.values()))
        return others

    def _next(self, attempt: Attempt, *, may_write: bool) -> SyncWrite | None:
        """Apply the decision to the link, and return its next write, if any."""
        link, decision = attempt.link, attempt.decision
        if decision is None or attempt.is_dropped or _is_own_event(attempt):
            return None
        if attempt.stored and self._is_unannounced_deletion(attempt, attempt.stored, decision):
            attempt.link, attempt.decision = attempt.stored.copy(), None
            return None
        link.agreed = decision.agreed
        for intent in decision.writes:
            if intent.side in attempt.refusals and not attempt.unclear:
                continue
            if not may_write:
                decision.state, decision.message = State.WAITING, _unsettled(attempt, intent)
            elif held := self._held_as(link, intent):
                decision.state, decision.fields = held, tuple(intent.expected)
                decision.message = "This change is one of many, which need approval."
            else:
                former = self._former_copies.values_for(link, intent)
                try:
                    write = with_large_members(self._request(attempt, intent, former))
                except StepError as error:
                    attempt.refusals[intent.side] = error.message
                    continue
                link.intent = recording.with_former(self._pairing, attempt, intent, write)
                if former.replaces is not None:
                    execution, now_ms = self._pairing.execution, self._pairing.now_ms()
                    restored = Former({}, {}, execution, now_ms, replaces=former.replaces)
                    link.intent = link.intent._replace(former=restored)
                if kept := intent.members or members_at_risk(write):
                    link.intent = link.intent._replace(members=kept)
                link.state, attempt.decision = State.WRITING, None
                attempt.sent_write = SentWrite(write, attempt.shown[intent.side])
                return write
        self._conclude(attempt, decision)
        return None

    def _is_unannounced_deletion(self, attempt: Attempt, stored: Link, decision: Decision) -> bool:
        """Detect a missing copy that an event of the remaining record has come across.

        It is left to a poll, because only the other records can show that a restore removed it.
        """
        if self.event_side is None or attempt.has_sent or stored.approved is WriteKind.DELETE:
            return False
        return self._rules.asks_about_restores and any(
            one.side == self.event_side and one.kind in (WriteKind.DELETE, WriteKind.MARK)
            for one in decision.writes
        )

    def _held_as(self, link: Link, intent: Intent) -> State | None:
        kind = WriteKind.DELETE if intent.kind is WriteKind.MARK else intent.kind
        status = self._status
        if kind is WriteKind.CREATE or link.approved is kind:
            return None
        if kind is WriteKind.UPDATE and (
            link.cycle == status.cycle or all(map(is_empty, intent.before.values()))
        ):
            return None
        if self.allowance[kind] <= 0:
            return HELD[kind]
        self.allowance[kind] -= 1
        status.spent[kind.value] = status.spent.get(kind, 0) + 1
        if self._rules.daily_limit(kind):
            status.count(kind, self._pairing.now_ms())
        link.approved, link.cycle = kind, status.cycle
        return None

    def _request(self, attempt: Attempt, intent: Intent, former: FormerValues) -> SyncWrite:
        rules, side = self._rules, intent.side
        current, origin = attempt.records[side], attempt.records[1 - side]
        if intent.kind is WriteKind.MARK:
            return SyncWrite(WriteKind.UPDATE, rules.on_delete[1 - side].values, current)
        values: dict[str, Any] = {}
        is_create = intent.kind is WriteKind.CREATE
        if is_create and origin is not None and (further := rules.on_create[side]):
            values.update(further(origin.values))
        values |= former.record
        if rules.children:
            values |= written_lists(rules, intent, attempt.records, attempt.shown, former.lines)
        for name, value in without_lines(rules, intent).expected.items():
            field = rules.by_name[name]
            sent = field.back(origin.values) if side == SOURCE and field.back and origin else value
            if sent is not None or not is_create:  # A new record gets the application's defaults.
                values[field.written_as[side]] = field.spelled(side, sent)
        if current is not None and intent.kind is WriteKind.UPDATE:
            values = self._unsent_members(attempt, side, values, current) | values
        return SyncWrite(intent.kind, values, current)

    def _unsent_members(
        self, attempt: Attempt, side: int, values: Values, current: SyncRecord
    ) -> dict[str, Any]:
        """Return the nested members that this side would erase if an update lacked them."""
        prefix = f"{SIDE_NAMES[side]}."
        if attempt.erased and attempt.sent_write and attempt.sent_write.write is attempt.erased[0]:
            write, paths = attempt.erased
            self._replaced |= {prefix + path for path in paths}
            self._status.replaced = sorted(self._replaced)
            record = write.current.values if write.current else {}
            return {**write.values, **unsent_members(write.values, record, paths)}
        paths = [one.removeprefix(prefix) for one in self._replaced if one.startswith(prefix)]
        return unsent_members(values, current.values, paths) if paths else {}

    async def _send(self, writes: Sequence[tuple[Attempt, SyncWrite]]) -> None:
        groups: dict[tuple[int, WriteKind], list[tuple[Attempt, Intent, SyncWrite]]] = {}
        for attempt, write in writes:
            if intent := attempt.link.intent:
                groups.setdefault((intent.side, write.kind), []).append((attempt, intent, write))
        outage = None
        for (side, _), group in groups.items():
            results = await self._pairing.sides[side].write([write for *_, write in group])
            for (attempt, intent, _), result in zip(group, results, strict=True):
                self._take_result(attempt, intent, result)
                if attempt.erased and attempt.link.intent is None:
                    self._keep_repair(attempt, intent, result)
                error = result.error if isinstance(result, PartlyWritten) else result
                if isinstance(error, StepError) and is_outage(error):
                    outage = error
        if outage is not None:
            raise outage

    def _take_result(self, attempt: Attempt, intent: Intent, result: WriteResult) -> None:
        link, side = attempt.link, intent.side
        if isinstance(result, SyncRecord) and not shows_lists(self._rules, side, result):
            result = Written(result.id)
        attempt.has_sent, attempt.is_atomic = True, isinstance(result, SyncRecord)
        self._listed.pop((side, link.ids[side]), None)
        attempt.is_written = recording.is_written(result)
        attempt.stale_write = None
        if isinstance(result, Stale | StepError):
            attempt.unclear = ()
        if isinstance(result, Stale):
            if result.error:
                attempt.stale_write = intent, attempt.records[side], result.error
            link.intent, attempt.is_read = None, [False, False]
            return
        if (
            isinstance(result, StepError)
            and result.error_class not in _TRANSIENT
            and not is_outage(result)
            and self._former_copies.sends_less(link, intent, result)
        ):
            link.intent = None
            return
        if not isinstance(result, StepError):
            link.intent, attempt.is_read[side] = intent._replace(is_confirmed=True), False
            if intent.kind is WriteKind.DELETE:
                attempt.take(self._rules, side, None)
            elif isinstance(result, SyncRecord):
                attempt.take(self._rules, side, result)
            elif result.id is not None:
                link.ids[side] = result.id
            elif intent.kind is WriteKind.CREATE:
                self.searches[side].expire()
            if intent.kind is WriteKind.CREATE:
                link.approved = WriteKind.UPDATE
        else:
            attempt.refusals[side] = f"The write to the {SIDE_NAMES[side]} failed: {result.message}"
            if result.error_class is ErrorClass.TRANSIENT_UNKNOWN:
                attempt.is_read[side] = False
                if intent.kind is WriteKind.CREATE and intent.former is None:
                    # The time rules out older records as the result.
                    sent = Former(
                        {}, {}, self._pairing.execution, self._pairing.evidence.started_ms
                    )
                    intent = intent._replace(former=sent)
                recovery.must_wait(self._pairing, attempt, intent)
            else:
                link.intent = None
                if intent.kind is WriteKind.CREATE:
                    attempt.stop(State.REFUSED, "")
        error = result if isinstance(result, StepError) else None
        if isinstance(result, PartlyWritten):
            self._take_part(attempt, intent, error := result.error)
        self._report(WriteEvent(self._rules.name, attempt, intent, error))

    def _keep_repair(self, attempt: Attempt, intent: Intent, result: WriteResult) -> None:
        """Try a failed repair of nested objects again, or else show the values that it held."""
        link, side, now_ms = attempt.link, intent.side, self._pairing.now_ms()
        shown, record = attempt.shown[side], attempt.records[side]
        if not (shown and record and (members := erased_members(intent, shown, record.values))):
            return
        if not isinstance(result, StepError):
            link.intent = intent._replace(until_ms=now_ms)
        elif result.error_class is ErrorClass.TRANSIENT_DEFINITE or is_outage(result):
            link.intent = intent._replace(until_ms=now_ms)
            attempt.stop(State.WRITING, attempt.refusals[side])
        else:
            lost = (LostValue(name, side, value, now_ms) for name, value in members.items())
            link.lost = (*link.lost, *lost)[-LOST_VALUES_MAX:]

    def _take_part(self, attempt: Attempt, intent: Intent, error: StepError | None) -> None:
        """Leave it to the read-back to find the parts of a write that have taken effect."""
        side, is_create = intent.side, intent.kind is WriteKind.CREATE
        intent = intent._replace(is_confirmed=is_create)
        attempt.link.intent = intent._replace(until_ms=self._pairing.now_ms())
        if error is not None:
            attempt.refusals[side] = f"The write to the {SIDE_NAMES[side]} failed: {error.message}"
            if error.error_class is ErrorClass.TRANSIENT_UNKNOWN:
                recovery.must_wait(self._pairing, attempt, intent)

    def _conclude(self, attempt: Attempt, decision: Decision) -> None:
        link, state = attempt.link, decision.state
        message, fields = decision.message, decision.fields
        is_refused = bool(attempt.refusals) and (bool(decision.writes) or state is not State.AGREED)
        if is_refused and state not in HELD.values():
            state, fields = State.REFUSED, attempt.ignored
            message = " ".join(attempt.refusals.values())
        if link.intent is not None and state is not State.IN_DOUBT:
            state = State.WRITING
        if state not in (State.REFUSED, State.WRITING, State.WAITING):
            link.approved = None
        link.is_marked &= None in attempt.shown
        if state is State.AGREED:
            link.state, link.attention = State.OVERWRITTEN if link.lost else state, None
            return
        source, target = (
            (shown and all_stored(shown)) if attempt.is_read[side] else link.last_seen(side) or None
            for side, shown in enumerate(attempt.shown)
        )
        if state is State.IGNORED:  # Other values of an unmatched record would become outdated.
            source, target = (x and {k: x[k] for k in self._rules.match} for x in (source, target))
        earlier = link.attention or Attention()
        attempts = earlier.attempts + 1 if earlier.seen == (source, target) else 1
        due_ms = 0
        if attempt.ignored and state is State.REFUSED:
            self._pairing.unstored.refusal = message
            # The application accepts each of these retries, and may notify its users.
            delay_ms = min(_IGNORED_RETRY_MS_MAX, _RETRY_MS_MAX << min(attempts - 1, 20))
            due_ms = self._pairing.now_ms() + delay_ms
        elif attempts >= _IMMEDIATE_RETRIES:
            due_ms = self._pairing.now_ms() + min(_RETRY_MS_MAX, 1_000 << min(attempts, 20))
        if link.intent is not None and link.intent.until_ms > self._pairing.now_ms():
            due_ms = min(due_ms, link.intent.until_ms)
        is_overruled = link.approved is WriteKind.CREATE
        candidates = earlier.candidates if is_overruled else attempt.candidates
        unreadable = next(
            (s for s in SIDES if attempt.shown[1 - s] and not attempt.is_read[s]), None
        )
        link.state = state
        link.attention = Attention(
            message,
            (source, target),
            fields,
            candidates,
            decision.parents,
            attempts,
            due_ms,
            unreadable,
            is_unmatched=state is State.IGNORED,
        )
        if state is State.WAITING:
            since_ms = earlier.waiting_since_ms or self._pairing.now_ms()
            link.attention = link.attention._replace(waiting_since_ms=since_ms)

    async def _commit_intents(
        self, attempts: Sequence[Attempt], writes: list[tuple[Attempt, SyncWrite]]
    ) -> list[tuple[Attempt, SyncWrite]]:
        """Commit the attempts, refuse the writes that are too large, and return the others."""
        while True:
            try:
                await self._commit(attempts)
            except LinkTooLarge as error:
                large = next((one for one, _ in writes if one.link.ids == error.ids), None)
                if large is None:
                    raise
                self._refuse_unsent(large, error.message)
                writes = [one for one in writes if one[0] is not large]
            else:
                return writes

    async def _commit(self, attempts: Sequence[Attempt]) -> None:
        changes: list[LinkChange] = []
        await retire_reused(self._pairing, attempts)
        for attempt in attempts:
            extend_trail(self._pairing, attempt)
        links = [None if one.is_dropped else one.link.copy() for one in attempts]
        for attempt, new in zip(attempts, links, strict=True):
            if attempt.absorbed is not None:
                changes.append((attempt.absorbed, None))
            if new != attempt.stored:
                changes.append((attempt.stored, new))
        await recording.commit(self._pairing, changes, attempts)
        for attempt, new in zip(attempts, links, strict=True):
            attempt.stored, attempt.absorbed = new, None


def _unsettled(attempt: Attempt, intent: Intent) -> str:
    stale = attempt.stale_write
    response = f" The last response: {stale[2].message}" if stale else ""
    fields = ", ".join(f"`{name}`" for name in intent.expected) or "it"
    return (
        f"The sync has tried {_WRITES_MAX} writes of this record, and must still write {fields} at "
        f"the {SIDE_NAMES[intent.side]}. The application reacts to each write, or another program "
        f"keeps changing the record. The next poll tries again.{response}"
    )


def _has_only_id(attempt: Attempt) -> bool:
    stored = attempt.stored
    return not attempt.is_atomic and stored is not None and stored.ids != attempt.link.ids


def _is_own_event(attempt: Attempt) -> bool:
    """Detect the event that an ignored write has caused, which must not repeat that write."""
    link = attempt.link
    if link.state is not State.REFUSED or link.attention is None or not link.attention.fields:
        return False
    return list(link.attention.seen) == [one and all_stored(one) for one in attempt.shown]
