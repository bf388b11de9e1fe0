"""Warn about the changes that a run has copied although they may not be a user's edits.

Each of them can also be an ordinary edit, so holding it would stop a sync that is right.
"""

from collections import Counter
from dataclasses import dataclass, field
from enum import Enum
from typing import Final

from molecule.model.sync.links import SIDE_NAMES, SOURCE, Intent, Link, RecordId, WriteKind
from molecule.model.sync.trails import Trail

_IDS_SHOWN_MAX: Final = 5
_PENDING_MAX: Final = 10_000
_FORMER_STATES_MIN: Final = 3


class Sign(Enum):
    """The reason why a change may not be a user's edit. Links store the numbers; 7 is reserved."""

    WRITE_REVERTED = 1
    FORMER_VALUES = 2
    """This counts only if most of a side's changes have it."""
    CREATED_TOGETHER = 3
    NEW_ID = 4
    NEW_MATCH = 5
    AFTER_LOST_RESPONSE = 6
    COPY_WITH_NEW_MATCH = 8


_RESTORED: Final = "it may have been restored from a backup"
_UNRELATED: Final = "but with other contents, so the two may be unrelated"
_REUSED: Final = "so it may have given the ID to a different record"
_EFFECT: Final = "so that write may have changed them"
_ACCEPT: Final = "if this is usual, set `restores: accept`"
_DATED: Final = "if this is usual, declare its `changed`, or set `restores: accept`"
_OWNER: Final = "if the {side} computes the field, set `owner: {side}`"
_TEXTS: Final = {
    Sign.WRITE_REVERTED: (f"shows values from before the sync's write, so {_RESTORED}", _DATED),
    Sign.FORMER_VALUES: (f"shows former values again, so {_RESTORED}", _DATED),
    Sign.CREATED_TOGETHER: (
        f"lacks all records that were new in one period, so {_RESTORED}",
        _ACCEPT,
    ),
    Sign.NEW_ID: (f"has a new record with a former one's match values, {_UNRELATED}", _ACCEPT),
    Sign.NEW_MATCH: (f"has changed a match value along with other values, {_REUSED}", _ACCEPT),
    Sign.AFTER_LOST_RESPONSE: (
        f"showed other values after an interrupted write, {_EFFECT}",
        _OWNER,
    ),
    Sign.COPY_WITH_NEW_MATCH: (
        "has deleted a record whose copy had a new match value, so the two may be unrelated",
        _ACCEPT,
    ),
}
_OF_RESTORES: Final = (Sign.WRITE_REVERTED, Sign.FORMER_VALUES)


def with_sign(trail: Trail | None, side: int, sign: Sign) -> Trail:
    """Return a trail that keeps a sign for the run that will copy the change."""
    return (trail or Trail())._replace(suspected=(side, sign.value))


@dataclass(slots=True)
class Suspicions:
    """The signs of one run. A side is always the one from which the change comes."""

    _pending: dict[tuple[str, int, str], Sign] = field(default_factory=dict)
    _updates: Counter[int] = field(default_factory=Counter)
    _copied: dict[tuple[str, int, Sign], list[RecordId]] = field(default_factory=dict)

    def suspect(self, record: str, side: int, link: Link, sign: Sign) -> None:
        """Note a sign, which counts once the change is copied."""
        if len(self._pending) < _PENDING_MAX:
            self._pending[record, side, str(link.ids)] = sign

    def note_write(self, record: str, link: Link, intent: Intent) -> None:
        """Count a write that may have taken effect."""
        side = 1 - intent.side
        self._updates[side] += intent.kind is WriteKind.UPDATE
        if self._pending and (sign := self._pending.pop((record, side, str(link.ids)), None)):
            self._copied.setdefault((record, side, sign), []).append(link.ids[SOURCE])

    def warnings(self, record: str, undo_command: str) -> list[str]:
        """Describe a record type's suspicious changes. Without a history, the command is empty."""
        lines = []
        for (name, side, sign), ids in self._copied.items():
            if name != record or (sign is Sign.FORMER_VALUES and not self._has_gone_back(side)):
                continue
            cause, cure = _TEXTS[sign]
            shown = ", ".join(map(str, ids[:_IDS_SHOWN_MAX]))
            more = f" and {len(ids) - _IDS_SHOWN_MAX:,} more" if len(ids) > _IDS_SHOWN_MAX else ""
            selection = f"--record {record}" + (" --id ID" if len(ids) <= _IDS_SHOWN_MAX else "")
            undo = (
                f"to reverse that, run `{undo_command} {selection}`, and " if undo_command else ""
            )
            lines.append(
                f"warning: the {SIDE_NAMES[side]} {cause}; the run has copied this for {record} "
                f"{shown}{more} (source IDs); {undo}{cure.format(side=SIDE_NAMES[side])}"
            )
        return lines

    def _has_gone_back(self, side: int) -> bool:
        """Return whether most changes went back. Some counters and statuses always do."""
        count = sum(
            len(ids)
            for (_, own, sign), ids in self._copied.items()
            if own == side and sign in _OF_RESTORES
        )
        return count >= _FORMER_STATES_MIN and 2 * count > min(self._updates[side], _PENDING_MAX)
