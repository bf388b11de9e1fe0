"""Find the fields that a process uses, and whose changes do not move a record's change time."""

from collections.abc import Collection
from dataclasses import dataclass

from molecule.component.imported_api import Declared, FieldUse
from molecule.component.sync.sides import SideFields


def is_any_read(untracked: Collection[str], fields: SideFields) -> bool:
    """Return whether a sync reads one of these fields, so that it must list all records."""
    return any(fields.read is None or name in fields.read for name in untracked)


@dataclass(frozen=True, slots=True)
class UntrackedFields:
    """Judges one `list` step that has `since` or `cursor`."""

    declared: Declared
    use: FieldUse
    has_cursor: bool

    def among(self, selected: Collection[str] | None, described: Collection[str] = ()) -> list[str]:
        """Return those of the `selected` fields, or else of all, that are used and untracked.

        `described` has the untracked fields that the application itself reports.
        """
        names = {*described, *(self.declared.settings.anything("untracked") or ())}
        # A caller may ignore the fields, so it is no reason to refuse `since`.
        uses_all = self.use.is_whole or (self.use.is_returned and self.has_cursor)
        return sorted(
            name
            for name in names
            if (uses_all or name in self.use.names)
            and (selected is None or name in selected)
            # Such a field has only the IDs of lines, which have a change time of their own.
            and "record" not in self.declared.fields.get(name, {})
        )

    def problem(self, selected: Collection[str] | None, described: Collection[str] = ()) -> str:
        """Return why `since` would miss changes, or ""."""
        if self.has_cursor or not (names := self.among(selected, described)):
            return ""
        changed = self.declared.settings.optional_text("changed") or "FIELD"
        return (
            f"since: would miss changes of `{names[0]}`, which the process uses, because they do "
            f"not move the record's change time; replace this line with `cursor: {changed}`, "
            "which compares the field"
        )
