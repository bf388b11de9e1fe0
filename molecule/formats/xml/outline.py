"""Tell an XML document that has no records from a document of another kind."""

from collections import Counter
from collections.abc import Sequence
from difflib import get_close_matches
from typing import Any, Final

from molecule.formats.records import UnreadableInput

_PATHS_MAX: Final = 200
_PATHS_SHOWN: Final = 5
_SIMILARITY_MIN: Final = 0.8
_XSI: Final = "{http://www.w3.org/2001/XMLSchema-instance}"
_ENVELOPES: Final = (
    "{http://schemas.xmlsoap.org/soap/envelope/}Body",
    "{http://www.w3.org/2003/05/soap-envelope}Body",
)
_ISO_20022: Final = "{urn:iso:std:iso:20022:"


class Outline:
    """The elements of a document in which no record has been found so far.

    `record` is the record's path from the root, or its bare name. `setting` names it in messages.
    """

    def __init__(self, record: Sequence[str], setting: str) -> None:
        self._record, self._setting = list(record), setting
        self._paths: Counter[str] = Counter()
        self._has_data = False
        self._reached = 0
        """The number of names at the start of the record's path that the document has."""
        self._instead: set[str] = set()
        """The names of the children of the last element that was reached."""
        self._is_repeated = self._is_envelope = False

    def start(self, path: list[str], element: Any) -> None:
        """Add an element that is not a record. `path` leads from the root to it."""
        if (joined := "/".join(path)) in self._paths or len(self._paths) < _PATHS_MAX:
            self._paths[joined] += 1
        self._has_data = self._has_data or not all(one.startswith(_XSI) for one in element.attrib)
        if len(path) != self._reached + 1 or path[:-1] != self._record[: self._reached]:
            return
        if path[-1] == self._record[self._reached]:
            self._reached += 1
            self._instead, self._is_repeated = set(), False
            self._is_envelope = _is_envelope(element.tag)
        elif len(self._instead) < _PATHS_MAX:
            self._is_repeated |= path[-1] in self._instead
            self._instead.add(path[-1])

    def end(self, element: Any) -> None:
        """Note the text of a complete element."""
        self._has_data = self._has_data or bool((element.text or "").strip())

    @property
    def has_other_elements(self) -> bool:
        """Whether there are other elements where the record's path ends in the document."""
        return bool(self._reached and self._instead)

    def describe(self, paths: Sequence[str] = ()) -> str:
        """Return the message that no record was found."""
        return (
            f"no element matches {self._setting} ({'/'.join(self._record)}); the file has "
            f"{', '.join((paths or list(self._paths))[:_PATHS_SHOWN])}"
        )

    def require_same_kind(self) -> None:
        """Raise `UnreadableInput` unless the document is of the right kind, without records."""
        name = _bare_name(self._record[-1])
        similar = [
            path
            for path, count in self._paths.items()
            if _bare_name(path) == name
            or (count > 1 and get_close_matches(name, [_bare_name(path)], cutoff=_SIMILARITY_MIN))
        ]
        if similar:
            raise UnreadableInput(self.describe(similar))
        if len(self._record) == 1 and self._has_data:
            root = next(iter(self._paths))
            raise UnreadableInput(
                f"{self.describe()}; if {root} is the right kind of document and may have no "
                f"records, set {self._setting} to their path, such as {root}/{self._record[0]}"
            )
        if self.has_other_elements and self._is_replaced():
            parent = "/".join(self._record[: self._reached])
            raise UnreadableInput(
                f"the document is of another kind: {parent} has "
                f"{', '.join(sorted(self._instead)[:_PATHS_SHOWN])}, but {self._setting} expects "
                f"{self._record[self._reached]}"
            )

    def _is_replaced(self) -> bool:
        """Return whether the other elements take the place of the missing one.

        Otherwise they accompany it, as a header does, or the balances of a day without entries.
        """
        if self._is_envelope:
            return True
        if self._reached == len(self._record) - 1:
            return len(self._instead) == 1 and self._is_repeated
        return len(self._instead) == 1 or self._reached == 1


def _is_envelope(tag: str) -> bool:
    """Return whether an element's standard says that its child is the message."""
    return tag in _ENVELOPES or (tag.startswith(_ISO_20022) and tag.endswith("}Document"))


def _bare_name(path: str) -> str:
    return path.rpartition("/")[2].rpartition(":")[2].casefold()
