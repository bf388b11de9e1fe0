"""Assertions that do not depend on a test runner and that `python -O` does not remove."""


def require(condition: object, message: str) -> None:
    """Raise `AssertionError` with the message unless the condition is true."""
    if not condition:
        raise AssertionError(message)
