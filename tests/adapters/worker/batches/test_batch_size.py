"""The setting `batch_rows` divides lists, and a new owner continues from the stored batches."""

import pytest

from molecule.model.document import count_documents
from tests.fakes.batched_execution import BATCH_SIZES, BatchedExecution
from tests.fakes.executions import a_process, at_points, documents

STEPS = """
steps:
  - {id: read, type: target.rows, of: rows}
  - {id: double, type: map, to: {n: n * 2}}
  - {id: write, type: target.upsert}
"""
GIVEN = documents({"rows": [{"n": n} for n in range(9)]})


@pytest.mark.parametrize("size", [1, 2, 7])
def test_a_step_gets_at_most_one_batch_per_call(size):
    execution = BatchedExecution(a_process(STEPS), GIVEN, batch_rows=size)
    execution.run()
    assert max(count_documents(call.documents) for call in execution.batch_calls) == size


@pytest.mark.parametrize("size", BATCH_SIZES)
def test_a_crash_changes_neither_values_nor_effect_keys(size):
    process = a_process(STEPS)
    for point in range(0, 60, 3):
        execution = BatchedExecution(process, GIVEN, batch_rows=size, crash=at_points([point]))
        assert [one.value["n"] for one in execution.run().documents] == list(range(0, 18, 2))
        assert dict(execution.target.received) == {
            f"e1/write/0.{n}": b'{"n":%d}' % (n * 2) for n in range(9)
        }
