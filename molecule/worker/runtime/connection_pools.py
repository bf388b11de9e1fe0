"""Give each connection of a worker its slots."""

from collections import Counter
from collections.abc import Container

from molecule.connectors.support.pools.slots import SlotPool
from molecule.definition.resources.build_results import Connection


class ConnectionPools:
    """The slots of a worker's connections. All clients of a connection share them."""

    def __init__(self) -> None:
        self._pools: dict[tuple[str, str, int], SlotPool] = {}

    def slots(self, environment: str, connection: Connection) -> SlotPool | None:
        """Return the slots of a connection, or None if it has no `pool`."""
        size = connection.config.anything("pool") if connection.config.has("pool") else None
        # An extension may give the field another meaning.
        if type(size) is not int or size < 1:
            return None
        return self._pools.setdefault((environment, connection.name, size), SlotPool(size))

    def sizes(self) -> dict[tuple[str, str], int]:
        """Return the number of slots by environment and connection."""
        sizes: Counter[tuple[str, str]] = Counter()
        for key, pool in self._pools.items():
            sizes[key[:2]] += pool.size
        return sizes

    def keep_only(self, used: Container[SlotPool | None]) -> None:
        """Forget the slots of connections that no longer have a client."""
        self._pools = {key: pool for key, pool in self._pools.items() if pool in used}
