"""Prepare the documents of a request that writes several, and compute their effect keys."""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from itertools import compress

from molecule.component.batches.contract import refuse_batches, refuse_rows
from molecule.component.batches.mapping import keys_and_errors
from molecule.component.contract import RowKeys
from molecule.definition.process.model import StepNode
from molecule.engine.protocol.failures import Failure
from molecule.engine.protocol.instructions import BatchWrite
from molecule.model.document import Document, is_batch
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
    indexes: Sequence[int]
    """The index of each row among the documents of the request."""

    def located(self, failure: Failure) -> Failure:
        """Return a failure of these rows with the indexes of their documents."""
        indexes, row = self.indexes, failure.row
        refused = {indexes[at]: one for at, one in (failure.refused or {}).items()}
        row = indexes[row] if row is not None and row < len(indexes) else None
        return replace(failure, row=row, refused=refused or None)


def prepare(step: StepNode, write: BatchWrite, store: BatchStore) -> PreparedWrite:
    """Prepare the write. Raises `StepError`, which lists the documents that are the cause."""
    first = write.documents[0]
    rows = store.load(first) if is_batch(first) else Rows.of_documents(write.documents)
    context = context_for(write.context, rows.properties)
    indexes: Sequence[int] = range(len(rows))
    if write.refused:
        indexes = [index for index in indexes if index not in write.refused]
        rows = rows.take(indexes)
    if step.when is not None and rows:
        wanted = step.when.condition_over(rows, rows.properties, context.names)
        if wanted.errors:
            raise refuse_rows({indexes[at]: error for at, error in wanted.errors.items()})
        rows, indexes = rows.where(wanted.values), list(compress(indexes, wanted.values))
    prepared = step.component.prepare_rows(rows, context) if rows else rows
    errors: dict[int, StepError] = {}
    if prepared is None:
        prepared, errors = _prepare_each(step, write, rows.documents())
    if step.effect_key is None or not rows:
        keys = _generated_keys(write, rows)
    else:
        own_keys, key_errors = keys_and_errors(step.effect_key, rows, context.names)
        keys, errors = RowKeys(write.scope, list(map(EffectKey, own_keys))), key_errors | errors
    if errors:
        raise refuse_rows({indexes[at]: error for at, error in errors.items()})
    return PreparedWrite(prepared, keys, indexes)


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
) -> tuple[Rows, dict[int, StepError]]:
    requests, errors = [], {}
    context, properties = write.context, None
    for index, document in enumerate(documents):
        if document.properties != properties:
            properties = document.properties
            context = context_for(write.context, properties)
        try:
            request = step.component.prepare(document, context)
        except StepError as error:
            errors[index] = error.with_traceback(None)
            continue
        if isinstance(request.body, list):
            raise refuse_batches("each document is a list of rows already")
        requests.append(request)
    bodies, types = [one.body for one in requests], [one.types for one in requests]
    return Rows(len(requests)).with_typed_values(bodies, types), errors
