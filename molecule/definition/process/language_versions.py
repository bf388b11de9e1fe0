"""The versions of the process language, which differ only in the defaults of some settings.

The parser writes each default into a copy of the YAML before it reads a step, a trigger or the
options. A default therefore acts exactly as if the user had written it.

Invariant: every version accepts the same settings, and no component learns the version.
"""

from collections.abc import Callable, Collection, Iterator, Sequence
from dataclasses import dataclass, field, replace
from fnmatch import fnmatchcase
from typing import Final, Literal

from molecule.component.registry import Component
from molecule.definition.syntax.safe_yaml import YamlNode

RELEASES: Final = {1: "0.1.0", 2: "0.6.0"}
"""The release that introduced each language version."""
LATEST: Final = max(RELEASES)

Owner = Literal["step", "trigger", "options"]
Value = str | int | bool


@dataclass(frozen=True, slots=True, kw_only=True)
class Default:
    """A setting whose default depends on the language version."""

    owner: Owner
    types: tuple[str, ...] = ("*",)
    """Patterns of step or trigger types. A type that does not declare the field is skipped."""
    path: str
    """The field, such as `rounding` or `layout.line_end`. Missing parent maps are created."""
    version_1: Value
    version_2: Value
    release_0_5: Value
    """The default in a process version that release 0.5.0 deployed."""
    effect: str
    """A sentence for users that says what the values do."""
    applies: Callable[[YamlNode], bool] = lambda _: True
    """Whether the setting is valid and matters, given the owner's YAML."""

    @property
    def keys(self) -> tuple[str, ...]:
        """The keys that lead to the setting from its step or trigger, or from the process."""
        keys = tuple(self.path.split("."))
        return ("options", *keys) if self.owner == "options" else keys

    def value_in(self, version: int) -> Value:
        """Return the default in a language version."""
        return (self.version_1, self.version_2)[version - 1]


DEFAULTS: Final[tuple[Default, ...]] = (
    Default(
        owner="step",
        types=("sql.insert", "sql.upsert"),
        path="rounding",
        version_1="allow",
        version_2="fail",
        release_0_5="fail",
        effect="With `fail`, a value that is more precise than its column fails the document "
        "instead of being rounded.",
    ),
)


def defaults_of(owner: Owner, type_: str, fields: Collection[str]) -> Iterator[Default]:
    """Yield the rows for a step type, a trigger type or the options, which has these fields."""
    for row in DEFAULTS:
        is_declared = row.owner == owner and row.path.partition(".")[0] in fields
        if is_declared and any(fnmatchcase(type_, pattern) for pattern in row.types):
            yield row


def of_component(component: Component) -> dict[str, Default]:
    """Return the rows for the fields that a component declares, by path."""
    owner: Owner = "trigger" if component.kind == "trigger" else "step"
    fields = () if component.kind == "connector" else component.spec.fields
    return {row.path: row for row in defaults_of(owner, component.type, fields)}


def declared_version(root: YamlNode) -> int | None:
    """Return a process file's language version, or None if it is missing or unknown."""
    node = root.items.get("molecule")
    if node is None or isinstance(node.value, bool) or node.value not in RELEASES:
        return None
    return int(node.value)


@dataclass(frozen=True, slots=True)
class VersionedSetting:
    """The value that a process has for a row of the table of defaults."""

    default: Default
    value: Value
    file: str
    position: tuple[int, int]
    """The line and column of the step or trigger. For an option, those of the whole process."""
    subject: str
    """`step ID`, `trigger` or `options`."""
    is_omitted: bool

    @property
    def yaml(self) -> str:
        """The setting and its value, as messages show them."""
        return f"{self.default.path}: {as_text(self.value)}"


@dataclass(frozen=True, slots=True)
class FileDefaults:
    """Fills in the defaults of one process file, and records the values in `settings`."""

    file: str
    version: int
    is_pinned: bool = False
    """Whether the file is part of a process version that keeps the defaults of release 0.5.0."""
    settings: list[VersionedSetting] = field(default_factory=list)

    def for_called(self, file: str, root: YamlNode) -> "FileDefaults":
        """Return the defaults of a called process, which has a language version of its own."""
        return replace(self, file=file, version=declared_version(root) or self.version)

    def fill(self, node: YamlNode, owner: Owner, type_: str, fields: Collection[str]) -> YamlNode:
        """Return a step or trigger with its defaults. For `options`, `node` is the process."""
        filled = node
        for row in defaults_of(owner, type_, fields):
            if not row.applies(node):
                continue
            is_pinned = self.is_pinned and self.version == 1
            value = row.release_0_5 if is_pinned else row.value_in(self.version)
            with_default = _with_value(filled, row.keys, value)
            setting = VersionedSetting(
                row,
                value if with_default else _written_value(filled, row.keys),
                self.file,
                (node.line, node.column),
                f"step {node.items['id'].text}" if "id" in node.items else owner,
                is_omitted=with_default is not None,
            )
            self.settings.append(setting)
            filled = with_default or filled
        return filled


def as_text(value: Value) -> str:
    """Return a default as it is spelled in a process file."""
    return str(value).lower() if isinstance(value, bool) else str(value)


def _with_value(node: YamlNode, path: Sequence[str], value: Value) -> YamlNode | None:
    """Return a copy of a map with the value at the path, or None if the path is already taken."""
    if node.kind != "map":
        return None
    name, position = path[0], (node.line, node.column)
    child = node.items.get(name)
    if child is not None and child.kind == "scalar" and child.value is None:
        child = None
    if len(path) > 1:
        child = _with_value(child or YamlNode("map", *position), path[1:], value)
    else:
        child = None if child else YamlNode("scalar", *position, value, as_text(value))
    if child is None:
        return None
    return replace(node, items=node.items | {name: child}, keys={name: position} | node.keys)


def _written_value(node: YamlNode, path: Sequence[str]) -> Value:
    for name in path:
        node = node.items.get(name, node)
    return node.value if isinstance(node.value, str | int) else str(node.plain())
