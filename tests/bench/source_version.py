"""The `source-version` workload: the round trips and commits that a version adds to an upsert."""

from pathlib import Path
from typing import Final

from tests.bench.figures import Figures, Goal, Scale
from tests.bench.servers import password_file
from tests.bench.work_counts import counting_commits
from tests.components import postgresql_server
from tests.connectors.distant_link import link_to
from tests.fakes.working_node import working_node
from tests.generated.operator.targets import repository

NAME: Final = "source-version"
_SIZES: Final = {"one row": 1, "5,000 rows": 5_000}
_CHANGES: Final = {"new": 5, "newer": 6, "older": 4}
"""The version of each write, in the order in which one record gets them."""
_SPLIT: Final = {"id": "rows", "type": "split", "path": "rows", "max": 9_999}
_UPSERT: Final = {"id": "save", "type": "sql.upsert", "connection": "db", "table": "t"}


async def _count(folder: Path, server, setting: dict[str, str]) -> dict[str, tuple[int, int]]:
    """Return the round trips and the commits of each kind of write."""
    await server.run("DROP TABLE IF EXISTS t", "CREATE TABLE t (id int PRIMARY KEY, v int)")
    steps = [_SPLIT, _UPSERT | {"match": ["id"]} | setting]
    process = {"molecule": 2, "process": "job", "trigger": {"type": "manual"}, "steps": steps}
    counts, first_id = {}, 0
    folder.mkdir()
    with link_to(server.port, 5) as link:
        url = server.url.replace(str(server.port), str(link.port))
        password = password_file(folder, postgresql_server.PASSWORD)
        settings = {"url": url, "password": password, "tls": "off"}
        (folder / "node").mkdir()
        async with working_node(folder / "node") as node:
            await node.apply(repository([process], {"db": ("sql", settings)}))
            # The first passes open the session and prepare its statements.
            for title, size in [*_SIZES.items()] * 3:
                ids, first_id = range(first_id, first_id + size), first_id + size
                for change, version in _CHANGES.items():
                    before = link.round_trips
                    with counting_commits() as log:
                        await node.submit({"rows": [{"id": one, "v": version} for one in ids]})
                        await node.settle()
                    counts[f"{title}, {change}"] = (link.round_trips - before, log["commits"])
    ((stored,),) = await server.run("SELECT count(*), min(v), max(v) FROM t")
    assert tuple(stored) == (first_id, *[6 if setting else 4] * 2), stored
    return counts


async def measure(figures: Figures, _scale: Scale, folder: Path) -> None:
    """Record the difference from the same upsert without a version, against PostgreSQL."""
    async with postgresql_server.running() as server:
        plain = await _count(folder / "plain", server, {})
        versioned = await _count(folder / "versioned", server, {"source_version": "v"})
    for write, counts in versioned.items():
        for unit, own, base in zip(("round trips", "commits"), counts, plain[write], strict=True):
            figures.note(Goal(NAME, f"{write}: added {unit}", unit, 0), own - base, without=base)
