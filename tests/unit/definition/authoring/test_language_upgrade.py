"""Upgrading a file to the latest language version changes neither its settings nor its comments."""

import json
from dataclasses import replace
from pathlib import Path

import pytest

from molecule.cli.authoring import language_upgrade as command
from molecule.cli.client import repository_files
from molecule.cli.client.failures import Failure
from molecule.component.registry import discover
from molecule.config import Limits
from molecule.definition import package
from molecule.definition.authoring.language_upgrade import upgrade
from molecule.definition.process import language_versions
from molecule.definition.process.language_versions import Default
from molecule.expression.names import Names
from molecule.model.document import Document
from molecule.model.errors import InvalidProcess

ROOT = Path(__file__).parents[4]
REGISTRY = discover()
FILE = "processes/p.yaml"
CONNECTIONS = {"connections/erp.yaml": b"connection: erp\nconnector: sql\n"}
WRITE = "type: sql.insert, connection: erp, table: t"
ROUNDING = Default(
    owner="step",
    path="rounding",
    version_1="allow",
    version_2="fail",
    release_0_5="fail",
    effect="It rounds.",
)
ROWS = (
    ROUNDING,
    replace(ROUNDING, types=("split",), path="layout.trim", version_1=False, version_2=True),
    replace(ROUNDING, owner="trigger", path="method", version_1="PUT", version_2="POST"),
)

# The text between « and » is what the upgrade adds.
CASES = {
    "block": """\
steps:
  # Größe 😀
  - id: a
    type: sql.insert
    connection: erp
    table: t  # the target«
    rounding: allow»
    label: |
      table: u

  # The last step has no line break.
  -   id: b
      type: sql.insert
      connection: erp
      table: t«
      rounding: allow»""",
    "flow": f"steps: [{{id: a, label: é😀, {WRITE}«, rounding: allow»,  # why\n  }}]\n",
    "stated": f"steps: [{{id: a, {WRITE}, rounding: fail}}]\n",
    "empty": "steps:\n- id: a\n  rounding:« allow» # open\n  " + WRITE.replace(", ", "\n  "),
    "data": f"steps: [{{id: a, type: map, to: {{row: {{id: a, {WRITE}}}}}}}]\n",
    "trigger": 'trigger: {type: http.listen, path: /a«, method: "PUT"»}\n'
    "steps: [{id: a, type: stop}]\n",
    "nested fields": """\
steps:
  - {id: a, type: split, format: csv«, layout: {trim: false}»}
  - {id: b, type: split, format: csv, layout: {«trim: false»}}
  - id: c
    type: split
    format: csv
    layout:
      «trim: false
      »columns:
        - x
""",
    "nested steps": f"""\
steps:
  - id: a
    type: try
    body:
      - {{id: b, {WRITE}, effect: once, undo: [{{id: c, {WRITE}«, rounding: allow»}}],
         verify: {{done_if: x, steps: [{{id: d, type: split, format: csv,
           layout: {{«trim: false»}}}}]}}«, rounding: allow»}}
    catch:
      - steps: [{{id: e, {WRITE}«, rounding: allow»}}]
""",
}


@pytest.fixture
def rows(monkeypatch):
    monkeypatch.setattr(language_versions, "DEFAULTS", ROWS)


def upgraded(files):
    return {one.file: one.content for one in upgrade(CONNECTIONS | files, REGISTRY, Limits())}


def texts(case):
    parts = case.replace("»", "«").split("«")
    return (
        "molecule: 1  # version\nprocess: p\n" + "".join(parts[::2]),
        "molecule: 2  # version\nprocess: p\n" + "".join(parts),
    )


@pytest.mark.usefixtures("rows")
@pytest.mark.parametrize(
    ("start", "newline"), [("", "\n"), ("\ufeff", "\r\n"), ("# a\n---\n", "\n")]
)
@pytest.mark.parametrize("name", CASES)
def test_only_the_version_and_the_old_defaults_are_written(name, start, newline):
    old, new = ((start + text).replace("\n", newline).encode() for text in texts(CASES[name]))
    assert upgraded({FILE: old}) == {FILE: new}
    assert upgraded({FILE: new}) == {}


@pytest.mark.usefixtures("rows")
def test_json_stays_json():
    step = {"id": "a", "type": "sql.insert", "connection": "erp", "table": "t"}
    old = {"molecule": 1, "process": "p", "steps": [step]}
    new = json.loads(upgraded({FILE: json.dumps(old, indent=2).encode()})[FILE])
    assert new == old | {"molecule": 2, "steps": [step | {"rounding": "allow"}]}


