"""Expand `extends`, `parts`, `change` and `add` into one plain list of segments and loops."""

from collections.abc import Iterator, Mapping
from difflib import get_close_matches
from functools import cache
from importlib import resources
from itertools import count
from typing import Any, Final, NamedTuple

from molecule.component.conversions import plain_yaml
from molecule.formats.edi.messages.model import join
from molecule.formats.schemas.sources import BUILT_IN
from molecule.model.errors import InvalidConfig

_DEPTH_MAX: Final = 24
_ENTRIES_MAX: Final = 5_000
_Entry = dict[str, Any]


class _Target(NamedTuple):
    """The settings of a field, and the entry that holds it, with that entry's list."""

    settings: _Entry
    entry: _Entry
    siblings: list[_Entry]
    unnamed: tuple[_Entry, ...]
    """The entries without a name between the field and its object."""


def expand(definition: Any, where: str) -> _Entry:
    """Return an expanded copy of a schema's settings. Raises `InvalidConfig`."""
    settings = dict(_map(definition, where))
    if (base := settings.pop("extends", None)) is not None:
        if base not in BUILT_IN:
            raise InvalidConfig(f"{where}.extends: must be one of {', '.join(BUILT_IN)}")
        settings = expand(_built_in(base), base) | settings
    standard = settings.get("standard")
    shared = _built_in(f"{standard}-parts") if standard in ("x12", "edifact") else {}
    copier = _Copier(shared | _map(settings.pop("parts", {}), f"{where}.parts"))
    entries = settings["segments"] = copier.entries(settings.get("segments"), f"{where}.segments")
    for at, entry in enumerate(copier.entries(settings.pop("add", []), f"{where}.add")):
        target = _find(entries, entry.pop("after", None), f"{where}.add[{at}].after")
        if "segment" in entry or "segments" in entry:
            index = next(at for at, each in enumerate(target.siblings) if each is target.entry)
            target.siblings.insert(index + 1, entry)
        elif set(entry) == {"fields"} and "segment" in target.entry:
            target.entry["fields"] = target.entry.get("fields", {}) | entry["fields"]
        else:
            raise InvalidConfig(
                f"{where}.add[{at}]: must be a segment, a loop, or only `fields` for the segment "
                "that holds the field in `after`"
            )
    for path, changes in _map(settings.pop("change", {}), f"{where}.change").items():
        here = f"{where}.change.{path}"
        _change(_find(entries, path, here), path.rpartition(".")[2], changes, here)
    # Additions count towards the limits on depth and size too.
    return settings | {"segments": _Copier({}).entries(entries, f"{where}.segments")}


@cache
def _built_in(name: str) -> _Entry:
    file = resources.files(__package__) / "built_in" / f"{name}.yaml"
    return dict(plain_yaml.load(file.read_text("utf-8")))


class _Copier:
    def __init__(self, parts: Mapping[str, Any]) -> None:
        self._parts, self._count = parts, count(1)

    def entries(self, entries: Any, where: str, depth: int = 0) -> list[_Entry]:
        if not isinstance(entries, list):
            raise InvalidConfig(f"{where}: must be a list of segments and loops")
        return [self._entry(each, f"{where}[{at}]", depth) for at, each in enumerate(entries)]

    def _entry(self, source: Any, where: str, depth: int) -> _Entry:
        if depth > _DEPTH_MAX or next(self._count) > _ENTRIES_MAX:
            raise InvalidConfig(
                f"{where.partition('[')[0]}: a message may have {_ENTRIES_MAX} segments and loops, "
                f"nested {_DEPTH_MAX} deep; check whether a part uses itself"
            )
        entry = dict(_map(source, where))
        if (name := entry.pop("use", None)) is not None:
            if not isinstance(name, str) or name not in self._parts:
                raise InvalidConfig(f"{where}.use: must be one of {', '.join(self._parts)}")
            return self._entry(_map(self._parts[name], f"{where}.use") | entry, where, depth + 1)
        if "fields" in entry:
            entry["fields"] = {
                name: dict(each) if isinstance(each, dict) else {"at": each}
                for name, each in _map(entry["fields"], f"{where}.fields").items()
            }
        if "segments" in entry:
            entry["segments"] = self.entries(entry["segments"], f"{where}.segments", depth + 1)
            if entry["segments"] and "when" in entry:
                entry["segments"][0]["when"] = entry.pop("when")
        return entry


def _change(target: _Target, name: str, changes: Any, where: str) -> None:
    if changes is None and target.settings is target.entry:
        target.siblings.remove(target.entry)
    elif changes is None:
        del target.entry["fields"][name]
    else:
        for key, value in _map(changes, where).items():
            settings = target.entry if key == "when" else target.settings
            if value is None:
                settings.pop(key, None)
            else:
                settings[key] = value
        if changes.get("required") is True:
            for entry in target.unnamed:
                entry["required"] = True


def _find(entries: list[_Entry], path: Any, where: str) -> _Target:
    targets = dict(_targets(entries, "", ()))
    if not isinstance(path, str) or path not in targets:
        nearest = get_close_matches(str(path), targets, 1) or list(targets)[:1]
        raise InvalidConfig(f"{where}: must be the path of a field, such as {''.join(nearest)}")
    return targets[path]


def _targets(
    entries: list[_Entry], parent: str, unnamed: tuple[_Entry, ...]
) -> Iterator[tuple[str, _Target]]:
    for entry in entries:
        path = join(parent, str(entry.get("name", "")))
        inner = () if "name" in entry else (*unnamed, entry)
        if "name" in entry:
            yield path, _Target(entry, entry, entries, unnamed)
        for name, settings in entry.get("fields", {}).items():
            yield join(path, name), _Target(settings, entry, entries, inner)
        yield from _targets(entry.get("segments", []), path, inner)


def _map(value: Any, where: str) -> _Entry:
    if not isinstance(value, dict):
        raise InvalidConfig(f"{where}: must be a map")
    return value
