"""Find a document's position in a long list by its id, with a few bytes of memory per row.

The ids of a long list differ mostly in one number. Positions are stored in pages of consecutive
numbers, under the text before and after the first number of the id that is beyond the first page.
"""

import re
from array import array
from collections.abc import Iterator, Sequence
from typing import Final

from molecule.data.rows.row_batches import Rows
from molecule.model.naming.ids import DocumentId

ABSENT: Final = -1
_PAGE: Final = 100
_NUMBER: Final = re.compile(r"(?<![^.])[1-9][0-9]{2,17}(?![^.])")
_EMPTY_PAGE: Final = array("i", [ABSENT] * _PAGE)


def lineage(document: DocumentId) -> Iterator[DocumentId]:
    """Yield the id and then its ancestors' ids, for example `7.2.0`, `7.2`, `7`."""
    name = str(document)
    yield document
    while (cut := name.rfind(".")) > 0:
        name = name[:cut]
        yield DocumentId(name)


class RowIndex:
    """The position of each document of a list."""

    def __init__(self) -> None:
        self.count = 0
        self._pages: dict[tuple[str, str], dict[int, array[int]]] = {}
        self._named: dict[str, int] = {}

    def add(self, rows: Rows) -> None:
        """Append the ids of these rows."""
        head, numbers = _numbered(rows)
        if numbers is None:
            for position, name in enumerate(rows.document_ids(), self.count):
                self._put(name, position)
        else:
            pages = self._pages.setdefault((head, ""), {})
            for position, number in enumerate(numbers, self.count):
                if page := pages.get(number // _PAGE):
                    page[number % _PAGE] = position
                else:
                    self._put(f"{head}{number}", position)
        self.count += rows.count

    def position(self, name: str) -> int:
        """Return the position of the document with this id, or `ABSENT`."""
        match = _NUMBER.search(name)
        if match is None:
            return self._named.get(name, ABSENT)
        pages, number = self._pages.get((name[: match.start()], name[match.end() :])), int(match[0])
        return pages.get(number // _PAGE, _EMPTY_PAGE)[number % _PAGE] if pages else ABSENT

    def origin(self, name: DocumentId) -> int:
        """Return the position of this document or of its nearest ancestor, or `ABSENT`."""
        for each in lineage(name):
            if (position := self.position(each)) != ABSENT:
                return position
        return ABSENT

    def origins(self, rows: Rows) -> list[int]:
        """Return the `origin` of each row."""
        head, numbers = _numbered(rows)
        if numbers is None:
            return list(map(self.origin, rows.document_ids()))
        page, named = self._pages.get((head, ""), {}).get, self._named.get
        positions = [
            page(number // _PAGE, _EMPTY_PAGE)[number % _PAGE]
            if number >= _PAGE
            else named(f"{head}{number}", ABSENT)
            for number in numbers
        ]
        shared = self.origin(DocumentId(rows.parent))
        if shared == ABSENT:
            return positions
        return [shared if position == ABSENT else position for position in positions]

    def _put(self, name: str, position: int) -> None:
        match = _NUMBER.search(name)
        if match is None:
            self._named[name] = position
            return
        pages = self._pages.setdefault((name[: match.start()], name[match.end() :]), {})
        page, offset = divmod(int(match[0]), _PAGE)
        if page not in pages:
            pages[page] = _EMPTY_PAGE[:]
        pages[page][offset] = position


def _numbered(rows: Rows) -> tuple[str, Sequence[int] | None]:
    """Return the start of all ids, and their last numbers if those select the pages."""
    head = f"{rows.parent}." if rows.parent else ""
    return head, None if _NUMBER.search(rows.parent) else rows.numbers()
