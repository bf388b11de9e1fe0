"""What the demo ships and prepares."""

import os
from pathlib import Path

import pytest

from molecule.cli.local import node_processes
from molecule.cli.local.local_cluster import LocalClusterError
from molecule.component import registry
from molecule.definition import package
from molecule.demo import external_systems
from molecule.demo.external_systems import ExternalSystems


def test_all_flights_of_january_are_shipped() -> None:
    assert len(external_systems.flights()) == 27_004


def test_the_repository_holds_all_that_the_demo_applies(tmp_path: Path) -> None:
    files = ExternalSystems(tmp_path, {}).repository()
    assert set(files) == {
        "processes/late-flights.yaml",
        "processes/probe.yaml",
        "connections/inbox.yaml",
        "connections/warehouse.yaml",
        "connections/airline-desk.yaml",
        "tables/airlines.csv",
        "environments/demo.yaml",
        "tests/late-flights.yaml",
        "tests/probe.yaml",
    }
    assert str(tmp_path / "inbox") in files["environments/demo.yaml"]


def test_a_world_in_which_nothing_happened_lacks_everything(tmp_path: Path) -> None:
    world = ExternalSystems(tmp_path, {})
    world.prepare()
    counted = world.count()
    assert (counted.rows_expected, counted.rows_found, counted.missing) == (4918, 0, 4918)


def test_a_damaged_database_fails_the_count_with_its_cause(tmp_path: Path) -> None:
    world = ExternalSystems(tmp_path, {})
    world.prepare()
    os.truncate(tmp_path / "warehouse.db", 4096)
    with pytest.raises(LocalClusterError, match=r"failed its integrity check: .*malformed"):
        world.count()


def test_the_file_arrives_whole(tmp_path: Path) -> None:
    world = ExternalSystems(tmp_path, {})
    world.prepare()
    world.deliver()
    assert [path.name for path in world.inbox.iterdir()] == [external_systems.FLIGHTS_FILE]


@pytest.mark.parametrize("place", ["done", "failed"])
def test_the_file_is_put_away_also_when_an_execution_failed(tmp_path: Path, place: str) -> None:
    world = ExternalSystems(tmp_path, {})
    world.prepare()
    world.deliver()
    assert not world.is_input_archived()
    (world.inbox / place).mkdir()
    (world.inbox / external_systems.FLIGHTS_FILE).rename(
        world.inbox / place / external_systems.FLIGHTS_FILE
    )
    assert world.is_input_archived()


def test_an_earlier_run_is_cleared(tmp_path: Path) -> None:
    folder = tmp_path / "demo"
    ExternalSystems(folder, {}).prepare()
    external_systems.clear(folder)
    assert not folder.exists()
    external_systems.clear(folder)


def test_a_folder_of_somebody_else_is_left_alone(tmp_path: Path) -> None:
    (tmp_path / "thesis.txt").write_text("years of work")
    with pytest.raises(FileExistsError, match="choose another folder"):
        external_systems.clear(tmp_path)


def test_the_shipped_processes_have_no_faults(tmp_path: Path) -> None:
    files = {
        path: text.encode() for path, text in ExternalSystems(tmp_path, {}).repository().items()
    }
    built = package.build(files, external_systems.ENVIRONMENT, registry.discover(extensions=False))
    assert (built.findings, built.warnings) == ((), ())
    assert {version.process for version in built.versions} == {"late-flights", "probe"}


async def test_an_airline_service_that_dies_is_reported_with_its_error(tmp_path: Path) -> None:
    (tmp_path / "aiohttp.py").write_text("raise ImportError('aiohttp is broken')")
    systems = ExternalSystems(tmp_path / "demo", {**os.environ, "PYTHONPATH": str(tmp_path)})
    systems.prepare()
    await node_processes.wait_until_exited(systems.start_airline_service(), within_s=60)
    with pytest.raises(LocalClusterError, match="exited: ImportError: aiohttp is broken"):
        systems.check_airline_service()
