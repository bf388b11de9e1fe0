"""Find the lists whose items replace a record's stored ones, such as the lines of an order.

Invariant: an input that may have omitted such a list is checked before the items are deleted,
unless the list is only made after that.
"""

import re
from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import Final, Protocol, runtime_checkable

from molecule.component.mappings.named_fields import InputOrigin, Origin
from molecule.component.mappings.sent_lists import SentList, SplitList
from molecule.definition.analysis import rereads, step_roles
from molecule.definition.process.model import OutputMode, StepNode
from molecule.expression.field_paths import paths_read
from molecule.model.effect import WriteKind

_DELETE: Final = re.compile(r"\s*delete\b", re.IGNORECASE)


@runtime_checkable
class _SplitsList(Protocol):
    split_list: SplitList | None


def connect(steps: Sequence[StepNode], split: StepNode, origin: InputOrigin) -> None:
    """Plan the checks of a step's list, if the step is a `split` among `steps`."""
    if not (own := split_list_of(split)) or split.output.mode is not OutputMode.REPLACE:
        return
    writes = list(filter(step_roles.delivers, step_roles.after(steps, split.path)))
    removals = [one for one in _passed(steps, split) if any(_removes(one, x) for x in writes)]
    own.replaces_items = bool(removals) or any(map(_replaces_children, writes))
    read = dict.fromkeys(path for path, _ in paths_read(own.expression.source))
    paths = tuple(path for path in read if path and origin.of(path) is not Origin.READ)
    if not (own.replaces_items and paths):
        return
    check = SentList(own.expression, paths, split.id, split.when)
    earlier = [one.path for one in step_roles.before(steps, split.path)]
    makers = filter(None, (step_roles.origin(steps, split.path, path[0]) for path in paths))
    made_at = max((earlier.index(one.path) for one in makers), default=-1)
    for one in removals:
        if earlier.index(one.path) > made_at:
            own.checks[one.path] = replace(check, removal=one.id)
        elif one.when is None:
            own.checks[split.path] = check
    if not removals:
        own.checks[split.path] = check


def checks_by_step(steps: Sequence[StepNode]) -> dict[str, list[SentList]]:
    """Return the checks that must precede some of these steps, by path."""
    checks: dict[str, list[SentList]] = {}
    for own in filter(None, map(split_list_of, step_roles.nested(steps))):
        for path, check in own.checks.items():
            checks.setdefault(path, []).append(check)
    return checks


def split_list_of(step: StepNode) -> SplitList | None:
    """Return the list that a step splits, if it names one."""
    is_split = step_roles.unpacks(step) and isinstance(step.component, _SplitsList)
    return step.component.split_list if is_split else None


def _passed(steps: Sequence[StepNode], split: StepNode) -> Iterator[StepNode]:
    """Leave out the steps in earlier blocks, which may serve other events, such as deletions."""
    earlier = list(step_roles.before(steps, split.path))
    return (x for x in earlier if not any(step_roles.is_inside(x.path, one) for one in earlier))


def _removes(step: StepNode, write: StepNode) -> bool:
    if not step_roles.delivers(step) or step.connection != write.connection:
        return False
    if step.writes.kind is WriteKind.UNKNOWN and "statement" in step.config:
        return bool(_DELETE.match(str(step.config.anything("statement"))))
    is_removal = step.writes.kind in (WriteKind.DELETE, WriteKind.CLEAR)
    return is_removal and rereads.may_remove(step.writes, write.writes)


def _replaces_children(write: StepNode) -> bool:
    return step_roles.needs_all_rows(write) and not step_roles.has_fixed_target(write)
