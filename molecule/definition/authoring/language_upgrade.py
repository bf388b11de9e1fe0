"""Rewrite process files to the latest language version by writing out their old defaults.

Invariant: a rewritten file is returned only after it has been parsed again and found to have the
same settings as before.
"""

from collections.abc import Collection, Iterator, Mapping
from dataclasses import dataclass

import yaml

from molecule.component.registry import Registry
from molecule.config import Limits
from molecule.definition import package
from molecule.definition.process.language_versions import (
    LATEST,
    Value,
    VersionedSetting,
    declared_version,
)
from molecule.definition.resources.build_results import ParsedProcess
from molecule.definition.syntax.findings import did_you_mean
from molecule.definition.syntax.safe_yaml import YamlNode
from molecule.definition.syntax.yaml_editing import KeyPath, set_value
from molecule.model.errors import Finding, InvalidProcess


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
    only: Collection[str] = (),
) -> list[UpgradedFile]:
    """Return a repository's process files that change, or `only` those of the named processes.

    With `is_pinned`, the files were written for release 0.5.0. Raises `InvalidProcess`.
    """
    before = package.read(files, registry, limits, is_pinned=is_pinned)
    if before.findings:
        raise InvalidProcess(before.findings)
    if unknown := min(set(only) - before.definitions.keys(), default=""):
        hint = did_you_mean(unknown, before.definitions)
        raise InvalidProcess((Finding("processes", 1, 1, "", f"unknown process {unknown}", hint),))
    upgraded = [
        _rewrite(parsed, files[file])
        for file, parsed in before.by_file.items()
        if declared_version(parsed.root) != LATEST and (not only or parsed.definition.name in only)
    ]
    rewritten = {**files, **{one.file: one.content for one in upgraded}}
    after = package.read(rewritten, registry, limits, is_pinned=is_pinned)
    for file, parsed in before.by_file.items():
        new, is_rewritten = after.by_file.get(file), rewritten[file] != files[file]
        if new is None or not _is_equivalent(parsed, new, is_rewritten=is_rewritten):
            raise _refusal(parsed)
    return upgraded


def _rewrite(parsed: ParsedProcess, content: bytes) -> UpgradedFile:
    text = content.decode()
    try:
        for path, value in _edits(parsed):
            text = set_value(text, path, value)
    except yaml.YAMLError:
        raise _refusal(parsed) from None
    return UpgradedFile(parsed.definition.file, text.encode(), _old_defaults(parsed))


def _old_defaults(parsed: ParsedProcess) -> tuple[VersionedSetting, ...]:
    return tuple(
        setting
        for setting in parsed.definition.omitted_settings
        if setting.file == parsed.definition.file
        and setting.value != setting.default.value_in(LATEST)
    )


def _edits(parsed: ParsedProcess) -> Iterator[tuple[KeyPath, Value]]:
    yield ("molecule",), LATEST
    paths = dict(_map_paths(parsed.root, ()))
    for setting in _old_defaults(parsed):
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


def _is_equivalent(old: ParsedProcess, new: ParsedProcess, *, is_rewritten: bool) -> bool:
    """Return whether only the intended values were written, and every default has its old value."""
    expected = old.root.plain()
    for (*parents, name), value in _edits(old) if is_rewritten else ():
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


def _refusal(parsed: ParsedProcess) -> InvalidProcess:
    settings = (f"`{one.yaml}` in {one.subject}" for one in _old_defaults(parsed))
    hint = ", ".join((f"edit it yourself: set `molecule: {LATEST}`", *settings))
    what = "this file cannot be rewritten without changing its meaning"
    return InvalidProcess((Finding(parsed.definition.file, 1, 1, "", what, hint),))
