"""Find the write by which a poll marks its rows as delivered, if a change must be delivered too.

Such a mark would also cover a change since the read, so `row_checks.py` repeats the read before it.
"""

from collections.abc import Sequence
from typing import Final, NamedTuple, Protocol, runtime_checkable

from molecule.definition.analysis import exclusive_conditions, step_roles
from molecule.definition.analysis.lineage import Lineage
from molecule.definition.analysis.origins import PROPERTIES, Origin
from molecule.definition.analysis.record_safety import own_source
from molecule.definition.process.accepted_warnings import Question
from molecule.definition.process.model import ProcessDefinition, StepNode
from molecule.definition.syntax.warning_codes import WarningCode
from molecule.expression.field_paths import FieldPath
from molecule.model.effect import WriteKind
from molecule.model.runtime.versions.source_profile import SourceProfile

_REPLACING: Final = (WriteKind.OVERWRITE, WriteKind.DELETE, WriteKind.REPLACE)


@runtime_checkable
class _NamesTables(Protocol):
    def named_tables(self) -> frozenset[str]:
        """Return the tables that a query reads or a statement writes, or none if unknown."""
        ...


class Mark(NamedTuple):
    """A poll's mark, and what precedes it."""

    write: StepNode
    step: StepNode
    """The write itself, or the transaction around it."""
    key: set[FieldPath]
    changer: StepNode | None
    """An earlier write that may change the rows, so that a new read would show nothing."""
    is_conditional: bool
    """Whether the write names its row by all the fields that were sent."""


def may_rely_on(definition: ProcessDefinition, source: SourceProfile) -> bool:
    """Return whether a process is a poll for which only a mark keeps a row from coming again."""
    # A cursor, `diff` or `dedup` decides by itself whether a changed row comes again.
    has_progress = any(map(step_roles.saves_progress, definition.all_steps()))
    return source.is_polled and not (has_progress or definition.progress.bookmarks)


def question(reason: str) -> Question:
    """Return the refusal of a mark that nothing checks."""
    return Question(
        WarningCode.STALE_RECORD,
        f"{reason}, so this step may mark a row whose latest change was never sent",
        "mark a row only if it still has the values that were sent, or read with a `cursor`",
        "no row changes during its delivery, or this step already rules that out",
    )


def find(
    definition: ProcessDefinition, read: StepNode, steps: Sequence[StepNode], lineage: Lineage
) -> Mark | None:
    """Return the mark among `steps`, which are those that send the rows of a polled read."""
    pairs = [
        (write, step)
        for step in steps
        for write in filter(step_roles.delivers, step_roles.nested(step.members or (step,)))
    ]
    writes, owners = [write for write, _ in pairs], {write.path: step for write, step in pairs}

    def earlier(write: StepNode) -> list[StepNode]:
        route = {one.path for one in step_roles.before(definition.steps, write.path)}
        return [
            one
            for one in writes
            if one.path in route or owners[one.path].path in route
            if not exclusive_conditions.are_exclusive(one, write)
        ]

    def sent(write: StepNode) -> list[StepNode]:
        return [one for one in earlier(write) if not share_table(one, write)]

    own = [x for x in writes if x.connection == read.connection and own_source.may_mark(x)]
    candidates = list(filter(sent, own))
    # A view or an API does not show which write reaches the rows.
    choices = (
        *(one for one in candidates if share_table(read, one)),
        *(one for one in candidates if one is writes[-1] and sets_flag(lineage, one)),
        *(one for one in candidates if any(x.connection != read.connection for x in sent(one))),
    )
    mark = next(iter(choices), None)
    if mark is None or step_roles.replaces_rows(mark) or mark.path in definition.rereads.refreshed:
        return None
    key = _key_fields(lineage, mark)
    if not (key and all(_delivers_changes(lineage, one, key) for one in sent(mark))):
        return None
    # The new read precedes the mark's whole transaction.
    step = owners[mark.path]
    done = (one for one in earlier(mark) if owners[one.path] is not step)
    changer = next((one for one in done if _may_change(one, read, mark)), None)
    return Mark(mark, step, key, changer, compares_sent(lineage, mark, sent(mark)))


def compares_sent(lineage: Lineage, mark: StepNode, sent: Sequence[StepNode]) -> bool:
    """Return whether a mark names its row by all the fields that these writes have sent."""
    key = _key_fields(lineage, mark)
    return all(_fields(lineage.of_result(one)) <= key for one in sent)


def replaces_record(write: StepNode) -> bool:
    """Return whether each delivery of a row replaces the previous one at this write's target."""
    is_single = write.once_key or write.effect_key
    return write.writes.kind in _REPLACING and not (is_single or write.writes.is_private)


def tables_of(step: StepNode) -> frozenset[str]:
    """Return the tables that a read or a write names, or none if unknown."""
    if isinstance(step.component, _NamesTables):
        return step.component.named_tables()
    return frozenset(step.writes.targets)


def share_table(first: StepNode, second: StepNode) -> bool:
    """Return whether two steps evidently name the same table."""
    return first.connection == second.connection and not tables_of(first).isdisjoint(
        tables_of(second)
    )


def _may_change(write: StepNode, read: StepNode, mark: StepNode) -> bool:
    if write.connection != read.connection:
        return False
    is_known = bool(tables_of(write) and tables_of(read))
    return not is_known or share_table(write, read) or share_table(write, mark)


def sets_flag(lineage: Lineage, write: StepNode) -> bool:
    """Return whether a write takes nothing but its key from the row, unlike a further copy."""
    used, has_key = _fields(lineage.of_result(write)), write.record_key or write.writes.key_sources
    is_key = used <= _key_fields(lineage, write) if has_key else len(used) == 1 and all(used)
    return is_key and write.writes.kind is not WriteKind.DELETE


def _fields(origin: Origin) -> set[FieldPath]:
    return {path for path in origin.inputs if path[:1] != (PROPERTIES,)}


def _key_fields(lineage: Lineage, write: StepNode) -> set[FieldPath]:
    """Return the fields that name a write's record, or all that it uses if it declares none."""
    sources = (write.record_key,) if write.record_key else write.writes.key_sources
    origins = [
        lineage.of_field(write, one) if isinstance(one, str) else lineage.of_setting(write, one)
        for one in sources
    ]
    return {path for one in origins or [lineage.of_result(write)] for path in _fields(one)}


def _delivers_changes(lineage: Lineage, write: StepNode, key: set[FieldPath]) -> bool:
    """Return whether a changed row must reach a write again, unlike an invoice that was paid."""
    if own := write.once_key or write.effect_key:
        # A key with more than the row's own, such as its version, makes each change a record.
        return key < lineage.of_setting(write, own).inputs
    return replaces_record(write)
