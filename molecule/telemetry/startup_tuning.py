"""Reduce the memory use and startup time of a node's processes. Import this module first.

A node has at least three long-lived processes, so a few megabytes in each add up.
"""

import gc
import importlib
import os
import sys

# Molecule uses no pydantic plugins, and searching for them reads every installed distribution.
os.environ.setdefault("PYDANTIC_DISABLE_PLUGINS", "__all__")

# Until `freeze_heap` runs, only long-lived module objects are created, and one collection would add
# about 5% to the startup time. No process reaches this threshold before then.
gc.set_threshold(1_000_000, 20, 100)

# structlog imports `rich` whenever it is installed, for console output that nodes never write, and
# has no setting for that. `rich` is hidden during this one import, so extensions can still use it.
if "rich" not in sys.modules:
    sys.modules["rich"] = None  # type: ignore[assignment]  # Makes the import fail.
    try:
        importlib.import_module("structlog")
    finally:
        del sys.modules["rich"]


def freeze_heap(*, objects: int) -> None:
    """Exclude all existing objects from garbage collection, and set how often it runs.

    `objects` is the number of new objects that triggers a collection. A high number is safe,
    because requests and executions leave no reference cycles.
    """
    gc.freeze()
    gc.set_threshold(objects, 20, 100)
