"""Read what the decision for a batch of records needs, and make it. This writes nothing."""

from collections.abc import Sequence
from functools import partial
from typing import Final

from molecule.component.sync.sides import SyncRecord, SyncWrite
from molecule.component.sync.values import all_stored
from molecule.model.errors import StepError
from molecule.model.sync.links import (
    SIDES,
    TARGET,
    Intent,
    State,
    Status,
    Values,
    WriteKind,
)
from molecule.steps.sync import recovery
from molecule.steps.sync.children import outcome
from molecule.steps.sync.children.labels import pair_lines
from molecule.steps.sync.children.merge import decide_with_lines
from molecule.steps.sync.contradictions import (
    cascades,
    comebacks,
    restores,
    returns,
    reused_ids,
    side_effects,
    unsent_children,
    unstored_values,
    weak_signs,
)
from molecule.steps.sync.contradictions.blocked_fields import decide_unblocked
from molecule.steps.sync.contradictions.listed_records import UnaddressableError
from molecule.steps.sync.contradictions.nested_objects import (
    erased_members,
    parent_of,
    replaced_objects,
)
from molecule.steps.sync.decision import DEFERRED, Decision, Parents
from molecule.steps.sync.history.undo_effects import dispute_effects
from molecule.steps.sync.matching import Matcher
from molecule.steps.sync.pairing import Attempt, Pairing
from molecule.steps.sync.read_back import read_back

LOST_VALUES_MAX: Final = 20


