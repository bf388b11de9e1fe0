"""The `typed-maps` workload: jobs that map typed columns, relative to the last release.

Each reads decimals and dates from PostgreSQL and maps them, through the worker's runner. Only its
CPU time counts. Both versions must give the same last rows.
"""

import asyncio
import json
from pathlib import Path
from typing import Any, Final

from tests.bench.figures import Figures, Goal, Scale
from tests.components import postgresql_server
from tests.upgrade import releases

NAME: Final = "typed-maps"
_TABLE: Final = """
CREATE TABLE lines AS SELECT n AS id, n % 7 AS qty, (n % 9973 / 7.0)::numeric(10,2) AS amount,
  nullif(n % 101, 0)::numeric(10,2) AS other, date '2026-01-01' + n % 400 AS day,
  ' item ' || n AS name FROM generate_series(1, 50000) AS n
"""
_CONSTRUCTORS: Final = {
    "chosen": "qty > 3 ? amount : other",
    "entry": '{"amount": amount, "day": day}',
    "both": "[amount, other]",
}
_MAPS: Final[dict[str, tuple[Any, float]]] = {
    "conditionals and constructors": (_CONSTRUCTORS, 0.5),
    "copies and text": ({"day": "day", "label": '$trim(name) & "-" & qty', "big": "qty > 3"}, 1.05),
    "arithmetic": ({"net": "amount * qty", "tax": "$round_half_up(amount / 1.19, 2)"}, 1.05),
    "a function of every field": (
        "$merge($each($, function($v, $k) { {$k: $k = 'name' ? $trim($v) : $v} }))",
        1.05,
    ),
}
"""Each `to`, and the most that its job may cost."""
_SIZES: Final = (900, 9_000, 50_000)


async def measure(figures: Figures, scale: Scale, folder: Path) -> None:
    """Record one ratio for each job, size and pair."""
    release = releases.latest()
    sources = [releases.unpacked(release, folder), releases.ROOT]
    sizes = _SIZES[:2] if scale.is_quick else _SIZES
    jobs = {f"{name}, {size:,} rows": (*job, size) for name, job in _MAPS.items() for size in sizes}
    async with postgresql_server.running() as server:
        await server.run(_TABLE)
        given = json.dumps(
            {
                "connections": {"store": ("sql", server.settings())},
                "jobs": {title: _steps(to, size) for title, (to, _, size) in jobs.items()},
            }
        )
        for number in range(scale.pairs):
            reports = {}
            for source in sources[:: 1 if number % 2 else -1]:
                output = await asyncio.to_thread(releases.run, source, "time_maps.py", stdin=given)
                reports[source] = json.loads(output.splitlines()[-1])
            for title, (_, most, _) in jobs.items():
                (before_s, expected), (now_s, got) = (reports[one][title] for one in sources)
                assert got == expected, title
                figures.note(
                    Goal(NAME, f"{title}, CPU", f"x {release}", most),
                    now_s / before_s,
                    release_s=round(before_s, 3),
                    current_s=round(now_s, 3),
                )


def _steps(to: Any, size: int) -> list[dict[str, Any]]:
    query = f"SELECT * FROM lines WHERE id <= {size} ORDER BY id"
    return [
        {"id": "read", "type": "sql.query", "connection": "store", "statement": query},
        {"id": "row", "type": "map", "to": {"id": "id", **to} if isinstance(to, dict) else to},
        {"id": "last", "type": "filter", "if": f"id > {size - 20}"},
    ]
