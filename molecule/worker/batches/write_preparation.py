"""Prepare the documents of a request that writes several, and compute their effect keys."""

from collections.abc import Sequence
from dataclasses import dataclass

from molecule.component.batches.contract import refuse_batches
from molecule.component.contract import RowKeys
from molecule.definition.process.model import StepNode
from molecule.engine.protocol.instructions import BatchWrite
from molecule.model.document import Document, is_batch
from molecule.model.effect import ErrorClass
from molecule.model.encoding.row_batches import Rows
from molecule.model.errors import StepError
from molecule.model.naming.ids import EffectKey
from molecule.worker.batches.batch_store import BatchStore
from molecule.worker.batches.row_steps import context_for


@dataclass(frozen=True, slots=True)
class PreparedWrite:
    """The request bodies and keys of the documents that `when` selects."""

    rows: Rows
    keys: RowKeys
    is_complete: bool
    """Whether no document was left out, so that an index into `rows` is also the engine's."""


def prepare(step: StepNode, write: BatchWrite, store: BatchStore) -> PreparedWrite:
    """Prepare the write. Raises `StepError`, with the fact `row` if a document is the cause."""
    first = write.documents[0]
    rows = store.load(first) if is_batch(first) else Rows.of_documents(write.documents)
    if step.when is None and step.effect_key is None and rows.own is None:
        prepared = step.component.prepare_rows(rows, context_for(write.context, rows.properties))
        if prepared is not None:
            return PreparedWrite(prepared, _generated_keys(write, rows), is_complete=True)
    each = _prepare_each(step, write, rows.documents())
    if getattr(step.component, "uses_declared_types", False):
        declared = step.component.declared_types(rows)
        for name, column in (each.rows.columns or {}).items():
            column.declared = declared.get(name, "")
    return each


def _generated_keys(write: BatchWrite, rows: Rows) -> RowKeys:
    numbers = rows.numbers()
    if numbers is None:
        return RowKeys(write.scope, [_key(write, name) for name in rows.document_ids()])
    head = f"{write.scope}/{rows.parent}." if rows.parent else f"{write.scope}/"
    return RowKeys(write.scope, head=head, numbers=numbers, tail=write.key_suffix)


def _key(write: BatchWrite, document_id: str) -> EffectKey:
    return EffectKey(f"{write.scope}/{document_id}{write.key_suffix}")


def _prepare_each(
    step: StepNode, write: BatchWrite, documents: Sequence[Document]
) -> PreparedWrite:
    bodies, keys = [], []
    context, properties = write.context, None
    for index, document in enumerate(documents):
        if document.properties != properties:
            properties = document.properties
            context = context_for(write.context, properties)
        try:
            if step.when is not None and not step.when.is_true(document, context.names):
                continue
            bodies.append(step.component.prepare(document, context).body)
            own_key = step.effect_key.text(document, context.names) if step.effect_key else ""
        except StepError as error:
            raise StepError(error.message, error_class=ErrorClass.DATA, row=index) from None
        if isinstance(bodies[-1], list):
            raise refuse_batches("each document is a list of rows already")
        keys.append(EffectKey(own_key) or _key(write, document.id))
    is_complete = len(bodies) == len(documents)
    return PreparedWrite(Rows.of_values(bodies), RowKeys(write.scope, keys), is_complete)
