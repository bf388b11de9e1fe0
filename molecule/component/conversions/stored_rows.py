"""The setting `rows` of a profile's lists, which the engine applies after the last page."""

from typing import Final

from molecule.component.config import Config
from molecule.component.spec import Field, Spec

ROWS: Final = Field.choice(
    "What `output` stores in a field or a property. `all` stores a list, which may be empty. `one` "
    "stores the only record or null, and fails if there are several. `each` outputs one document "
    "per record, or stores a list.",
    ("each", "all", "one"),
    default="each",
)


def applies_to(spec: Spec) -> bool:
    """Return whether a step has this `rows`, and not one that its connector applies."""
    return spec.fields.get("rows") is ROWS


def stored_as(spec: Spec, config: Config) -> str:
    """Return `all` or `one` for `output: {into: NAME}`, or "" if the reply is stored as it is."""
    rows = config.text("rows") if applies_to(spec) else ""
    return "all" if rows == "each" else rows
