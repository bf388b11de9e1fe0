"""The bounds on a group of requests that run together."""

from typing import Final

GROUP_SIZE_MAX: Final = 64
