"""Import connector libraries in a thread, so that they do not block the event loop.

Some take a third of a second of CPU time, and several seconds on a busy machine.
"""

import asyncio
import contextlib
import importlib
import sys
import threading
from collections.abc import Sequence
from typing import Final

_IMPORTING: Final = threading.Lock()
"""Two threads that import a package with circular imports can leave it broken until a restart."""


async def load(names: Sequence[str]) -> None:
    """Import the named modules; a missing one is reported later by the connector that needs it."""
    # A module is in `sys.modules` from the start of its import, so that alone proves nothing.
    if any(name not in sys.modules or _IMPORTING.locked() for name in names):
        await asyncio.to_thread(_import, names)


def _import(names: Sequence[str]) -> None:
    with _IMPORTING:
        for name in names:
            with contextlib.suppress(ImportError):
                importlib.import_module(name)
