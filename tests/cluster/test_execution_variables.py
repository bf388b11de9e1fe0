"""Variables and caches survive the loss of a node, and an operator can change a persistent one."""

import pytest

from tests.cluster.cluster import Cluster
from tests.cluster.polling import retry_until_success

pytestmark = pytest.mark.asyncio(loop_scope="session")

PROCESS = """molecule: 2
process: %s
options: {durability: %s}
variables: {total: {initial: 0, persist: %s}}
steps:
  - {id: rows, type: split, path: rows}
  - {id: count, type: variable.set, set: {total: $variables.total + 1}}
  - {id: keep, type: cache.add, cache: rows, indexes: {n: n}}
  - {id: first, type: filter, if: n = 0}
  %s
  - {id: read, type: map, to: {total: $variables.total, last: '$cached("rows", "n", 299)[0].n'}}
"""
WAIT = "- {id: pause, type: await, signal: go, timeout: 1h, output: keep}"
FILES = {
    "processes/tally.yaml": PROCESS % ("tally", "durable", "true", WAIT),
    "processes/tally-pure.yaml": PROCESS % ("tally-pure", "durable", "false", ""),
    "processes/tally-volatile.yaml": PROCESS % ("tally-volatile", "volatile", "false", ""),
    "environments/tallies.yaml": "environment: tallies\n",
}
ROWS = [{"n": n} for n in range(300)]
ROW = "tables/tallies/variables/tally%2Ftotal"


async def test_a_counter_and_a_cache_survive_the_loss_of_a_node(cluster: Cluster) -> None:
    await cluster.deployed(FILES, "tallies")
    await retry_until_success(lambda: cluster.put(f"/api/v1/{ROW}", {"value": 7}))
    execution = await cluster.accepted("tally", cluster.name("tally"), rows=ROWS)
    await cluster.becomes(execution, lambda view: view["state"] == "WAITING", what="waits")
    await cluster.kill(await cluster.leader())
    signals, key = f"/api/v1/executions/{execution}/signals/go", cluster.name("go")
    await retry_until_success(lambda: cluster.post(signals, {}, key=key))
    await cluster.all_completed([execution])

    (document,) = (await cluster.read(f"executions/{execution}/result"))["documents"]
    assert document["value"] == {"total": 307, "last": 299}
    assert (await cluster.read(ROW, fresh="true"))["value"] == 307
    await cluster.start_all()


@pytest.mark.parametrize("process", ["tally-pure", "tally-volatile"])
async def test_inline_runs_share_nothing(cluster: Cluster, process: str) -> None:
    await cluster.deployed(FILES, "tallies")
    for number in range(2):
        key = cluster.name(f"{process}-{number}")
        response = await retry_until_success(
            lambda key=key: cluster.submit(process, key, wait="30s", rows=ROWS)
        )
        assert '"total":300' in response.text
