"""Apply an operator's change to a site's stored policy.

Invariant: a change either has its whole effect or is refused.
"""

import re
from fnmatch import fnmatchcase
from typing import Final, get_args

from molecule.hybrid.policy import stored_policy
from molecule.hybrid.policy.stored_policy import (
    CONTROL,
    OPT_IN_SETTINGS,
    Entry,
    StoredPolicy,
    StoredSetting,
)
from molecule.model.errors import Conflict, InvalidInput, WrongState
from molecule.model.hybrid.report import PATTERNS_MAX
from molecule.model.operations.hybrid.site_policy import PolicyArguments
from molecule.model.settings.hybrid_settings import AllowedPerEnvironment, SiteSettings
from molecule.model.settings.named_policies import POLICIES, NamedPolicy

_ERASE_RULES: Final = 13
_WILDCARD: Final = re.compile(r"[][*?]")


def apply(file: SiteSettings, stored: StoredPolicy, change: PolicyArguments) -> StoredPolicy:
    """Return the new policy. Raises `InvalidInput`, or `Conflict` if the file forbids it."""
    if change.get("reset"):
        stored = StoredPolicy()
    environment = change.get("environment") or None
    current = stored_policy.entries_of(stored_policy.effective(file, stored))
    changed = _named(POLICIES[change["policy"]], environment, current) if "policy" in change else {}
    if "allow_control" in change:
        _require_whole_site(f"`site.{CONTROL}`", environment)
        changed[CONTROL] = [Entry()] if change["allow_control"] else []
    for name, entries in current.items():
        for value in change.get("remove", {}).get(name, ()):
            removed = _entry(name, value, environment)
            changed[name] = [
                each for each in changed.get(name, entries) if not removed.covers(each)
            ]
        for value in change.get("remove", {}).get(name, ()):
            _require_gone(name, _entry(name, value, environment), changed[name])
        for value in change.get("add", {}).get(name, ()):
            changed[name] = [*changed.get(name, entries), _entry(name, value, environment)]
    limited, settings = stored_policy.settings_in(file), dict(stored.settings)
    for name, entries in changed.items():
        if len({each.pattern for each in entries}) > PATTERNS_MAX:
            raise InvalidInput(f"`site.{name}` takes at most {PATTERNS_MAX} names; use a pattern")
        if name in limited:
            _require_within_file(name, entries, file)
        settings[name] = StoredSetting(tuple(dict.fromkeys(entries)), name in limited)
    return StoredPolicy(settings)


def require_readable(policy: StoredPolicy, *, rules: int) -> None:
    """Raise `WrongState` if a voter that is not yet upgraded could not read the policy."""
    opt_ins = {each.opt_in for setting in policy.settings.values() for each in setting.entries}
    if "erase" in opt_ins and rules < _ERASE_RULES:
        raise WrongState(
            "`erase`, which the policy `full` includes, cannot be allowed before "
            "`molecule upgrade finalize`; finalize first, or add `--no-allow erase`"
        )


def _named(
    policy: NamedPolicy, environment: str | None, current: dict[str, list[Entry]]
) -> dict[str, list[Entry]]:
    """Return the settings that a named policy replaces, for the site or for one environment."""
    if environment is None:
        return {
            "share": [Entry(None, kind) for kind in policy.share],
            "allow": [Entry(None, opt_in) for opt_in in policy.allow],
            CONTROL: [Entry()] if policy.allow_control else [],
        }
    if policy.allow_control != bool(current[CONTROL]):
        _require_whole_site(f"this policy changes `site.{CONTROL}`, which", environment)
    changed = {}
    for name in OPT_IN_SETTINGS:
        wanted = [each for each in getattr(policy, name) if _is_per_environment(name, each)]
        kept = [each for each in current[name] if not Entry(environment, each.opt_in).covers(each)]
        for each in kept:
            if each.opt_in not in wanted and _is_per_environment(name, each.opt_in):
                _require_gone(name, Entry(environment, each.opt_in), kept)
        changed[name] = kept + [Entry(environment, opt_in) for opt_in in wanted]
    return changed


def _is_per_environment(name: str, value: str) -> bool:
    return name == "share" or (name == "allow" and value in get_args(AllowedPerEnvironment))


def _entry(name: str, value: str, environment: str | None) -> Entry:
    if not _is_per_environment(name, value):
        _require_whole_site(f"`{value}` in `site.{name}`", environment)
    return Entry(environment, value) if name in OPT_IN_SETTINGS else Entry(value)


def _require_whole_site(what: str, environment: str | None) -> None:
    if environment is not None:
        raise InvalidInput(f"{what} applies to the whole site; set it without --environment")


def _require_gone(name: str, removed: Entry, entries: list[Entry]) -> None:
    for each in entries:
        if each.opt_in == removed.opt_in and _may_overlap(each.pattern, removed.pattern):
            raise InvalidInput(
                f"`site.{name}` would still permit {_describe(removed)}, because it has "
                f"{_describe(each)}; remove that entry, and add the narrower ones that you need"
            )


def _may_overlap(first: str | None, second: str | None) -> bool:
    """Return whether a name could match both patterns. None matches every name."""
    if first is None or second is None:
        return True
    one, other = (_WILDCARD.split(pattern) for pattern in (first, second))
    if len(one) == 1 or len(other) == 1:
        return fnmatchcase(first, second) or fnmatchcase(second, first)
    starts_alike = one[0].startswith(other[0]) or other[0].startswith(one[0])
    return starts_alike and (one[-1].endswith(other[-1]) or other[-1].endswith(one[-1]))


def _require_within_file(name: str, entries: list[Entry], file: SiteSettings) -> None:
    limit = stored_policy.entries_of(file)[name]
    for entry in entries:
        if not stored_policy.is_covered(entry, limit):
            written = name if name in file.model_fields_set else "per_environment"
            raise Conflict(
                f"the settings file has `site.{written}`, which is an upper limit and does not "
                f"permit {_describe(entry)}; widen or delete that setting on each voter, restart "
                "them one at a time, and repeat this command"
            )


def _describe(entry: Entry) -> str:
    if entry.opt_in:
        return f"`{entry.opt_in}` for {entry.pattern or 'the whole site'}"
    return "control from the hub" if entry.pattern is None else f"`{entry.pattern}`"
