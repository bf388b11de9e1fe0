"""Warn about common step fields that a particular step silently ignores.

These are warnings and not errors, because versions already deployed with them must stay loadable.
"""

from molecule.component.spec import Spec
from molecule.definition.findings import Findings
from molecule.definition.yaml_guard import Node


def warn(node: Node, spec: Spec, findings: Findings, where: str, *, is_operation: bool) -> None:
    """Warn if `output` or `retry` is set on a step that ignores it."""
    has_paths = bool(spec.per.startswith("block") or spec.paths or spec.named_paths)
    idle = {}
    if not is_operation:
        idle["retry"] = (
            "set it on the nested steps that call external systems" if has_paths else "remove it"
        )
    if has_paths:
        has_into = "into" in spec.fields
        hint = (
            "use `into: NAME` instead"
            if has_into
            else "remove it; this step outputs whatever its nested steps output"
        )
        idle["output"] = hint
    elif spec.per == "list":
        idle["output"] = "remove it; this step always outputs the processed list"
    for name, hint in idle.items():
        found = node.items.get(name)
        if found is not None:
            place = (found.line, found.column)
            findings.warn(place, f"{where}.{name}", f"`{name}` has no effect on this step", hint)
