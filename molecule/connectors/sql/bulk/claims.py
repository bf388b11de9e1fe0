"""Describe which key of the effect ledger covers each document of a request."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field


@dataclass(frozen=True, slots=True)
class Claims:
    """The keys of a request's documents, which are identified by their index."""

    is_new: Sequence[bool]
    """Whether each document still has to be written."""
    own_keys: Mapping[int, str] = field(default_factory=dict)
    """The key of each document, new or not, that no group key covers."""
    new_groups: Mapping[str, Sequence[int]] = field(default_factory=dict)
    """The documents of each group key that this request has claimed, in the order of its bits."""
    earlier_groups: Mapping[int, tuple[str, int]] = field(default_factory=dict)
    """The group key under which a document was written before, and its position in that group."""
