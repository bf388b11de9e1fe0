"""Rewrite process files to the latest language version by writing out their old defaults.

Invariant: a rewritten file is returned only after it has been parsed again and found to have the
same settings as before.
"""

from collections.abc import Collection, Iterable, Iterator, Mapping
from dataclasses import dataclass
from typing import Final

import yaml

from molecule.component.registry import Registry
from molecule.config import Limits
from molecule.definition import package
from molecule.definition.process.language_versions import (
    LATEST,
    Default,
    Value,
    VersionedSetting,
    declared_version,
)
from molecule.definition.resources import changed_behavior
from molecule.definition.resources.build_results import ParsedProcess
from molecule.definition.resources.changed_behavior import Change
from molecule.definition.syntax.findings import did_you_mean
from molecule.definition.syntax.safe_yaml import YamlNode
from molecule.definition.syntax.yaml_editing import KeyPath, set_value
from molecule.model.errors import Finding, InvalidProcess

_Settings = tuple[VersionedSetting, ...]
_TABLE_RULES: Final = Default(
    owner="step",
    path="table_rules",
    version_1="check",
    version_2="check",
    release_0_5="check",
    effect="With `check`, a replacement fails rather than cascade to a table that no later step "
    "fills.",
)


@dataclass(frozen=True, slots=True)
class UpgradedFile:
    """The new content of a process file, and the old defaults that it now states."""

    file: str
    content: bytes
    settings: tuple[VersionedSetting, ...]


def upgrade(
    files: Mapping[str, bytes],
    registry: Registry,
    limits: Limits,
    *,
    is_pinned: bool = False,
    cascades: bool = False,
    only: Collection[str] = (),
) -> list[UpgradedFile]:
    """Return a repository's process files that change, or `only` those of the named processes.

    With `is_pinned`, the files were written for release 0.5.0, and with `cascades`, for any
    release before 0.7.0. Raises `InvalidProcess`.
    """
    before = package.read(files, registry, limits, is_pinned=is_pinned)
    if before.findings:
        raise InvalidProcess(before.findings)
    if unknown := min(set(only) - before.definitions.keys(), default=""):
        hint = did_you_mean(unknown, before.definitions)
        raise InvalidProcess((Finding("processes", 1, 1, "", f"unknown process {unknown}", hint),))
    settings = {file: _old_defaults(one, cascades=cascades) for file, one in before.by_file.items()}
    upgraded = [
        _rewrite(parsed, files[file], settings[file])
        for file, parsed in before.by_file.items()
        if declared_version(parsed.root) != LATEST or settings[file]
        if not only or parsed.definition.name in only
    ]
    rewritten = {**files, **{one.file: one.content for one in upgraded}}
    after = package.read(rewritten, registry, limits, is_pinned=is_pinned)
    for file, parsed in before.by_file.items():
        edits = _edits(parsed, settings[file]) if rewritten[file] != files[file] else ()
        if file not in after.by_file or not _is_equivalent(parsed, after.by_file[file], edits):
            raise _refusal(parsed, settings[file])
    return upgraded


def open_choices(
    files: Mapping[str, bytes], registry: Registry, limits: Limits, *, release: tuple[int, ...]
) -> Iterator[tuple[str, str, Change]]:
    """Yield the process, the step and the change for which only a person can choose the setting.

    `release` is the one that the files were written for. Without it, those in version 1 are old.
    """
    parsed = package.read(files, registry, limits).by_file
    roots = {file: one.root for file, one in parsed.items()}
    for definition in (one.definition for one in parsed.values()):
        if definition.trigger.capabilities.is_called:
            continue
        for one in changed_behavior.find(definition, roots.get, {}, limits):
            change = changed_behavior.CHANGES[one.change]
            is_newer = tuple(map(int, change.release.split(".")[:2])) > release
            if is_newer and (release or one.is_always_noted):
                yield definition.name, one.step, change


def _rewrite(parsed: ParsedProcess, content: bytes, settings: _Settings) -> UpgradedFile:
    text = content.decode()
    try:
        for path, value in _edits(parsed, settings):
            text = set_value(text, path, value)
    except yaml.YAMLError:
        raise _refusal(parsed, settings) from None
    return UpgradedFile(parsed.definition.file, text.encode(), settings)


def _old_defaults(parsed: ParsedProcess, *, cascades: bool) -> _Settings:
    definition = parsed.definition
    old = [one for one in definition.omitted_settings if one.value != one.default.value_in(LATEST)]
    for step in changed_behavior.replacements(definition) if cascades else ():
        place = (step.place.file, (step.place.line, step.place.column), f"step {step.id}")
        old.append(VersionedSetting(_TABLE_RULES, "cascade", *place, is_omitted=True))
    return tuple(one for one in old if one.file == definition.file)


def _edits(parsed: ParsedProcess, settings: _Settings) -> Iterator[tuple[KeyPath, Value]]:
    yield ("molecule",), LATEST
    paths = dict(_map_paths(parsed.root, ()))
    for setting in settings:
        # A step that the parser generates is not in the file. The final comparison reports that.
        if setting.position in paths:
            yield (*paths[setting.position], *setting.default.keys), setting.value


def _map_paths(node: YamlNode, path: KeyPath) -> Iterator[tuple[tuple[int, int], KeyPath]]:
    """Yield the position and the path of every map."""
    if node.kind == "map":
        yield (node.line, node.column), path
    for key, item in node.items.items():
        yield from _map_paths(item, (*path, key))
    for index, element in enumerate(node.elements):
        yield from _map_paths(element, (*path, index))


def _is_equivalent(
    old: ParsedProcess, new: ParsedProcess, edits: Iterable[tuple[KeyPath, Value]]
) -> bool:
    """Return whether only the intended values were written, and every default has its old value."""
    expected = old.root.plain()
    for (*parents, name), value in edits:
        owner = expected
        for key in parents:
            if isinstance(owner, dict) and owner.get(key) is None:
                owner[key] = {}
            owner = owner[key]
        owner[name] = value
    before, after = (
        {(one.file, one.subject, one.default.path): one.value for one in settings}
        for settings in (old.definition.versioned_settings, new.definition.versioned_settings)
    )
    return before == after and new.root.plain() == expected


def _refusal(parsed: ParsedProcess, settings: _Settings) -> InvalidProcess:
    listed = (f"`{one.yaml}` in {one.subject}" for one in settings)
    hint = ", ".join((f"edit it yourself: set `molecule: {LATEST}`", *listed))
    what = "this file cannot be rewritten without changing its meaning"
    return InvalidProcess((Finding(parsed.definition.file, 1, 1, "", what, hint),))
