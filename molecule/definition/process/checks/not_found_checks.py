"""Warn about a lookup API that would answer 200 when it finds nothing."""

from collections.abc import Iterator, Sequence

from molecule.component.data_flow import Records
from molecule.definition.process.model import OutputMode, ProcessDefinition, StepNode, WhenEmpty
from molecule.definition.syntax.findings import Findings
from molecule.definition.syntax.warning_codes import WarningCode


def warn(definition: ProcessDefinition, findings: Findings) -> None:
    """Warn about each `respond` step with status 404 that an empty read would skip."""
    if not definition.trigger.capabilities.serves_api:
        return
    api = definition.trigger.component.api
    for respond, skipped, read in _skipped_responses(definition.steps):
        if respond.place.file != definition.file:
            continue
        what = f"if {read.path} finds nothing, no document reaches this step"
        hint = f"set `when_empty: run` on {skipped.path}"
        if skipped is respond:
            hint = "put it in a `decision` that has `when_empty: run`"
        if api is None or api.responses.result != "one":
            what += ", so the caller gets 200 with an empty list"
            hint = f"set the trigger's `result` to `one` (One object, or 404), or {hint}"
        elif respond.config.has("body") or respond.config.has("headers"):
            what += ", so the caller gets the listener's standard 404"
        else:
            continue
        findings.advise(
            (respond.place.line, respond.place.column),
            respond.path,
            what,
            hint,
            WarningCode.SKIPPED_NOT_FOUND,
        )


def _skipped_responses(steps: Sequence[StepNode]) -> Iterator[tuple[StepNode, StepNode, StepNode]]:
    """Yield each such step, with the step that is skipped first and the read before it."""
    read = None
    for step in steps:
        if step.when_empty in (WhenEmpty.RUN, WhenEmpty.FAIL):
            read = None
        if read is not None:
            yield from ((inner, step, read) for inner in step.all_steps() if _is_not_found(inner))
        else:
            for path in step.paths.values():
                yield from _skipped_responses(path)
        last = step.paths["body"][-1] if step.spec.catch_path and step.paths.get("body") else step
        if _may_find_nothing(last):
            read = last


def _is_not_found(step: StepNode) -> bool:
    return step.capabilities.responds and step.component.fixed_status == 404


def _may_find_nothing(step: StepNode) -> bool:
    is_handled = step.when_empty in (WhenEmpty.FAIL, WhenEmpty.HAND_ON)
    if step.kind != "operation" or is_handled or step.output.mode is not OutputMode.REPLACE:
        return False
    if "rows" in step.spec.fields:
        return bool(step.config.anything("rows") == "each")
    return (
        step.spec.reads_outside
        and step.data_flow.records is Records.SPLITS
        and not step.capabilities.handles_files
    )
