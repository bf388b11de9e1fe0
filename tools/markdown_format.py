"""Markdown formatting shared by the generators."""

import re
from collections.abc import Iterable, Sequence

from pydantic import BaseModel
from pydantic_core import PydanticUndefined


def table(headings: Sequence[str], rows: Iterable[Sequence[str]]) -> str:
    """Format a table. A `|` inside a cell becomes `/`, because it would end the cell."""
    lines = [headings, ["---"] * len(headings), *rows]
    return "\n".join(f"| {' | '.join(cell.replace('|', '/') for cell in line)} |" for line in lines)


def code_list(names: Iterable[str]) -> str:
    """Format names as inline code, separated by commas."""
    return ", ".join(f"`{name}`" for name in names)


def slug(title: str, separator: str = "-") -> str:
    """Return the anchor that GitHub gives to a heading."""
    return re.sub(r"[^\w\- ]", "", title.lower()).replace(" ", separator)


def default_value(value: object) -> str:
    """Format a default as it is written in YAML, or return an empty string if there is none."""
    if value is None or value is PydanticUndefined or isinstance(value, BaseModel):
        return ""
    if isinstance(value, str | tuple | dict) and not value:
        return "empty"
    return f"`{str(value).lower() if isinstance(value, bool) else value}`"
