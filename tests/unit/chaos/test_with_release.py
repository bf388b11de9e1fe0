"""What does not fit the version with which a run begins is told before anything is started."""

import pytest

from chaos.runner import main, release
from chaos.workloads import all as workloads


def test_no_version_is_changed_in_a_run_that_begins_with_todays(
    capsys: pytest.CaptureFixture[str],
) -> None:
    assert main.run(["--workload", "orders", "--faults", "other_version"]) == main.PROVES_NOTHING
    told = capsys.readouterr().out
    assert "left out: other_version: it needs nodes that begin with the last release" in told
    assert release.OPTION in told


def test_what_the_last_release_is_not_known_to_run_is_left_out_by_name(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr(release, "why_not", str)
    monkeypatch.setattr(release, "WORKLOADS", ("orders",))
    asked = [release.OPTION, "--workload", "orders,lanes", "--faults", "certificate_renewed"]

    assert main.run(asked) == main.PROVES_NOTHING
    told = capsys.readouterr().out
    for name in ("lanes", "certificate_renewed"):
        assert f"left out: {name}: {release.LAST} is not known to have what it needs" in told


def test_a_release_that_cannot_be_told_from_todays_source_starts_nothing(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr(release, "__version__", release.LAST)

    assert main.run([release.OPTION]) == main.PROVES_NOTHING
    assert "no run can begin with the last release: " in capsys.readouterr().out


def test_the_workloads_of_the_last_release_are_there_and_orders_is_among_them() -> None:
    assert {"orders"} <= set(release.WORKLOADS) <= set(workloads.NAMES)
