"""Store copies of dead letter batches without the members and records that a command erases."""

import asyncio
from collections import defaultdict
from collections.abc import Mapping

from molecule.cluster.rules.data import record_removal
from molecule.model.encoding import dead_letter_batches
from molecule.model.naming.ids import LetterId
from molecule.node.erasure.sources import Sources
from molecule.wire.v1 import commands_pb2 as c


async def add_rewritten_batches(command: c.EraseData, sources: Sources) -> None:
    """Give the command a replacement for each batch that holds one of its dead letters."""
    changed: defaultdict[LetterId, dict[int, c.DeadLetter | None]] = defaultdict(dict)
    for letter in command.letters:
        batch, offset = dead_letter_batches.locate(letter.id)
        if offset:
            changed[batch][offset] = None
    for at, rewritten in reversed(list(enumerate(command.rewritten_letters))):
        batch, offset = dead_letter_batches.locate(f"{rewritten.index}.{rewritten.number}")
        if offset:
            changed[batch][offset] = command.rewritten_letters.pop(at).content
    for batch, members in changed.items():
        if (record := sources.state().letters.get(batch)) is None:
            continue
        content = await sources.payloads.get(record.digests[0])
        content = await asyncio.to_thread(_changed, content, members)
        stored = await sources.payloads.put(content, execution=record_removal.upload_name(command))
        command.batches.add(
            id=batch,
            previous_digest=record.digests[0],
            document=c.DocumentRef(digest=stored.digest, size_bytes=stored.size_bytes),
        )


def _changed(content: bytes, changes: Mapping[int, c.DeadLetter | None]) -> bytes:
    members = dead_letter_batches.decode(content)
    for offset in changes.keys() & members.keys():
        if (new := changes[offset]) is None:
            del members[offset]
        else:
            text = new.payload.inline.decode()
            members[offset] = members[offset]._replace(error=new.error, content=text)
    return dead_letter_batches.encode(members.values())
