"""Recovering a cluster from one survivor, which is refused while a lost voter is alive."""

import asyncio
from dataclasses import replace
from functools import partial
from pathlib import Path

import pytest

from molecule.cluster.apply import StateMachine
from molecule.cluster.state.entry_changes import EntryResult
from molecule.model.errors import Conflict, InvalidInput
from molecule.node.standby import fence_files
from molecule.offline import replica_reader, survivor_recovery
from molecule.raft.model.configuration import Configuration, Member
from molecule.raft.model.settings import RaftLimits
from molecule.raft.persistence import memory_log
from molecule.raft.protocol.cluster_formation import Formation, FormationRecord
from molecule.raft.runtime.data_directory import open_data_directory
from tests.adapters.offline.backups import MEMBERS, config
from tests.unit.cluster.builders import NOW_MS, Replica, stored

BOUNDS = RaftLimits(segment_bytes=256 * 1024)
DIGEST = "ab" * 32

recover = partial(survivor_recovery.recover, allow_missing_ledger=True)


class Kept(StateMachine):
    """Remembers what was committed."""

    def __init__(self) -> None:
        super().__init__()
        self.entries: list[bytes] = []

    def apply_entry(self, index: int, term: int, entry: bytes) -> EntryResult:
        self.entries.append(entry)
        return super().apply_entry(index, term, entry)


def survivor(folder: Path, members: Configuration | None = None) -> Path:
    """The data folder of n1, in whose journal an execution with a document that it lacks runs."""
    machine = Kept()

    class Keeping(Replica):
        def create_machine(self) -> StateMachine:
            return machine

    replica = Keeping()
    replica.start("runs", input=stored(DIGEST))
    names = tuple(name for name, _ in MEMBERS)
    held = open_data_directory(
        folder, cluster="test", node="n1", voters=names, new_birth="birth1", bounds=BOUNDS
    )
    held.save_formation(FormationRecord(dict(MEMBERS), is_formed=True))
    journal, files = held.open_journal(BOUNDS)
    journal.set_term(1, "n1")
    for index, entry in enumerate(machine.entries, start=journal.last_index + 1):
        journal.add((memory_log.COMMAND + entry, index, 1))
    if members is not None:
        journal.add((memory_log.CONFIGURATION + members.encode(), journal.last_index + 1, 1))
    write = journal.take_write()
    assert write is not None
    write.run()
    files.close()
    held.close()
    return folder


async def test_the_loss_is_listed_and_what_was_active_is_held(tmp_path: Path) -> None:
    data = survivor(tmp_path / "n1")
    before = await replica_reader.read(data)
    result = await recover(config(data), ["n2", "n3"], now_ms=NOW_MS + 1_000)
    assert result["executions"] == {"ASSIGNED": 1}
    assert result["may_lack_after_index"] == before.journal.last_index
    assert (result["missing_documents"], result["executions_without_documents"]) == (1, ["runs"])
    after = await replica_reader.read(data)
    assert replica_reader.count_by_state(after.machine) == {"HELD": 1}
    assert after.configuration.voter_ids == ("n1",)
    assert after.identity.birth != before.identity.birth


async def test_an_interrupted_recovery_can_be_repeated(tmp_path: Path) -> None:
    data = survivor(tmp_path / "n1")
    identity = (data / "identity.json").read_bytes()
    await recover(config(data), ["n2", "n3"], now_ms=NOW_MS)
    (data / "identity.json").write_bytes(identity)  # killed directly before its last write
    await recover(config(data), ["n2", "n3"], now_ms=NOW_MS)
    after = await replica_reader.read(data)
    assert after.configuration.voters[0].birth == after.identity.birth
    assert replica_reader.count_by_state(after.machine) == {"HELD": 1}


async def test_the_last_standby_replica_can_be_recovered_even_if_fenced(tmp_path: Path) -> None:
    standby = (Member("n1", birth="birth1", standby=True), Member("n3", standby=True))
    data = survivor(tmp_path / "n1", Configuration((Member("n2"),), standby))
    fence_files.write(config(data), fence_files.FENCED, fence_files.Marker(1, {}))
    with pytest.raises(Conflict, match="all other standby replicas"):
        await recover(config(data), ["n2"], now_ms=NOW_MS)
    await recover(config(data), ["n2", "n3"], now_ms=NOW_MS)
    assert (await replica_reader.read(data)).configuration.voter_ids == ("n1",)
    assert fence_files.read(config(data), fence_files.FENCED) is None


async def test_looking_changes_no_file(tmp_path: Path) -> None:
    data = survivor(tmp_path / "n1")

    def content() -> dict[str, bytes]:
        return {str(path): path.read_bytes() for path in data.rglob("*") if path.is_file()}

    before = content()
    result = (await replica_reader.read(data)).summary(now_ms=NOW_MS)
    assert (result["node"], result["voters"]) == ("n1", ["n1", "n2", "n3"])
    assert content() == before


async def test_a_lost_voter_that_answers_is_not_lost(tmp_path: Path) -> None:
    data = survivor(tmp_path / "n1")
    server = await asyncio.start_server(lambda _reader, writer: writer.close(), "127.0.0.1", 0)
    async with server:
        port = server.sockets[0].getsockname()[1]
        known = config(data)
        peers = tuple(peer.model_copy(update={"rpc": f"127.0.0.1:{port}"}) for peer in known.peers)
        given = known.model_copy(update={"peers": peers})
        with pytest.raises(Conflict, match="n2 is reachable"):
            await recover(given, ["n2", "n3"], now_ms=NOW_MS)


@pytest.mark.parametrize(
    ("lost", "error", "told"),
    [
        (["n3"], Conflict, "majority"),
        (["n2", "n3", "n9"], InvalidInput, "n9"),
        (["n1", "n2"], InvalidInput, "n1"),
    ],
)
async def test_recovery_is_refused_with_a_surviving_majority_or_invalid_lost_voters(
    tmp_path: Path, lost: list[str], error: type[Exception], told: str
) -> None:
    data = survivor(tmp_path / "n1")
    with pytest.raises(error, match=told):
        await recover(config(data), lost, now_ms=NOW_MS)


def test_a_voter_left_out_of_a_recovery_stops_and_is_ignored() -> None:
    def member(name: str, birth: str, generation: int) -> Formation:
        births = {name: birth}
        return Formation("test", name, (name,), birth, births, True, generation)

    new, old = member("n1", "new", 7), member("n2", "birth2", 0)
    known = Formation("test", "n2", ("n1", "n2"), "birth2", dict(MEMBERS), True)
    nobody = Configuration()
    new.handle_message("n2", known.frame(nobody, nobody).formation, nobody)
    assert new.stop_reason is None
    old.handle_message("n1", new.frame(nobody, nobody).formation, nobody)
    assert "restored without n2" in str(old.stop_reason)


def test_a_newcomer_belongs_to_the_generation_that_lets_it_in() -> None:
    nobody = Configuration()
    known = Configuration.initial(["n1", "n4"], births={"n1": "new", "n4": "birth4"})
    member = Formation("test", "n1", ("n1",), "new", {"n1": "new"}, is_formed=True, generation=7)
    newcomer = Formation("test", "n4", ("n1",), "birth4")
    result = member.frame(replace(known, index=9), nobody).formation
    newcomer.handle_message("n1", result, nobody)
    newcomer.saved()
    assert newcomer.record() == FormationRecord({}, is_formed=True, generation=7)
    newcomer.handle_message("n1", result, nobody)
    assert newcomer.stop_reason is None
