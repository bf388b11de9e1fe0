"""Measure this node's document store, for the retention status."""

from collections.abc import Callable

from molecule.node.operation_handlers import View
from molecule.storage.document_store import DocumentStore


async def document_usage(
    store: DocumentStore, is_referenced: Callable[[str], bool], pin_ms: int
) -> list[View]:
    """Return a row for the referenced documents, and one for those that only a pin still keeps."""
    rows, sizes = [0, 0], [0, 0]
    async for digest, size in store.sizes():
        is_used = is_referenced(digest)
        rows[is_used] += 1
        sizes[is_used] += size
    return [
        {"class": "referenced_documents", "rows": rows[True], "bytes": sizes[True]},
        {
            "class": "pinned_documents",
            "rows": rows[False],
            "bytes": sizes[False],
            "kept_ms": pin_ms,
        },
    ]