class Assessor:
    """Decides for the records of one type. `planned` has the links that a plan assumes."""

    def __init__(
        self, pairing: Pairing, planned: Parents | None = None, status: Status | None = None
    ) -> None:
        self._pairing, self._rules, self._planned = pairing, pairing.rules, planned
        self.matcher = Matcher(pairing, status)
        self.deferred: list[tuple[str, int, str]] = []
        """The parents that a create does not wait for, because the references form a cycle."""

    async def assess(self, attempts: Sequence[Attempt]) -> None:
        """Give each open attempt a decision, or drop it."""
        pairing = self._pairing
        await self._read(attempts)
        for side in SIDES:
            if unknown := [one for one in _only_on(1 - side, attempts) if one.link.intent]:
                await recovery.recover_creates(pairing, self.matcher.searches[side], side, unknown)
                await self._read(unknown)
        for attempt in attempts:
            if attempt.is_open and attempt.link.intent is not None:
                self._finish_write(attempt, attempt.link.intent)
            elif attempt.decision and attempt.link.intent is not None:
                self._finish_one_sided(attempt, attempt.link.intent, attempt.decision)
        await comebacks.follow_existence(pairing, attempts)
        if self._rules.references:
            await cascades.undo_cascades(pairing, attempts)
        for attempt in attempts:
            if attempt.is_open and None in attempt.shown:
                self._check_scope(attempt)
        parents = await pairing.parents([one.shown for one in attempts], self._planned)
        for side in SIDES:
            if single := _only_on(side, attempts):
                await recovery.hold_possible_results(pairing, side, single)
                await self.matcher.match(side, _only_on(side, single), parents)
                _postpone_takeovers(side, single, attempts)
                await self._confirm_matches(side, single)
                await self.matcher.ask_about_similar(side, _only_on(side, single))
                self.matcher.hold_candidates(side, _only_on(side, single))
                matched = [one.shown for one in single if one.link.is_paired]
                parents |= await pairing.parents(matched, self._planned)
        for attempt in attempts:
            if attempt.is_open:
                known = parents
                if self.deferred and not attempt.link.is_paired:
                    known = dict.fromkeys(self.deferred, DEFERRED) | parents
                link, (source, target) = attempt.link, attempt.unreadable
                decide = partial(decide_with_lines, link=link, shown=attempt.shown, parents=known)
                inputs = (self._rules, link, attempt.records, {**source, **target}, decide)
                attempt.decision = decide_unblocked(*inputs)
                if self._rules.children and await returns.mark_lines(pairing, attempt):
                    attempt.decision = decide_unblocked(*inputs)
        await reused_ids.find_naming_fields(pairing, attempts)
        restores.hold_contradictions(pairing, attempts)
        weak_signs.note_signs(pairing, attempts)
        await returns.hold_records(pairing, attempts)
        await unsent_children.hold_parents(pairing, attempts, is_plan=self._planned is not None)
        self.matcher.postpone_twins(attempts)

    async def _read(self, attempts: Sequence[Attempt]) -> None:
        for side in SIDES:
            unread = [a for a in attempts if not a.is_read[side] and a.link.ids[side] is not None]
            if not unread:
                continue
            results = await self._pairing.read(side, [one.link for one in unread])
            for attempt, result in zip(unread, results, strict=True):
                intent = attempt.link.intent
                if isinstance(result, UnaddressableError) and intent and intent.side == side:
                    attempt.take(self._rules, side, result.record)
                    self._finish_write(attempt, intent)
                attempt.take(self._rules, side, result)

    async def _confirm_matches(self, side: int, attempts: Sequence[Attempt]) -> None:
        await self._read(attempts)
        for attempt in attempts:
            # A search index can list a deleted record, which must not delete this one.
            if attempt.is_open and attempt.link.is_paired and attempt.shown[1 - side] is None:
                attempt.link.ids[1 - side], attempt.absorbed = None, None

    def _finish_one_sided(self, attempt: Attempt, intent: Intent, refusal: Decision) -> None:
        """End an update whose other side is unreadable, so that the history has its values."""
        is_shown = attempt.shown[intent.side] is not None and attempt.shown[1 - intent.side] is None
        if intent.kind is WriteKind.UPDATE and refusal.state is State.REFUSED and is_shown:
            self._finish_write(attempt, intent)
            if not (attempt.decision and attempt.decision.writes):
                attempt.stop(refusal.state, refusal.message)

    def _finish_write(self, attempt: Attempt, intent: Intent) -> None:
        if self._rules.children:
            pair_lines(self._rules, attempt.link, attempt.shown, {})
        link, shown, pairing = attempt.link, attempt.shown[intent.side], self._pairing
        is_create = intent.kind is WriteKind.CREATE
        is_applied = shown is not None and (intent.is_confirmed or is_create)
        # A record that was just created may not be visible yet.
        if is_create and (shown is None or outcome.may_lack_lines(self._rules, intent, shown)):
            if recovery.must_wait(pairing, attempt, intent):
                return
        elif not is_applied and (shown or is_create):
            signs = outcome.parts_shown(self._rules, intent, shown or {})
            is_applied = any(signs)
            if not (is_applied and all(signs)) and recovery.must_wait(pairing, attempt, intent):
                return
        for one in intent.lost:
            if shown is None or shown.get(one.field) != one.value:
                link.lost = (*link.lost, one._replace(at_ms=pairing.now_ms()))[-LOST_VALUES_MAX:]
        if intent.former and intent.former.is_undo and intent.former.sent and not intent.expected:
            dispute_effects(self._rules, attempt, intent.side, intent.former)
        elif shown is not None and not is_applied:
            sent_write = attempt.sent_write if attempt.has_sent else None
            link.agreed = outcome.with_disputed_losses(self._rules, link, intent, shown, sent_write)
        if shown is not None and is_applied:
            self._read_back(attempt, intent, shown)
        elif link.trail and link.trail.created and link.trail.created[0] == intent.side:
            # The form that the application gave a new record's value must not win a conflict.
            fields = {k: value for k, value in intent.before.items() if k in self._rules.by_name}
            link.agreed[intent.side] = {**fields, **link.agreed[intent.side]}
        if shown is not None and intent.members and not attempt.is_written:
            _resume_repair(attempt, intent, shown)
        link.intent = None

    def _read_back(self, attempt: Attempt, intent: Intent, shown: Values) -> None:
        link, side, reads = attempt.link, intent.side, (*attempt.unclear, shown)
        if not attempt.has_sent:
            # Users have had time to edit, so an unexpected value may not be the application's.
            intent = intent._replace(is_confirmed=False)
        sent_write = attempt.sent_write if attempt.has_sent else None
        read = partial(read_back, reads=reads, is_atomic=attempt.is_atomic, sent_write=sent_write)
        result = outcome.read_back_with_lines(self._rules, link, intent, shown, read)
        link.agreed, link.is_marked = result.agreed, intent.kind is WriteKind.MARK
        # The next poll must not delete a record that an undo has created again.
        link.is_marked |= intent.former is not None and intent.former.replaces is not None
        if record := attempt.records[side]:
            self.matcher.searches[side].note(record)
        if attempt.unclear:
            restored = [(k, side, shown.get(k)) for k in intent.expected if k not in intent.origin]
            link.lost = tuple(one for one in link.lost if one[:3] not in restored)
        if result.follow_up is not None and None not in attempt.shown:
            attempt.unclear += ({name: shown[name] for name in result.follow_up.origin},)
            attempt.decision = Decision(link.agreed, [result.follow_up])
            link.approved = WriteKind.UPDATE
        else:
            attempt.unclear = ()
        if sent_write and record and self._repairs(attempt, intent, sent_write.write, record):
            return
        refused = dict(result.refused)
        if sent_write and record:
            refused |= self._check_further(attempt, intent, sent_write.write, record)
        if result.displaced and attempt.has_displaced and not refused:
            # Each write would undo the previous one.
            name = result.displaced[0]
            refused[name] = side_effects.refusal(side, list(intent.expected), name)
        attempt.has_displaced |= bool(result.displaced)
        if refused:
            attempt.ignored, attempt.refusals[side] = tuple(refused), next(iter(refused.values()))

    def _check_further(
        self, attempt: Attempt, intent: Intent, write: SyncWrite, record: SyncRecord
    ) -> dict[str, str]:
        """Report a create that lacks a value of `on_create`, or return a mark's refused fields."""
        if not (names := unstored_values.unstored_fields(self._rules, intent, write, record)):
            return {}
        cause = unstored_values.cause_of(intent, names)
        if intent.kind is WriteKind.CREATE:
            self._pairing.unstored.created.setdefault(cause, []).append(record.id)
            return {}
        attempt.link.is_marked = False
        return dict.fromkeys(names, cause)

    def _repairs(
        self, attempt: Attempt, intent: Intent, write: SyncWrite, record: SyncRecord
    ) -> bool:
        """Decide to repeat an update with the nested members that it has erased, if any."""
        if attempt.erased or not (paths := replaced_objects(write, record.values)):
            return False
        shown = all_stored(attempt.shown[intent.side] or {})
        before = {name: shown.get(name) for name in intent.expected}
        repeated = Intent(intent.side, intent.kind, intent.expected, intent.origin, before)
        _decide_repair(attempt, repeated, intent.members, (write, paths))
        return True

    def _check_scope(self, attempt: Attempt) -> None:
        link, rules = attempt.link, self._rules
        side = TARGET if attempt.records[TARGET] else 1 - TARGET
        may_create = side != TARGET or rules.is_two_way
        if (record := attempt.records[side]) is None:
            attempt.is_dropped = True
        elif not link.is_paired and (when := rules.when[side]) is not None:
            try:
                attempt.is_dropped = not when(record.values)
            except StepError as error:
                attempt.stop(State.REFUSED, error.message)
        elif link.is_paired and may_create and rules.forgets_deleted(1 - side):
            link.ids[1 - side], link.agreed = None, [{}, {}]
        if not link.is_paired and not may_create:
            attempt.is_dropped = True


