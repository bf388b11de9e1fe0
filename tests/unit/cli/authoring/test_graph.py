"""`molecule process graph` prints a process as Mermaid."""

import re
from pathlib import Path

import pytest

from molecule.cli import main

PROCESS = """
molecule: 2
process: orders
trigger: {type: manual}
steps:
  - id: check
    label: 'Is it "big"? <b>#1</b>'
    type: decision
    if: total > 100
    then:
      - id: attempt
        type: try
        body:
          - id: pay
            type: http.request
            connection: bank
            method: POST
            path: /pay
            on_error: dead_letter
            verify:
              steps: [{id: ask, type: http.request, connection: bank, method: GET, path: /pay}]
              done_if: "true"
            undo: [{id: refund, type: http.request, connection: bank, method: PUT, path: /undo}]
        catch:
          - errors: [permanent]
            steps: [{id: give-up, type: stop}]
  - id: end
    type: foreach
    steps: [{id: keep, type: filter, if: "true"}]
"""


@pytest.fixture(autouse=True)
def repository(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (tmp_path / "processes").mkdir()
    (tmp_path / "processes" / "orders.yaml").write_text(PROCESS)
    monkeypatch.chdir(tmp_path)


@pytest.mark.parametrize("arguments", [[], ["orders"], ["processes/orders.yaml"]])
def test_every_path_is_drawn(arguments: list[str], capsys: pytest.CaptureFixture[str]) -> None:
    assert main.main(["process", "graph", *arguments]) == 0
    chart = capsys.readouterr().out
    names = dict(re.findall(r'^  (n\d+)[(\[{]+"([^<"]+)', chart, re.MULTILINE))
    assert names["n2"] == "Is it #34;big#34;#63; #60;b#62;#35;1#60;/b#62;"
    names["n2"] = "check"
    arrows = [
        re.sub(r"n\d+", lambda match: names[match[0]], line.strip())
        for line in chart.splitlines()
        if "->" in line
    ]
    assert arrows == [
        "orders --> check",
        'check -->|"then"| attempt',
        'attempt -->|"body"| pay',
        'pay -.->|"verify"| ask',
        'pay -.->|"undo"| refund',
        'pay -.->|"on error"| dead letter',
        'attempt -.->|"catch permanent"| give-up',
        "pay --> end",
        'check -->|"else"| end',
        'end -->|"each"| keep',
        "keep --> end",
        'end -->|"done"| end',
    ]


def test_an_unknown_name_lists_the_processes(capsys: pytest.CaptureFixture[str]) -> None:
    assert main.main(["process", "graph", "order"]) == 2
    assert "the readable processes are: orders" in capsys.readouterr().err
