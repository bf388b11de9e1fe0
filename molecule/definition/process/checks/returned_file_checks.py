"""Ask the author of a watch whether a file with the name of a failed one is its correction."""

from typing import Final

from molecule.definition.process.model import OrderedWrite, ProcessDefinition
from molecule.definition.syntax.findings import Findings

_FIELD: Final = "if_same_name"


def check(definition: ProcessDefinition, findings: Findings) -> None:
    """Refuse a watch without the setting if files of different names may write one record."""
    config = definition.trigger.config
    if _FIELD not in config or config.has(_FIELD):
        return
    if not any(mark in config.text("pattern") for mark in "*?["):
        return
    if write := next(filter(_is_ordered_by_file, definition.write_order.writes.values()), None):
        what = (
            "a failed file that is corrected and put back would replace what later files have "
            f"written in the step {write.step.path!r}"
        )
        hint = (
            f"add `{_FIELD}: correction` to the trigger, or `{_FIELD}: newest` if the sender uses "
            "a name again for new data"
        )
        place = definition.trigger.place
        findings.refuse((place.line, place.column), f"trigger.{_FIELD}", what, hint)


def _is_ordered_by_file(write: OrderedWrite) -> bool:
    """Return whether only the age of its file tells which of two writes of a record is newer."""
    step = write.step
    is_keyed = bool(step.record_key or step.writes.key_sources)
    has_own_age = write.follows_read or step.has_source_version
    return is_keyed and not (has_own_age or step.capabilities.handles_files)
