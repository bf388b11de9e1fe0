"""The replicated records through which scrubs are requested and voters report on them."""

from dataclasses import dataclass
from typing import Final

from molecule.node.access.records.record_store import RecordKind


@dataclass(frozen=True)
class ScrubRequest:
    """A request to all voters. The record's version is the log index at which it was made."""


@dataclass(frozen=True)
class ScrubReport:
    """One voter's last complete scrub, and the progress of its current one."""

    scrubbed_index: int = 0
    scrubbed_at_ms: int = 0
    """The start of the last complete scrub. Data that was deleted earlier has left the disk."""
    pinned_documents: int = 0
    fully_encrypted: bool = False
    key_rotation: int = 0
    """The log index of the last rotation request that is complete."""
    phase: str = ""
    percent: int = 0
    waiting_for: str = ""
    error: str = ""


REQUESTS: Final = RecordKind("scrub_request", ScrubRequest)
SCRUB: Final = "scrub"
ROTATE_KEY: Final = "rotate_key"
REPORTS: Final = RecordKind("scrub_report", ScrubReport)
"""Reports by node ID."""
