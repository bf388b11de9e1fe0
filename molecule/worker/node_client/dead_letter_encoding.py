"""Encode the dead letters of one command, singly or in batches."""

from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass, field
from typing import Final, NamedTuple

from molecule.engine.protocol.instructions import FailedDocument
from molecule.model.codec import payload
from molecule.model.document import Stored
from molecule.model.encoding import dead_letter_batches
from molecule.model.encoding.dead_letter_batches import Member
from molecule.model.encoding.dead_letter_origin import encode_origin
from molecule.model.runtime.failures import error_details
from molecule.wire.v1 import commands_pb2 as c

BATCH_FROM: Final = 20
"""Fewer dead letters cost less as rows of their own than as a stored document."""
_BATCH_BYTES: Final = 1 << 20


class Encoded(NamedTuple):
    """A dead letter or a batch, with the content that its payload still lacks."""

    message: c.DeadLetter
    content: bytes


@dataclass(slots=True)
class _OpenBatch:
    members: list[Member] = field(default_factory=list)
    size_bytes: int = 0

    def close(self, error_class: str) -> Encoded:
        codes = {member.error_code for member in self.members}
        code = codes.pop() if len(codes) == 1 else dead_letter_batches.MIXED_CODES
        message = c.DeadLetter(error_class=error_class, error_code=code, count=len(self.members))
        return Encoded(message, dead_letter_batches.encode(self.members))


def encode(
    failed: Iterable[FailedDocument], sanitize: Callable[[str], str], *, in_batches: bool
) -> Iterator[Encoded]:
    """Encode redacted dead letters. A batch has one error class, and no large document."""
    batches: defaultdict[str, _OpenBatch] = defaultdict(_OpenBatch)
    for one in failed:
        document, failure = one.document, one.failure
        content = payload.encode_documents([document])
        content = error_details.attach(content, failure.details, sanitize)
        error, error_class = sanitize(failure.message), failure.error_class.value
        if not in_batches or len(content) > _BATCH_BYTES or isinstance(document.value, Stored):
            yield Encoded(_single(one, error), content)
            continue
        batch, origin = batches[error_class], encode_origin(one.stood_at, failure.step)
        offset = len(batch.members) + 1
        batch.members.append(
            Member(offset, document.id, origin, failure.code, error, content.decode())
        )
        batch.size_bytes += len(content)
        if offset == dead_letter_batches.MEMBERS_MAX or batch.size_bytes >= _BATCH_BYTES:
            yield batches.pop(error_class).close(error_class)
    for name, batch in batches.items():
        yield batch.close(name)


def _single(failed: FailedDocument, error: str) -> c.DeadLetter:
    message = c.DeadLetter(
        document=failed.document.id,
        step=failed.failure.step,
        error_class=failed.failure.error_class.value,
        error_code=failed.failure.code,
        error=error,
        stood_at=failed.stood_at,
    )
    if isinstance(failed.document.value, Stored):
        for part in failed.document.value.parts:
            message.payload.refers_to.add(digest=part.digest, size_bytes=part.size_bytes)
    return message
