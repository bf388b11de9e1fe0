"""Classify steps by their role in a load, and find the steps before and after one."""

from collections.abc import Iterable, Iterator, Sequence
from itertools import chain
from typing import Final

from molecule.definition.process.model import OutputMode, StepNode
from molecule.model.effect import Effect

_NOT_DELIVERIES: Final = frozenset({"dedup", "diff", "queue.get", "notify"})


def has_cursor(step: StepNode) -> bool:
    """Return whether the step is an incremental read of a database or an API."""
    if step.type in ("sql.query", "http.paginate"):
        return step.config.has("cursor")
    return step.spec.over_http and step.config.has("paginate_cursor")


def saves_progress(step: StepNode) -> bool:
    """Return whether later executions skip the documents that this step has output."""
    return step.capabilities.claims_keys or step.capabilities.compares_baseline or has_cursor(step)


def delivers(step: StepNode) -> bool:
    """Return whether the step sends or stores its documents."""
    is_lasting = step.effect is not Effect.PURE and step.spec.inside != "worker"
    return is_lasting and step.type not in _NOT_DELIVERIES


def reads(step: StepNode) -> bool:
    """Return whether the step adds outside data, which may differ the next time, to documents."""
    return step.spec.reads_outside and step.output.mode is not OutputMode.KEEP


def combines(step: StepNode) -> bool:
    """Return whether the step itself makes new documents out of a whole list."""
    return step.spec.per == "list" and not step.spec.keeps


def replaces_rows(step: StepNode) -> bool:
    """Return whether the step deletes the rows of its target that its list lacks."""
    return needs_all_rows(step) or step.capabilities.runs_when_empty


def needs_all_rows(step: StepNode) -> bool:
    """Return whether the step is a replacement that no row may miss, even after a handled error."""
    return step.capabilities.needs_all_rows


def flattens(step: StepNode) -> bool:
    """Return whether the step is a `map` that splits each document into rows."""
    return step.built_in_type == "map" and bool(step.config.texts("flatten"))


def may_split(step: StepNode) -> bool:
    """Return whether the step itself may turn one document into several."""
    return step.output.mode is OutputMode.REPLACE and (
        step.kind == "operation"
        or flattens(step)
        or step.type.endswith(("split", "script", "decompress"))
    )


def nested(steps: Iterable[StepNode]) -> Iterator[StepNode]:
    """Yield the steps and those on their paths in file order, without `verify` and `undo`."""
    for step in steps:
        yield step
        yield from nested(chain(*step.paths.values()))


def is_inside(path: str, block: StepNode) -> bool:
    """Return whether `path` names a step that is nested in `block`."""
    return path.startswith(f"{block.path}/")


def before(steps: Sequence[StepNode], path: str) -> Iterator[StepNode]:
    """Yield the steps through which a document may have passed on its way to a step."""
    for siblings, index in _route(steps, path):
        yield from nested(siblings[:index])


def after(steps: Sequence[StepNode], path: str) -> Iterator[StepNode]:
    """Yield the steps that the output of a step may reach."""
    for siblings, index in reversed(_route(steps, path)):
        yield from nested(siblings[index + 1 :])


def _route(steps: Sequence[StepNode], path: str) -> list[tuple[Sequence[StepNode], int]]:
    """Return the list and the index of a step and of each block around it, outermost first."""
    for index, step in enumerate(steps):
        if step.path == path:
            return [(steps, index)]
        for inner in step.paths.values() if is_inside(path, step) else ():
            if route := _route(inner, path):
                return [(steps, index), *route]
    return []
