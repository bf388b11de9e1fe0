"""Stop a replacement whose execution has only a part of the rows, or warn that it may have."""

from molecule.component.triggering import EXTENT, TRIGGER_PROPERTY
from molecule.definition.process.model import StepNode
from molecule.engine.state.run_state import Run


def check(run: Run, node: StepNode) -> str:
    """Return the reason why the step must not replace its rows, or else note any warning."""
    risk = run.process.definition.partial_writes.get(node.path)
    if risk is None:
        return ""
    facts = run.inputs[0].properties.get(TRIGGER_PROPERTY) if run.inputs else None
    extent = facts.get(EXTENT) if isinstance(facts, dict) and risk.has_trigger_rows else None
    if extent == "part" and risk.refusal:
        return risk.refusal
    if extent == "part" or (risk.replaces_table and extent != "whole"):
        run.warnings[node.path] = f"warning: {risk.warning}"
    return ""
