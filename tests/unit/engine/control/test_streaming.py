"""Streaming the records of a stored document, including invalid records."""

from unittest import mock

import pytest

from molecule.engine.protocol.instructions import Commit, Instruction
from molecule.formats import streaming_split
from molecule.model.runtime.execution_states import ExecutionState
from tests.fakes.executions import Execution, a_process, documents

EACH = """
steps:
  - {id: rows, type: split, format: csv}
  - id: each
    type: foreach
    pass_output: false
    steps: [{id: put, type: target.put}]
  - {id: behind, type: target.put, when_empty: run}
"""


def stored(steps: str, content: str) -> Execution:
    execution = Execution(a_process(steps), ())
    execution.given = documents(execution.stored.keep("rows.csv", content.encode()))
    return execution


def test_a_bad_record_is_kept_apart_with_file_line_and_column() -> None:
    execution = stored(EACH, 'a,b\n1,2\n3\n"4,5\n6,7\n')
    ended = execution.run()
    assert ended.state is ExecutionState.FAILED
    assert ended.reason == "max_failed"
    result = [(letter.failure.message.split(": ")[0], letter.document.id, letter.stood_at)
            for letter in execution.letters]  # fmt: skip
    assert result == [("rows.csv:3", "0.1", "each"), ("rows.csv:4", "0.2", "each")]
    assert [letter.document.value for letter in execution.letters] == [b"3\n", b'"4,5\n']
    assert execution.target.keys() == ["e1/each/put/0.0", "e1/each/put/0.3"]


def test_an_invalid_header_fails_the_whole_execution() -> None:
    ended = stored(EACH, "a,a\n1,2\n").run()
    assert ended.failure is not None
    assert (ended.failure.step, ended.state) == ("rows", ExecutionState.FAILED)
    assert ended.failure.message.startswith(
        "rows.csv: invalid CSV header on line 1: 2 columns have the name 'a'"
    )


@pytest.mark.parametrize("rows", [0, 7])
def test_a_step_behind_runs_once_whether_there_were_records_or_not(rows: int) -> None:
    execution = stored(EACH, "a\n" + "1\n" * rows)
    with mock.patch.object(streaming_split, "_BATCH_RECORDS", 2):
        assert execution.run().state is ExecutionState.COMPLETED
    assert execution.target.step_counts().get("each/put", 0) == rows
    assert execution.target.step_counts()["behind"] == 1


def test_positions_do_not_grow_with_the_file() -> None:
    sizes: list[int] = []

    def listen(point: str, instruction: Instruction) -> bool:
        if point == "before" and isinstance(instruction, Commit):
            blobs = sum(len(blob.content) for blob in instruction.checkpoint.blobs)
            sizes.append(len(instruction.checkpoint.position) + blobs)
        return False

    execution = stored(EACH, "a\n" + f"{'x' * 100}\n" * 60)
    execution.crash = listen
    with mock.patch.object(streaming_split, "_BATCH_RECORDS", 10):
        execution.run()
    assert len(sizes) > 50
    assert max(sizes[10:]) < min(sizes[5:10]) + 1_000


def test_other_steps_refuse_stored_bytes_and_say_what_to_do() -> None:
    fields = {
        "{id: rows, type: split, format: csv, output: {into: a}}": "remove `output`",
        "{id: rows, type: map, to: {n: a}}": "too large to use in an expression; split it first",
    }
    for step, message in fields.items():
        ended = stored(f"steps: [{step}]", "a\n1\n").run()
        assert ended.failure is not None
        assert message in ended.failure.message


def test_an_expression_that_reads_only_variables_accepts_stored_bytes() -> None:
    step = "{id: name, type: map, to: {a: $execution.id, b: '$execution.id & \".csv\"'}}"
    assert stored(f"steps: [{step}]", "a\n1\n").run().failure is None


def test_a_stored_file_in_the_result_shows_its_name_and_size() -> None:
    ended = stored("steps: [{id: note, type: log, message: read}]", "a\n1\n").run()
    assert [one.value for one in ended.documents] == [{"name": "rows.csv", "size_bytes": 4}]


def test_a_row_that_fails_its_file_sends_that_file_alone_to_the_catch_and_reads_no_further() -> (
    None
):
    steps = """
steps:
  - id: safe
    type: try
    each: true
    body:
      - {id: rows, type: split, format: csv}
      - id: each
        type: foreach
        steps:
          - {id: bad, type: raise, code: X, when: a = "3", on_error: fail}
          - {id: put, type: target.put}
    catch: [{steps: [{id: told, type: log, message: $error.code}]}]
"""
    execution = Execution(a_process(steps), ())
    contents = ("a\n1\n", "a\n2\n3\n4\n5\n6\n", "a\n7\n")
    files = [execution.stored.keep(f"{at}.csv", text.encode()) for at, text in enumerate(contents)]
    execution.given = documents(*files)
    with mock.patch.object(streaming_split, "_BATCH_RECORDS", 2):
        ended = execution.run()
    name = {"name": "1.csv", "size_bytes": len(contents[1])}
    assert [one.value for one in ended.documents] == [{"a": "1"}, name, {"a": "7"}]
    assert [body for _, body in execution.target.received] == [
        b'{"a":"1"}',
        b'{"a":"2"}',
        b'{"a":"7"}',
    ]


@pytest.mark.parametrize("on_error", ["fail", "drop"])
def test_the_timeline_has_the_error_of_a_streamed_split(on_error: str) -> None:
    steps = f"steps: [{{id: rows, type: split, format: csv, on_error: {on_error}}}]"
    execution = stored(steps, "a,a\n1,2\n")
    execution.run()
    (note,) = execution.kept.notes
    assert (note.documents_in, note.documents_out) == (1, 0)
    assert "invalid CSV header" in note.error


def test_no_total_lacks_a_bad_record_of_a_stored_file() -> None:
    steps = """
steps:
  - {id: rows, type: split, format: csv}
  - {id: sum, type: aggregate, count: n}
  - {id: put, type: target.put}
"""
    execution = stored(steps, "a,b\n1,2\n3\n")
    assert (execution.run().failure.code, execution.target.keys()) == ("incomplete", [])
