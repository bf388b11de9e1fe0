"""A node with bad data, ports or certificates fails with a reason and harms no other node."""

import json
import os
import secrets
import shutil
import sqlite3
import sys
from collections.abc import Callable, Iterator
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest
import pytest_asyncio
import yaml

from molecule.cli.client.polling import poll_until
from molecule.cli.local import node_processes
from molecule.cli.local.cluster_folder import LocalNode
from molecule.rpc.pki import certificates
from tests.cluster.cluster import NODES, Cluster
from tests.ports import free_ports

pytestmark = pytest.mark.asyncio(loop_scope="session")


def of_another_cluster(data: Path) -> None:
    rewritten(data, cluster="elsewhere")


def of_another_node(data: Path) -> None:
    rewritten(data, node="n9")


def of_a_newer_version(data: Path) -> None:
    rewritten(data, format=999)


def without_identity(data: Path) -> None:
    (data / "identity.json").unlink()


def without_journal(data: Path) -> None:
    shutil.rmtree(generation(data) / "journal")


def with_a_flipped_byte_in_the_journal(data: Path) -> None:
    segment = min((generation(data) / "journal").iterdir())
    flip(segment, offset=200)


def with_a_ruined_snapshot(data: Path) -> None:
    for suffix in ("-wal", "-shm"):
        (generation(data) / f"state.db{suffix}").unlink(missing_ok=True)
    state = generation(data) / "state.db"
    with state.open("r+b") as file:
        file.seek(0)
        file.write(b"\xa5" * 4096)


def with_a_newer_snapshot(data: Path) -> None:
    with closing(sqlite3.connect(generation(data) / "state.db")) as database, database:
        database.execute("UPDATE meta SET value = 9999 WHERE name = 'schema'")
    database.close()


def of_another_cluster_of_the_same_names(data: Path) -> None:
    births = {name: secrets.token_hex(16) for name in NODES}
    text = json.loads((data / "identity.json").read_text())
    rewritten(data, birth=births[text["node"]], births=births)


DAMAGES = [
    (of_another_cluster, "cluster"),
    (of_another_cluster_of_the_same_names, "emptied"),
    (of_another_node, "node"),
    (of_a_newer_version, "format 999"),
    (without_identity, "identity.json"),
    (without_journal, "journal"),
    (with_a_flipped_byte_in_the_journal, "corrupt"),
    (with_a_ruined_snapshot, "state.db"),
    (with_a_newer_snapshot, "newer version"),
]


def rewritten(data: Path, **fields: object) -> None:
    file = data / "identity.json"
    file.write_text(json.dumps(json.loads(file.read_text()) | fields))


def generation(data: Path) -> Path:
    return data / "generations" / (data / "CURRENT").read_text().strip()


def flip(file: Path, *, offset: int) -> None:
    content = bytearray(file.read_bytes())
    content[offset] ^= 0xFF
    file.write_bytes(content)


async def refused(cluster: Cluster, place: LocalNode) -> str:
    """Start a node, wait until it gave up, and return what it said."""
    before = len(place.log.read_text()) if place.log.exists() else 0
    command = [sys.executable, "-m", "molecule", "serve", "--config", str(place.config)]
    mark = node_processes.start(command, log=place.log, environ=os.environ)
    try:
        await node_processes.wait_until_exited(mark, within_s=120)
    finally:
        await node_processes.stop(mark, grace_s=5)
    return place.log.read_text(errors="replace")[before:]


async def works(cluster: Cluster) -> None:
    name = cluster.name("works")
    answer = await cluster.submit("nothing", name, wait="60s")
    assert answer.json()["state"] == "COMPLETED", answer.text


async def test_a_node_started_twice_is_refused_while_the_first_goes_on(cluster: Cluster) -> None:
    place = cluster.place(await cluster.follower())
    result = await refused(cluster, place)
    assert "in use" in result
    await cluster.local.wait_until_ready(place, within_s=120)
    await works(cluster)


async def test_a_second_node_with_the_same_identity_and_another_folder_is_refused(
    cluster: Cluster, tmp_path: Path
) -> None:
    first = cluster.place(await cluster.follower())
    ports = free_ports(2)
    double = with_settings(
        first,
        tmp_path,
        data=str(tmp_path / "data"),
        rpc=f"127.0.0.1:{ports[0]}",
        http=f"127.0.0.1:{ports[1]}",
    )
    result = await refused(cluster, double)
    assert f"another process is already running as node {first.id}" in result, result
    await cluster.local.wait_until_ready(first)
    await works(cluster)


@pytest_asyncio.fixture(scope="module", loop_scope="session")
async def spare(
    shared: Cluster, tmp_path_factory: pytest.TempPathFactory
) -> tuple[LocalNode, Path]:
    """A follower, stopped once for all who look at a start of it, and a copy of its folder."""
    await shared.start_all()
    place = shared.place(await shared.follower())
    await shared.stop(place.id)
    kept = tmp_path_factory.mktemp("spare") / "kept"
    shutil.copytree(place.folder, kept)
    return place, kept


