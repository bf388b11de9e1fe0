"""Derive the environment file with which a site runs a draft. This module is pure.

Invariant: the file holds no setting of another site.
"""

from collections.abc import Collection

from molecule.definition.resources.settings_tree import Tree
from molecule.model.settings import site_overrides

_SECTIONS = ("values", "connections", "triggers", "sites", "key_tables")


def for_site(stored: Tree, draft: Tree, site: str, connections: Collection[str]) -> Tree:
    """Return the values, key tables and named connections that a deployment would give a site."""
    merged = {name: {**stored.get(name, {}), **draft.get(name, {})} for name in _SECTIONS}
    own = site_overrides.for_site(merged, site)
    return {
        "values": own["values"],
        "connections": {
            name: fields for name, fields in own["connections"].items() if name in connections
        },
        "key_tables": own["key_tables"],
    }
