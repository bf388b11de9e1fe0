"""The setting with which an author lets a list that lacks rows replace a table or a file."""

from typing import Final

from molecule.component.config import Config
from molecule.component.spec import Field

IF_INCOMPLETE: Final = "if_incomplete"
IF_INCOMPLETE_FIELD: Final = Field.choice(
    "Whether a list that lacks rows must `fail`, or may `replace` the old content, as in a staging "
    "table. A list lacks rows if it has only changes or one batch, or if a row or a read failed.",
    ("fail", "replace"),
    default="fail",
)


def takes_incomplete_list(config: Config) -> bool:
    """Return whether a step has `if_incomplete: replace`."""
    return config.has(IF_INCOMPLETE) and config.anything(IF_INCOMPLETE) == "replace"
