"""`molecule preview` streams its records, and detects the settings of archives and XML."""

import json
import zipfile
from pathlib import Path

import pytest

from molecule.cli.authoring.preview import preview
from molecule.cli.client.failures import Failure
from molecule.formats.reading import MEMORY_LIMIT


def test_more_records_than_fit_in_memory_are_printed(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(MEMORY_LIMIT, "bytes_max", 1_000)
    (path := tmp_path / "a.jsonl").write_text("".join(f"{n}\n" for n in range(100)))
    preview(path, form="json")
    assert json.loads(capsys.readouterr().out)["records"] == list(range(100))


def test_a_refused_file_prints_no_records(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    (path := tmp_path / "a.xml").write_text("<all><a/><a/><")
    with pytest.raises(Failure):
        preview(path, layout='{"record": "a"}', form="json")
    assert not capsys.readouterr().out


def test_the_format_and_record_of_the_selected_member_are_detected(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    with zipfile.ZipFile(path := tmp_path / "a.zip", "w") as archive:
        archive.writestr("README.txt", "Hello")
        archive.writestr("a.xml", '<all><a n="1"/><a n="2"/></all>')
    preview(path, members="*.xml", form="json")
    result = json.loads(capsys.readouterr().out)
    assert (result["format"], result["layout"]) == ("xml", {"record": "all/a"})
    assert result["records"] == [{"_n": "1"}, {"_n": "2"}]
