"""Point-in-time restore from a backup and its archived log, and the limits of that log."""

import asyncio
from pathlib import Path

import pytest

from molecule.cli.main import main
from molecule.model.errors import Conflict, DamagedData
from molecule.model.settings.backup_settings import BackupSettings
from molecule.node.documents.payload_store import digest_of
from molecule.offline import replica_reader, restore
from molecule.offline.restore import ReplayTarget
from tests.adapters.offline.backups import (
    KEY,
    KEY_TEXT,
    LIMITS,
    LoggedReplica,
    archive,
    config,
    write_backup,
)
from tests.unit.cluster.builders import NOW_MS, stored

LARGE = b"a large document"
HOUR_MS = 3_600_000
LATEST = ReplayTarget()


class Story:
    """A backup, then an hour in which all that was active ends, and more comes."""

    def __init__(self, folder: Path) -> None:
        self.replica = LoggedReplica()
        self.folder = folder

    async def tell(self) -> Path:
        replica = self.replica
        runs, asks = replica.start("runs"), replica.start("asks")
        replica.intend("asks", asks, "asks/tell/0")
        backup = await write_backup(replica, self.folder)
        self.backed_up = replica.applied_index
        replica.at_ms += HOUR_MS // 2
        replica.end("runs", runs)
        replica.confirm("asks", asks, "asks/tell/0")
        self.half_past = replica.applied_index
        await archive(replica, self.folder, self.backed_up - 2)
        replica.at_ms += HOUR_MS // 2
        replica.end("asks", asks)
        replica.start("new", input=stored(digest_of(LARGE), len(LARGE)))
        await archive(replica, self.folder, self.half_past, [LARGE])
        return backup


async def test_an_hour_old_backup_comes_back_with_what_was_done_since(tmp_path: Path) -> None:
    story = Story(tmp_path / "backups")
    file = await story.tell()
    data = tmp_path / "n1"
    result = await restore.restore(
        file, [KEY], config(data), sandbox=False, now_ms=NOW_MS, target=LATEST
    )
    assert result["executions"] == {"ASSIGNED": 1}
    assert (result["last_entry_at_ms"], result["log_ends_because"]) == (NOW_MS + HOUR_MS, "")
    assert result["documents"] == 1
    copy = await replica_reader.read(data)
    assert replica_reader.count_by_state(copy.machine) == {"HELD": 1}
    # What ended in that hour is not asked about, and its timeline and history are here.
    assert set(copy.machine.state.executions) == {"new"}
    assert copy.machine.state.generation.from_ms == NOW_MS + HOUR_MS
    # Who joined since the backup may not come back with its old folder, either.
    assert copy.configuration.is_removed("n4", "birth4")


