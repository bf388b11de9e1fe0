"""The bounds on a group of requests that run together."""

from typing import Final

GROUP_SIZE_MAX: Final = 64
PAUSE_MS: Final = 5_000
"""After a group was abandoned, the requests of its process are not grouped again for this long."""
