"""Check the key tables that processes use against the environment's `key_tables`.

A key table exists as soon as it has a row, so a misspelled name would silently start a new one. An
environment that declares no tables allows every name.
"""

from collections.abc import Iterator
from typing import Final

from molecule.component.purposes import Store
from molecule.definition.process.model import ProcessDefinition, StepNode
from molecule.definition.resources.build_results import Environment
from molecule.definition.syntax.findings import did_you_mean
from molecule.model.errors import Finding

FIELD: Final = "key_tables"


def uses(definition: ProcessDefinition) -> Iterator[tuple[str, StepNode]]:
    """Yield each step that uses a key table, after the table's name."""
    for step in definition.all_steps():
        declared = step.capabilities
        if Store.KEY_TABLE in (declared.reads_store, declared.writes_store, declared.clears_store):
            yield step.config.text("table"), step


def undeclared(definition: ProcessDefinition, environment: Environment) -> Iterator[Finding]:
    """Yield an error for each step whose table is missing from the environment's declaration."""
    declared = environment.key_tables
    for name, step in uses(definition) if declared else ():
        if name not in declared:
            what = f"environment {environment.name} has no key table {name}"
            hint = (
                f"{did_you_mean(name, declared)} (to create it, add it to `{FIELD}` in "
                f"environments/{environment.name}.yaml)"
            )
            place = step.place
            yield Finding(place.file, place.line, place.column, f"{step.path}.table", what, hint)
