"""Find the YAML fields that nodes of the last release would reject."""

from collections.abc import Iterator, Mapping
from fnmatch import fnmatchcase
from typing import Final, NamedTuple

from molecule.config import Limits
from molecule.definition.syntax import safe_yaml
from molecule.definition.syntax.findings import Findings
from molecule.definition.syntax.safe_yaml import YamlNode
from molecule.model.settings import declared_components

FIELDS: Final[dict[tuple[str, str], int]] = {
    **declared_components.FIELDS,
    **{
        key: rules
        for (connector, name), rules in declared_components.ENVIRONMENT_FIELDS.items()
        for key in ((connector, name), ("environments", f"*connections.*.{name}"))
    },
}
"""The rules version of each field that the last release lacks, by patterns of owner and path.

The owner is a step, trigger or connector type, or else the file's folder. `PATH=VALUE` is a new
value of an older field. A test detects omissions among the fields that have a schema.

A component declares its own fields with `Field.added_in`. List only the fields here that no spec
declares, or that extensions and imported connectors also get.
"""

_FOLDERS: Final = ("processes", "connections", "environments")


class NewField(NamedTuple):
    """A use of a field that needs a rules version."""

    name: str
    file: str
    line: int
    rules: int


def rules_of(owner: str, path: str) -> int:
    """Return the rules version that added a field, or 0 if the last release has it."""
    # A wildcard in a field's name must not match its value, such as the host `crm.test`.
    has_value = "=" in path
    matches = (
        rules
        for (owners, paths), rules in FIELDS.items()
        if has_value == ("=" in paths) and fnmatchcase(owner, owners) and fnmatchcase(path, paths)
    )
    return max(matches, default=0)


def find(files: Mapping[str, bytes], limits: Limits, *, newer_than: int) -> Iterator[NewField]:
    """Yield the fields in a repository that were added after this rules version."""
    names = {
        path.partition("=")[0].rpartition(".")[2].strip("*").encode()
        for (_, path), rules in FIELDS.items()
        if rules > newer_than
    }
    for file, content in sorted(files.items()):
        folder = file.partition("/")[0]
        has_fields = folder in _FOLDERS and any(name in content for name in names)
        if not file.endswith(".yaml") or not has_fields:
            continue
        root = safe_yaml.load(content, Findings(file, limit=limits.findings_max), limits)
        for owner, path, line in _fields(root, folder, "") if root else ():
            if (rules := rules_of(owner, path)) > newer_than:
                yield NewField(path.partition("\n")[0], file, line, rules)


def _fields(node: YamlNode, owner: str, prefix: str) -> Iterator[tuple[str, str, int]]:
    """Yield the owner, path and line of every field below a node."""
    for element in node.elements:
        yield from _fields(element, owner, prefix)
    is_component = "id" in node.items or prefix == "trigger."
    named = node.items.get("type" if is_component else "connector")
    if named is not None and named.text:
        owner, prefix = named.text, ""
    for key, item in node.items.items():
        yield owner, prefix + key, item.line
        if item.text:
            yield owner, f"{prefix}{key}={item.text}", item.line
        # A connection's fields may be at the top of its file or in `options`.
        is_options = key == "options" and "connector" in node.items
        yield from _fields(item, owner, prefix if is_options else f"{prefix}{key}.")


def component_types(files: Mapping[str, bytes], limits: Limits) -> set[str]:
    """Return the types of the steps, triggers and connectors in a repository."""
    types: set[str] = set()
    for file, content in files.items():
        if file.startswith(("processes/", "connections/")) and file.endswith(".yaml"):
            root = safe_yaml.load(content, Findings(file, limit=limits.findings_max), limits)
            types.update(owner for owner, _, _ in (_fields(root, "", "") if root else ()) if owner)
    return types
