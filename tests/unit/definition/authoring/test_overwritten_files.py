"""Lint warns when several documents are written to the same file."""

import pytest

from molecule.component.registry import discover
from molecule.config import Limits
from molecule.definition.authoring.lint import lint

REGISTRY = discover(extensions=False)
WRITE = "- {id: w, type: file.write, connection: f, timeout: 5s, path: '%s'}\n"
SPLIT = "- {id: s, type: split, path: lines}\n"
QUERY = (
    "- {id: q, type: sql.query, connection: d, timeout: 5s, statement: SELECT 1 AS a, rows: %s}\n"
)
FILES = {
    "connections/f.yaml": b"connection: f\nconnector: file\n",
    "connections/o.yaml": b"connection: o\nconnector: object\n",
    "connections/d.yaml": b"connection: d\nconnector: sql\n",
}
WATCH = """trigger:
  type: file.watch
  connection: f
  pattern: a-*.csv
  after: {completed: {move: a/}, failed: {move: b/}}
  per: %s
"""


def is_warned_about(steps: str, trigger: str = "trigger: {type: manual}\n") -> bool:
    text = f"molecule: 2\nprocess: p\nowner: me\n{trigger}steps:\n{steps}"
    found = lint({**FILES, "processes/p.yaml": text.encode()}, REGISTRY, Limits())
    assert all("the same file" in one.what for one in (*found.faults, *found.warnings))
    assert bool(found.faults) == any("only the last" in one.what for one in found.faults)
    return bool(found.faults or found.warnings)


@pytest.mark.parametrize("path", ["out.csv", "${$trigger.date}/${$environment.values.desk}.csv"])
def test_records_that_all_go_to_one_file_are_doubted(path: str) -> None:
    assert is_warned_about(SPLIT + WRITE % path)
    assert is_warned_about(QUERY % "each" + WRITE % path)
    assert is_warned_about(WRITE % path, WATCH % "event")


def test_objects_are_doubted_like_files() -> None:
    watch = (WATCH % "event").replace("file.watch", "object.watch").replace(": f", ": o")
    put = WRITE.replace("file.write, connection: f", "object.put, connection: o")
    get = "- {id: r, type: object.get, connection: o, timeout: 5s, path: a.csv, format: csv}\n"
    assert is_warned_about(put % "out.csv", watch)
    assert is_warned_about(get + put % "out.csv")
    assert not is_warned_about(get + put % "${number}.json")


def test_records_with_files_of_their_own_are_not() -> None:
    assert not is_warned_about(SPLIT + WRITE % "${number}.json")
    assert not is_warned_about(SPLIT + WRITE % "${$properties.name}.json")


def test_a_fixed_file_name_for_a_single_document_gets_no_warning() -> None:
    assert not is_warned_about(WRITE % "out.csv")
    assert not is_warned_about(QUERY % "all" + WRITE % "out.csv")
    assert not is_warned_about(
        SPLIT + "- {id: c, type: combine, format: csv}\n" + WRITE % "out.csv"
    )


def test_an_execution_per_record_needs_a_path_per_record() -> None:
    assert is_warned_about(WRITE % "out.csv", WATCH % "document")
    assert is_warned_about(WRITE % "${$trigger.file}.json", WATCH % "document")
    assert not is_warned_about(WRITE % "${$execution.id}.json", WATCH % "document")
    assert not is_warned_about(WRITE % "${$trigger.line}.json", WATCH % "document")
    assert not is_warned_about(WRITE % "${$trigger.line}.json", WATCH % "event")


def test_deliberate_overwriting_is_not_warned_about() -> None:
    assert not is_warned_about(SPLIT + (WRITE % "a").replace("}", ", on_same_path: overwrite}"))


def test_moves_that_replace_one_file_are_warned_about() -> None:
    listing = "- {id: l, type: file.list, connection: f, timeout: 5s, rows: each}\n"
    move = (
        "- {id: m, type: file.move, connection: f, timeout: 5s, path: '${path}', to: %s, "
        "if_exists: replace}\n"
    )
    assert is_warned_about(listing + move % "done.csv")
    assert not is_warned_about(listing + move % "done/")


def test_combining_inside_a_loop_still_writes_once_per_iteration() -> None:
    loop = f"- id: e\n  type: foreach\n  steps:\n  - {{id: c, type: combine}}\n  {WRITE % 'a'}"
    assert is_warned_about(SPLIT + loop)


def test_blocks_hand_on_one_or_many() -> None:
    each = "- id: e\n  type: foreach\n  steps: [{id: l, type: log, message: a}]\n"
    assert is_warned_about(SPLIT + each + WRITE % "out.csv")
    inside = f"- id: e\n  type: foreach\n  steps:\n  {WRITE % 'out.csv'}"
    assert is_warned_about(SPLIT + inside)
    assert not is_warned_about(inside)
    finish = "finally: [{id: l, type: log, message: a}]"
    whole = f"- id: t\n  type: try\n  body: [{{id: c, type: combine}}]\n  {finish}\n"
    assert not is_warned_about(SPLIT + whole + WRITE % "out.csv")
    ways = "- id: t\n  type: branch\n  paths:\n    a:\n    - {id: x, type: split, path: lines}\n"
    assert not is_warned_about(ways + WRITE % "out.csv")


@pytest.mark.parametrize(
    ("pattern", "path", "count"),
    [
        ("a-*.csv", "out.csv", 1),
        ("a-*.csv", "'${$environment.name}.csv'", 1),
        ("a-*.csv", "'out/${$trigger.file}'", 0),
        ("a-*.csv", "out.csv, on_same_path: overwrite", 0),
        ("a-*.csv", "out.csv, if_exists: append", 0),
        ("prices.csv", "out.csv", 0),
    ],
)
def test_an_execution_per_file_needs_a_path_per_file(pattern: str, path: str, count: int) -> None:
    watch = (WATCH % "event").replace("a-*.csv", pattern)
    steps = "- {id: c, type: combine, format: csv}\n" + WRITE.replace("'%s'", path)
    text = f"molecule: 2\nprocess: p\nowner: me\n{watch}steps:\n{steps}"
    found = lint({**FILES, "processes/p.yaml": text.encode()}, REGISTRY, Limits())
    assert sum("on_same_path: overwrite" in one.hint for one in found.faults) == count
    assert not any("the same file" in one.what for one in found.warnings)
