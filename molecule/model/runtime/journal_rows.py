"""The rows in which voters store record journals. See `model/records` for their content."""

from hashlib import blake2b
from typing import Final, NamedTuple

STAGED: Final = 0
"""The `serial` of a part that counts only once a later part of its commit is stored."""
DEAD_LETTER_OWNER: Final = "letter/"
"""Precedes a dead letter's id in the `execution` of a row whose content is only key digests."""
AFTER_ALL_IDS: Final = "~"
"""Sorts after every character of `first_id` and `last_id`."""
ANY_EFFECT: Final = ""
"""Replaces the effect key in the links of an execution that has no journal to list its effects."""
TAKEN: Final = "taken"
"""The link that marks an execution which has received items through a step, not as its input."""


class JournalRow(NamedTuple):
    """A part of a top-level execution's journal. The first three fields are its key."""

    execution: str
    commit: str
    number: int
    serial: int
    """Increases with the position in the log."""
    origin: str
    """For a retry, a resume or a redrive, the first execution of its chain. Otherwise empty."""
    first_id: str
    last_id: str
    key_bytes: int
    content: bytes


class JournalEdit(NamedTuple):
    """New content for a stored part."""

    execution: str
    commit: str
    number: int
    content: bytes


class HandoverRow(NamedTuple):
    """The fact that an execution has received a queue item or a collected document."""

    execution: str
    link: str


def link_of(execution: str, effect_key: str) -> str:
    """Return the name under which the receiver of an effect's item is found."""
    return blake2b(f"{execution}/{effect_key}".encode(), digest_size=10).hexdigest()
