"""List the how-to guides, and return a page of the manual in parts that an assistant can read."""

import asyncio
import posixpath
import re
from collections.abc import Iterator, Mapping
from typing import Final, NamedTuple

from molecule.model.errors import NotFound
from molecule.model.operations import guidance
from molecule.node.design import word_search
from molecule.node.operation_handlers import View, handles_read
from molecule.support import manual

_FOLDER: Final = "how-to"
_TEXT_LENGTH_MAX: Final = 16_000
_CODE: Final = r"^ *```.*?^ *```"
_CODE_OR_HEADING: Final = re.compile(rf"{_CODE}|^(#+) +([^\n]+)", re.MULTILINE | re.DOTALL)
_CODE_OR_LINK: Final = re.compile(
    rf"{_CODE}|`[^`\n]*`|\]\(([\w./-]+\.md)?(#[\w-]+)?\)", re.MULTILINE | re.DOTALL
)


class _Heading(NamedTuple):
    level: int
    anchor: str
    offset: int


class GuideQueries:
    """Reads the manual of this node's release."""

    @handles_read(guidance.LIST_GUIDES)
    async def _list(self, _name: str, query: Mapping[str, str]) -> View:
        guides = await asyncio.to_thread(find, query.get("q", ""))
        return {"items": guides[: int(query.get("limit", len(guides)))]}

    @handles_read(guidance.GET_GUIDE)
    async def _get(self, name: str, _query: Mapping[str, str]) -> View:
        return await asyncio.to_thread(read, name)


def find(query: str) -> list[dict[str, str]]:
    """Return the guides that match the query, with their titles and first paragraphs."""
    texts = {page: manual.read(page) or "" for page in manual.pages_in(_FOLDER)}
    guides = []
    for page, text in texts.items():
        title, _, body = text.strip().partition("\n")
        summary = " ".join(with_full_links(page, body).strip().partition("\n\n")[0].split())
        guides.append({"page": page, "title": title.lstrip("# "), "summary": summary})
    return word_search.ranked(
        guides, query, lambda guide: (guide["title"], guide["summary"], texts[guide["page"]])
    )


def read(link: str) -> View:
    """Return the page or section that a link names. A long one ends before a heading."""
    page, _, anchor = link.partition("#")
    if (source := manual.read(page)) is None:
        raise NotFound(
            f"the manual has no page {page}: use a whole path, such as {_FOLDER}/NAME.md, from the "
            "list of guides or from a link in README.md"
        )
    text = with_full_links(page, source)
    headings = list(_headings(text))
    start, end = 0, len(text)
    if anchor:
        first = next((each for each in headings if each.anchor == anchor), None)
        if first is None:
            anchors = ", ".join(each.anchor for each in headings)
            raise NotFound(f"{page} has no section {anchor} (sections: {anchors})")
        start = first.offset
        peers = (each for each in headings if each.offset > start and each.level <= first.level)
        end = next((each.offset for each in peers), end)
    inner = [each for each in headings if start < each.offset < end]
    if inner and end - start > _TEXT_LENGTH_MAX:
        fitting = (each.offset for each in inner if each.offset - start <= _TEXT_LENGTH_MAX)
        end = max(fitting, default=inner[0].offset)
    more = [f"{page}#{each.anchor}" for each in inner if each.offset >= end]
    return {"page": page, "text": text[start:end].strip(), "more": more}


def _headings(text: str) -> Iterator[_Heading]:
    anchors: list[str] = []
    for match in _CODE_OR_HEADING.finditer(text):
        if match[1]:
            anchor = manual.anchor(re.sub(r"\]\([^)]*\)", "", match[2]))
            repeats = anchors.count(anchor)
            anchors.append(anchor)
            unique = f"{anchor}-{repeats}" if repeats else anchor
            yield _Heading(len(match[1]), unique, match.start())


def with_full_links(page: str, text: str) -> str:
    """Write each link to the manual from its root, so that it can be requested as it is."""

    def rewrite(match: re.Match[str]) -> str:
        if not (match[1] or match[2]):
            return match[0]
        target = posixpath.join(posixpath.dirname(page), match[1]) if match[1] else page
        return f"]({posixpath.normpath(target)}{match[2] or ''})"

    return _CODE_OR_LINK.sub(rewrite, text)
