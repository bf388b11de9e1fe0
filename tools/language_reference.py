"""Generates the table of the defaults that depend on the language version."""

from molecule.component import registry
from molecule.definition.process.language_versions import DEFAULTS, as_text, of_component
from tools.markdown_format import code_list, table


def defaults() -> str:
    """Return a row for each setting, with the built-in components that have it."""
    components = list(registry.discover(extensions=False).components())
    rows = (
        (
            f"`{'.'.join(row.keys)}`",
            code_list(one.type for one in components if row in of_component(one).values()),
            *(f"`{as_text(one)}`" for one in (row.version_1, row.version_2, row.release_0_5)),
            row.effect,
        )
        for row in DEFAULTS
    )
    return table(("Setting", "Of", "Version 1", "Version 2", "Deployed by 0.5.0", "Effect"), rows)
