"""Convert an environment's settings between their stored form, their file and single settings.

A *tree* has the layout of the environment file, except that `key_tables` is a map.
"""

from collections.abc import Mapping
from typing import Any, Final

from molecule.config import Limits
from molecule.definition.resources.environment_export import FLAGS, format_environment
from molecule.definition.syntax import misread_numbers
from molecule.definition.syntax.findings import Findings
from molecule.definition.syntax.safe_yaml import YamlNode, load
from molecule.model.codec import lossless_json

Tree = dict[str, Any]
KeyPath = tuple[str, ...]

_WITH_FIELDS: Final = ("connections", "routes")
_SECTIONS: Final = (*_WITH_FIELDS, "values", "triggers", "record_documents", "sites", "key_tables")
_SWITCH_SECTIONS: Final = ("triggers", "record_documents", *FLAGS)
_SWITCHES: Final = {"on": True, "true": True, "off": False, "false": False}


def _within_site(path: KeyPath) -> KeyPath:
    return path[2:] if len(path) > 1 and path[0] == "sites" else path


def is_section(path: KeyPath) -> bool:
    """Return whether the map at `path` holds independent entries."""
    own = _within_site(path)
    return not own or (len(own) == 1 and own[0] in _SECTIONS)


def has_fields(path: KeyPath) -> bool:
    """Return whether `path` is a connection or a route, whose fields belong together."""
    own = _within_site(path)
    return len(own) == 2 and own[0] in _WITH_FIELDS


def of_stored(settings: bytes) -> Tree:
    """Return the tree of stored settings, which are empty for a new environment."""
    stored = lossless_json.loads_stored(settings or b"{}")
    tree = {name: stored[name] for name in (*_SECTIONS, *FLAGS) if stored.get(name)}
    tree["routes"] = {name: route["written"] for name, route in tree.get("routes", {}).items()}
    tree["key_tables"] = dict.fromkeys(tree.get("key_tables", ()), True)
    return tree


def of_file(content: bytes, limits: Limits) -> Tree | None:
    """Return the tree of an environment file, or None if it does not have that layout."""
    root = load(content, Findings("", limit=1), limits)
    if root is None or root.items.keys() - {*_SECTIONS, "environment", *FLAGS}:
        return None
    try:
        tree: Tree = _value(root, ())
    except ValueError:
        return None
    tree.pop("environment", None)
    return tree


def _value(node: YamlNode, path: KeyPath) -> Any:
    own = _within_site(path)
    if own == ("values",):
        misread_numbers.keep_codes(node, "", Findings("", limit=1))
    if own == ("key_tables",):
        return {each.text: True for each in node.elements or [node] if each.text}
    if node.kind == "map":
        return {key: _value(item, (*path, key)) for key, item in node.items.items()}
    if own == ("record_documents",):
        return {"*": _value(node, (*path, "*"))}
    if is_section(path) and node.kind == "scalar" and node.value is None:
        return {}
    if is_section(path) or (own[0] in _SWITCH_SECTIONS and node.text not in _SWITCHES):
        raise ValueError(path)
    if node.kind == "list":
        return [_value(item, path) for item in node.elements]
    return _scalar(node, own)


def _scalar(node: YamlNode, path: KeyPath) -> Any:
    """Read a scalar as a build does, which keeps header values as they are written."""
    if path[0] in _SWITCH_SECTIONS:
        return _SWITCHES[node.text]
    if path[0] == "values":
        return node.document_value()
    is_respelled = type(node.value) in (int, float) and str(node.value) != node.text
    return node.text if is_respelled and len(path) > 3 else node.value


def to_file(environment: str, tree: Tree) -> bytes:
    """Return the environment file that has these settings."""
    stored = {"environment": environment, "values": {}, "connections": {}, **tree}
    stored["routes"] = {name: {"written": each} for name, each in tree.get("routes", {}).items()}
    stored["key_tables"] = sorted(tree.get("key_tables", ()))
    switched_off = "".join(f"{name}: off\n" for name in FLAGS if tree.get(name) is False)
    return (format_environment(stored) + switched_off).encode()


def leaves(tree: Tree, path: KeyPath = ()) -> dict[KeyPath, Any]:
    """Return each single setting by its path."""
    flat: dict[KeyPath, Any] = {}
    for key, value in tree.items():
        own = (*path, key)
        is_map = is_section(own) or (has_fields(own) and value)
        flat |= leaves(value, own) if is_map else {own: value}
    return flat


def of_leaves(flat: Mapping[KeyPath, Any]) -> Tree:
    """Return the tree that has these settings."""
    tree: Tree = {}
    for path, value in flat.items():
        parent = tree
        for key in path[:-1]:
            parent = parent.setdefault(key, {})
        parent.setdefault(path[-1], {} if has_fields(path) else value)
    return tree


def limited_to(tree: Tree, other: Tree) -> Tree:
    """Return those entries of `tree` that `other` would replace if it were laid over `tree`."""
    return {
        name: {key: value[key] for key in value if key in other[name]}
        if name in _SECTIONS
        else value
        for name, value in tree.items()
        if name in other
    }
