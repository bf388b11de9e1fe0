"""A deployed process gives its targets the same types, bytes and hashes after an upgrade."""

from pathlib import Path

import pytest

from tests.upgrade import releases
from tests.upgrade.results import runner, targets, type_routes
from tests.upgrade.results.comparison import Results, by_column_name, problems
from tests.upgrade.results.corrections import ROUTE_CORRECTIONS

pytestmark = [pytest.mark.slow, pytest.mark.server]


async def test_every_route_delivers_what_the_last_release_did(tmp_path: Path) -> None:
    source = releases.shared_source(releases.latest())
    workload = type_routes.workload()
    async with targets.running_servers() as servers:
        released, *upgraded = await runner.run_across_upgrade(source, tmp_path, servers, workload)

    for job, outcome in released.items():
        assert outcome["state"] == ("FAILED" if job == "result" else "COMPLETED"), outcome
        assert any(aspect.startswith(("table ", "file ")) for aspect in outcome), job
    for outcomes in upgraded:
        # The release sorted the fields by name on most routes.
        results = Results(by_column_name(released), by_column_name(outcomes))
        assert problems(results, ROUTE_CORRECTIONS) == []
