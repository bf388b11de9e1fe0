"""Translate strings of the replicated state into the wording that users read.

The stored strings feed the state hash, so they cannot change without a new rules version. The
wording here can change freely. A string without a translation is displayed as it is stored.
"""

import re
from collections.abc import Mapping
from dataclasses import replace
from typing import Final

from molecule.model.alerting.notifications import Notification

_CHANGES: Final[Mapping[str, Mapping[str, str]]] = {
    "deployment": {
        r"version (\S+) is the first one here": r"deployed version \1 (first deployment)",
        r"its trigger is (on|off)": r"trigger turned \1",
    },
    "settings": {"other settings": "settings changed"},
    "lever": {
        r"(\w+), what ran is cancelled": r"\1; running executions cancelled",
        "fired by hand": "fired manually",
        "went back to an earlier place": "rewound to an earlier position",
        "settled": "released",
        r"limit (\d+) in (\d+) ms": r"rate limit set to \1 per \2 ms",
        "no limit": "rate limit override removed",
    },
    "table": {"row put": "row written"},
    "purge": {r"purged of what had ended: (.*)": r"purged data of finished executions: \1"},
    "maintenance": {"off: its time is over": "off: the maintenance window expired"},
    "log_level": {
        "is as ever": "log level override removed",
        r"is (\w+) for (\d+) s": r"log level set to \1 for \2 s",
    },
    "drain": {
        "drains": "draining",
        "drains, because it is about to stop": "draining before shutdown",
        "takes work again": "accepts work again",
    },
    "membership": {
        r"let in as (\w+)": r"joined as a \1",
        r"made for a (\w+)": r"created for a \1",
        "left for good": "removed from the cluster",
    },
    "node": {
        r"is new, software (.*)": r"registered for the first time, version \1",
        "ended": "stopped running",
        "was given up, because it was silent": "declared lost after its lease expired",
    },
    "upgrade": {
        r"runs (.+) instead of (.+)": r"changed from version \2 to \1",
        r"finalized: rules (\d+), no way back": r"finalized at rules version \1; cannot roll back",
    },
    "restore": {
        "goes on from a backup: what was active is held": (
            "restored from a backup; active executions are held"
        ),
        "goes on from one survivor: what was active is held": (
            "recovered from one surviving voter; active executions are held"
        ),
        r"released, assumed of its effects: (.*)": r"released; assumption about its effects: \1",
    },
    "leader": {
        "leads": "became leader",
        r"leads instead of (.+)": r"became leader, replacing \1",
    },
}
"""By kind of change history entry: a pattern for the whole stored text, and its replacement."""

_BULK_DETAILS: Final = {"no action for many says this": "a bulk action cannot run this command"}


def change(kind: str, text: str) -> str:
    """Return the display text of a change history entry."""
    for pattern, wording in _CHANGES.get(kind, {}).items():
        if match := re.fullmatch(pattern, text):
            return match.expand(wording)
    return text


def bulk_detail(detail: str) -> str:
    """Return the display text of the reason why a bulk action rejected an item."""
    return _BULK_DETAILS.get(detail, detail)


def notification(stored: Notification) -> Notification:
    """Return the notification with the title that recipients read."""
    if stored.kind != "deadline":
        return stored
    title = stored.title.replace(
        "gave an odd number of documents", "produced an unexpected number of documents"
    )
    return replace(stored, title=title)
