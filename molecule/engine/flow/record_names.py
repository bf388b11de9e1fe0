"""Name the record of a document by its business key, for lists, refusals and warnings."""

from collections.abc import Iterable, Iterator, Mapping
from dataclasses import replace

from molecule.definition.process.model import ProcessDefinition, StepNode
from molecule.engine.accounting import business_keys
from molecule.engine.protocol.failures import Failure
from molecule.engine.state.run_state import Run
from molecule.expression.expression import Expression
from molecule.model.document import Document
from molecule.model.runtime.failures.error_details import RECORD_NAME, record_name


def named(run: Run, node: StepNode, document: Document, failure: Failure) -> Failure:
    """Return the failure with the name of its document's record, if it has one."""
    if record := name_of(run, node, document):
        return replace(failure, details={**(failure.details or {}), RECORD_NAME: record})
    return failure


def name_of(run: Run, node: StepNode, document: Document) -> str:
    """Return the first kind of key that a document has, such as `invoice 17`, or else ""."""
    for keys in _candidates(run, node, document) if document.fields else ():
        pairs = [
            (name, text)
            for name, key in keys.items()
            for text in business_keys.keys_of(run, key, [document])[1]
        ]
        if pairs:
            return record_name(pairs)
    return ""


def name_of_input(
    definition: ProcessDefinition, record: Document, tracked: Mapping[str, str]
) -> str:
    """Name a record that has reached no step, by its `tracked` keys or else by a step's key."""
    fields = record.fields or {}
    by_field = (
        [(name, str(fields[name])) for name in keys if isinstance(fields.get(name), str | int)]
        for keys in _keys_of_steps(reversed(list(definition.all_steps())))
    )
    return record_name(tracked.items() or next(filter(None, by_field), ()))


def _candidates(
    run: Run, node: StepNode, document: Document
) -> Iterator[Mapping[str, business_keys.Key]]:
    definition = run.process.definition
    tracked = definition.options.track.items if definition.options.track else {}
    # A key that does not read the document, such as the day, is the same for all records.
    yield {name: key for name, key in tracked.items() if not key.is_constant}
    if node.once_per is not None:
        yield {node.once_per.name: node.once_per.key}
    yield {name: name for name in node.writes.key}
    if definition.progress.baselines and "change" in (document.fields or ()):
        yield {"key": "key"}
    # A step without a key, such as a POST, has the record that the other steps name.
    yield from _keys_of_steps((node, *reversed(list(definition.all_steps()))))
    yield tracked


def _keys_of_steps(steps: Iterable[StepNode]) -> Iterator[Mapping[str, str]]:
    for step in steps:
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
