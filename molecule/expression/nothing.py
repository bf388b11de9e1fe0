"""The result of an expression that matches nothing."""

from typing import Final


class Nothing:
    """The type of `NOTHING`."""

    def __repr__(self) -> str:
        return "NOTHING"

    def __bool__(self) -> bool:
        return False


NOTHING: Final = Nothing()
"""The result of an expression that matches nothing. It differs from null, false and ""."""
