"""Shared fields of the triggers whose broker stores the offset of a consumer group."""

import re
from typing import Final

from molecule.component.spec import Field
from molecule.component.triggering import TriggerContext

FROM: Final = Field.choice(
    "Where a new consumer group starts: at the oldest stored message, or after the newest.",
    ("beginning", "end"),
    default="beginning",
)
GROUP: Final = Field.text(
    "Name of the consumer group. Default: derived from the environment and process names.",
    required=False,
)
_INVALID_CHARACTERS: Final = re.compile(r"[^A-Za-z0-9_-]")


def group_of(context: TriggerContext, configured: str | None) -> str:
    """Return the configured consumer group, or the default name for this process."""
    return configured or _INVALID_CHARACTERS.sub(
        "-", f"molecule-{context.environment}-{context.process}"
    )
