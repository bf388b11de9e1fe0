"""Store the result of an execution whose last step output a long list, and read it back.

The stored result refers to the batches of the list, so finishing copies no document. A result that
is too large for one response is replaced by a summary.
"""

from collections.abc import Awaitable, Callable, Iterable, Sequence
from functools import partial
from typing import Final

from molecule.data.rows import row_batches
from molecule.model.codec import payload
from molecule.model.document import Batch, Document, DocumentRef, count_documents, is_batch
from molecule.model.naming.ids import DocumentId

SUMMARY_MEDIA_TYPE: Final = "application/vnd.molecule.summary+json"
_ENVELOPE_BYTES: Final = len('{"id":"0","media_type":"","properties":{},"value":}')
_BATCH_TAG: Final = b'{"$bytes":{"batch":'


def summary(documents: Sequence[Document]) -> Document:
    """Return the document that stands for a result which is too large to keep."""
    note = "all steps completed, but their output is larger than document_bytes_max"
    value = {"documents": count_documents(documents), "omitted": note}
    return Document(DocumentId("0"), value, SUMMARY_MEDIA_TYPE)


def least_size_bytes(documents: Iterable[Document]) -> int:
    """Return a lower bound for the size of the batches among the documents, once expanded."""
    batches = (document.value for document in documents if isinstance(document.value, Batch))
    return sum(batch.count * (batch.row_bytes + _ENVELOPE_BYTES) for batch in batches)


async def expand(
    content: bytes,
    fetch: Callable[[DocumentRef], Awaitable[bytes]],
    in_thread: Callable[[Callable[[], bytes]], Awaitable[bytes]],
    *,
    bytes_max: int,
) -> bytes:
    """Return a stored result with each batch replaced by the documents that it stands for."""
    if _BATCH_TAG not in content:
        return content
    documents = payload.decode_documents(content)
    parts: list[bytes] = []
    for document in documents:
        stored = await fetch(document.value.parts[0]) if is_batch(document) else None
        parts.append(await in_thread(partial(_encoded, document, stored)))
        bytes_max -= len(await in_thread(partial(payload.without_tags, b"[%b]" % parts[-1]))) - 1
        if bytes_max <= 0:
            return payload.encode_documents([summary(documents)])
    return b"[" + b",".join(parts) + b"]"


def _encoded(document: Document, stored: bytes | None) -> bytes:
    if stored is None:
        return payload.encode_documents([document])[1:-1]
    selected = row_batches.selected(row_batches.decode(stored, document), document.value)
    return payload.encode_documents(selected.documents())[1:-1]
