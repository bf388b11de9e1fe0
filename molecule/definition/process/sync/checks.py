"""Refuse the settings under which a sync could lose or double a write."""

import re
from collections.abc import Iterable, Sequence
from typing import Final

from molecule.component.sync.readers import ValueSource
from molecule.definition.process.common_step_fields import OPERATION_FIELDS
from molecule.definition.process.model import OnError, Options, StepNode
from molecule.definition.syntax.safe_yaml import YamlNode
from molecule.definition.syntax.value_reader import ValueReader
from molecule.expression.names import BOUND
from molecule.model.effect import Effect
from molecule.model.sync.links import SIDE_NAMES

_REQUESTS: Final = ("list", "item", "changes", "find", "get", "create", "update", "delete")
_BARE_INPUT: Final = re.compile(
    r"""(?:^|[/='"])\{(ids?|values?|since(?:_ms)?|parent|(?:match|params|record)\.[\w.]+)\}"""
)


def check_step(reader: ValueReader, node: YamlNode, where: str) -> None:
    """Refuse the common fields that would change the step's effect."""
    for name in filter(node.items.__contains__, OPERATION_FIELDS):
        what = f"{name} does not apply to a sync, which tracks each write itself"
        reader.report(node.items[name], f"{where}.{name}", what, "remove it")


def check_placeholders(reader: ValueReader, record: YamlNode, side: int, parent: str) -> None:
    """Report an input of a REST side, or of its children, that is written without its `$`."""

    def check(node: YamlNode, where: str, *, is_error: bool) -> None:
        for name, item in (*node.items.items(), *enumerate(node.elements)):
            check(item, f"{where}.{name}", is_error=is_error)
        if found := _BARE_INPUT.search(node.text):
            report = reader.findings.add if is_error else reader.findings.suggest
            what = f"{{{found[1]}}} would be sent as it is, so the request ignores its input"
            report((node.line, node.column), where, what, f"write ${{{found[1]}}}")

    if own := record.items.get(SIDE_NAMES[side]):
        for name in filter(own.items.__contains__, _REQUESTS):
            # Without `record`, the braces may be meant literally.
            where = f"{parent}.{SIDE_NAMES[side]}.{name}"
            check(own.items[name], where, is_error="record" in own.items)
    if children := record.items.get("children"):
        for name, child in children.items.items():
            check_placeholders(reader, child, side, f"{parent}.children.{name}")


def check_variables(
    reader: ValueReader, sources: Iterable[ValueSource], node: YamlNode, where: str
) -> None:
    """Refuse a mapping whose result would depend on the execution that finds a change."""
    used = {name for one in sources if one.expression for name in one.expression.program.names}
    for name in sorted(used.intersection(BOUND) - {"environment"}):
        what = f"${name} is not available in a sync's mapping"
        reader.report(node, where, what, "use the record's fields or $environment")


def check_own_steps(
    reader: ValueReader, steps: Sequence[StepNode], node: YamlNode, where: str
) -> None:
    """Require one write, because the record shows only whether all of the steps took effect."""
    every = [one for step in steps for one in step.all_steps()]
    writes = [one for one in every if one.effect is not Effect.PURE]
    if len(steps) == len(node.elements) and len(writes) != 1:
        what = f"must have exactly one step that writes, but has {len(writes)}"
        reader.report(node, where, what, "combine several writes in a transaction or a procedure")
    for step in every:
        if obstacle := _obstacle(step):
            what = f"the step {step.id} cannot be part of a sync's write, because it {obstacle}"
            reader.findings.add((step.place.line, step.place.column), where, what, "")


def _obstacle(step: StepNode) -> str:
    if step.is_block or step.spec.waits or step.polls_outcome:
        return "is a block or may wait"
    has_state = step.spec.changes_state or "variables" in (step.variables_read or ())
    if has_state or step.spec.inside or step.capabilities.cursor or step.capabilities.synchronizes:
        return "uses the state of the execution or the cluster"
    if step.verify or step.undo or step.once_per or step.retry or step.on_error is not OnError.FAIL:
        return "handles failures itself; remove `verify`, `undo`, `once_per`, `retry`, `on_error`"
    return ""


def check_process(
    root: YamlNode, reader: ValueReader, options: Options, steps: Sequence[StepNode]
) -> None:
    """Require one sync at the top level of a process whose executions take turns."""
    syncs = [one for step in steps for one in step.all_steps() if one.capabilities.synchronizes]
    for index, step in enumerate(syncs):
        if index or step.path != step.id:
            what = "a process can have only one sync, which must be a top-level step"
            hint = "give it a process of its own, and start that with `dispatch`"
            reader.findings.add((step.place.line, step.place.column), step.path, what, hint)
    conflicts = {
        "concurrency": options.concurrency_by is not None or options.concurrency_limit > 1,
        "overlap": options.overlap not in ("", "queue"),
    }
    for name in filter(conflicts.get, conflicts if syncs else ()):
        what = "the executions of a sync always take turns, and waiting polls are merged"
        reader.report(root.items["options"].items[name], f"options.{name}", what, "remove it")
