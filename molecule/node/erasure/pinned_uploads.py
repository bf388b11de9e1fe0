"""Report the unreferenced documents that may have the person, and that a scrub must leave."""

import asyncio
import time
from typing import Final

from molecule.model.responses.erasure import PINNED_UPLOADS, UnsearchedData
from molecule.node.erasure.content import plain_text
from molecule.node.erasure.sources import Sources
from molecule.node.erasure.subject import Subject

_SCAN_S: Final = 3.0
_EXPLANATION: Final = (
    "recent uploads that nothing refers to, such as a duplicate submission, may have the person; "
    "they stay on disk until the first scrub after limits.document_pin_ms"
)


async def search(sources: Sources, subject: Subject) -> list[UnsearchedData]:
    """Return an entry for the report, unless this voter's pinned documents lack the person."""
    store = sources.documents
    unused = await store.unreferenced(lambda name: name in sources.state().documents, age_ms=0)
    count, until_s = 0, time.monotonic() + _SCAN_S
    for digest in unused.awaited:
        if not subject.key_value or time.monotonic() >= until_s:
            count += 1
        elif content := await store.get(digest):
            count += await asyncio.to_thread(_may_have, content, subject)
    entry = UnsearchedData(
        kind=PINNED_UPLOADS, location="", count=count, gap=False, explanation=_EXPLANATION
    )
    return [entry] if count else []


def _may_have(content: bytes, subject: Subject) -> bool:
    """Return whether content has the key's value, or is not text."""
    return any("\0" in text or subject.is_mentioned(text) for text in plain_text.texts(content))
