"""What `./dev chaos record` stores, and the section of the reliability page generated from it."""

import json
from dataclasses import asdict
from pathlib import Path
from typing import Any

import pytest

from chaos.checker import check_history
from chaos.company.run import Report
from chaos.report import record, report_data
from tests.unit.chaos_harness.valid_histories import good


@pytest.fixture(autouse=True)
def _elsewhere(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(record, "ROOT", tmp_path)
    monkeypatch.setattr(record, "RECORD", tmp_path / "reliability.json")


def add(option: str, result: dict[str, Any]) -> None:
    path = record.ROOT / "result.json"
    path.write_text(json.dumps(result), encoding="utf-8")
    record.main(["--add", option, str(path)])


def a_report(**changed: Any) -> dict[str, Any]:
    return {**report_data.build_report_data(good(3), check_history(good(3))), **changed}


def stored() -> Any:
    return json.loads(record.RECORD.read_text(encoding="utf-8"))


def test_faults_are_counted_by_cluster_size_and_by_overlap() -> None:
    for seed, voters in enumerate((3, 5, 5)):
        add("--runs", a_report(seed=seed, voters=[f"n{number}" for number in range(voters)]))

    counts = {row["kind"]: (row["on_voters"], row["in_pairs"]) for row in stored()["kinds"]}
    assert counts["kill"] == ({"3": 1, "5": 2}, 0)
    assert counts["freeze"] == ({"3": 1, "5": 2}, 3)
    assert "3 chaos runs, of which 3 passed" in record.reliability()


def test_a_company_run_that_passed_does_not_hide_one_that_failed() -> None:
    failed = Report("abc", 1, 2_000, 90, ["deploy"], {"api": 5}, ["lost"], is_growth_checked=True)
    for report in (failed, failed, Report("abc", 2, 30, 1)):
        add("--company", asdict(report))

    page = record.reliability()
    assert page.count("90 minutes, 1 faults and changes, 5 correct results, 1 violations;") == 1
    assert "0 violations, not checked for leaks" in page


def test_unexplained_lease_expiries_are_reported() -> None:
    add("--runs", a_report(deaths={"verdicts": 7, "false": ["n2"], "is_judged": False}))

    assert "Of 7 lease expiries, 1 had no fault" in record.reliability()


def test_records_without_the_newer_fields_can_be_rendered() -> None:
    add("--runs", a_report())
    older = stored()
    for row in (*older["runs"], *older["kinds"]):
        for name in ("words", "deaths", "leaks", "on_voters", "in_pairs"):
            row.pop(name, None)
    record.RECORD.write_text(json.dumps(older), encoding="utf-8")

    assert "1 of 1 runs passed" in record.reliability()
    assert "lease expiries" not in record.reliability()


def test_simulations_checked_for_safety_only_are_reported() -> None:
    counts = {"runs": 90, "faults": 900, "leader_changes": 9, "undecided": 2, "violations": 0}
    add("--simulations", {"commit": "", "first_seed": 1, **counts})

    assert "900 faults, 0 violations; 2 of 90 runs checked for safety only" in record.reliability()


def test_undetected_mutations_are_reported() -> None:
    add("--mutation-tests", {"7": {"median": 2.5, "not_found": 0}})
    add("--mutation-tests", {"dedup": {"median": 1, "not_found": 1}})

    assert "detected 1 of 2" in record.reliability()
    assert "median of 2.5 runs" in record.reliability()


def test_recovery_times_are_pooled_by_target_and_compared_with_it() -> None:
    def row(kind: str, aim: str, outage_ms: int) -> dict[str, Any]:
        return {"kind": kind, "aim": aim, "outage_ms": [outage_ms], "moved_ms": [], "placed_ms": []}

    kinds = [
        row("kill", "leader", 100),
        row("deaf", "leader", 2_100),
        row("freeze", "busy follower", 9_000),
        row("freeze", "leader", 700),
    ]
    record.RECORD.write_text(json.dumps({"kinds": kinds}), encoding="utf-8")

    assert "| 2 | 1,400 / 2,100 ms | none / 2,000 ms | missed |" in record.reliability()

    record.RECORD.write_text(json.dumps({"kinds": kinds[2:]}), encoding="utf-8")
    assert "| 1 | 700 / 700 ms | none / 2,000 ms | met |" in record.reliability()
