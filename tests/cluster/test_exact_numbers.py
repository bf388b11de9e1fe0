"""Long numbers keep their digits and their JSON type through a whole execution."""

import pytest

from tests.cluster.cluster import Cluster
from tests.cluster.polling import retry_until_success

pytestmark = pytest.mark.asyncio(loop_scope="session")

NUMBERS = (
    '{"amount":12345678901234567.89,"huge":123456789012345678901234567890,'
    '"id":7615900000000000123,"id_str":"7615900000000000123","wei":1.000000000000000001}'
)
ENVIRONMENT = "environment: exact\nvalues: {huge: 123456789012345678901234567890}\n"
PROCESS = """molecule: 2
process: exact-numbers
owner: tests@example.com
trigger: {type: manual}
steps:
  - id: check
    type: validate
    schema: {properties: {amount: {type: number}, huge: {type: integer}, id: {type: integer}}}
  - {id: copy, type: map, to: {amount: amount, huge: $environment.values.huge, id: id,
     id_str: id_str, wei: wei}}
  - {id: store, type: table.put, table: numbers, key: id}
  - {id: pause, type: wait, for: 10ms}
  - {id: load, type: table.get, table: numbers, key: id}
"""


async def test_numbers_survive_steps_checkpoints_and_tables(cluster: Cluster) -> None:
    files = {
        "processes/exact-numbers.yaml": PROCESS,
        "environments/exact.yaml": ENVIRONMENT,
    }
    await cluster.deployed(files, "exact")
    body = f'{{"process": "exact-numbers", "input": {NUMBERS}}}'.encode()
    response = await retry_until_success(
        lambda: cluster.post("/api/v1/executions", body, key=cluster.name("numbers"))
    )
    execution = response.json()["execution"]
    await cluster.all_completed([execution])

    result = await cluster.get(f"/api/v1/executions/{execution}/result")
    row = await cluster.get("/api/v1/tables/exact/numbers/7615900000000000123", fresh="true")
    assert NUMBERS in result.text
    assert NUMBERS in row.text
