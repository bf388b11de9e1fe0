"""Ask before a deletion that may cascade to work which exists on only one side."""

from collections.abc import Sequence
from dataclasses import replace
from itertools import pairwise
from typing import Final

from molecule.component.sync.rules import RecordRules
from molecule.component.sync.values import all_stored
from molecule.model.errors import StepError
from molecule.model.sync.links import SIDE_NAMES, Link, RecordId, State, Values, WriteKind
from molecule.model.sync.reports import Report
from molecule.steps.sync.contradictions.dependents import Dependent, find_unsent, of_type
from molecule.steps.sync.decision import Decision
from molecule.steps.sync.pairing import Attempt, Pairing, is_outage

_UNFINISHED: Final = (
    State.WAITING,
    State.CONFLICT,
    State.AMBIGUOUS,
    State.REFUSED,
    State.HELD_UPDATE,
    State.IN_DOUBT,
    State.WRITING,
)
CASCADED: Final = "removed this record when the sync deleted its parent"
_QUESTION: Final = (
    "so a deletion could destroy it. Create the record again, or delete it there too."
)


class HoldForecast:
    """Corrects a plan, which decides about parents before it has seen their children."""

    def __init__(self) -> None:
        self._deletions: dict[tuple[str, int, str], Report] = {}
        self._needed: set[tuple[str, int, str]] = set()

    def note(
        self, rules: RecordRules, attempt: Attempt, decision: Decision, report: Report
    ) -> None:
        """Take note of a record's planned deletion, or of the parents that it keeps."""
        link = attempt.link
        for write in () if accepts_cascade(link) else decision.writes:
            if write.kind is WriteKind.DELETE:
                self._deletions[rules.name, write.side, str(link.ids[write.side])] = report
        for side, shown in enumerate(attempt.shown if decision.state in _UNFINISHED else ()):
            is_unread = bool(attempt.shown[1 - side]) and not attempt.is_read[side]
            if is_unread or (shown and all_stored(shown) != decision.agreed[side]):
                values, references = shown or link.agreed[side], [k for k in rules.fields if k.ref]
                self._needed |= {(k.ref, side, str(values.get(k.name))) for k in references}

    def correct(self) -> None:
        """Count each deletion that a run would hold as a conflict."""
        for record, side, record_id in self._needed & self._deletions.keys():
            report = self._deletions[record, side, record_id]
            report.deletes[side] -= 1
            report.states[State.CONFLICT] += 1
            for example in (one for one in report.examples if str(one["ids"][side]) == record_id):
                example |= {"action": State.CONFLICT.value, "message": _message(side, "a record")}


async def hold_parents(pairing: Pairing, attempts: Sequence[Attempt], *, is_plan: bool) -> None:
    """Replace the deletion of a record with a question if such a child refers to it."""
    deletions = {
        (write.side, str(one.link.ids[write.side])): one
        for one in attempts
        if one.decision is not None and not accepts_cascade(one.link)
        for write in one.decision.writes
        if write.kind is WriteKind.DELETE
    }
    for record, rules in pairing.evidence.rules.items() if deletions and not is_plan else ():
        names = [one.name for one in rules.fields if one.ref == pairing.rules.name]
        async for links in replace(pairing, rules=rules).queue(*_UNFINISHED if names else ()):
            for link in links:
                for side, parent in _parents_of_unsent(link, names):
                    if attempt := deletions.pop((side, str(parent)), None):
                        child = f"{link.ids[side]} in `{record}`"
                        attempt.stop(State.CONFLICT, _message(side, child))
    for (side, _), attempt in deletions.items():
        try:
            found = await _doomed(pairing, side, attempt.link.ids[side], is_plan=is_plan)
        except StepError as error:
            if is_outage(error):
                raise
            continue  # The deletion tries to keep the children, and waits if it cannot.
        if found:
            attempt.stop(State.CONFLICT, _message(side, f"{found.id} in `{found.record}`"))


async def _doomed(
    pairing: Pairing, side: int, parent: RecordId, *, is_plan: bool
) -> Dependent | None:
    """Return an unsent descendant that is known to go with its parent, or has no history."""
    steps, unkept = set[tuple[str, str]](), set[str]()
    for name in (k for k, rules in pairing.evidence.rules.items() if rules.references):
        own = of_type(pairing, name)
        steps |= {(one, name) for one in await _cascading_parents(own, side)}
        unkept |= set() if own.keeps_history else {name}
    if steps or unkept:
        async for one in find_unsent(pairing, side, parent, is_plan=is_plan):
            if one.record in unkept or steps.issuperset(pairwise(one.path)):
                return one
    return None


async def _cascading_parents(pairing: Pairing, side: int) -> set[str]:
    """Return the types whose deletion takes this one along, by a side's catalog or as observed."""
    known, key = pairing.evidence.cascading, (pairing.rules.name, side)
    if key not in known:
        names = {one.casefold() for one in await pairing.sides[side].cascading_fields()}
        fields = (one for one in pairing.rules.fields if one.written_as[side].casefold() in names)
        parents = {one.ref for one in fields if one.ref}
        async for links in pairing.queue(State.WAITING):
            for attention in (one.attention for one in links if one.attention):
                if attention.message.startswith(f"The {SIDE_NAMES[side]} {CASCADED}"):
                    parents |= {one[0] for one in attention.parents}
        known[key] = parents
    return known[key]


def accepts_cascade(link: Link) -> bool:
    """Return whether a user has answered this question. Other approvals name no child."""
    is_asked = link.attention is not None and link.attention.message.endswith(_QUESTION)
    return is_asked and link.approved is WriteKind.DELETE


def _parents_of_unsent(link: Link, names: Sequence[str]) -> list[tuple[int, RecordId]]:
    """Return the side and ID of each parent of a copy whose values the other side lacks."""
    seen: dict[int, Values | None] = dict(enumerate(link.attention.seen if link.attention else ()))
    if (intent := link.intent) is not None and not seen.get(side := 1 - intent.side):
        seen[side] = {**link.agreed[side], **intent.origin}
    unsent = {side: one for side, one in seen.items() if one and one != link.agreed[side]}
    if link.attention and (unread := link.attention.unreadable) is not None:
        unsent.setdefault(unread, link.agreed[unread])  # It may have any edit.
    return [
        (side, parent)
        for side, values in unsent.items()
        for name in names
        if isinstance(parent := values.get(name), str | int)
    ]


def _message(side: int, child: str) -> str:
    return (
        f"The record was deleted at the {SIDE_NAMES[1 - side]}, but {child} refers to it at the "
        f"{SIDE_NAMES[side]} and is not synchronized yet, {_QUESTION}"
    )


def unread_message(side: int, error: StepError) -> str:
    """Ask about a deletion whose children the history cannot keep."""
    return (
        f"The record was deleted at the {SIDE_NAMES[1 - side]}, but a record that may refer to it "
        f"at the {SIDE_NAMES[side]} cannot be read ({error.message.rstrip('.')}), {_QUESTION}"
    )
