"""Operations that replace no pod: a large load, and Prometheus with the chart's rules."""

import asyncio
import json
import shutil
import tempfile
from pathlib import Path
from typing import Any, Final

import httpx2

from chaos.kubernetes.namespace import OperationFailed, expect, wait_for
from chaos.kubernetes.release import CHART, VOTERS, Release
from chaos.kubernetes.traffic import POD
from molecule.cli.local.cluster_folder import free_ports

_ROWS: Final = 1_000_000
_WRITE_CSV: Final = f"""
with open("/files/lines.csv", "w") as file:
    file.write("id,customer,note\\n")
    file.writelines(f"{{n}},customer {{n % 9973}},{{str(n) * 19}}\\n" for n in range({_ROWS}))
"""
_READ_PARQUET: Final = """
import pyarrow.compute, pyarrow.parquet
ids = pyarrow.parquet.read_table("/files/lines.parquet", columns=["id"])["id"]
print(len(ids), pyarrow.compute.sum(ids))
"""
_SCRAPES_MIN: Final = 10


async def large_load(release: Release) -> str:
    """Convert a million rows from CSV to Parquet, within the default memory limit."""
    namespace = release.namespace
    await namespace.kubectl("exec", POD, "--", "python", "-c", _WRITE_CSV)
    await namespace.molecule("execution", "submit", "convert", "--input={}", "--wait=10m")
    result = await namespace.kubectl("exec", POD, "--", "python", "-c", _READ_PARQUET)
    expected = f"{_ROWS} {sum(range(_ROWS))}"
    expect(result.stdout.strip() == expected, f"the count and the sum of IDs are {result.stdout}")
    return f"the file has all {_ROWS:,} rows"


async def prometheus(release: Release) -> str:
    """Scrape each voter from this machine, and evaluate the chart's alert rules."""
    program = shutil.which("prometheus")
    if program is None:
        raise OperationFailed("prometheus is missing; install it with ./dev servers --system")
    context = await release.namespace.connect()
    scrape = {
        "job_name": "molecule",
        "scheme": "https",
        "tls_config": {"ca_file": str(context.ca)},
        "static_configs": [{"targets": [url.removeprefix("https://") for url in context.urls]}],
    }
    config = {
        "global": {"scrape_interval": "2s", "evaluation_interval": "2s"},
        "rule_files": [str(CHART / "files" / "rules.yaml")],
        "scrape_configs": [scrape],
    }
    address = f"127.0.0.1:{free_ports(1, first=None)[0]}"
    with tempfile.TemporaryDirectory() as folder:
        await asyncio.to_thread(Path(folder, "prometheus.yml").write_text, json.dumps(config))
        server = await asyncio.create_subprocess_exec(
            *(program, f"--config.file={folder}/prometheus.yml", "--log.level=error"),
            *(f"--storage.tsdb.path={folder}", f"--web.listen-address={address}"),
        )
        try:
            firing = await _firing_alerts(f"http://{address}")
        finally:
            server.terminate()
            await server.wait()
    expect(not firing, f"alerts are firing: {firing}")
    return f"{len(VOTERS)} targets were up, and no alert fired"


async def _firing_alerts(url: str) -> list[Any]:
    async with httpx2.AsyncClient(base_url=url, trust_env=False) as client:

        async def query(expression: str) -> list[Any]:
            response = await client.get("/api/v1/query", params={"query": expression})
            return list(response.raise_for_status().json()["data"]["result"])

        async def has_scraped() -> bool:
            try:
                return len(await query(f"sum_over_time(up[1m]) >= {_SCRAPES_MIN}")) == len(VOTERS)
            except httpx2.HTTPError:
                return False

        await wait_for(has_scraped, "Prometheus to scrape every voter")
        return [each["metric"] for each in await query('ALERTS{alertstate="firing"}')]
