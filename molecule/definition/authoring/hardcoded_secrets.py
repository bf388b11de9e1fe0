"""Warn about secrets in any file and about addresses outside `environments/`.

A value counts as a secret only if its format is unmistakable, or if it is plain text under a name
such as `password`.

Invariant: a finding never includes the secret.
"""

import re
from collections.abc import Iterator
from typing import Final

from molecule.definition.syntax.findings import Findings
from molecule.definition.syntax.safe_yaml import YamlNode
from molecule.model.naming.credential_references import LOCAL_PREFIXES, VAULT_PREFIX, is_name

_SECRETS: Final = re.compile(
    r"-----BEGIN [A-Z ]*PRIVATE KEY-----"
    r"|\bAKIA[0-9A-Z]{16}\b"
    r"|\bgh[pousr]_[A-Za-z0-9]{30,}"
    r"|\bxox[abprs]-[A-Za-z0-9-]{10,}"
    r"|\beyJ[A-Za-z0-9_-]{10,2000}\.eyJ[A-Za-z0-9_-]{10,}"
    r"|\b(?:Bearer|Basic) [A-Za-z0-9+/._=-]{16,}"
    r"|\b[a-z][a-z0-9+.-]{0,30}://[^/\s:@$]+:[^/\s@$]+@"
)
_SECRET_KEY: Final = re.compile(
    r"(?:.*[_-])?(?:password|passwd|secret|api[_-]?key|token)", re.IGNORECASE
)
_ADDRESS: Final = re.compile(
    r"(?:https?|s?ftp|postgresql|mysql|mariadb|sqlite|amqps?|mqtts?|nats|rediss?|kafka|smtps?)://"
)
_NON_ADDRESS_KEYS: Final = frozenset(
    {"schema", "input", "returns", "description", "namespace", "namespaces", "system", "scope"}
)
"""Under these keys, a URL is an identifier or documentation, not an address to connect to."""
_SECRET_MESSAGE: Final = (
    "this value looks like a plaintext secret, visible to anyone who can read the repository"  # noqa: S105
)
_HINT: Final = (
    "store it with `molecule credential set`, refer to it in environments/ by name, "
    "env:NAME or file:PATH, and rotate the exposed secret"
)


def warn(root: YamlNode, findings: Findings, folder: str) -> None:
    """Check every string in one file. `folder` is the file's top-level repository folder."""
    for where, name, node, may_be_address in _walk_strings(root, "", "", may_be_address=True):
        text, position = node.text, (node.line, node.column)
        has_secret_key = folder != "processes" and bool(_SECRET_KEY.fullmatch(name))
        if _SECRETS.search(text) or (has_secret_key and not _is_secret_reference(text)):
            findings.warn(position, where, _SECRET_MESSAGE, _HINT)
        elif may_be_address and folder != "environments" and _ADDRESS.match(text):
            what = "this address is outside environments/, so every environment would use it"
            hint = "move it to the connection's settings in each environment file"
            findings.warn(position, where, what, hint)


def _is_secret_reference(text: str) -> bool:
    """Return True if `text` looks like a reference to a secret rather than the secret itself.

    A word of only letters and digits does not count, because it may be a password.
    """
    return text.startswith((*LOCAL_PREFIXES, VAULT_PREFIX)) or (
        is_name(text) and not text.isalnum()
    )


def _walk_strings(
    node: YamlNode, where: str, name: str, *, may_be_address: bool
) -> Iterator[tuple[str, str, YamlNode, bool]]:
    """Yield each string's path, key and node, and whether a URL there would be connected to."""
    if node.kind == "scalar" and isinstance(node.value, str):
        yield where, name, node, may_be_address
    for key, item in node.items.items():
        below = may_be_address and key not in _NON_ADDRESS_KEYS
        yield from _walk_strings(
            item, f"{where}.{key}" if where else key, key, may_be_address=below
        )
    for at, item in enumerate(node.elements):
        yield from _walk_strings(item, f"{where}[{at}]", name, may_be_address=may_be_address)
