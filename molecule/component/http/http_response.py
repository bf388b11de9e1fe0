"""The HTTP response that the `respond` step sends to the caller of an execution.

The step validates the contents. The size is checked again when the response is committed.
"""

from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class Answer:
    """The response to the HTTP caller of an execution, with the body already encoded."""

    status: int
    headers: tuple[tuple[str, str], ...]
    body: bytes
