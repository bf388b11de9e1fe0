"""Encode where a dead letter came from as one string, for a single database column.

The origin is two step paths: the step whose input was stored, and the step that failed.
`loop//loop/store` means that the document was at `loop` and that the nested step `loop/store`
failed. Older rows have no separator, so only their failing step is known.
"""

from typing import Final, NamedTuple

_SEPARATOR: Final = "//"
"""This sequence never occurs in a step path."""
LATER_STEPS_PROPERTY: Final = "$later_steps"
"""On a row that a nested reader rejected: the steps after it in its path, separated by spaces."""
SOURCE_ROWS_PROPERTY: Final = "$source_rows"
"""For each read that a redrive may repeat: the input of that read, and the row as it was read."""


class DeadLetterOrigin(NamedTuple):
    """The origin of a dead letter.

    `stood_at` is the step whose input was stored. `failed_at` is the step that raised the error.
    """

    stood_at: str
    failed_at: str


def encode_origin(stood_at: str, failed_at: str) -> str:
    """Join the path of the step whose input was stored and that of the step that failed."""
    return f"{stood_at}{_SEPARATOR}{failed_at}" if stood_at else failed_at


def decode_origin(text: str) -> DeadLetterOrigin:
    """Decode the result of `encode_origin`. `stood_at` is empty if it is unknown."""
    stood_at, mark, failed_at = text.partition(_SEPARATOR)
    return DeadLetterOrigin(stood_at, failed_at) if mark else DeadLetterOrigin("", text)
