"""The error of compiling or evaluating an expression."""

from typing import Final

TOO_SLOW: Final = "D1012"
TOO_MANY_STEPS: Final = "U1006"


class ExpressionError(Exception):
    """An error with its JSONata code, if it has one. `position` is a 0-based offset."""

    def __init__(
        self,
        message: str,
        *,
        code: str,
        position: int | None = None,
        limit: bool = False,
        hint: str = "",
    ) -> None:
        super().__init__(message)
        self.message, self.code, self.position, self.limit = message, code, position, limit
        self.hint = hint
        self.details: dict[str, str] = {}
        """Facts that locate the cause, which `model/runtime/failures/error_details.py` names."""
        self.took_too_long = code in (TOO_SLOW, TOO_MANY_STEPS)
