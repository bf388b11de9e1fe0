"""The interface between a template and the syntax around its values."""

import re
from collections.abc import Collection, Sequence
from typing import Final, NamedTuple

from molecule.expression.engine import sources_of
from molecule.expression.expression import Expression

SLOT: Final = "\0"
"""Stands for a placeholder in the literal text around another one."""


class Value(NamedTuple):
    """The result of a placeholder, with the evidence of how it was made."""

    part: Expression
    text: str
    is_escaped: bool
    """Whether the type or the expression says that the text is escaped for HTML and XML."""

    @property
    def source(self) -> str:
        """The placeholder's expression."""
        return self.part.source.strip()

    @property
    def is_literal(self) -> bool:
        """Whether the expression only chose this text, which the author wrote."""
        return f'"{self.text}"' in self.source or f"'{self.text}'" in self.source

    @property
    def may_be_escaped_earlier(self) -> bool:
        """Whether the version was written for a release in which authors did all the escaping."""
        return self.part.engine is not None and self.part.engine.guards.markup

    def is_made_with(self, pattern: str) -> bool:
        """Return whether the expression, or a custom function that it calls, has this pattern."""
        return any(re.search(pattern, source) for source in sources_of(self.part.program))

    def doubt(self, problem: str, as_text: str) -> ValueError:
        """Return the error for a value of which only the author knows whether it is text."""
        return ValueError(
            f"{problem}; to insert it as it is, write ${{$raw({self.source})}}, and to keep it as "
            f"text, {as_text}"
        )


class Position(NamedTuple):
    """A placeholder's syntax, and the literal text of that syntax around it."""

    place: Place
    before: str
    after: str


class Place:
    """The syntax around a template's values."""

    covers_whole_value = False
    """Whether a template that is only one placeholder is encoded too."""

    def inner(self, before: str, after: str) -> Position | None:  # noqa: ARG002
        """Return the syntax that is nested here, such as a link in HTML. It encodes first."""
        return None

    def keeps(self, value: Value, before: str, after: str) -> bool:  # noqa: ARG002
        """Return whether a value already has this syntax. Raises `ValueError` if in doubt."""
        return False

    def encode(self, value: str, before: str, after: str) -> str:  # noqa: ARG002
        """Encode a value between these literal texts. Raises `ValueError` if it cannot be."""
        return value

    def escapes(self, before: str) -> re.Pattern[str] | None:  # noqa: ARG002
        """Return the pattern of the escapes that are valid after this literal text, if any."""
        return None

    def check_blank(self, before: str, after: str) -> None:
        """Raise `ValueError` if a blank value is not allowed between these rendered texts."""

    def join(self, pieces: Sequence[str], texts: Collection[int]) -> str:  # noqa: ARG002
        """Join a template's pieces, of which those at the indexes in `texts` are users' text."""
        return "".join(pieces)
