"""The replicated record of an erasure, from which it is repeated after a restore."""

from dataclasses import dataclass
from typing import Final

from molecule.node.access.records.record_store import RecordKind

IDS_MAX: Final = 500
"""The most ids in each list of a record. The business key finds any further executions."""


@dataclass(frozen=True, slots=True)
class Erasure:
    """An erasure, without the value of its business key."""

    environment: str
    at_ms: int
    generation: int
    """The number of the cluster generation in which the erasure was last applied."""
    key_name: str = ""
    key_digest: str = ""
    executions: tuple[str, ...] = ()
    related: tuple[str, ...] = ()
    include: tuple[str, ...] = ()
    exclude: tuple[str, ...] = ()
    cancel: bool = False
    shared: tuple[str, ...] = ()
    """The executions from which only the person's records are removed."""
    journal_digest: str = ""


ERASURES: Final = RecordKind("erasure", Erasure)
