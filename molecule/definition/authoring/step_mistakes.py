"""Warn about the settings of a single step or trigger that may give a wrong result."""

from molecule.component.conversions import stored_rows
from molecule.component.imported_api import MayMissPages
from molecule.definition.process.model import OutputMode, ProcessDefinition, StepNode
from molecule.definition.syntax.findings import Findings
from molecule.definition.syntax.safe_yaml import YamlNode, all_nodes
from molecule.model.effect import Effect


def warn(definition: ProcessDefinition, root: YamlNode, findings: Findings) -> None:
    """Add the warnings for one process. Called processes are checked in their own files."""
    nodes = {
        (node.line, node.column): (where, node)
        for where, node in all_nodes(root)
        if node.kind == "map"
    }
    for step in definition.all_steps():
        position = (step.place.line, step.place.column)
        if step.place.file != definition.file or position not in nodes:
            continue
        where, node = nodes[position]
        receiver = _receiver_of_several(definition, step)
        if receiver and "more_connections" not in node.items:
            what = f"the replies to all partners of {receiver.type} are sent to {step.connection}"
            hint = "give this step the same `more_connections`, or `[]` if that is meant"
            findings.refuse_deployment(position, where, what, hint)
        _check_result_use(step, node, where, findings)
        if isinstance(step.component, MayMissPages) and (
            advice := step.component.paging_advice(step.type)
        ):
            # Names are no evidence, so the response decides whether the step fails.
            what = f"{step.type} seems to return a list in pages, and only the first one is read"
            findings.suggest(position, where, what, advice)
        for name, declared in step.spec.fields.items():
            if declared.effect_key_entry and name in node.items:
                at = f"{where}.{name}"
                _check_effect_key_entry(declared.effect_key_entry, node.items[name], at, findings)


def _check_effect_key_entry(header: str, headers: YamlNode, where: str, findings: Findings) -> None:
    for name, value in headers.items.items():
        if name.lower() == header.lower() and value.text and "${" not in value.text:
            what = f"all requests have the same {header}, so the target applies only the first one"
            hint = "use a field of the record, as in `${id}`, or remove the header"
            position = (value.line, value.column)
            findings.refuse_deployment(position, f"{where}.{name}", what, hint)


def _check_result_use(step: StepNode, node: YamlNode, where: str, findings: Findings) -> None:
    position = (node.line, node.column)
    is_read_only = step.spec.reads_outside and step.effect is Effect.PURE
    if is_read_only and not step.output.is_used and "output" not in node.items:
        what = "this step only reads data, but its result is discarded"
        findings.warn(position, where, what, "set `output: replace` or `output: {into: NAME}`")
    has_rows = step.kind == "operation" and "rows" in step.spec.fields
    if not has_rows or step.output.mode is not OutputMode.INTO:
        return
    if stored_rows.applies_to(step.spec):
        if step.config.text("rows") == "each":
            what = f"{step.output.into} will be a list, even if the step finds one record or none"
            hint = (
                "set `rows: one` for a record that must exist, `rows: one_or_null` for one that "
                "may be missing, or `rows: all` to confirm the list"
            )
            findings.warn(position, where, what, hint)
    elif "rows" not in node.items:
        what = (
            f"{step.output.into} will be null, one row or a list, depending on how many "
            "rows are returned"
        )
        hint = "set `rows: all` to always get a list"
        if "one" in step.spec.fields["rows"].choices:
            hint += ", `rows: one` for a row that must exist, or `rows: one_or_null`"
        findings.refuse_deployment(position, where, what, hint)


def _receiver_of_several(definition: ProcessDefinition, step: StepNode) -> StepNode | None:
    """Return a step that reads from several partners, of which this one can answer only one."""
    may_serve_more = "more_connections" in step.spec.fields and not step.has_more_connections
    if step.spec.reads_outside or not may_serve_more:
        return None
    readers = (one for one in definition.all_steps() if one.spec.reads_outside)
    shared = (one for one in readers if step.connection in one.connections)
    return next((one for one in shared if one.has_more_connections), None)