async def test_a_clock_that_is_behind_does_not_make_what_came_back_new(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Effects of what is older than the restore are asked about."""
    file = await Story(tmp_path / "backups").tell()
    monkeypatch.setattr(
        "molecule.offline.generation_bootstrap.time.time_ns", lambda: NOW_MS * 1_000_000
    )
    given = config(tmp_path / "n1")
    result = await restore.restore(file, [KEY], given, sandbox=False, now_ms=NOW_MS, target=LATEST)
    assert result["generation"] == result["last_entry_at_ms"] + 1 == NOW_MS + HOUR_MS + 1


async def test_without_a_goal_it_is_the_backup(tmp_path: Path) -> None:
    file = await Story(tmp_path / "backups").tell()
    given = config(tmp_path / "n1")
    result = await restore.restore(file, [KEY], given, sandbox=False, now_ms=NOW_MS)
    assert result["executions"] == {"ASSIGNED": 2}
    assert result["last_entry_at_ms"] == NOW_MS


async def test_a_proof_follows_the_log_to_the_state_that_the_cluster_has(tmp_path: Path) -> None:
    story = Story(tmp_path / "backups")
    file = await story.tell()
    result = await restore.verify(file, [KEY], LIMITS, now_ms=NOW_MS)
    assert (result["index"], result["executions"]) == (story.replica.applied_index, {"ASSIGNED": 1})


@pytest.mark.parametrize(
    ("after_ms", "executions"),
    [
        (HOUR_MS // 2 - 1, {"ASSIGNED": 2}),
        (HOUR_MS // 2, {"ASSIGNED": 1}),
    ],
)
async def test_any_instant_between_can_be_chosen(
    tmp_path: Path, after_ms: int, executions: dict[str, int]
) -> None:
    file = await Story(tmp_path / "backups").tell()
    data = tmp_path / "n1"
    goal = ReplayTarget(NOW_MS + after_ms)
    result = await restore.restore(
        file, [KEY], config(data), sandbox=False, now_ms=NOW_MS, target=goal
    )
    assert result["executions"] == executions
    assert "new" not in (await replica_reader.read(data)).machine.state.executions


@pytest.mark.parametrize(
    ("after_ms", "words"),
    [(HOUR_MS + 1, "reaches only 2023-11-14T23:13:20.000Z"), (-1, "which is after --until")],
)
async def test_an_instant_that_is_not_known_is_refused_and_leaves_nothing(
    tmp_path: Path, after_ms: int, words: str
) -> None:
    file = await Story(tmp_path / "backups").tell()
    data, goal = tmp_path / "n1", ReplayTarget(NOW_MS + after_ms)
    with pytest.raises(Conflict, match=words):
        await restore.restore(file, [KEY], config(data), sandbox=False, now_ms=NOW_MS, target=goal)
    assert [path.name for path in data.iterdir()] == ["lock"]


async def test_replay_stops_before_a_missing_or_damaged_segment(tmp_path: Path) -> None:
    story = Story(tmp_path / "backups")
    file = await story.tell()
    first, second = sorted(story.folder.glob("*.log"))
    content = second.read_bytes()
    second.write_bytes(content[:-9] + bytes([content[-9] ^ 1]) + content[-8:])
    result = await restore.verify(file, [KEY], LIMITS, now_ms=NOW_MS)
    assert (result["index"], result["last_entry_at_ms"]) == (story.half_past, NOW_MS + HOUR_MS // 2)
    assert f"{second.name} cannot be used" in result["log_ends_because"]
    first.unlink()
    result = await restore.verify(file, [KEY], LIMITS, now_ms=NOW_MS)
    assert (result["index"], result["last_entry_at_ms"]) == (story.backed_up, NOW_MS)
    assert f"after entry {story.backed_up} has a gap" in result["log_ends_because"]
    # Another voter has archived the same: one good piece is enough.
    await archive(story.replica, story.folder, story.backed_up - 1, [LARGE])
    result = await restore.verify(file, [KEY], LIMITS, now_ms=NOW_MS)
    assert (result["index"], result["log_ends_because"]) == (story.replica.applied_index, "")


async def test_the_log_of_others_is_not_followed(tmp_path: Path) -> None:
    replica = LoggedReplica()
    file = await write_backup(replica, tmp_path / "backups")
    index = replica.applied_index
    replica.submit("new")
    for other in ({"generation": 7}, {"cluster": "test-two"}):
        await archive(replica, file.parent, index, **other)
    result = await restore.verify(file, [KEY], LIMITS, now_ms=NOW_MS)
    assert (result["index"], result["log_ends_because"]) == (index, "")
    piece = await archive(replica, file.parent, index, members=(("n1", "another"),))
    result = await restore.verify(file, [KEY], LIMITS, now_ms=NOW_MS)
    assert (result["index"], result["log_ends_because"]) == (index, "")
    piece.unlink()
    await archive(replica, file.parent, index - 1, index=index + 9)  # renamed by somebody
    result = await restore.verify(file, [KEY], LIMITS, now_ms=NOW_MS)
    assert (result["index"], "name does not match its content" in result["log_ends_because"]) == (
        index,
        True,
    )


async def test_a_log_that_leads_to_another_state_is_refused(tmp_path: Path) -> None:
    """Two clusters of one name, whose entries have the same numbers."""
    file = await write_backup(LoggedReplica(), tmp_path / "backups")
    other = LoggedReplica(nodes=3)
    other.submit("theirs")
    await archive(other, file.parent, 3)
    with pytest.raises(DamagedData, match="a state that differs"):
        await restore.verify(file, [KEY], LIMITS, now_ms=NOW_MS)


async def test_a_person_names_the_backup_and_the_instant(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    story = Story(tmp_path / "backups")
    file = await story.tell()
    (tmp_path / "master.key").write_text(KEY_TEXT)
    settings = {"master_key": "file:master.key", "backup": BackupSettings(to=str(story.folder))}
    given = config(tmp_path / "n1").model_copy(update=settings)
    place = tmp_path / "config.yaml"
    place.write_text(given.model_dump_json(exclude_defaults=True))  # JSON is YAML
    words = ["cluster", "restore", file.name, "--config", str(place), "--until"]
    assert await asyncio.to_thread(main, [*words, "2023-11-14T22:50:00Z"]) == 0
    output = capsys.readouterr()
    assert (
        "changes made after 2023-11-14 22:43:20.000Z are not in the restored data"
        in output.out + output.err
    )
    assert replica_reader.count_by_state((await replica_reader.read(tmp_path / "n1")).machine) == {
        "HELD": 1
    }


async def test_stored_keys_return_from_the_backup_and_from_the_log(tmp_path: Path) -> None:
    replica, folder = LoggedReplica(dedup_keys_max=1), tmp_path / "backups"
    for name in ("e1", "e2"):
        replica.end(name, replica.start(name))
    replica.commit()
    file, backed_up = await write_backup(replica, folder), replica.applied_index
    replica.end("e3", replica.start("e3"))
    replica.submit("repeat", idempotency_key="key of e1")
    await archive(replica, folder, backed_up)
    given = config(tmp_path / "n1")
    await restore.restore(file, [KEY], given, sandbox=False, now_ms=NOW_MS, target=LATEST)
    state = (await replica_reader.read(tmp_path / "n1")).machine.state
    assert (list(state.ended), state.executions) == (["e3"], {})
    assert [state.keys.get(f"key of {name}") for name in ("e1", "e2")] == ["e1", "e2"]
