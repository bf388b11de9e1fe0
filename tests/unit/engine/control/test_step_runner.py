"""A step has the same output, dead letters and timeline entry in memory and in batches."""

import pytest

from tests.fakes.batched_execution import BatchedExecution
from tests.fakes.executions import a_process, documents

ROWS = [
    {"n": "bad" if number in (3, 8) else number, "go": number % 3 < 2, "items": [1, 2]}
    for number in range(10)
] + [{"n": 10, "go": "unclear"}]
STEPS = (
    "type: map, to: {twice: n * 2}",
    "type: map, to: {twice: n * 2}, output: {into: result}",
    "type: map, flatten: [items], to: {twice: n * 2}, output: keep",
    "type: filter, if: n * 2 > 4",
    "type: distinct, key: $string(n % 2)",
    "type: decision, if: n * 2 > 4, then: [{id: big, type: map, to: {big: n}}]",
    "type: return",
    "type: foreach, steps: [{id: inner, type: map, to: {copy: n}}]",
)


def observe(step, batch_rows):
    process = a_process(f"steps:\n  - {{id: it, when: go, {step}}}\n")
    execution = BatchedExecution(process, documents(*ROWS), batch_rows=batch_rows)
    finish = execution.run()
    assert bool(execution.batch_calls) == (batch_rows < len(ROWS))
    notes = (note for note in execution.kept.notes if note.step == "it")
    return (
        [(one.id, one.value, one.properties) for one in finish.documents],
        [(one.document.id, one.failure) for one in execution.letters],
        [(note.documents_in, note.documents_out, note.error) for note in notes],
    )


@pytest.mark.parametrize("on_error", ["continue", "drop", "dead_letter"])
@pytest.mark.parametrize("step", STEPS)
def test_batches_change_nothing(step, on_error):
    step = f"{step}, on_error: {on_error}"
    assert observe(step, 4) == observe(step, 1_000)