@pytest.fixture
def stopped(spare: tuple[LocalNode, Path]) -> Iterator[LocalNode]:
    """That follower; its folder is put back afterwards."""
    place, kept = spare
    yield place
    shutil.rmtree(place.folder)
    shutil.copytree(kept, place.folder)


@pytest.fixture
def rest(shared: Cluster, stopped: LocalNode) -> Cluster:
    """The cluster as its other nodes are."""
    assert shared.local.running_supervisor(stopped) is None, "somebody started it"
    return shared


@pytest.mark.parametrize(
    ("damage", "word"), DAMAGES, ids=lambda each: getattr(each, "__name__", "")
)
async def test_a_data_folder_is_refused_with_its_reason(
    rest: Cluster, stopped: LocalNode, damage: Callable[[Path], None], word: str
) -> None:
    damage(stopped.data)
    result = await refused(rest, stopped)
    assert "cannot run" in result
    assert word in result
    assert "Traceback" not in result
    await works(rest)
    for node in rest.local.files.nodes:
        if node.id != stopped.id:
            await rest.local.wait_until_ready(node, within_s=120)


async def test_a_port_in_use_is_named(rest: Cluster, stopped: LocalNode, tmp_path: Path) -> None:
    others = [node for node in rest.local.files.nodes if node.id != stopped.id]
    taken = with_settings(stopped, tmp_path, http=others[0].http, data=str(stopped.data))
    result = await refused(rest, taken)
    assert others[0].http.rpartition(":")[2] in result
    assert "Traceback" not in result


async def test_a_missing_certificate_is_named(
    rest: Cluster, stopped: LocalNode, tmp_path: Path
) -> None:
    (stopped.folder / "node.pem").unlink()
    result = await refused(rest, stopped)
    assert "node.pem" in result
    assert "Traceback" not in result


async def test_a_certificate_of_another_authority_is_refused(
    rest: Cluster, stopped: LocalNode
) -> None:
    stranger = certificates.create_authority("local")
    pair = certificates.issue_node(
        stranger, cluster="local", node=stopped.id, addresses=["127.0.0.1"]
    )
    certificates.write(pair, stopped.folder / "node.pem", stopped.folder / "node.key")
    result = await refused(rest, stopped)
    assert "signed" in result
    await works(rest)


async def test_a_node_of_another_authority_is_not_listened_to(
    rest: Cluster, stopped: LocalNode, tmp_path: Path
) -> None:
    stranger = certificates.create_authority("local")
    pair = certificates.issue_node(
        stranger, cluster="local", node=stopped.id, addresses=["127.0.0.1"]
    )
    certificates.write(pair, stopped.folder / "node.pem", stopped.folder / "node.key")
    (tmp_path / "ca.pem").write_bytes(stranger.certificate_pem)
    rogue = with_settings(
        stopped,
        tmp_path,
        data=str(stopped.data),
        tls={
            "ca": str(tmp_path / "ca.pem"),
            "certificate": str(stopped.folder / "node.pem"),
            "key": str(stopped.folder / "node.key"),
        },
    )
    command = [sys.executable, "-m", "molecule", "serve", "--config", str(rogue.config)]
    mark = node_processes.start(command, log=rogue.log, environ=os.environ)
    try:
        before = await rest.status(fresh="true")
        await works(rest)

        async def noticed() -> bool | None:
            text = rogue.log.read_text(errors="replace") if rogue.log.exists() else ""
            return True if "ertificate" in text or "CERTIFICATE" in text else None

        await poll_until(noticed, what="a word about certificates in its log", within_s=120)
        after = await rest.status(fresh="true")
        if after["epoch"] != before["epoch"]:
            # A busy machine holds elections by itself; a stranger would go on causing them.
            await no_election(rest)
    finally:
        await node_processes.stop(mark, grace_s=10)
    assert sum(node["up"] for node in after["nodes"]) == 2


async def no_election(cluster: Cluster) -> None:
    """Wait until there was none for longer than anybody waits before he stands."""
    epoch = 0

    async def look() -> bool | None:
        nonlocal epoch
        before, epoch = epoch, (await cluster.status(fresh="true"))["epoch"]
        return epoch == before or None

    await poll_until(look, what="a time without elections", within_s=120, pause_s=8.0)


async def test_faults_of_a_configuration_are_told_all_at_once(
    rest: Cluster, stopped: LocalNode, tmp_path: Path
) -> None:
    wrong = with_settings(stopped, tmp_path, slots="many", colour="blue", timing_profile="lazy")
    result = await refused(rest, wrong)
    assert all(field in result for field in ("slots", "colour", "timing_profile"))
    assert "Traceback" not in result


def with_settings(place: LocalNode, folder: Path, **changes: Any) -> LocalNode:
    """A configuration file elsewhere, equal but for these settings."""
    settings = yaml.safe_load(place.config.read_text())
    for files in ("tls", "http_tls"):
        settings[files] = {
            name: str((place.folder / path).resolve()) for name, path in settings[files].items()
        }
    settings["admin_token_file"] = str((place.folder / settings["admin_token_file"]).resolve())
    changed = LocalNode(place.id, folder / "config", http=place.http, rpc=place.rpc)
    changed.folder.mkdir()
    changed.config.write_text(yaml.safe_dump(settings | changes))
    return changed
