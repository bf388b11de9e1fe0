"""Refuse a poll that leaves the mark of its rows to another process, where no new read checks it.

If the repository shows the receiver, its mark is refused. Otherwise the step that forwards the rows
is refused, because the receiver may be in any repository, or outside the cluster.
"""

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import replace
from functools import cache, partial
from typing import Final, NamedTuple

from molecule.definition.analysis import block_members, step_roles
from molecule.definition.analysis.lineage import Lineage
from molecule.definition.analysis.record_safety import own_source, row_marks
from molecule.definition.process import accepted_warnings, state_usage
from molecule.definition.process.accepted_warnings import Question
from molecule.definition.process.model import ProcessDefinition, StepNode
from molecule.definition.syntax.warning_codes import WarningCode
from molecule.model.errors import Finding

_UNKNOWN_RECEIVER: Final = Question(
    WarningCode.DROPPED_CHANGE,
    "this poll leaves its rows unmarked, and if their receiver marks them by key, a change since "
    "the read is never sent",
    "read with a `cursor` or `diff` instead of a flag",
    "no receiver marks or deletes a row that has changed",
)


class RowUse(NamedTuple):
    """A step that forwards rows, or that may mark them. It is stored as a JSON list."""

    step: str
    place: tuple[str, int, int]
    connection: str
    """That of the poll or of the mark. Empty without a poll, and for a flag on any connection."""
    follows_delivery: bool
    is_mark: bool = True
    child: str = ""
    """The process that a `dispatch` names."""
    is_settled: bool = False
    """Whether it needs no answer about unknown receivers."""


def of_process(definition: ProcessDefinition) -> list[RowUse]:
    """Return a process's part in each possible way from a poll to a mark."""
    every = block_members.in_place_of_blocks(step_roles.nested(definition.steps))
    writes = [x for x in every if step_roles.delivers(x) and not x.capabilities.notifies_people]
    lineage = cache(partial(Lineage, definition))
    uses = (_use(definition, one, writes, lineage) for one in writes)
    return list(filter(None, uses))


def _use(
    definition: ProcessDefinition,
    step: StepNode,
    writes: list[StepNode],
    get_lineage: Callable[[], Lineage],
) -> RowUse | None:
    route = {one.path for one in step_roles.before(definition.steps, step.path)}
    sent = [one for one in writes if one.path in route and not row_marks.share_table(one, step)]
    is_forward = _forwards(definition, step)
    source, is_settled = _poll_before(definition, route) if is_forward else ("", False)
    # A poll's change to its own source takes the rows, and delivers none.
    sent = [one for one in sent if one.connection != source or not own_source.may_mark(one)]
    if not all(row_marks.replaces_record(one) or _forwards(definition, one) for one in sent):
        return None  # A row that was paid or added must be marked even if it has changed.
    place = (step.place.file, step.place.line, step.place.column)
    if is_forward:
        is_settled |= accepted_warnings.accepts(definition, step, _UNKNOWN_RECEIVER.code)
        name = step.config.template("process") if step.capabilities.starts_process else None
        child = name.shape if name and name.fixed else ""
        return RowUse(
            step.path, place, source, bool(sent), is_mark=False, child=child, is_settled=is_settled
        )
    if not own_source.may_mark(step) or step_roles.replaces_rows(step) or not step.connection:
        return None
    if accepted_warnings.accepts(definition, step, WarningCode.STALE_RECORD):
        return None
    if not sent:
        return RowUse(step.path, place, step.connection, follows_delivery=False)
    lineage = get_lineage()
    if row_marks.compares_sent(lineage, step, sent):
        return None
    # Two connections may lead to one database.
    is_flag = step is writes[-1] and row_marks.sets_flag(lineage, step)
    return RowUse(step.path, place, "" if is_flag else step.connection, follows_delivery=True)


def _forwards(definition: ProcessDefinition, step: StepNode) -> bool:
    """Return whether the step passes each change of a row on to a process or a broker."""
    if not (step.writes.is_queued or step.capabilities.starts_process):
        return False
    # With one field as its `once_per` key, a record is sent once, like a payment.
    if step.once_key is None:
        return True
    own = Lineage(replace(definition, steps=(step,))).of_setting(step, step.once_key).inputs
    return len(own) != 1 or () in own


def _poll_before(definition: ProcessDefinition, route: set[str]) -> tuple[str, bool]:
    """Return the connection of a poll among these steps, and whether it marks its own rows."""
    source = own_source.find(definition)
    if source is None or source.step not in route or not row_marks.may_rely_on(definition, source):
        return "", False
    read = next(one for one in definition.all_steps() if one.path == source.step)
    if read.capabilities.handles_files:
        return "", False
    # A run that selects by its own ID has claimed the rows before.
    is_claimed = any(
        "execution" in x.program.names for x in state_usage.expressions_in(read.config)
    )
    return read.connection or "", is_claimed or source.mark not in ("", *route)


def refusals(uses: Mapping[str, Sequence[RowUse]]) -> Iterator[Finding]:
    """Yield an error for each step by which a poll's rows can reach an unchecked mark."""
    found: dict[tuple[str, int, int], Finding] = {}
    for poller, own in uses.items():
        for start in (one for one in own if one.connection and not one.is_mark):
            for last in _ends(uses, start):
                mark = row_marks.question(f"a child execution cannot repeat the read of {poller}")
                use, question = (last, mark) if last.is_mark else (start, _UNKNOWN_RECEIVER)
                file, line, column = use.place
                found.setdefault((file, line, column), question.at((file, line, column), use.step))
    yield from found.values()


def _ends(uses: Mapping[str, Sequence[RowUse]], start: RowUse) -> Iterator[RowUse]:
    """Yield each receiver's first mark, and the steps that lead to unknown receivers."""
    waiting, seen = [(start, start.follows_delivery)], set[tuple[str, bool]]()
    for use, is_sent in waiting:
        if use.child not in uses:
            if not (start.is_settled or use.is_settled):
                yield use
            continue
        if (use.child, is_sent) in seen:
            continue
        seen.add((use.child, is_sent))
        marks = (
            one
            for one in uses[use.child]
            if one.is_mark and one.connection in ("", start.connection)
            if is_sent or one.follows_delivery
        )
        if (mark := next(marks, None)) is not None:
            yield mark
        waiting += (
            (one, is_sent or one.follows_delivery) for one in uses[use.child] if not one.is_mark
        )
