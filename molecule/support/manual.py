"""Read the pages of the manual, which a wheel holds as `molecule/docs`."""

import re
from pathlib import Path
from typing import Final

_PACKAGE: Final = Path(__file__).parents[1]
_FOLDERS: Final = (_PACKAGE / "docs", _PACKAGE.parent / "docs")
"""The location of the manual in a wheel, and in a source checkout."""
_PAGE: Final = re.compile(r"([\w-]{1,64}/){0,4}[\w-]{1,64}\.md", re.ASCII)


def read(page: str) -> str | None:
    """Return a page's Markdown without comments, or None if the manual has no such page."""
    if not _PAGE.fullmatch(page) or not (path := _root() / page).is_file():
        return None
    return re.sub(r"(?m)^<!--.*-->$", "", path.read_text(encoding="utf-8"))


def pages_in(folder: str) -> list[str]:
    """Return the paths of a folder's pages, without its index."""
    names = (path.name for path in (_root() / folder).glob("*.md"))
    return sorted(f"{folder}/{name}" for name in names if name != "README.md")


def anchor(heading: str) -> str:
    """Return the fragment with which a link names a heading."""
    return re.sub(r"[^\w -]", "", heading.lower()).replace(" ", "-")


def _root() -> Path:
    return next((folder for folder in _FOLDERS if folder.is_dir()), _FOLDERS[0])
