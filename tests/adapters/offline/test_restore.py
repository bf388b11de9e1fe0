"""Verifying and restoring a backup. Every kind of corruption is detected before use."""

import asyncio
from dataclasses import asdict
from pathlib import Path

import pytest

from molecule.config import Peer
from molecule.model.errors import Conflict, CredentialUnavailable, DamagedData
from molecule.model.runtime.execution_states import ExecutionState
from molecule.node.backup import file_format
from molecule.node.backup.file_format import Manifest
from molecule.node.documents.payload_store import digest_of
from molecule.offline import liveness_check, replica_reader, restore
from molecule.raft.runtime.data_directory import DataDirectory, open_data_directory
from molecule.vault.master_keys import MasterKey
from tests.adapters.offline.backups import KEY, LIMITS, config, write_backup
from tests.unit.cluster.builders import NOW_MS, Replica, stored

LARGE = b"a large document"
HOUR_MS = 3_600_000


def a_replica() -> Replica:
    """One execution runs with a document in the store."""
    replica = Replica()
    replica.start("runs", input=stored(digest_of(LARGE), len(LARGE)))
    return replica


async def test_verifying_a_backup_reports_its_contents_and_age(tmp_path: Path) -> None:
    file = await write_backup(a_replica(), tmp_path / "made", [LARGE])
    result = await restore.verify(file, [KEY], LIMITS, now_ms=NOW_MS + HOUR_MS)
    assert result["executions"] == {"ASSIGNED": 1}
    assert (result["documents"], result["documents_bytes"], result["age_ms"]) == (
        1,
        len(LARGE),
        HOUR_MS,
    )


async def test_unknown_manifest_fields_of_a_later_version_are_ignored(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def with_more(manifest: Manifest) -> dict[str, object]:
        return {**asdict(manifest), "zones": ["eu"]}

    monkeypatch.setattr(file_format, "asdict", with_more)
    file = await write_backup(a_replica(), tmp_path / "made", [LARGE])
    result = await restore.verify(file, [KEY], LIMITS, now_ms=NOW_MS)
    assert result["cluster"] == "test"


async def test_nothing_in_it_can_be_read_without_the_key(tmp_path: Path) -> None:
    file = await write_backup(a_replica(), tmp_path / "made", [LARGE])
    content = file.read_bytes()
    assert LARGE not in content
    assert KEY.secret not in content
    with pytest.raises(CredentialUnavailable, match="provide the matching key"):
        await restore.verify(file, [MasterKey(bytes(32))], LIMITS, now_ms=NOW_MS)


@pytest.mark.parametrize(
    "change",
    [
        lambda content: content[:-1],
        lambda content: content[: len(content) // 2],
        lambda content: content[:-9] + bytes([content[-9] ^ 1]) + content[-8:],
        lambda content: content.replace(b'"index": ', b'"index": 1', 1),
        lambda _content: b"something else",
    ],
    ids=["cut short", "half", "a bit flipped", "another head", "no backup"],
)
async def test_damage_is_found(tmp_path: Path, change: object) -> None:
    file = await write_backup(a_replica(), tmp_path / "made", [LARGE])
    assert callable(change)
    file.write_bytes(change(file.read_bytes()))
    with pytest.raises(DamagedData):
        await restore.verify(file, [KEY], LIMITS, now_ms=NOW_MS)


async def test_a_restored_folder_begins_a_generation_with_all_held(tmp_path: Path) -> None:
    file = await write_backup(a_replica(), tmp_path / "made", [LARGE])
    data = tmp_path / "n1"
    result = await restore.restore(file, [KEY], config(data), sandbox=False, now_ms=NOW_MS)
    copy = await replica_reader.read(data)
    assert copy.machine.state.generation.number == result["generation"] > NOW_MS
    assert replica_reader.count_by_state(copy.machine) == {ExecutionState.HELD.value: 1}
    # The execution's time stood still: it is not too late for anything because of the gap.
    assert copy.machine.state.time_ms == NOW_MS
    assert copy.configuration.voter_ids == ("n1",)
    assert copy.configuration.is_removed("n1", "birth1")
    # The node starts with it as with any folder of its own.
    held = open_data_directory(data, cluster="test", node="n1", voters=("n1", "n2"), new_birth="x")
    assert held.identity.formation.generation == result["generation"]
    held.close()


async def test_a_restore_overwrites_nothing(tmp_path: Path) -> None:
    file = await write_backup(a_replica(), tmp_path / "made", [LARGE])
    data = tmp_path / "n1"
    data.mkdir()
    (data / "identity.json").write_text("{}")
    with pytest.raises(Conflict, match="not empty"):
        await restore.restore(file, [KEY], config(data), sandbox=False, now_ms=NOW_MS)


async def test_a_node_that_begins_in_the_folder_meanwhile_keeps_its_data(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Whoever starts services starts it again and again, and to bring a backup takes long."""
    file = await write_backup(a_replica(), tmp_path / "made", [LARGE])
    data = tmp_path / "n1"
    begun: list[DataDirectory] = []

    async def start(_others: object) -> None:
        begun.append(
            open_data_directory(data, cluster="test", node="n1", voters=("n1",), new_birth="x")
        )

    monkeypatch.setattr(liveness_check, "check_unreachable", start)
    with pytest.raises(DamagedData, match="in use by another process"):
        await restore.restore(file, [KEY], config(data), sandbox=False, now_ms=NOW_MS)
    begun.pop().close()
    with pytest.raises(Conflict, match="not empty"):
        await restore.restore(file, [KEY], config(data), sandbox=False, now_ms=NOW_MS)
    assert (data / "identity.json").exists()


async def test_a_restore_is_refused_while_a_peer_is_reachable(tmp_path: Path) -> None:
    """One voter with a new disk: the others hold more than any backup, and would stop for it."""
    file = await write_backup(a_replica(), tmp_path / "made", [LARGE])
    server = await asyncio.start_server(lambda _reader, writer: writer.close(), "127.0.0.1", 0)
    async with server:
        port = server.sockets[0].getsockname()[1]
        peers = (Peer(id="n1", rpc="127.0.0.1:1"), Peer(id="n2", rpc=f"127.0.0.1:{port}"))
        given = config(tmp_path / "n1").model_copy(update={"peers": peers})
        with pytest.raises(Conflict, match="n2 is reachable"):
            await restore.restore(file, [KEY], given, sandbox=False, now_ms=NOW_MS)
    assert not (tmp_path / "n1").exists()


@pytest.mark.parametrize(("cluster", "sandbox"), [("other", False), ("test", True)])
async def test_the_cluster_name_must_differ_exactly_when_restoring_to_a_sandbox(
    tmp_path: Path, cluster: str, sandbox: bool
) -> None:
    file = await write_backup(a_replica(), tmp_path / "made", [LARGE])
    given = config(tmp_path / "n1", cluster=cluster)
    with pytest.raises(Conflict, match="sandbox"):
        await restore.restore(file, [KEY], given, sandbox=sandbox, now_ms=NOW_MS)
    assert not (tmp_path / "n1").exists()
