"""The setting `rows` of a profile's lists, which the engine applies after the last page."""

from typing import Final

from molecule.component.config import Config
from molecule.component.spec import Field, Spec

INTO_ONLY: Final = ("all", "one", "one_or_null")
"""The values that need `output` with a field or a property."""
ROWS: Final = Field.choice(
    "What `output` stores in a field or a property. `all` stores a list, which may be empty. `one` "
    "stores the only record, and fails the document if there are none or several. `one_or_null` "
    "stores null if there is none. `each` outputs one document per record, or stores a list.",
    ("each", *INTO_ONLY),
    default="each",
)


def applies_to(spec: Spec) -> bool:
    """Return whether a step has this `rows`, and not one that its connector applies."""
    return spec.fields.get("rows") is ROWS


def stored_as(spec: Spec, config: Config) -> str:
    """Return the `rows` for `output: {into: NAME}`, or "" if the reply is stored as it is."""
    rows = config.text("rows") if applies_to(spec) else ""
    return "all" if rows == "each" else rows


def count_problem(rows: str, count: int) -> str:
    """Return why `rows` does not allow this number of records, or "" if it does."""
    if rows == "one" and count == 0:
        return (
            "rows: one, but the step found no record; if the record may be missing, set "
            "`rows: one_or_null`"
        )
    if rows in ("one", "one_or_null") and count > 1:
        return (
            f"rows: {rows}, but the step found {count} records; narrow the search, or set "
            "`rows: all` to store a list"
        )
    return ""