def test_an_option_is_written_in_the_caller_and_a_field_in_the_called_process(monkeypatch):
    option = replace(ROUNDING, owner="options", path="priority", version_1=3, version_2=0)
    monkeypatch.setattr(language_versions, "DEFAULTS", (ROUNDING, option))
    caller = texts("«options: {priority: 3}\n»steps:\n  - {id: a, type: call, process: q}\n")
    called = texts("trigger: {type: called}\n" + CASES["flow"])
    old, new = (
        {FILE: one.encode(), "processes/q.yaml": other.replace("process: p", "process: q").encode()}
        for one, other in zip(caller, called, strict=True)
    )
    assert upgraded(old) == new


@pytest.mark.usefixtures("rows")
def test_a_file_whose_meaning_would_change_is_refused():
    old, _ = texts(f"steps: [{{id: a, {WRITE}, rounding}}]\n")
    with pytest.raises(InvalidProcess, match="`rounding: allow` in step a"):
        upgraded({FILE: old.encode()})


@pytest.mark.usefixtures("rows")
def test_the_command_lists_its_changes_and_writes_only_a_valid_repository(tmp_path, capsys):
    old, new = texts(CASES["flow"])
    for path, content in {**CONNECTIONS, FILE: old.encode(), "processes/q.yaml": b"["}.items():
        (tmp_path / path).parent.mkdir(exist_ok=True)
        (tmp_path / path).write_bytes(content)
    with pytest.raises(Failure, match="no file was changed"):
        command.upgrade(tmp_path)
    (tmp_path / "processes/q.yaml").unlink()
    command.upgrade(tmp_path, dry_run=True)
    assert "p.yaml\n  step a: rounding: allow\n" in capsys.readouterr().out
    assert (tmp_path / FILE).read_text() == old
    command.upgrade(tmp_path, form="json")
    assert json.loads(capsys.readouterr().out)["files"][0]["settings"][0]["value"] == "allow"
    assert [path.read_text() for path in (tmp_path / "processes").iterdir()] == [new]


def test_each_file_keeps_the_defaults_of_the_release_that_it_was_written_for(tmp_path):
    old, _ = texts(CASES["flow"])
    other = {"processes/q.yaml": old.replace("process: p", "process: q").encode()}
    for path, content in {**CONNECTIONS, FILE: old.encode(), **other}.items():
        (tmp_path / path).parent.mkdir(exist_ok=True)
        (tmp_path / path).write_bytes(content)
    for wrong in ({"written_for": "5"}, {"written_for": "0.50"}, {"process": ["absent"]}):
        with pytest.raises(Failure):
            command.upgrade(tmp_path, **wrong)
    command.upgrade(tmp_path, written_for="0.5.0", process=["p"])
    command.upgrade(tmp_path, written_for="0.4.0")
    files = repository_files.read(tmp_path)
    assert all(files[path].startswith(b"molecule: 2") for path in (FILE, *other))
    assert {
        name: [one.steps[0].config.text(field) for field in ("time_offsets", "ambiguous_dates")]
        for name, one in package.read(files, REGISTRY).definitions.items()
    } == {"p": ["utc", "warn"], "q": ["warn", "warn"]}


@pytest.mark.parametrize(
    "folder",
    sorted(
        str(path.parent.relative_to(ROOT))
        for top in ("docs", "console/src/templates", "molecule/demo")
        for path in (ROOT / top).rglob("processes")
    ),
)
def test_every_example_uses_version_2_and_can_be_upgraded_from_version_1(folder):
    files = repository_files.read(ROOT / folder)
    old = {path: text.replace(b"molecule: 2", b"molecule: 1") for path, text in files.items()}
    before = package.read(old, REGISTRY).by_file
    new = {one.file: one.content for one in upgrade(old, REGISTRY, Limits())}
    assert new.keys() == before.keys() == {path for path in files if files[path] != old[path]}
    for file, parsed in package.read(old | new, REGISTRY).by_file.items():
        settings = [one.yaml for one in parsed.definition.versioned_settings]
        assert settings == [one.yaml for one in before[file].definition.versioned_settings]
        remaining = iter(new[file])
        assert all(byte in remaining for byte in files[file]), "the upgrade may only insert text"


def test_an_upgraded_process_that_trims_every_field_still_keeps_bytes():
    def result_type(content):
        parsed = package.read({FILE: content}, REGISTRY, Limits()).by_file[FILE]
        expression = parsed.definition.steps[0].config.expression("to")
        return expression.typed(Document("0", {"photo": b"ab"}), Names())[1]

    old = b"""\
molecule: 1
process: p
trigger: {type: manual}
steps:
  - {id: a, type: map, to: '$merge($each(function($v, $k) { {$k: $trim($v)} }))'}
"""
    (new,) = upgrade({FILE: old}, REGISTRY, Limits())
    assert result_type(old) == result_type(new.content) == '{"photo":"bytea"}'
    assert result_type(old.replace(b"molecule: 1", b"molecule: 2")) == ""
