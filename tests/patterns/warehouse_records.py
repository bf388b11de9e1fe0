"""Check that the warehouse loads account for every record."""

import random
from collections.abc import Sequence
from typing import Any, Final

from tests.cluster.cluster import Cluster
from tests.components.postgresql_server import Server

_TRACED_MAX: Final = 1_000
_PLACES: Final = """
    SELECT id, 'warehouse/sales' FROM sales WHERE id IN ({0})
    UNION ALL SELECT id, 'warehouse/wholesale' FROM wholesale WHERE id IN ({0})
"""


async def trace(cluster: Cluster, sale: int) -> list[dict[str, Any]]:
    return (await cluster.read("records", **{"track.sale": str(sale)}))["items"]


async def check_traces(cluster: Cluster, server: Server, loads: Sequence[str], each: int) -> int:
    """Compare the journeys of random rows with the warehouse, and return their number."""
    sales = random.Random(1).sample(range(2 * each), min(_TRACED_MAX, each // 400))
    (rows,) = await server.run(_PLACES.format(",".join(map(str, sales))), database="warehouse")
    tables = dict(map(tuple, rows))
    for sale in sales:
        journeys = await trace(cluster, sale)
        problem = f"the trace of sale {sale} is wrong: {journeys}"
        assert [len(one["events"]) for one in journeys] == [1], problem
        outcome, origin, (event,) = (journeys[0][name] for name in ("outcome", "origin", "events"))
        source = (loads[sale // each], "" if sale >= each else "store-sales.csv", sale % each + 1)
        assert (origin["execution"], origin["name"], origin["row"]) == source, problem
        if sale in tables:
            assert (outcome, event["system"]) == ("delivered", tables[sale]), problem
        else:
            assert (outcome, len(event["dead_letters"])) == ("rejected", 1), problem
            letter = await cluster.read(f"deadletters/{event['dead_letters'][0]['id']}")
            row = letter["documents"][0]["value"]
            assert int(row.get("id", row.get("sale"))) == sale, problem
    return len(sales)
