"""Run the checks for likely mistakes that need nothing but a valid process.

Every build runs them. A deployment reports the refusals and coded warnings, and lint all.
"""

from molecule.definition.authoring import (
    order_mistakes,
    overwritten_files,
    record_mistakes,
    step_mistakes,
    variable_mistakes,
)
from molecule.definition.mistakes import lint_warnings
from molecule.definition.process.model import ProcessDefinition
from molecule.definition.syntax.findings import Findings
from molecule.definition.syntax.safe_yaml import YamlNode
from molecule.model.errors import Finding


def find(definition: ProcessDefinition, root: YamlNode, *, limit: int) -> list[Finding]:
    """Return the warnings for a process whose YAML is `root`, including the accepted ones."""
    findings = Findings(definition.file, limit=limit)
    step_mistakes.warn(definition, root, findings)
    overwritten_files.warn(definition, findings)
    order_mistakes.warn(definition, findings)
    record_mistakes.warn(definition, findings)
    return [
        *findings.warnings_in_order(),
        *variable_mistakes.warnings(definition),
        *lint_warnings.find(definition, root),
    ]
