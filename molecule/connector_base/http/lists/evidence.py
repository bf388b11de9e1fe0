"""Recognise the common fields and headers with which a page describes the rest of its list."""

import re
import zlib
from collections.abc import Mapping, Sequence
from difflib import get_close_matches
from typing import Any, Final

from molecule.connector_base.http.lists.completeness import Certainty, Sign
from molecule.connector_base.http.responses.common_errors import NO_ERROR

_TOTAL_HEADERS: Final = ("x-total-count", "x-wp-total", "x-total", "content-range")
_PAGE_COUNT_HEADERS: Final = ("x-wp-totalpages", "x-total-pages")
_ENVELOPES: Final = ("meta", "links", "_links", "paging", "pagination", "meta.pagination")
_FURTHER_ENVELOPES: Final = ("pageInfo", "page_info", "page", "response_metadata", "info")
_TOTALS: Final = ("totalcount", "totalelements", "totalitems", "totalresults", "@odata.count")
_VAGUE_TOTALS: Final = ("total", "count")
"""Some APIs give these names to the size of the page."""
_RARE_TOTALS: Final = re.compile(
    r"i?total(records?|rows?|hits|entries|matches|objects|items?|results?)(count)?|"
    r"(records?|rows|items|results)total|numfound|nbhits|hitstotal"
)
_FILTERED_TOTALS: Final = ("recordsfiltered", "itotaldisplayrecords", "filteredcount")
"""With one of these, the other total also counts the items that the query leaves out."""
_INCOMPLETE: Final = re.compile(
    r"(is)?(incomplete(results?|search)|partialresults?|timedout|terminatedearly)"
)
_TRUNCATED: Final = ("truncated", "istruncated")
_PAGE_NUMBER: Final = re.compile(r"(current)?page(number|no)?")
_FIRST_LINK: Final = re.compile(r"""page\w*=0(?:&[^>]*)?>\s*;\s*rel="?first""", re.IGNORECASE)
_MORE: Final = re.compile(r"has(more|next).*|more(records|results)?")
_LAST: Final = re.compile(r"(is)?last(page)?")
_PAGE_COUNT: Final = re.compile(r"(total|num|nb|numberof)pages|(total|last)page|pagecount")
_EARLIER: Final = re.compile(r"hasprev(ious)?(page)?")
_FIRST: Final = re.compile(r"(is)?first(page)?")
_FAILURE: Final = re.compile(r"err(ors?)?(code|msg|message|description)?|fault|failure|exception")
_POSITIONAL: Final = re.compile(r"[?&][^=&]*(page|offset|skip|start)[^=&]*=\d+(&|$)", re.IGNORECASE)
_NEXT: Final = re.compile(
    r"(@odata\.)?next(page|records)?(cursor|token|link|ur[il]|marker|key)?|"
    r"(next)?continuation(token)?|lastevaluatedkey"
)
_STATUS_CODES: Final = ("code", "status", "statuscode")
_ERROR_STATUSES: Final = (401, 403, 408, 429, 500, 502, 503, 504)
"""Some APIs answer 400 or 404 after the last page."""
_SIMILARITY_MIN: Final = 0.85


