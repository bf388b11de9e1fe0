"""Tests that share a fixture run in one xdist worker, checked on a real pytest run."""

import subprocess
import sys
from pathlib import Path
from types import SimpleNamespace

import pytest

from tests.scheduling import in_run_order, next_group
from tests.tidy.source import ROOT

_RECORDING_TESTS = """
import os
import pathlib
import pytest

pytestmark = pytest.mark.{marker}

@pytest.mark.parametrize("number", range(6))
def test_record_worker(number):
    path = pathlib.Path(os.environ["RECORDS"]) / f"{{__name__}}.{{number}}"
    path.write_text(os.environ["PYTEST_XDIST_WORKER"])
"""
_MARKERS = {
    "test_cluster": "cluster",
    "test_server": "server",
    "test_group_a": "xdist_group('shared')",
    "test_group_b": "xdist_group('shared')",
}


def test_each_group_runs_in_one_worker(tmp_path: Path) -> None:
    for name, marker in _MARKERS.items():
        (tmp_path / f"{name}.py").write_text(_RECORDING_TESTS.format(marker=marker))
    (tmp_path / "pytest.ini").write_text("[pytest]\nmarkers =\n  cluster\n  server\n")
    records = tmp_path / "records"
    records.mkdir()
    plugins = ("-p", "xdist", "-p", "tests.scheduling", "-p", "no:cacheprovider")
    result = subprocess.run(
        [sys.executable, "-m", "pytest", *plugins, "-n", "2", "--dist", "loadgroup"],
        cwd=tmp_path,
        env={
            "PYTHONPATH": str(ROOT),
            "RECORDS": str(records),
            "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1",
        },
        capture_output=True,
        text=True,
        check=False,
    )
    assert result.returncode == 0, result.stdout + result.stderr
    workers = {name: {path.read_text() for path in records.glob(f"{name}.*")} for name in _MARKERS}
    assert [len(used) for used in workers.values()] == [1, 1, 1, 1]
    assert workers["test_cluster"] != workers["test_server"]
    assert workers["test_group_a"] == workers["test_group_b"]


def test_waiting_and_cpu_bound_groups_can_be_picked_separately() -> None:
    queue = ["tidy", "waiting:test_a.py", "test_c.py::test_it"]
    assert next_group(queue, waiting=True) == "waiting:test_a.py"
    assert next_group(queue, waiting=False) == "tidy"
    assert next_group(queue[2:], waiting=True) is None


def test_groups_that_share_the_cluster_are_adjacent_whatever_their_size() -> None:
    def group(file: str, size: int, marker: str = "", *fixtures: str) -> list[SimpleNamespace]:
        markers = {marker: getattr(pytest.mark, marker)} if marker else {}
        return [
            SimpleNamespace(
                nodeid=f"{file}::{number}",
                fixturenames=fixtures,
                iter_markers=markers.values,
                get_closest_marker=markers.get,
            )
            for number in range(size)
        ]

    items = [
        *group("fast", 1),
        *group("small", 1, "cluster", "shared"),
        *group("server", 2, "server"),
        *group("large", 3, "cluster", "shared"),
        *group("own", 1, "cluster"),
        *group("simulation", 1, "slow"),
    ]
    assert " ".join(item.nodeid for item in in_run_order(items)) == (
        "own::0 large::0 large::1 large::2 small::0 server::0 server::1 simulation::0 fast::0"
    )
