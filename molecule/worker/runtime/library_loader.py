"""Import connector libraries in a thread, so that they do not block the event loop.

Some take a third of a second of CPU time, and several seconds on a busy machine. That is longer
than the lease, which the event loop must keep renewing.
"""

import asyncio
import contextlib
import importlib
import sys
from collections.abc import Sequence


async def load(names: Sequence[str]) -> None:
    """Import the named modules; a missing one is reported later by the connector that needs it."""
    if missing := [name for name in names if name not in sys.modules]:
        await asyncio.to_thread(_import, missing)


def _import(names: Sequence[str]) -> None:
    for name in names:
        with contextlib.suppress(ImportError):
            importlib.import_module(name)
