"""`molecule process test` as people run it: files, a process of its own, exit codes."""

from pathlib import Path
from xml.etree import ElementTree as ET

import pytest

from molecule.cli import main
from molecule.cli.authoring.scaffold import _TRIGGERS


@pytest.fixture(autouse=True)
def folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.chdir(tmp_path)
    return tmp_path


def test_scaffolded_processes_pass_their_own_tests(capsys: pytest.CaptureFixture[str]) -> None:
    for trigger in _TRIGGERS:
        assert main.main(["process", "new", trigger.replace(".", "-"), "--trigger", trigger]) == 0
    # A module of the user's must not stand in for one of ours.
    Path("orjson.py").write_text("raise SystemExit(9)")
    capsys.readouterr()
    assert main.main(["process", "test", "--crash-everywhere", "--junit", "told.xml"]) == 0
    assert capsys.readouterr().out.endswith(f"\n{len(_TRIGGERS)} cases, ok\n")
    assert len(ET.parse("told.xml").getroot()) == len(_TRIGGERS)


def test_a_case_that_fails_and_a_fault_end_with_one(capsys: pytest.CaptureFixture[str]) -> None:
    assert main.main(["process", "new", "greet"]) == 0
    cases = Path("tests/greet.yaml")
    cases.write_text(cases.read_text().replace("Hello Ada", "Hello Bob"))
    assert main.main(["process", "test"]) == 1
    assert '+{"greeting":"Hello Ada"}' in capsys.readouterr().out
    cases.write_text("process: great\ncases: [{name: a, expect: {}}]\n")
    assert main.main(["process", "test"]) == 1
    assert "the process great does not exist (did you mean greet?)" in capsys.readouterr().err
    assert main.main(["process", "test", "--case", "nobody"]) == 1
