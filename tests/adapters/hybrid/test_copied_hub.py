"""A hub holds its own triggers if it starts from a copy of its data directory, and only then."""

import asyncio
import shutil

import pytest

from molecule.hybrid.records import SITES
from molecule.node.leader.copied_hub import DirectoryStamp
from molecule.raft.runtime.data_directory import open_data_directory
from tests.adapters.hybrid.test_moves import files, hub  # noqa: F401


def stamp_of(path):
    folder = open_data_directory(path, cluster="c", node="n1", voters=("n1",), new_birth=path.name)
    try:
        return DirectoryStamp.of(folder)
    finally:
        folder.close()


async def start(hub, path, *, leads=True):  # noqa: F811
    """Do what a voter does with its directory at a start, and return the clusters that hold."""
    stamp, propose = stamp_of(path), hub.node.forwarder.propose
    if leads and (commands := stamp.hold_commands(hub.node.state)):
        await propose(commands)
    await stamp.store(lambda: hub.node.state, lambda: True, propose)
    return hub.held()


def put_back_a_copy(path):
    copy = shutil.copytree(path, path.with_name("copy"))
    shutil.rmtree(path)
    shutil.copytree(copy, path)


@pytest.fixture
async def data(hub, tmp_path):  # noqa: F811
    """The directory of a hub that has run a trigger since before it stored any stamp."""
    await hub.apply_files(files())
    assert await start(hub, tmp_path / "original") == []
    await asyncio.sleep(0.02)  # The clock of a file system is coarse.
    return tmp_path / "original"


async def test_a_copy_holds_the_trigger_once(hub, data):  # noqa: F811
    put_back_a_copy(data)
    assert await start(hub, data) == ["hub"]
    release = {"environment": "dev", "process": "pay", "assume": "repeat", "triggers": True}
    await hub.node.commit_command(release_process=release)
    assert await start(hub, data) == []


async def test_a_restart_with_another_path_or_mode_holds_nothing(hub, data):  # noqa: F811
    (data / "lock").chmod(0o660)
    assert await start(hub, data.rename(data.with_name("renamed"))) == []


async def test_a_voter_that_joins_with_an_empty_directory_holds_nothing(hub, data):  # noqa: F811
    assert await start(hub, data.with_name("empty")) == []


async def test_a_copy_that_has_followed_another_voter_holds_nothing(hub, data):  # noqa: F811
    put_back_a_copy(data)
    await start(hub, data, leads=False)
    assert await start(hub, data) == []


async def test_a_copy_stays_one_until_a_leader_has_answered(hub, data):  # noqa: F811
    put_back_a_copy(data)
    storing = stamp_of(data).store(lambda: hub.node.state, bool, hub.node.forwarder.propose)
    with pytest.raises(TimeoutError):
        await asyncio.wait_for(storing, 0.05)
    assert await start(hub, data) == ["hub"]


async def test_a_copy_without_sites_holds_nothing(hub, data):  # noqa: F811
    await hub.commit(*map(SITES.delete, hub.records.all(SITES)))
    put_back_a_copy(data)
    assert await start(hub, data) == []


async def test_a_copy_does_not_hold_what_only_sites_run(hub, data):  # noqa: F811
    await hub.attach("north")
    put_back_a_copy(data)
    assert "hub" not in await start(hub, data)
