"""Two documents of one step cannot put different content at the same path."""

import pytest

from molecule.component.contract import Reply
from molecule.component.registry import discover
from molecule.config import Limits
from molecule.connector_base.remote.move import RemoteMove
from molecule.connector_base.remote.write import RemoteWrite
from molecule.connectors.file.move import FileMove
from molecule.connectors.file.write import FileWrite
from molecule.connectors.http.download import HttpDownload
from molecule.connectors.object.put import ObjectPut
from molecule.definition.process.parser import parse_process
from molecule.engine.state import written_files
from molecule.engine.state.written_files import WrittenFile, WrittenFiles
from molecule.model.codec import payload
from molecule.model.runtime.execution_states import ExecutionState
from tests.fakes import executions
from tests.fakes.dispatching_execution import PayloadReplica
from tests.fakes.distributed_execution import DistributedExecution
from tests.fakes.executions import Execution, a_process, at_points, documents
from tests.fakes.target import Never
from tests.unit.rehearsal.case_runner import problems

COMPLETED, FAILED = ExecutionState.COMPLETED, ExecutionState.FAILED
REGISTRY = discover(extensions=False)
REGISTRY.add(Never)
ROWS = tuple({"n": n} for n in range(23))
OPERATIONS = [
    "file.write, path: PATH",
    "sftp.write, path: PATH",
    "ftp.write, path: PATH",
    "smb.write, path: PATH",
    "object.put, path: PATH",
    "object.put, path: PATH, if_exists: skip",
    "file.move, path: 'in/${n}', to: PATH, if_exists: replace",
    "sftp.move, path: 'in/${n}', to: PATH, if_exists: replace",
    "ftp.move, path: 'in/${n}', to: PATH, if_exists: replace",
    "http.download, path: '/${n}', to_connection: f, to: PATH",
]


@pytest.fixture(autouse=True)
def _fake_target(monkeypatch):
    async def perform(_, client, request, call):
        client.take(request, call)
        return Reply()

    for operation in (FileWrite, RemoteWrite, ObjectPut, FileMove, RemoteMove, HttpDownload):
        monkeypatch.setattr(operation, "perform", perform)
    monkeypatch.setattr(
        executions,
        "parse_process",
        lambda *given, **options: parse_process(*given, **{**options, "connections": None}),
    )


def write(path="out.json", more="", operation=OPERATIONS[0], name="w"):
    operation = operation.replace("PATH", f"'{path}'")
    return f"{{id: {name}, connection: c, timeout: 5s, type: {operation}{more}}}"


def process_of(steps):
    return a_process(f"steps: [{steps}]", registry=REGISTRY)


def run(steps, *values, **options):
    execution = Execution(process_of(steps), documents(*values), **options)
    finish = execution.run()
    return finish, [payload.decode_value(body) for _, body in execution.target.received]


@pytest.mark.parametrize(
    "operation",
    ["smb.write, path: PATH", "smb.move, path: 'in/${n}', to: PATH, if_exists: replace"],
)
def test_two_spellings_of_a_windows_path_are_the_same_path(operation):
    step = write("${to}", operation=operation)
    finish, sent = run(step, {"n": 1, "to": "out/a"}, {"n": 2, "to": r"Out\A"})
    assert (finish.state, sent) == (FAILED, [])
    assert len(run(step, {"n": 1, "to": "out/a"}, {"n": 2, "to": r"Out\B"})[1]) == 2


@pytest.mark.parametrize("operation", OPERATIONS)
def test_a_fixed_path_fails_before_anything_is_written(operation):
    finish, sent = run(write(operation=operation), *ROWS)
    assert (finish.state, finish.failure.code, sent) == (FAILED, "same_path", [])
    for part in ("out.json", "`combine`", "its own path", "on_same_path: overwrite"):
        assert part in finish.failure.message


@pytest.mark.parametrize("operation", OPERATIONS)
def test_own_paths_and_deliberate_overwriting_succeed(operation):
    for step in (
        write("${n}.json", operation=operation),
        write(more=", on_same_path: overwrite", operation=operation),
    ):
        finish, sent = run(step, *ROWS[:3])
        assert (finish.state, len(sent)) == (COMPLETED, 3)


def test_equal_content_and_other_steps_may_share_a_path():
    second = write(more=", content: other", name="again")
    finish, sent = run(f"{write()}, {second}", {"n": 1}, {"n": 1})
    assert (finish.state, len(sent)) == (COMPLETED, 4)


def test_only_the_conflicting_documents_become_dead_letters():
    values = [{"to": "a/b", "n": 1}, {"to": "c"}, {"to": "a//b", "n": 2}]
    step = write("${to}", ", on_error: dead_letter")
    execution = Execution(process_of(step), documents(*values))
    assert [one.value for one in execution.run().documents] == [values[1]]
    assert execution.kept.dead_letters == [(values[0], "same_path"), (values[2], "same_path")]


@pytest.mark.parametrize("at_once", [0, 1, 3])
def test_a_conflict_is_found_across_checkpoints_iterations_and_crashes(at_once):
    steps = write("${n % 3}.json")
    if at_once:
        steps = f"{{id: each, type: foreach, concurrency: {at_once}, steps: [{steps}]}}"
    process, limits = process_of(steps), Limits(effects_per_checkpoint_max=1)
    for point in range(24):
        execution = Execution(
            process, documents(*ROWS[:4]), crash=at_points([point]), seed=point, limits=limits
        )
        assert "different content" in execution.run().failure.message, point
        execution = Execution(
            process, documents(*ROWS[:3]), crash=at_points([point]), seed=point, limits=limits
        )
        assert execution.run().state is COMPLETED, point


@pytest.mark.parametrize(("path", "code"), [("out.json", "same_path"), ("${n}.json", None)])
def test_iterations_on_other_nodes_are_compared_by_the_parent(path, code):
    steps = f"{{id: each, type: foreach, concurrency: 2, spread: true, steps: [{write(path)}]}}"
    execution = DistributedExecution(PayloadReplica(), process_of(steps), documents(*ROWS[:3]))
    failure = execution.run().failure
    assert execution.parts
    assert (failure and failure.code) == code


def test_a_repeat_may_update_the_file_of_its_input_but_not_of_new_documents():
    step = write(more=", content: '${$execution.round}'")
    loop = "{id: r, type: repeat, until: '$execution.round = 2', max: 3, delay: 1s, steps: [%s]}"
    finish, sent = run(loop % step, {"lines": [1]})
    assert (finish.state, [one["content"] for one in sent]) == (COMPLETED, [b"1", b"2"])
    finish, sent = run(loop % f"{{id: s, type: split, path: lines}}, {step}", {"lines": [1]})
    assert (finish.failure.code, len(sent)) == ("same_path", 1)


def test_memory_is_bounded_and_the_latest_writes_are_kept(monkeypatch):
    monkeypatch.setattr(written_files, "REMEMBERED_MIN", 3)
    written = WrittenFiles()
    for number in range(20):
        written.add(WrittenFile("w", str(number), "a", str(number)))
        assert len(written.listed) <= 6
    assert all(written.conflict(WrittenFile("w", path, "b", "x")) for path in ("17", "18", "19"))


def test_an_offline_test_run_fails_too():
    files = {"connections/c.yaml": "connection: c\nconnector: file\n"}
    case = "input: [{n: 1}, {n: 2}]\nexpect: {state: FAILED, error: same_path, effects: []}"
    assert problems(f"- {write()}", case, head="trigger: {type: manual}\n", files=files) == []
