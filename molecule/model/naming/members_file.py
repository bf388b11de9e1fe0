"""Name the file that lists the cluster members for processes that do not read the log.

This is a separate module so that readers start quickly, without importing the writer's
dependencies.
"""

from typing import Final

FILE: Final = "members.json"
"""A file in the data directory with `voters` (a list of node ids) and `addresses` (by node id)."""
