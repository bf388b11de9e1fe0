"""The authoring commands, run in an empty folder without a cluster."""

import json
import os
import shutil
from pathlib import Path

import jsonschema
import pytest
import yaml

from molecule.cli import main
from molecule.cli.authoring.scaffold import _TRIGGERS


@pytest.fixture(autouse=True)
def folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.chdir(tmp_path)
    return tmp_path


@pytest.mark.parametrize("trigger", sorted(_TRIGGERS))
def test_a_new_process_is_sound_with_each_trigger(
    trigger: str, capsys: pytest.CaptureFixture[str]
) -> None:
    assert main.main(["process", "new", "orders", "--trigger", trigger]) == 0
    written = capsys.readouterr().out.splitlines()
    assert written[:2] == ["processes/orders.yaml", "tests/orders.yaml"]
    assert all(Path(path).is_file() for path in written)
    # `called` alone gives no version: there is nothing to deploy.
    assert main.main(["process", "lint", "--strict"]) == (1 if trigger == "called" else 0)


def test_process_new_overwrites_no_existing_file(capsys: pytest.CaptureFixture[str]) -> None:
    Path("tests").mkdir()
    Path("tests/orders.yaml").write_text("mine")
    assert main.main(["process", "new", "orders"]) == 1
    assert "to avoid overwriting tests/orders.yaml" in capsys.readouterr().err
    assert Path("tests/orders.yaml").read_text() == "mine"
    assert not Path("processes").exists()


def test_a_bad_name_is_wrong_usage() -> None:
    assert main.main(["process", "new", "Orders!"]) == 2


def test_lint_tells_places_as_compilers_do(capsys: pytest.CaptureFixture[str]) -> None:
    Path("here/processes").mkdir(parents=True)
    Path("here/processes/p.yaml").write_text(
        "molecule: 2\nprocess: p\nsteps: [{id: a, type: mop}]\n"
    )
    assert main.main(["process", "lint", "-f", "here"]) == 1
    result = capsys.readouterr()
    assert result.out == (
        "here/processes/p.yaml:3:23: error: steps[0].type: unknown step type mop (did "
        "you mean map?)\n"
    )
    assert result.err == "1 error, 0 warnings\n"


def test_lint_without_a_repository_is_wrong_usage(capsys: pytest.CaptureFixture[str]) -> None:
    assert main.main(["process", "lint"]) == 2
    assert "molecule process new NAME" in capsys.readouterr().err


def test_the_schema_is_json(capsys: pytest.CaptureFixture[str]) -> None:
    assert main.main(["process", "schema"]) == 0
    assert (
        "map"
        in json.loads(capsys.readouterr().out)["definitions"]["step"]["properties"]["type"]["enum"]
    )


def test_the_schema_has_the_steps_of_profiles_and_imports(
    folder: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    sample = Path(__file__).parents[3] / "upgrade/sample"
    shutil.copytree(sample / "connectors", folder / "connectors")
    assert main.main(["process", "schema"]) == 0
    schema = json.loads(capsys.readouterr().out)
    types = schema["definitions"]["step"]["properties"]["type"]["enum"]
    assert {"erp", "orders", "shop"} <= {one.partition(".")[0] for one in types}
    texts = [path.read_text() for path in (sample / "processes").glob("*.yaml")]
    steps = [step for text in texts for step in yaml.safe_load(text)["steps"]]
    imported = [one for one in steps if one["type"].startswith(("erp.", "orders.", "shop."))]
    validator = jsonschema.Draft7Validator(schema)
    assert validator.is_valid({"molecule": 2, "process": "p", "steps": imported})
    assert not validator.is_valid(
        {"molecule": 2, "process": "p", "steps": [imported[0] | {"x": 1}]}
    )


@pytest.mark.parametrize("command", ["lint", "test"])
def test_a_file_whose_name_is_no_utf_8_is_told(
    command: str, capsys: pytest.CaptureFixture[str]
) -> None:
    assert main.main(["process", "new", "orders"]) == 0
    Path("tables").mkdir()
    Path(os.fsdecode(b"tables/K\xf6ln.csv")).write_text("a\n1\n")
    assert main.main(["process", command]) == 1
    output = capsys.readouterr().err
    assert "the file name tables/K\\xf6ln.csv is not valid UTF-8" in output
    assert "rename the file" in output


@pytest.mark.parametrize("name", ["2024", "1e3", "null", "true"])
def test_a_new_process_is_sound_also_when_yaml_takes_its_name_for_none(name: str) -> None:
    assert main.main(["process", "new", name]) == 0
    assert main.main(["process", "lint", "--strict"]) == 0
