"""The hybrid example: a hub, a warehouse site and a store site, under load and failures."""

from typing import Final

PATTERN: Final = "hybrid"
SERVERS: Final = ("postgresql",)
