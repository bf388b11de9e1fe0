"""Words are read from journals by applying them again, or not at all."""

from pathlib import Path

from chaos.runner import log_replay
from molecule.cluster.apply import StateMachine
from molecule.cluster.state.entry_changes import EntryResult
from molecule.raft.persistence import record_format
from molecule.raft.persistence.memory_log import COMMAND, NO_OPERATION
from molecule.wire.v1 import commands_pb2 as wire
from tests.unit.cluster.builders import Replica

Log = list[tuple[int, bytes]]


class Logged(Replica):
    """Keeps its entries, each behind one of consensus that no node applies."""

    def __init__(self) -> None:
        self.log: Log = []
        super().__init__()

    def commit(self, *commands: wire.Command) -> EntryResult:
        entry = wire.Entry(at_ms=self.at_ms, commands=commands).SerializeToString()
        index = len(self.log) + 3
        self.log += [(index - 1, NO_OPERATION), (index, COMMAND + entry)]
        return self.machine.apply_entry(index, 1, entry)


def a_story() -> Logged:
    """A checkpoint under a token that nobody has, the end, and the end again."""
    replica = Logged()
    token = replica.start("e1")
    replica.checkpoint("e1", token + 1, 1)
    replica.end("e1", token)
    replica.end("e1", token)
    return replica


def on_disk(data: Path, log: Log) -> Path:
    content = record_format.encode_header(
        record_format.SegmentHeader(0, 0, 1, 0, 1, None, is_doubtful=False)
    )
    for index, command in log:
        payload = record_format.encode_entry(index, 1, command)
        content += record_format.encode_record(record_format.Kind.ENTRY, payload, len(content))
    journal = data / "generations" / "1" / "journal"
    journal.mkdir(parents=True)
    (journal / "0000000001.segment").write_bytes(content)
    (data / "CURRENT").write_text("1\n", encoding="ascii")
    return data


def test_replay_across_disks_accepts_only_commands_that_changed_the_state(tmp_path: Path) -> None:
    story = a_story()
    parts = {"n1": story.log[:5], "n2": story.log[5:]}
    saved = {on_disk(tmp_path / node, log): story.machine for node, log in parts.items()}

    result = [(word["word"], word["accepted"]) for word in log_replay.replay_worker_commands(saved)]

    assert result == [("checkpoint", False), ("end", True), ("end", False)]


def test_a_log_without_its_beginning_yields_no_commands(tmp_path: Path) -> None:
    story = a_story()

    assert (
        log_replay.replay_worker_commands({on_disk(tmp_path, story.log[2:]): story.machine}) == []
    )


def test_a_replay_that_ends_with_another_hash_yields_no_commands(tmp_path: Path) -> None:
    story = a_story()
    other = StateMachine(story.state, rolling_hash=b"another")

    assert log_replay.replay_worker_commands({on_disk(tmp_path, story.log): other}) == []
