"""Store copies of dead letter batches without the members that a command erases."""

import asyncio
from collections import defaultdict
from collections.abc import Collection

from molecule.model.encoding import dead_letter_batches
from molecule.model.naming.ids import LetterId
from molecule.node.erasure.search import Sources
from molecule.wire.v1 import commands_pb2 as c


async def add_rewritten_batches(command: c.EraseData, sources: Sources) -> None:
    """Give the command a replacement for each batch that holds one of its dead letters."""
    erased: defaultdict[LetterId, set[int]] = defaultdict(set)
    for letter in command.letters:
        batch, offset = dead_letter_batches.locate(letter.id)
        if offset:
            erased[batch].add(offset)
    for batch, offsets in erased.items():
        if (record := sources.state().letters.get(batch)) is None:
            continue
        content = await sources.payloads.get(record.digests[0])
        stored = await sources.payloads.put(await asyncio.to_thread(_without, content, offsets))
        command.batches.add(
            id=batch,
            previous_digest=record.digests[0],
            document=c.DocumentRef(digest=stored.digest, size_bytes=stored.size_bytes),
        )


def _without(content: bytes, offsets: Collection[int]) -> bytes:
    members = dead_letter_batches.decode(content).values()
    return dead_letter_batches.encode(each for each in members if each.offset not in offsets)
