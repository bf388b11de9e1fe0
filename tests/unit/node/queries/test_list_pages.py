"""Lists that are held in memory honour `limit` and `cursor`."""

import pytest

from molecule.model.errors import InvalidInput
from molecule.node.queries.list_pages import page_of

ITEMS = [{"n": number} for number in range(5)]


def test_pages_cover_the_list_once() -> None:
    first = page_of(ITEMS, {"limit": "3"})
    second = page_of(ITEMS, {"limit": "3", "cursor": first["next"]})
    assert (first["items"], second["items"], second["next"]) == (ITEMS[:3], ITEMS[3:], None)


def test_a_request_without_a_limit_gets_everything() -> None:
    assert page_of(ITEMS, {}) == {"items": ITEMS, "next": None}


def test_an_invalid_cursor_is_refused() -> None:
    with pytest.raises(InvalidInput, match="previous page"):
        page_of(ITEMS, {"cursor": "-1"})
