"""Warn about common step fields that a particular step silently ignores.

These are warnings and not errors, because versions already deployed with them must stay loadable.
"""

from molecule.component.spec import Spec
from molecule.definition.syntax.findings import Findings
from molecule.definition.syntax.safe_yaml import YamlNode


def warn(node: YamlNode, spec: Spec, findings: Findings, where: str, *, is_operation: bool) -> None:
    """Warn if `output` or `retry` is set on a step that ignores it."""
    has_paths = bool(spec.per.startswith("block") or spec.paths or spec.named_paths)
    ignored = {}
    if not is_operation:
        ignored["retry"] = (
            "set it on the nested steps that call external systems" if has_paths else "remove it"
        )
    if has_paths:
        has_into = "into" in spec.fields
        hint = (
            "use `into: NAME` instead"
            if has_into
            else "remove it; this step outputs whatever its nested steps output"
        )
        ignored["output"] = hint
    elif spec.per == "list":
        ignored["output"] = "remove it; this step always outputs the processed list"
    for name, hint in ignored.items():
        field_node = node.items.get(name)
        if field_node is not None:
            position = (field_node.line, field_node.column)
            findings.warn(position, f"{where}.{name}", f"`{name}` has no effect on this step", hint)
