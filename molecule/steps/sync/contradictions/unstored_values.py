"""Find the values of `on_create` and `deletes.set` that a written record does not show.

No later comparison has these values, so the read-back of their write is the only evidence.
"""

from dataclasses import dataclass, field
from typing import Any, Final

from molecule.component.sync.differences import Difference, difference
from molecule.component.sync.readers import nested_value
from molecule.component.sync.rules import RecordRules
from molecule.component.sync.sides import SyncRecord, SyncWrite
from molecule.component.sync.values import is_empty
from molecule.model.sync.links import SIDE_NAMES, Intent, RecordId, WriteKind

_IDS_MAX: Final = 10


@dataclass(slots=True)
class UnstoredValues:
    """The writes of one record type that a side has accepted in a run, but not stored."""

    refusal: str = ""
    """The cause for the last of those records that the sync will write again."""
    created: dict[str, list[RecordId]] = field(default_factory=dict)
    """By cause, the new records. No retry completes them, because they are linked."""

    def failures(self, record: str) -> list[str]:
        """Describe the new records that lack a value."""
        return [
            f"{record} {', '.join(map(str, ids[:_IDS_MAX]))}"
            + (f" and {len(ids) - _IDS_MAX:,} more" if len(ids) > _IDS_MAX else "")
            + f" must be corrected in the application after their creation. {cause}"
            for cause, ids in self.created.items()
        ]


def unstored_fields(
    rules: RecordRules, intent: Intent, write: SyncWrite, record: SyncRecord
) -> list[str]:
    """Return the fields of a create or a mark that the record does not show as they were sent."""
    names, before = [], write.current.values if write.current else {}
    for name, must_be_shown in rules.further[intent.side].get(intent.kind, {}).items():
        sent, shown = write.values.get(name), nested_value(record.values, name)
        if is_empty(sent) and intent.kind is WriteKind.CREATE:
            continue  # The application's default applies.
        if shown is None:
            # Some applications leave out a field that has become false or zero.
            is_cleared = not sent and nested_value(before, name) is not None
            is_expected = must_be_shown or name in record.values
            is_stored = is_empty(sent) or is_cleared or not is_expected
        else:
            is_stored = _is_kept(sent, shown)
        names += [] if is_stored else [name]
    return names


def _is_kept(sent: Any, shown: Any) -> bool:
    if difference(sent, shown) is not Difference.SIGNIFICANT:
        return True
    if isinstance(sent, str) and isinstance(shown, str):
        return sent.casefold() == shown.casefold()
    # An application may show another form, such as the object or the label that an ID names.
    is_other_form = any(isinstance(one, str | dict | list) for one in (sent, shown))
    return is_other_form and not is_empty(sent) and bool(shown)


def cause_of(intent: Intent, names: list[str]) -> str:
    """Return the message for the result of `unstored_fields`."""
    setting = "on_create" if intent.kind is WriteKind.CREATE else "deletes.set"
    return (
        f"The {SIDE_NAMES[intent.side]} has ignored or changed "
        f"{', '.join(f'`{one}`' for one in names)} of `{setting}`. Check the name and the value. "
        f"If the application does not show it as written, add `write_only: [{', '.join(names)}]` "
        "to that side."
    )