class Evidence:
    """The undeclared fields around the items of one page. `path` leads to the items."""

    def __init__(self, body: Any, headers: Mapping[str, str], path: Sequence[str] = ()) -> None:
        self._headers = headers
        self._fields: dict[str, tuple[str, Any]] = {}
        """The path and the value of each field, by its name without case or underscores."""
        parents = dict.fromkeys((tuple(path[:-1]), ()))
        for parent in parents:
            for envelope in (*_FURTHER_ENVELOPES, *_ENVELOPES, ""):
                place = (*parent, *filter(None, envelope.split(".")))
                # Inside a record, `total` is more often an amount of money.
                is_record = bool(parent) or envelope in _FURTHER_ENVELOPES
                for name, value in _fields_at(body, place).items():
                    plain = str(name).lower().replace("_", "").replace("-", "")
                    if not (is_record and plain in _VAGUE_TOTALS):
                        self._fields[plain] = (".".join((*place, str(name))), value)
        if (hits := _fields_at(body, ("hits",)).get("total")) is not None:
            count = hits.get("value") if isinstance(hits, dict) else hits
            self._fields["hitstotal"] = ("hits.total", count)

    def total(self, page_size: int, *, may_be_money: bool = False) -> int | None:
        """Return the number of items on all pages, if the page states it."""
        stated: list[Any] = [
            self._headers.get(name, "").rpartition("/")[2] for name in _TOTAL_HEADERS
        ]
        stated += map(self._value, _TOTALS)
        is_last = "next" in self._fields and not self._value("next")
        names = (*self._rare_totals(), *(() if may_be_money and not is_last else _VAGUE_TOTALS))
        vague = (count_of(self._value(name)) for name in names)
        stated += [one for one in vague if one and (one > page_size or is_last)]
        return _first_count(stated)

    def page_count(self, page_size: int) -> int | None:
        """Return the number of pages, if the page states it."""
        stated = [
            value
            for plain, (_, value) in self._fields.items()
            # Some APIs give the name `pageCount` to the size of the page.
            if _PAGE_COUNT.fullmatch(plain) and (plain, value) != ("pagecount", page_size)
        ]
        return _first_count([*map(self._headers.get, _PAGE_COUNT_HEADERS), *stated])

    def earlier_page(self) -> Sign | None:
        """Return the evidence that another page precedes this one."""
        for plain, (name, value) in self._fields.items():
            if isinstance(value, bool) and (_EARLIER if value else _FIRST).fullmatch(plain):
                return Sign(f"`{name}` is {str(value).lower()}", Certainty.LIKELY)
            number = count_of(value)
            if (_PAGE_NUMBER.fullmatch(plain) and number == 2) or (plain, number) == (
                "firstpage",
                0,
            ):
                return Sign(f"`{name}` is {number}", Certainty.LIKELY)
        if _FIRST_LINK.search(self._headers.get("link", "")):
            return Sign("the `Link` header names page 0 as the first", Certainty.LIKELY)
        return None

    def omission(self) -> str:
        """Return the wording of a field by which the server admits to leaving items out, or ""."""
        for plain, (name, value) in self._fields.items():
            if value is True and _INCOMPLETE.fullmatch(plain):
                return f"`{name}` is true"
        return ""

    def notes(self, *, is_only_page: bool) -> dict[int, Sign]:
        """Return the fields that may describe a failure, by a digest that other pages can share."""
        notes = {}
        for plain, (name, value) in self._fields.items():
            is_failure = _FAILURE.fullmatch(plain) is not None or (
                plain in _STATUS_CODES and count_of(value) in _ERROR_STATUSES
            )
            is_failure &= not (isinstance(value, str) and value.lower() in NO_ERROR)
            # Only another page could show that a field such as `errmsg` is usual.
            if value and is_failure and (not is_only_page or plain in ("error", "errors")):
                sign = Sign(f"`{name}` has a value", Certainty.LIKELY)
                notes[zlib.crc32(ascii((name, value)).encode())] = sign
            elif value and isinstance(value, str | list | dict) and "prev" not in plain:
                sign = Sign(f"only this page has `{name}`", Certainty.POSSIBLE)
                notes[zlib.crc32(ascii(name).encode())] = sign
        return notes

    def flag(self) -> tuple[bool | None, str]:
        """Return whether a field such as `has_more` announces a further page, and its wording."""
        for plain, (name, value) in self._fields.items():
            text = str(value).lower() if isinstance(value, int | str) else ""
            if _MORE.fullmatch(plain) and text in ("true", "false", "1", "0"):
                return text in ("true", "1"), f"`{name}` is {text}"
            if _LAST.fullmatch(plain) and isinstance(value, bool):
                return not value, f"`{name}` is {text}"
        return None, ""

    def truncation(self) -> str:
        """Return the wording of a field that marks the page as cut off, or ""."""
        marks = (self._fields[plain][0] for plain in _TRUNCATED if self._value(plain) is True)
        return next((f"`{name}` is true" for name in marks), "")

    def next_field(self) -> str:
        """Return the path of a field that seems to hold the next cursor or URL, or ""."""
        fields = self._fields.items()
        return next(
            (name for plain, (name, value) in fields if value and _NEXT.fullmatch(plain)), ""
        )

    def instead_of(self, path: str) -> Sign | None:
        """Return the evidence of a further page, if the field at `path` is absent."""
        wanted = path.rpartition(".")[2].lower().replace("_", "")
        names = {plain: name for plain, (name, value) in self._fields.items() if value}
        for close in get_close_matches(wanted, names, cutoff=_SIMILARITY_MIN):
            # The same name in another place may only repeat the request's position.
            if close != wanted or names[close].count(".") == path.count(".") == 0:
                wording = f"`{path}` is missing, but `{names[close]}` has a value"
                return Sign(wording, Certainty.LIKELY)
        if self._value("done") is False:
            return Sign("`done` is false", Certainty.LIKELY)
        name, offset = self._fields.get("offset", ("", None))
        if isinstance(offset, str) and offset not in ("", "0", "1"):
            return Sign(f"`{name}` has a value", Certainty.LIKELY)
        return None

    def shows_end(self, size: int) -> bool:
        """Return whether a page that names no further one gives evidence of being the only one."""
        counts = (count_of(self._value(name)) for name in ("total", *_TOTALS, *self._rare_totals()))
        return (
            "link" in self._headers
            or self.flag()[0] is False
            or size in (self.total(size), *counts)
            or self.page_count(size) == 1
            or any(map(_NEXT.fullmatch, self._fields))
        )

    def _rare_totals(self) -> list[str]:
        filtered: list[str] = [plain for plain in _FILTERED_TOTALS if plain in self._fields]
        return filtered or list(filter(_RARE_TOTALS.fullmatch, self._fields))

    def _value(self, plain: str) -> Any:
        return self._fields.get(plain, ("", None))[1]


def is_positional(path: str) -> bool:
    """Return whether a URL seems to select its page by a number or an offset."""
    return _POSITIONAL.search(path) is not None


def count_of(value: Any) -> int | None:
    """Return a whole number that may be written as a string, or None for any other value."""
    return int(value) if isinstance(value, str | int) and str(value).isdecimal() else None


def _first_count(values: list[Any]) -> int | None:
    return next((one for one in map(count_of, values) if one is not None), None)


def _fields_at(value: Any, path: Sequence[str]) -> Mapping[Any, Any]:
    for name in path:
        value = value.get(name) if isinstance(value, dict) else None
    return value if isinstance(value, dict) else {}
