"""Warn about settings that surprise their author when a step receives several documents."""

from collections.abc import Iterator

from molecule.component.purposes import Purpose
from molecule.definition.analysis import repeated_reads, step_roles
from molecule.definition.mistakes import multiplied_rows
from molecule.definition.process.model import (
    OnError,
    ProcessDefinition,
    StepNode,
)
from molecule.definition.process.sort_order_scope import keeps_order
from molecule.definition.syntax.findings import Findings
from molecule.definition.syntax.safe_yaml import YamlNode, all_nodes
from molecule.definition.syntax.warning_codes import WarningCode


def warn(definition: ProcessDefinition, root: YamlNode, findings: Findings) -> None:
    """Add the warnings for one process. Called processes are checked in their own files."""
    with_each = {(node.line, node.column) for _, node in all_nodes(root) if "each" in node.items}
    many = step_roles.may_start_with_many(definition.trigger)
    for step, receives_many in _walk(definition.steps, many=many):
        if step.place.file != definition.file:
            continue
        is_unset = (step.place.line, step.place.column) not in with_each
        if step.config.catches and is_unset and not step.capabilities.each:
            _check_try(step, findings, many=receives_many)
        _check_sorts(step, findings)
    for read, cause in repeated_reads.find(definition):
        if read.place.file == definition.file:
            code, what, hint, *_ = multiplied_rows.mistake(cause)
            findings.risk(code, (read.place.line, read.place.column), read.path, what, hint)


def _check_try(step: StepNode, findings: Findings, *, many: bool) -> None:
    body = list(_walk(step.paths["body"], many=many))
    if not any(has_many and _fails_for_one_document(inner) for inner, has_many in body):
        return
    if many:
        what = "if one document fails, all documents go to `catch`, including those that succeeded"
        hint = "set `each: true` to catch each document separately"
    else:
        what = "if one of the documents produced in `body` fails, the later ones are not processed"
        hint = "produce the documents before the `try` and set `each: true`"
    position = (step.place.line, step.place.column)
    findings.warn(
        position,
        step.path,
        what,
        f"{hint}, or set `each: false` to confirm this",
        WarningCode.SHARED_CATCH,
    )


def _check_sorts(block: StepNode, findings: Findings) -> None:
    """Warn about each `sort` whose order is lost when the documents leave this block."""
    if block.spec.per == "block:paths":
        names = [block.component.take] if block.component.take else []
    elif block.spec.per.startswith("block"):
        return
    else:
        names = [name for name in block.paths if name not in block.spec.closed_paths]
    for path in (block.paths[name] for name in names if not keeps_order(block.paths[name])):
        for step, _ in _walk(path, many=True):
            is_unset = step.capabilities.sorts_rows and step.component.keep_order is None
            if is_unset and step.place.file == block.place.file:
                what = f"the documents return to their input order after {block.path}"
                hint = "set `keep_order: true` to keep them sorted, or `false` to confirm this"
                findings.warn(
                    (step.place.line, step.place.column),
                    step.path,
                    what,
                    hint,
                    WarningCode.LOST_SORT_ORDER,
                )


def _fails_for_one_document(step: StepNode) -> bool:
    is_per_document = step.spec.per != "list" and not step.spec.per.startswith("block")
    return is_per_document and step.on_error is OnError.FAIL


def _walk(steps: tuple[StepNode, ...], *, many: bool) -> Iterator[tuple[StepNode, bool]]:
    """Yield each step and the steps in it, with whether it may receive several documents."""
    for step in steps:
        yield step, many
        is_single = step.spec.per == "block:each" and step.component.size == 1
        for path in step.paths.values():
            yield from _walk(path, many=many and not is_single)
        many = _may_output_many(step, many=many)


def _may_output_many(step: StepNode, *, many: bool) -> bool:
    if step.spec.per == "list" and not step.spec.keeps and "rows" not in step.spec.fields:
        makes_one = step.capabilities.purpose in (Purpose.SUMMARISE, Purpose.PACK)
        return not makes_one or (many and step.config.has("by"))
    return many or any(map(step_roles.splits, step.all_steps()))