def _resume_repair(attempt: Attempt, intent: Intent, shown: Values) -> None:
    """Restore only the erased members, because users have had time to edit the other fields."""
    record = attempt.records[intent.side]
    if record and (members := erased_members(intent, shown, record.values)):
        write = SyncWrite(WriteKind.UPDATE, members, record)
        attempt.sent_write = side_effects.SentWrite(write, shown)
        repair = Intent(intent.side, WriteKind.UPDATE, {}, {}, {})
        _decide_repair(attempt, repair, members, (write, sorted(set(map(parent_of, members)))))


def _decide_repair(
    attempt: Attempt, repair: Intent, members: Values | None, erased: tuple[SyncWrite, list[str]]
) -> None:
    attempt.erased, attempt.link.approved = erased, WriteKind.UPDATE
    # A follow-up of the read-back can carry the members too.
    writes = (attempt.decision and attempt.decision.writes) or [repair]
    attempt.decision = Decision(attempt.link.agreed, [x._replace(members=members) for x in writes])


def _postpone_takeovers(side: int, matched: Sequence[Attempt], batch: Sequence[Attempt]) -> None:
    """Undo each match that would take over a link which another attempt is about to change."""
    busy = {tuple(one.stored.ids) for one in batch if one.stored is not None}
    for attempt in matched:
        if attempt.absorbed is not None and tuple(attempt.absorbed.ids) in busy:
            attempt.absorbed = attempt.records[1 - side] = attempt.shown[1 - side] = None
            attempt.link.ids[1 - side], attempt.link.agreed = None, [{}, {}]
            attempt.stop(State.WAITING, "The matching record is being checked.")


def _only_on(side: int, attempts: Sequence[Attempt]) -> list[Attempt]:
    return [one for one in attempts if one.link.ids[1 - side] is None and one.is_open]
