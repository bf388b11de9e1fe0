"""Find the position of a dead letter's row in its source list.

A document's id counts only the rows that its reader could parse, because effect keys derive from
it. A row's `unread_rows` property shows how many rows to add. If it does not, because the file had
too many bad rows, the reader's own dead letters do.
"""

import re
from array import array
from bisect import bisect_right
from collections import defaultdict
from collections.abc import Mapping
from dataclasses import dataclass, field
from functools import partial
from typing import Any, Final

from molecule.data.record_journal.journeys import UNREAD
from molecule.model.encoding.dead_letter_origin import LATER_STEPS_PROPERTY
from molecule.model.records import unread_rows

_POSITION: Final = re.compile(r"(?:(.*)\.)?([0-9]{1,18})")
"""A document id: its parent's id, and its zero-based position among its siblings."""
_UNREAD_SUFFIX: Final = f".{UNREAD}"


@dataclass(slots=True)
class _Reader:
    """A step that has rejected rows while it parsed its input."""

    step: str
    later_steps: set[str]
    first_rejection: list[int]
    positions: defaultdict[str, array[int]] = field(
        default_factory=lambda: defaultdict(partial(array, "q"))
    )
    """The positions of the rejected rows, by the id of their parent."""

    def feeds(self, step: str, dead_letter: str) -> bool:
        """Return whether it is certain that `step` got its rows from this reader.

        Two paths of a block may each read a list, whose rows then have the same ids, and a step's
        name does not show its path.
        """
        if "/" in self.step:
            return any(f"{step}/".startswith(f"{later}/") for later in self.later_steps)
        return _log_position(dead_letter) > self.first_rejection


class RecordNumbers:
    """Numbers the dead letters of one execution. Add all of them, and then call `finish`."""

    def __init__(self) -> None:
        self._readers: dict[str, _Reader] = {}
        self._parsed_before: dict[str, list[tuple[_Reader, array[int]]]] = {}
        """By parent: for each row that a reader rejected, the number of parsed rows before it."""

    def add(self, dead_letter: Mapping[str, Any]) -> None:
        """Note a dead letter if a reader rejected its row."""
        match = _POSITION.fullmatch(dead_letter["document"])
        if match is None or not (parent := match[1] or "").endswith(_UNREAD_SUFFIX):
            return
        step, written = dead_letter["step"], _log_position(dead_letter["id"])
        if step not in self._readers:
            self._readers[step] = _Reader(step, {dead_letter.get("stood_at") or ""}, written)
        reader = self._readers[step]
        reader.first_rejection = min(reader.first_rejection, written)
        for document in dead_letter["documents"] or ():
            later = (document.get("properties") or {}).get(LATER_STEPS_PROPERTY) or ""
            reader.later_steps.update(later.split())
        reader.positions[parent.removesuffix(_UNREAD_SUFFIX)].append(int(match[2]))

    def finish(self) -> None:
        """Sort the positions, which have arrived in any order."""
        for reader in self._readers.values():
            while reader.positions:
                parent, positions = reader.positions.popitem()
                counts = array("q", (one - at for at, one in enumerate(sorted(set(positions)))))
                self._parsed_before.setdefault(parent, []).append((reader, counts))

    def number(self, document: str, step: str, dead_letter: str, shift: int | None) -> int | None:
        """Return the position of a row from 1, or None if it is unknown.

        `shift` is the result of `shift_of`.
        """
        if (match := _POSITION.fullmatch(document)) is None:
            return None
        position = int(match[2])
        if shift:
            return position + shift + 1
        for reader, counts in self._parsed_before.get(match[1], ()):
            if reader.feeds(step, dead_letter):
                return position + bisect_right(counts, position) + 1
        return None if shift is None else position + 1


def shift_of(dead_letter: Mapping[str, Any]) -> int | None:
    """Return the number of unread rows that a row's property shows, or None if it has too many."""
    match, documents = _POSITION.fullmatch(dead_letter["document"]), dead_letter["documents"]
    if match is None or not documents:
        return 0
    properties = documents[0].get("properties") or {}
    match properties.get("trigger"):
        case {"record": int(number), "line": _} if match[1] is None:  # A row of a watched file.
            return number - int(match[2])
    return unread_rows.shift_of(properties, match[1], int(match[2]))


def source_id(document: str, shift: int | None) -> str:
    """Return a document's id as it would be if its reader had parsed every row."""
    if (match := _POSITION.fullmatch(document)) is None:
        return document
    parent = f"{match[1].removesuffix(_UNREAD_SUFFIX)}." if match[1] else ""
    return f"{parent}{int(match[2]) + (shift or 0)}"


def _log_position(dead_letter: str) -> list[int]:
    """Return the order in which a dead letter was committed. A hub appends `@SITE` to its ID."""
    return [int(part) for part in dead_letter.partition("@")[0].split(".")]
