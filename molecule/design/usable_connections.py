"""List the connections that a draft can name.

Invariant: the list holds no setting, because an address or a header may contain a secret.
"""

import re
from collections.abc import Mapping
from typing import Any, Final

from molecule.design.task_input import TaskInput

_SCHEME: Final = re.compile(r"[a-z][a-z0-9+.-]*(?=://)")


def describe(task: TaskInput) -> dict[str, Any]:
    """Return the name, the connector and the URL scheme of each deployed connection."""
    addresses = task.environment().connections
    items = [
        {"connection": name, "connector": each.type, "scheme": _scheme(addresses.get(name, {}))}
        for name, each in sorted(task.repository().connectors.items())
    ]
    return {"items": items}


def _scheme(address: Mapping[str, Any]) -> str:
    found = _SCHEME.match(str(address.get("url") or address.get("base_url")))
    return found[0] if found else ""
