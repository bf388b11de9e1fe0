"""The outcomes of the writes that a worker has sent ahead of their steps, in message order.

Checkpoints hold them, because a later attempt must neither lose a refusal nor write them again.
"""

from dataclasses import dataclass, field
from typing import Any

from molecule.component.contract import Receipt
from molecule.engine.protocol import failures
from molecule.engine.protocol.failures import Failure


@dataclass(slots=True)
class MessageWrites:
    """The progress of a batch's writes. The outcomes are keyed by step path and document id."""

    through: tuple[int, ...] = ()
    """The position of the last committed write."""
    refused: dict[tuple[str, str], Failure] = field(default_factory=dict)
    receipts: dict[tuple[str, str], Receipt | None] = field(default_factory=dict)
    """As in `OrderedReply`."""

    def __bool__(self) -> bool:
        return bool(self.through or self.refused)

    def encode(self) -> list[Any]:
        """Return the form for a checkpoint."""
        # Each refusal causes a checkpoint, and the refusals of a batch are often the same.
        distinct: dict[tuple[Failure, str], int] = {}  # Equal failures may differ in details.
        refused = [
            [*key, distinct.setdefault((one, repr(one.details)), len(distinct))]
            for key, one in self.refused.items()
        ]
        return [
            list(self.through),
            [one.to_dict() for one, _ in distinct],
            refused,
            [
                [*key, one and [one.sent, one.accepted, one.skipped, one.already_written]]
                for key, one in self.receipts.items()
            ],
        ]

    def restore(self, encoded: list[Any]) -> None:
        """Load the result of `encode`."""
        through, distinct, refused, receipts = encoded
        self.through = tuple(through)
        self.refused = {
            (path, name): failures.from_dict(distinct[at]) for path, name, at in refused
        }
        self.receipts = {(path, name): one and Receipt(*one) for path, name, one in receipts}
