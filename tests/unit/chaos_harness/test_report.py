"""The report of a run: what it computes is what the history says, and the page stands alone."""

import itertools
import json
from html.parser import HTMLParser
from pathlib import Path

import pytest

from chaos.checker import check_history
from chaos.checks.coverage import count_events
from chaos.git_commit import abbreviate
from chaos.report import record, report_data
from chaos.report.__main__ import main
from chaos.report.html_report import render_page
from chaos.report.record import joined
from molecule.chaos.history.files import write_history
from molecule.chaos.history.queries import History
from molecule.chaos.history.records import Probed, Searched
from molecule.chaos.report import report_data as shared_data
from tests.unit.chaos_harness.history_edits import Edit
from tests.unit.chaos_harness.mutants_lost_work import MUTANTS
from tests.unit.chaos_harness.valid_histories import good


class Reader(HTMLParser):
    """Counts tags that are open, and remembers what would be fetched."""

    def __init__(self) -> None:
        super().__init__()
        self.open: list[str] = []
        self.fetched: list[str] = []
        self.rows = 0

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        if tag not in ("meta", "rect", "line", "circle"):
            self.open.append(tag)
        self.rows += tag == "tr"
        self.fetched += [str(value) for name, value in attrs if name in ("src", "href")]

    def handle_endtag(self, tag: str) -> None:
        if self.open and self.open[-1] == tag:
            self.open.pop()


def told(history: History) -> dict[str, object]:
    return report_data.build_report_data(history, check_history(history))


def test_figures_of_a_good_run_pass_and_are_json() -> None:
    found = told(good(3))

    assert found["passed"] is True
    assert json.loads(json.dumps(found)) == found


