"""Warn about a mapped field that no document of a list has, which is usually a renamed header."""

import difflib
import re
from collections.abc import Iterable, Iterator
from functools import lru_cache
from itertools import islice
from typing import Final

from molecule.engine.state.document_lists import DocumentList
from molecule.engine.state.list_operations import Lists
from molecule.model.document import is_batch

_CANDIDATES_MAX: Final = 500
_NAME_LENGTH_MAX: Final = 100
_WARNINGS_MAX: Final = 5
_LIKELY_SIMILARITY: Final = 0.8
_SEPARATORS: Final = re.compile(r"[\W_]+")


def warning(mapped: tuple[str, ...], documents: DocumentList, lists: Lists) -> str:
    """Return a line for each of the mapped fields that all documents lack.

    A single document often lacks an optional field, so it counts only if it has a similar one.
    """
    missing, first = set(mapped), documents.items[0].value
    if type(first) is dict and missing <= first.keys():
        return ""
    seen: dict[str, None] = {}
    for names in _field_names(documents, lists):
        missing.difference_update(names)
        if not missing:
            return ""
        if len(seen) < _CANDIDATES_MAX:
            seen |= dict.fromkeys(islice(names, _CANDIDATES_MAX))
    unused = tuple(name[:_NAME_LENGTH_MAX] for name in seen if name not in mapped)
    is_single, lines = documents.count == 1, []
    for name in islice(filter(missing.__contains__, mapped), _WARNINGS_MAX) if seen else ():
        nearest = _nearest(name, unused, _LIKELY_SIMILARITY if is_single else 0)
        if nearest or not is_single:
            hint = f"the nearest is `{nearest}`" if nearest else "check the source's columns"
            lines.append(f"warning: no input document has the field `{name}`; {hint}")
    return "\n".join(lines)


def _field_names(documents: DocumentList, lists: Lists) -> Iterator[Iterable[str]]:
    for document in documents:
        values = [document.value]
        if is_batch(document):
            rows = lists.store.load(document)
            values = [dict.fromkeys(rows.names)] if rows.names else rows.values()
        yield from (value for value in values if type(value) is dict)


@lru_cache(maxsize=256)
def _nearest(name: str, candidates: tuple[str, ...], similarity_min: float) -> str:
    by_letters = {_letters(candidate): candidate for candidate in candidates}
    matches = difflib.get_close_matches(_letters(name), by_letters, n=1, cutoff=similarity_min)
    return by_letters[matches[0]] if matches else ""


def _letters(name: str) -> str:
    return _SEPARATORS.sub("", name).casefold()
