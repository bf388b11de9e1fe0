"""Warn about secrets in any file and about addresses outside `environments/`.

A value counts as a secret only if its format is unmistakable, or if it is plain text under a name
such as `password`.

Invariant: a finding never includes the secret.
"""

import re
from collections.abc import Iterator
from typing import Final

from molecule.definition.findings import Findings
from molecule.definition.yaml_guard import Node
from molecule.model.credentials import ELSEWHERE, is_name

_SECRETS: Final = re.compile(
    r"-----BEGIN [A-Z ]*PRIVATE KEY-----"
    r"|\bAKIA[0-9A-Z]{16}\b"
    r"|\bgh[pousr]_[A-Za-z0-9]{30,}"
    r"|\bxox[abprs]-[A-Za-z0-9-]{10,}"
    r"|\beyJ[A-Za-z0-9_-]{10,2000}\.eyJ[A-Za-z0-9_-]{10,}"
    r"|\b(?:Bearer|Basic) [A-Za-z0-9+/._=-]{16,}"
    r"|\b[a-z][a-z0-9+.-]{0,30}://[^/\s:@$]+:[^/\s@$]+@"
)
_NAMED: Final = re.compile(
    r"(?:.*[_-])?(?:password|passwd|secret|api[_-]?key|token)", re.IGNORECASE
)
_ADDRESS: Final = re.compile(
    r"(?:https?|s?ftp|postgresql|mysql|mariadb|sqlite|amqps?|mqtts?|nats|rediss?|kafka|smtps?)://"
)
_NOT_CALLED: Final = frozenset(
    {"schema", "input", "returns", "description", "namespace", "namespaces"}
)
"""Under these keys, a URL is an identifier or documentation, not an address to connect to."""
_SECRET: Final = (
    "this value looks like a plaintext secret, visible to anyone who can read the repository"  # noqa: S105
)
_REFERENCE: Final = (
    "store it with `molecule credential set`, refer to it in environments/ by name, "
    "env:NAME or file:PATH, and rotate the exposed secret"
)


def warn(root: Node, findings: Findings, folder: str) -> None:
    """Check every string in one file. `folder` is the file's top-level repository folder."""
    for where, name, node, is_called in _texts(root, "", "", is_called=True):
        text, place = node.text, (node.line, node.column)
        is_named = folder != "processes" and bool(_NAMED.fullmatch(name))
        if _SECRETS.search(text) or (is_named and not _refers(text)):
            findings.warn(place, where, _SECRET, _REFERENCE)
        elif is_called and folder != "environments" and _ADDRESS.match(text):
            what = "this address is outside environments/, so every environment would use it"
            hint = "move it to the connection's settings in each environment file"
            findings.warn(place, where, what, hint)


def _refers(text: str) -> bool:
    """Return True for a secret reference. A purely alphanumeric word may be a password."""
    return text.startswith(ELSEWHERE) or (is_name(text) and not text.isalnum())


def _texts(
    node: Node, where: str, name: str, *, is_called: bool
) -> Iterator[tuple[str, str, Node, bool]]:
    """Yield each string's path, key and node, and whether a URL there would be connected to."""
    if node.kind == "scalar" and isinstance(node.value, str):
        yield where, name, node, is_called
    for key, item in node.items.items():
        below = is_called and key not in _NOT_CALLED
        yield from _texts(item, f"{where}.{key}" if where else key, key, is_called=below)
    for at, item in enumerate(node.elements):
        yield from _texts(item, f"{where}[{at}]", name, is_called=is_called)
