"""What does not fit the version with which a run begins is told before anything is started."""

import pytest

from chaos.runner import last_release, main
from chaos.workloads import registry as workloads


def test_no_version_is_changed_in_a_run_that_begins_with_todays(
    capsys: pytest.CaptureFixture[str],
) -> None:
    assert main.run(["--workload", "orders", "--faults", "other_version"]) == main.INCONCLUSIVE
    output = capsys.readouterr().out
    assert "skipped: other_version: it needs nodes that begin with the last release" in output
    assert last_release.OPTION in output


def test_workloads_and_faults_that_the_last_release_lacks_are_skipped_by_name(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr(last_release, "unavailable_reason", str)
    monkeypatch.setattr(last_release, "WORKLOADS", ("orders",))
    asked = [last_release.OPTION, "--workload", "orders,lanes", "--faults", "certificate_renewed"]

    assert main.run(asked) == main.INCONCLUSIVE
    output = capsys.readouterr().out
    for name in ("lanes", "certificate_renewed"):
        assert f"skipped: {name}: {last_release.LAST} is not known to support it" in output


def test_a_release_that_cannot_be_told_from_todays_source_starts_nothing(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr(last_release, "__version__", last_release.LAST)

    assert main.run([last_release.OPTION]) == main.INCONCLUSIVE
    assert "cannot start a run on the last release: " in capsys.readouterr().out


def test_the_workloads_of_the_last_release_are_there_and_orders_is_among_them() -> None:
    assert {"orders"} <= set(last_release.WORKLOADS) <= set(workloads.NAMES)
