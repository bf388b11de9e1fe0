"""The progress of a load in `execution show` and in a terminal, and `deadletter export`."""

import base64
import json
import sys

import pytest

from molecule.cli.client.load_progress import LiveLine
from molecule.cli.client.options import CommonOptions
from molecule.cli.commands.work import execution

PROGRESS = {
    "read": 200_000,
    "written": 79_999,
    "rejected": 1,
    "step": "store",
    "done": 80_000,
    "total": 200_000,
    "total_is_estimate": False,
    "rows_per_second": 9_000.4,
    "time_left_ms": 13_333,
}
REJECTED = {
    "id": "7.0",
    "document": "0.17",
    "step": "store",
    "error_code": "bad",
    "error": "no",
    "documents": [{"value": {"id": 18}}],
}


@pytest.fixture(autouse=True)
def load(service):
    service.resources["execution/e1"] = {"id": "e1", "state": "ASSIGNED"}
    service.resources["progress/e1"] = {"progress": PROGRESS}
    service.resources["rejected_rows/e1"] = {"items": [REJECTED], "next": None}


def test_show_prints_the_progress_only_in_a_table(shell):
    text = shell.run("execution", "show", "e1").stdout
    assert "200,000 read, 79,999 written, 1 rejected" in text
    assert "store 40%, 9,000 rows/s, 13 s left" in text
    assert "molecule deadletter export e1" in text
    assert json.loads(shell.run("execution", "show", "e1", "-o", "json").stdout).keys() == {
        "id",
        "state",
    }


@pytest.mark.parametrize(
    ("form", "is_terminal", "is_shown"),
    [("table", True, True), ("json", True, False), ("table", False, False)],
)
def test_the_live_line_appears_only_in_a_terminal(shell, monkeypatch, form, is_terminal, is_shown):
    monkeypatch.setattr(sys.stderr, "isatty", lambda: True)
    monkeypatch.setattr(sys.stdout, "isatty", lambda: is_terminal)
    with CommonOptions().cluster() as cluster, LiveLine(cluster, form) as line:
        line.update("e1")
    printed = shell.capture.readouterr()
    assert ("\r200,000 read" in printed.err, printed.out) == (is_shown, "")
    assert printed.err.endswith(" \r") == is_shown


def test_export_writes_a_new_file_or_standard_output(shell):
    assert shell.run("deadletter", "export", "e1").stdout.endswith("18,store,bad,no,7.0,18\r\n")
    assert shell.run("deadletter", "export", "e1", "-f", "bad.jsonl").code == 0
    assert json.loads((shell.folder / "bad.jsonl").read_text())["row"] == {"id": 18}
    again = shell.run("deadletter", "export", "e1", "-f", "bad.jsonl")
    assert (again.code, "File exists" in again.stderr) == (1, True)


def test_a_failed_export_leaves_no_file(shell):
    assert shell.run("deadletter", "export", "e2", "-f", "bad.csv").code == 1
    assert not (shell.folder / "bad.csv").exists()


def test_export_obeys_a_site_that_withholds_payloads(shell, service):
    service.resources["rejected_rows/e1"] |= {"withheld": ["payloads"]}
    result = shell.run("deadletter", "export", "e1")
    assert (result.code, result.stdout, "site.share" in result.stderr) == (1, "", True)


@pytest.mark.parametrize(
    ("values", "is_watched", "lines"),
    [([1] * 1_001, True, 10), ([1] * 1_001, False, 1_001), (["x" * 200_000, 1], True, 1)],
)
def test_only_a_terminal_gets_a_shortened_result(capsys, values, is_watched, lines):
    result = {"documents": [{"value": value} for value in values]}
    execution._print_result(result, form="table", is_watched=is_watched)
    printed = capsys.readouterr()
    assert len(printed.out.splitlines()) == 1 + lines
    assert ("gets them all" in printed.err) == is_watched


@pytest.mark.parametrize("form", ["table", "json"])
def test_only_json_prints_a_large_binary_value_to_a_pipe(capsys, form):
    result = {"documents": [{"value": {"file": {"$bytes": "QUJD" * 50_000}}}]}
    execution._print_result(result, form=form, is_watched=False)
    printed = capsys.readouterr().out
    assert ("QUJD" * 50_000 in printed, "<150,000 bytes>" in printed) == (
        form == "json",
        form == "table",
    )


@pytest.mark.parametrize(
    ("content", "shown"),
    [
        ("id,name\r\n1,Zoë\r\n".encode(), r'"id,name\r\n1,Zoë\r\n"'),
        (b"\x1b[2J", r'"\u001b[2J"'),
        (b"", '""'),
        (b"\x89PNG", '"<4 bytes>"'),
        (b"\0", '"<1 byte>"'),
    ],
)
def test_a_table_shows_a_binary_value_as_text_or_by_its_size(capsys, content, shown):
    result = {"documents": [{"value": {"$bytes": base64.b64encode(content).decode()}}]}
    execution._print_result(result, form="table", is_watched=False)
    printed = capsys.readouterr()
    assert printed.out == f"documents:\n  {shown}\n"
    assert "`-o json` has them in Base64" in printed.err
    execution._print_result(result, form="json", is_watched=False)
    printed = capsys.readouterr()
    assert (json.loads(printed.out), printed.err) == (result, "")
