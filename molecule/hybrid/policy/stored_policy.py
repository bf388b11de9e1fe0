"""Combine the policy from `molecule site policy set` with a node's settings file.

Invariant: the result never permits more than the file does, in any setting that the file has.
"""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from fnmatch import fnmatchcase
from typing import Any, Final, NamedTuple

from molecule.model.settings.hybrid_settings import SiteSettings
from molecule.node.access.records.record_store import RecordKind

OPT_IN_SETTINGS: Final = ("share", "allow")
PATTERN_SETTINGS: Final = ("environments", "send_to", "listeners")
CONTROL: Final = "allow_control"


class Entry(NamedTuple):
    """One thing that a setting permits. `allow_control: true` is an entry with both defaults."""

    pattern: str | None = None
    """The names to which the entry applies. None is the whole site."""
    opt_in: str = ""

    def covers(self, other: Entry) -> bool:
        """Return whether this entry is certain to permit everything that `other` does."""
        if self.opt_in != other.opt_in:
            return False
        if self.pattern is None or self.pattern == other.pattern:
            return True
        if other.pattern is None:
            return False
        # Only a `*` is certain to match whatever a wildcard of the other pattern matches.
        is_name = not set("*?[") & set(other.pattern)
        has_only_stars = not set("?[") & set(self.pattern) and "[" not in other.pattern
        is_comparable = is_name or has_only_stars or self.pattern == "*"
        return is_comparable and fnmatchcase(other.pattern, self.pattern)


@dataclass(frozen=True, slots=True)
class StoredSetting:
    """The value that an operator gave to a setting."""

    entries: tuple[Entry, ...]
    was_in_file: bool = False
    """If so, deleting the setting from the file leaves its default as the limit."""


@dataclass(frozen=True, slots=True)
class StoredPolicy:
    """The settings that operators have changed. All others follow the file."""

    settings: dict[str, StoredSetting] = field(default_factory=dict)


STORED_POLICY: Final = RecordKind("site_policy", StoredPolicy)
RECORD_NAME: Final = "policy"


def effective(file: SiteSettings, stored: StoredPolicy) -> SiteSettings:
    """Return the settings that apply."""
    entries, limited = entries_of(file), settings_in(file)
    for name, setting in stored.settings.items():
        if name in limited or setting.was_in_file:
            limit = entries[name]
            entries[name] = [each for each in setting.entries if is_covered(each, limit)]
            entries[name] += [each for each in limit if is_covered(each, setting.entries)]
        else:
            entries[name] = list(setting.entries)
    return SiteSettings.model_validate(dict(file) | _values(entries))


def is_covered(entry: Entry, entries: Iterable[Entry]) -> bool:
    """Return whether one of the entries permits everything that `entry` does."""
    return any(each.covers(entry) for each in entries)


def settings_in(file: SiteSettings) -> set[str]:
    """Return the settings of the policy that the file has, and therefore limits."""
    names = set(file.model_fields_set)
    if "per_environment" in names:
        names.update(OPT_IN_SETTINGS)
    return names & {*OPT_IN_SETTINGS, *PATTERN_SETTINGS, CONTROL}


def entries_of(settings: SiteSettings) -> dict[str, list[Entry]]:
    """Return the entries of each setting."""
    entries = {name: list(map(Entry, getattr(settings, name))) for name in PATTERN_SETTINGS}
    for name in OPT_IN_SETTINGS:
        entries[name] = [Entry(None, opt_in) for opt_in in getattr(settings, name)]
        for pattern, opt_ins in settings.per_environment.items():
            entries[name] += [Entry(pattern, opt_in) for opt_in in getattr(opt_ins, name)]
    return entries | {CONTROL: [Entry()] if settings.allow_control else []}


def _values(entries: Mapping[str, list[Entry]]) -> dict[str, Any]:
    values: dict[str, Any] = {CONTROL: bool(entries[CONTROL]), "per_environment": {}}
    for name in PATTERN_SETTINGS:
        values[name] = [each.pattern for each in dict.fromkeys(entries[name])]
    for name in OPT_IN_SETTINGS:
        values[name] = []
        for pattern, opt_in in dict.fromkeys(entries[name]):
            owner = values if pattern is None else values["per_environment"].setdefault(pattern, {})
            owner.setdefault(name, []).append(opt_in)
    return values