def test_an_outage_is_the_longest_silence_between_a_fault_and_what_follows_it() -> None:
    history = good(3)
    accepted = sorted(one.answered.at_us // 1000 for _, one in history.submissions if one.is_ok)
    faults = told(history)["faults"]

    assert isinstance(faults, list)
    begins = [fault["began_ms"] for fault in faults]
    for fault in faults:
        began, ended = fault["began_ms"], fault["ended_ms"]
        until = min([ended + 3_000, *(other for other in begins if other > began)])
        before = max(at for at in accepted if at < began)
        looked = [before, *(at for at in accepted if began <= at <= until), until]
        silences = [later - earlier for earlier, later in itertools.pairwise(looked)]
        assert fault["outage_ms"] == max(silences)
        assert fault["confirmed"]


def test_a_new_leader_is_told_where_the_old_one_was_the_victim() -> None:
    faults = told(good(3))["faults"]

    assert isinstance(faults, list)
    assert [fault["new_leader_ms"] for fault in faults] == [10, 10, None, None]


def test_the_outage_of_overlapping_faults_is_attributed_to_no_kind() -> None:
    found = told(good(3))
    faults, kinds = found["faults"], found["recovery"]

    assert isinstance(faults, list)
    assert isinstance(kinds, list)
    assert [fault["is_alone"] for fault in faults] == [True, True, False, False]
    costs = {kind["kind"]: kind["outage_ms"] for kind in kinds}
    assert costs["freeze"] is None
    assert costs["kill"]["all"] == [faults[0]["outage_ms"]]


def test_each_kind_is_shown_with_its_goals_and_whether_it_met_them(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(shared_data, "outages_ms", lambda _: {1: 400, 2: 400, 3: 0, 4: 0})
    found = report_data.build_report_data(good(3), check_history(good(3)))
    goals = {kind["kind"]: kind["goals"] for kind in found["recovery"]}
    text = render_page(found)

    assert goals["kill"]["outage_ms"] == {"median": 300, "largest": 1_000, "is_missed": True}
    assert goals["isolate"]["outage_ms"] == {"median": None, "largest": 2_000, "is_missed": False}
    assert goals["freeze"] == {"moved_ms": {"median": None, "largest": 4_000, "is_missed": None}}
    assert goals["slow_disk"] == {}
    for cell in ("300 / 1,000 ms: missed", "2,000 ms: met", "4,000 ms: not measured"):
        assert f">{cell}<" in text


def test_each_kind_that_struck_alone_has_a_histogram(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(shared_data, "outages_ms", lambda _: {1: 400, 2: 2_500, 3: 0, 4: 0})
    found = report_data.build_report_data(good(3), check_history(good(3)))
    outages = {kind["kind"]: kind["outage_ms"] for kind in found["recovery"]}

    assert found["bins_from_ms"][outages["kill"]["histogram"].index(1)] == 300
    assert 'aria-label="1 from 2,000 ms"' in render_page(found)


@pytest.mark.parametrize("kind", ["deaf", "mute", "halves"])
def test_every_kind_of_partition_has_the_goals_of_isolation(kind: str) -> None:
    for goal_of in report_data.GOALS.values():
        for aim in ("leader", "busy follower"):
            assert goal_of(kind, aim) == goal_of("isolate", aim)


def test_the_page_is_whole_and_fetches_nothing() -> None:
    found = told(good(3))
    reader = Reader()
    reader.feed(render_page(found))

    assert reader.open == []
    assert reader.fetched == []
    assert reader.rows > len(good(3).faults)


def test_a_violation_appears_on_the_page() -> None:
    edit = Edit(good(3))
    named = MUTANTS["execution_lost_everywhere"].plant(edit)
    found = told(edit.build())
    text = render_page(found)

    assert found["passed"] is False
    assert '<span class="broken">' in text
    assert named in text


def test_words_of_a_run_are_text_and_no_markup() -> None:
    found = {**told(good(3)), "lacks": ["<script>alert(1)</script>"]}

    assert "<script>" not in render_page(found)


def test_a_tree_that_was_changed_is_not_told_as_its_commit() -> None:
    assert abbreviate("d944731e35f658da7df8fecb4dcb7887a19f36a2") == "d944731e35f6"
    assert (
        abbreviate("d944731e35f658da7df8fecb4dcb7887a19f36a2-dirty") == "d944731e35f6 and changes"
    )
    assert abbreviate("") == "unknown"


def test_runs_that_are_added_count_beside_those_before() -> None:
    costs: dict[str, list[int]] = {"new_leader_ms": [], "moved_ms": [], "placed_ms": []}
    before = {"kind": "kill", "aim": "leader", "count": 2, "outage_ms": [300], **costs}
    more = {"kind": "kill", "aim": "leader", "count": 3, "outage_ms": [100, 400], **costs}
    other = {"kind": "deaf", "aim": "leader", "count": 1, "outage_ms": [], **costs}
    untold = {"on_voters": {}, "in_pairs": 0}

    assert joined([before, more, other]) == [
        {**other, **untold},
        {**before, **untold, "count": 5, "outage_ms": [100, 300, 400]},
    ]


def test_a_run_that_is_recorded_again_counts_once(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(record, "ROOT", tmp_path)
    monkeypatch.setattr(record, "RECORD", tmp_path / "reliability.json")
    report = tmp_path / "report.json"
    report.write_text(json.dumps(told(good(3))), encoding="utf-8")

    record.main(["--add", "--runs", str(report)])
    once = record.RECORD.read_text(encoding="utf-8")
    record.main(["--add", "--runs", str(report), str(report)])

    assert len(json.loads(once)["runs"]) == 1
    assert record.RECORD.read_text(encoding="utf-8") == once


def test_checking_a_saved_history_prints_the_summary_of_its_run(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    history = good(3)
    write_history(history, tmp_path / "history.jsonl")

    assert main([str(tmp_path)]) == 0

    result = capsys.readouterr().out.splitlines()
    assert result[-1] == "passed: seed 3"
    assert f"submissions {count_events(history)['submissions']}, " in result[-2]


@pytest.mark.parametrize(("gone", "code"), [(Searched, 3), (Probed, 1)])
def test_a_history_that_is_judged_again_ends_as_its_run(
    tmp_path: Path, gone: type[Searched | Probed], code: int
) -> None:
    edit = Edit(good(3))
    edit.drop(gone)
    write_history(edit.build(), tmp_path / "history.jsonl")

    assert main([str(tmp_path)]) == code


def test_a_binary_file_is_refused_as_a_history(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    path = tmp_path / "history.jsonl"
    path.write_bytes(b"\x1f\x8b\xff\n")

    assert main([str(path)]) == 2
    assert f"chaos report: {path}: line 1: " in capsys.readouterr().err


def test_a_folder_without_a_history_is_refused_with_a_hint(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    assert main([str(tmp_path)]) == 2

    output = capsys.readouterr().err
    assert f"{tmp_path / 'history.jsonl'}: No such file" in output
    assert "pass the folder that was given to the run with --out" in output


@pytest.mark.parametrize("option", ["--html", "--json"])
def test_a_report_that_cannot_be_written_is_no_failed_run(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], option: str
) -> None:
    write_history(good(3), tmp_path / "history.jsonl")

    assert main([str(tmp_path), option, str(tmp_path / "nowhere" / "report")]) == 2
    assert "the report cannot be written" in capsys.readouterr().err


@pytest.mark.parametrize(
    "option", ["--simulations", "--crash-points", "--mutation-tests", "--runs"]
)
@pytest.mark.parametrize(("name", "why"), [("gone", "No such file"), ("text", "it is not JSON")])
def test_an_unreadable_result_file_is_not_recorded(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], option: str, name: str, why: str
) -> None:
    (tmp_path / "text").write_text("passed\n", encoding="utf-8")

    with pytest.raises(SystemExit) as refused:
        record.main([option, str(tmp_path / name)])

    assert refused.value.code == 2
    assert f"{tmp_path / name}: {why}" in capsys.readouterr().err
