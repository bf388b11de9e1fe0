"""Find the write by which a poll marks its rows as delivered, if a change must be delivered too.

Such a mark would also cover a change since the read, so `row_checks.py` repeats the read before it.
"""

from collections.abc import Sequence
from typing import Final, NamedTuple, Protocol, runtime_checkable

from molecule.definition.analysis import exclusive_conditions, step_roles
from molecule.definition.analysis.lineage import Lineage
from molecule.definition.analysis.origins import PROPERTIES, Origin
from molecule.definition.analysis.record_safety import own_source
from molecule.definition.process.model import ProcessDefinition, StepNode
from molecule.expression.field_paths import FieldPath
from molecule.model.effect import WriteKind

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


def find(
    definition: ProcessDefinition, read: StepNode, steps: Sequence[StepNode], lineage: Lineage
) -> Mark | None:
    """Return the mark among `steps`, which are those that send the rows of a polled read."""
    # A cursor, `diff` or `dedup` decides by itself whether a changed row comes again.
    if definition.progress.bookmarks or any(map(step_roles.saves_progress, definition.all_steps())):
        return None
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
        return [one for one in earlier(write) if not _share_table(one, write)]

    own = [x for x in writes if x.connection == read.connection and own_source.may_mark(x)]
    candidates = list(filter(sent, own))
    # A view or an API does not show which write reaches the rows.
    choices = (
        *(one for one in candidates if _share_table(read, one)),
        *(one for one in candidates if one is writes[-1] and _sets_flag(lineage, one)),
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
    used = {path for one in sent(mark) for path in _fields(lineage.of_result(one))}
    return Mark(mark, step, key, changer, used <= key)


def _tables(step: StepNode) -> frozenset[str]:
    if isinstance(step.component, _NamesTables):
        return step.component.named_tables()
    return frozenset(step.writes.targets)


def _share_table(first: StepNode, second: StepNode) -> bool:
    return first.connection == second.connection and not _tables(first).isdisjoint(_tables(second))


def _may_change(write: StepNode, read: StepNode, mark: StepNode) -> bool:
    if write.connection != read.connection:
        return False
    is_known = bool(_tables(write) and _tables(read))
    return not is_known or _share_table(write, read) or _share_table(write, mark)


def _sets_flag(lineage: Lineage, write: StepNode) -> bool:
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
    return write.writes.kind in _REPLACING and not write.writes.is_private
