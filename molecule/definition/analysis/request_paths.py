"""Follow a value back from a step's input to the execution's input, through steps that copy it."""

from collections.abc import Iterable, Sequence
from typing import NamedTuple

from molecule.definition.analysis import step_roles
from molecule.definition.analysis.record_safety.replaced_items import split_list_of
from molecule.definition.process.model import OutputMode, StepNode
from molecule.expression.evaluator.inputs import DOCUMENT
from molecule.expression.expression import Expression
from molecule.expression.field_usage import field_usage

type Path = tuple[str | int, ...]


class Source(NamedTuple):
    """A path in the execution's input. `is_named` is true if a mapping reads it."""

    path: Path
    is_named: bool


def mapping_setting(step: StepNode) -> str:
    """Return the setting with which a write maps its input itself, or an empty string."""
    settings = (one for one in ("values", "parameters") if one in step.config)
    return next(filter(step.config.has, settings), "")


def of_column(step: StepNode, column: str, fields: Iterable[str]) -> Path:
    """Return the path in a write's input that gives a column its value, or an empty path."""
    if not (setting := mapping_setting(step)):
        return (next((one for one in fields if one.casefold() == column.casefold()), column),)
    if step.config.is_one_expression(setting):
        return ()
    root, path = _copied(step.config.expressions(setting).items.get(column))
    return path if root == DOCUMENT else ()


def trace(steps: Sequence[StepNode], step: str, path: Path, document: str) -> Source | None:
    """Return the source of a path in the document with this id, or None if it is no mere copy."""
    positions, is_named, in_parent = document.split(".")[1:], False, False
    while origin := step_roles.origin(steps, step, "" if in_parent else str(path[0])):
        block = origin.path.rpartition("/")[0]
        is_certain = origin.when is None and (not block or step.startswith(f"{block}/"))
        if not is_certain or origin.output.mode is not OutputMode.REPLACE:
            return None
        step = origin.path
        if positions and (split := split_list_of(origin)) is not None:
            root, items = _copied(split.expression)
            if root != DOCUMENT or not (position := positions.pop()).isdecimal():
                return None
            path, in_parent = path if in_parent else (*items, int(position), *path), False
        elif not origin.capabilities.maps_fields or not _maps_by_name(origin):
            return None
        elif not in_parent:
            mapped = origin.config.expressions("to").items.get(str(path[0]))
            if mapped is None and origin.config.boolean("merge"):
                continue
            root, copied = _copied(mapped)
            if root not in (DOCUMENT, "parent") or not copied:
                return None
            path, is_named, in_parent = (*copied, *path[1:]), True, root == "parent"
    return None if in_parent else Source(path, is_named)


def _maps_by_name(step: StepNode) -> bool:
    is_single = not (step_roles.combines(step) or step_roles.flattens(step))
    return is_single and step.config.has("to") and not step.config.is_one_expression("to")


def _copied(expression: Expression | None) -> tuple[str | None, Path]:
    copied = field_usage(expression.source).copied if expression else None
    return (copied.root, copied.steps) if copied else (None, ())
