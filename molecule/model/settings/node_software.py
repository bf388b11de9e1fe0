"""Name the optional software that a node has installed and that a process needs.

A requirement is the name of an extra, such as `kafka`, or `extension:PACKAGE` for a package that
adds components.
"""

from collections.abc import Iterable
from typing import Final

from molecule.model.settings import optional_extras

ENTRY_POINT_GROUP: Final = "molecule.components"
"""The entry point group in which extensions declare their components."""
BASE: Final = "molecule"
"""Every node lists this, so that a plain install differs from a node that reports nothing."""
_EXTENSION: Final = "extension:"
_EXTRA_BY_URL_SCHEME: Final = {
    "mysql": "mysql",
    "mariadb": "mysql",
    "oracle": "oracle",
    "sqlserver": "sqlserver",
}
SHORT_LIVED_LABEL: Final = "short-lived"
"""The label that marks a node as short-lived, if its value is not empty."""


def installed(missing_extras: Iterable[str], extension_modules: Iterable[str]) -> list[str]:
    """Return the sorted requirements that a node meets."""
    extras = optional_extras.EXTRAS.keys() - set(missing_extras)
    return sorted({BASE, *extras, *map(extension_of, extension_modules)})


def extension_of(module: str) -> str:
    """Return the requirement for a component that is defined in an extension's `module`."""
    return _EXTENSION + module.partition(".")[0]


def for_url(url: object) -> str:
    """Return the extra with the database driver for a connection's `url`; empty if none."""
    return _EXTRA_BY_URL_SCHEME.get(url.partition("://")[0], "") if isinstance(url, str) else ""


def describe(requirement: str) -> str:
    """Return a requirement as a phrase, such as "the `kafka` extra"."""
    if requirement.startswith(_EXTENSION):
        return f"the extension `{requirement.removeprefix(_EXTENSION)}`"
    return f"the `{requirement}` extra"


def install_hint(*requirements: str) -> str:
    """Tell an operator how to meet requirements, with one command for all extras."""
    extras = [one for one in requirements if not one.startswith(_EXTENSION)]
    hints = [optional_extras.install_hint(*extras)] if extras else []
    hints += (
        f"`pip install` the package that provides {describe(one)}"
        for one in requirements
        if one not in extras
    )
    return "; ".join(hints)
