"""The record of full runs: what it keeps of each, and that what older runs left is drawn, too."""

import json
from pathlib import Path
from typing import Any

import pytest

from chaos.report import figures, record
from chaos.verdict import judge
from tests.unit.chaos.good_runs import good


@pytest.fixture(autouse=True)
def _elsewhere(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(record, "ROOT", tmp_path)
    monkeypatch.setattr(record, "RECORD", tmp_path / "reliability.json")


def add(option: str, told: dict[str, Any]) -> None:
    path = record.ROOT / "told.json"
    path.write_text(json.dumps(told), encoding="utf-8")
    record.main(["--add", option, str(path)])


def a_report(**changed: Any) -> dict[str, Any]:
    return {**figures.of(good(3), judge(good(3))), **changed}


def test_a_kind_tells_on_how_many_voters_it_struck_and_how_often_in_a_pair() -> None:
    for seed, voters in enumerate((3, 5, 5)):
        add("--runs", a_report(seed=seed, voters=voters))

    assert "| kill | 3 | 1 / 2 | 0 |" in record.reliability()
    assert "| freeze | 3 | 1 / 2 | 3 |" in record.reliability()


def test_a_run_tells_its_false_verdicts_and_what_was_judged_for_leaks() -> None:
    deaths = {"verdicts": 7, "false": ["n2"], "is_judged": False}
    add("--runs", a_report(words=1_200, deaths=deaths, leaks={"measured": 9, "compared": 4}))

    assert "| 1,200 | 1 of 7, on a busy machine | 4 of 9 | passed |" in record.reliability()


def test_what_older_runs_left_is_drawn_with_empty_cells() -> None:
    add("--runs", a_report())
    kept = json.loads(record.RECORD.read_text(encoding="utf-8"))
    for one in (*kept["runs"], *kept["kinds"]):
        for name in ("words", "deaths", "leaks", "on_voters", "in_pairs"):
            one.pop(name, None)
    record.RECORD.write_text(json.dumps(kept), encoding="utf-8")

    assert "|  |  |  | passed |" in record.reliability()
    assert "| kill | 1 |  |  |" in record.reliability()


def test_a_simulation_tells_how_many_ends_were_not_judged() -> None:
    counts = {"runs": 90, "faults": 900, "leader_changes": 9, "undecided": 2, "violations": 0}
    add("--simulations", {"commit": "", "first_seed": 1, **counts})

    assert "| 90 | 900 | 9 | 2 | 0 |" in record.reliability()
