"""Batches of key table reads and writes, against the real state machine."""

import pytest

from molecule.model.codec.shared_values import EQUAL_ROWS_RULES
from molecule.model.errors import StepError
from molecule.rehearsal.in_memory_cluster import InMemoryCluster
from molecule.sdk.tables import KeyAnswer, TableChange
from molecule.worker.node_client.table_batches import TableBatches


def put(key, value="1"):
    return TableChange("t", str(key), "put", value=value, condition="absent")


@pytest.fixture
def cluster():
    return InMemoryCluster("e1", "dev", at_ms=1)


async def test_a_large_batch_is_divided_and_applied_once(cluster):
    values = [f'"é{at}{"x" * 3_000}"' for at in range(200)]
    writes = [*map(put, range(200), values), put(7), put(200)]
    for _ in range(2):
        written = await cluster.next_owner().write_rows(writes, effect_key="k")
        assert (written.count, len(written.effect_keys)) == (200, 4)
        assert written.failure.message == "put 7 of t: there is a row"
    rows = await cluster.calls.read_rows([TableChange("t", str(at), "get") for at in range(201)])
    assert rows == [*(KeyAnswer("done", value) for value in values), KeyAnswer("missing")]


@pytest.mark.parametrize("keys", ["k", list("wxyz")])
async def test_a_batch_continues_after_rows_that_were_written_singly(cluster, keys):
    writes = list(map(put, "abcd"))
    singly = TableBatches(cluster.calls._apply, EQUAL_ROWS_RULES)
    singly._rows_max = 1
    await singly.write(writes[:2], keys[:2])
    written = await cluster.next_owner().write_rows(writes, effect_key=keys)
    assert (written.count, written.failure) == (4, None)


async def test_a_limit_ends_a_batch(cluster):
    writes = [put("a"), put("b", "1" * 5_000), put("c")]
    written = await cluster.calls.write_rows(writes, effect_key="k")
    assert (written.count, written.failure.error_code) == (1, "table_row_bytes_max")


async def test_a_write_among_reads_is_refused(cluster):
    with pytest.raises(StepError, match="takes only get"):
        await cluster.calls.read_rows([put("a")])


def put_if(expected):
    return TableChange("t", "a", "put", value="2", condition="equals", expected=expected)


@pytest.mark.parametrize(
    ("rules", "stored"),
    [(EQUAL_ROWS_RULES, '{"z":1.10,"a":2.0}'), (EQUAL_ROWS_RULES - 1, '{"a":2,"z":1.1}')],
)
async def test_a_row_keeps_its_form_once_the_cluster_compares_values(cluster, rules, stored):
    cluster._machine.state.rules_version = rules
    batches = TableBatches(cluster.calls._apply, rules)
    await batches.write([put("a", '{"z":1.10,"a":2.0}')], "k1")
    assert await batches.read([TableChange("t", "a", "get")]) == [KeyAnswer("done", stored)]
    assert (await batches.write([put_if('{"z":1.2,"a":2}')], "k2")).count == 0
    assert (await batches.write([put_if('{"a":2.00,"z":1.1}')], "k3")).count == 1
