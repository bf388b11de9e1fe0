"""Name the record of a document by its business key, for lists, refusals and warnings."""

from collections.abc import Iterator, Mapping
from dataclasses import replace

from molecule.definition.process.model import StepNode
from molecule.engine.accounting import business_keys
from molecule.engine.protocol.failures import Failure
from molecule.engine.state.run_state import Run
from molecule.expression.expression import Expression
from molecule.model.document import Document
from molecule.model.runtime.failures.error_details import RECORD_NAME


def named(run: Run, node: StepNode, document: Document, failure: Failure) -> Failure:
    """Return the failure with the name of its document's record, if it has one."""
    if record := name_of(run, node, document):
        return replace(failure, details={**(failure.details or {}), RECORD_NAME: record})
    return failure


def name_of(run: Run, node: StepNode, document: Document) -> str:
    """Return the first kind of key that a document has, such as `invoice 17`, or else ""."""
    for keys in _candidates(run, node, document) if document.fields else ():
        parts = [
            f"{name} {text}"
            for name, key in keys.items()
            for text in business_keys.keys_of(run, key, [document])[1]
        ]
        if parts:
            return ", ".join(parts)
    return ""


def _candidates(
    run: Run, node: StepNode, document: Document
) -> Iterator[Mapping[str, business_keys.Key]]:
    definition = run.process.definition
    if definition.options.track:
        yield definition.options.track.items
    if node.once_per is not None:
        yield {node.once_per.name: node.once_per.key}
    yield {name: name for name in node.writes.key}
    if definition.progress.baselines and "change" in (document.fields or ()):
        yield {"key": "key"}
    # A step without a key, such as a POST, has the record that the other steps name.
    for step in (node, *reversed(list(definition.all_steps()))):
        yield {name: name for name in _key_fields(step)}
    yield {"id": "id"}  # The keys may all be in a dispatched process.


def _key_fields(step: StepNode) -> Iterator[str]:
    """Yield the fields that a step copies into its key."""
    claimed = step.component.key if step.capabilities.claims_keys else None
    sent = step.once_per.key if step.once_per else None
    yield from step.writes.key
    for key in (step.record_key, sent, claimed, *step.writes.key_sources):
        if isinstance(key, Expression | str) and (link := business_keys.field_link(key)):
            yield link["field"]
