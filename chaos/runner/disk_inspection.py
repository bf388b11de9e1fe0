"""Read votes, worker commands, node losses and state hashes from stopped nodes' disks.

The product's state machine advances each node's snapshot with that node's journal to the highest
index that any node saved. A saved index is known to be committed.
"""

from collections.abc import Iterator
from pathlib import Path

from chaos.runner import log_replay
from chaos.runner.cluster_under_test import ClusterUnderTest
from molecule.chaos.history import records as r
from molecule.chaos.history.external_records import Lost
from molecule.chaos.history.recorder import HistoryRecorder
from molecule.cli.local import serve
from molecule.cluster.apply import StateMachine
from molecule.node.wiring.startup import OpenedData, open_data
from molecule.raft.model.settings import RaftLimits
from molecule.raft.persistence import record_format
from molecule.raft.persistence.record_format import Kind


async def record_disks(cluster: ClusterUnderTest, recorder: HistoryRecorder) -> None:
    """Record the votes, worker commands and states of all nodes, which must be stopped."""
    configs = {
        node: serve.load_config(cluster.local.node(node).config, {}) for node in cluster.nodes
    }
    for node, config in configs.items():
        for term, candidate in _votes(Path(config.data)):
            recorder.add(r.Voted, node=node, term=term, candidate=candidate)
    opened: dict[str, OpenedData] = {}
    try:
        for node, config in configs.items():
            opened[node] = await open_data(config)
        saved = {Path(configs[node].data): one.machine for node, one in opened.items()}
        for command in log_replay.replay_worker_commands(saved):
            recorder.add(r.Word, **command)
        furthest = max(saved.values(), key=lambda machine: machine.index)
        for loss in furthest.state.losses.values():
            recorder.add(Lost, node=loss.node, index=loss.index, reason=loss.reason)
        newest = furthest.index
        for node, one in opened.items():
            digest = _digest_at(one, newest)
            if digest is not None:
                recorder.add(r.Applied, node=node, index=newest, digest=digest)
    finally:
        for one in opened.values():
            await one.close()


def _digest_at(opened: OpenedData, index: int) -> str | None:
    """Return the rolling hash after entry `index`, or None if the log ends before it."""
    machine: StateMachine = opened.machine
    journal, files = opened.folder.open_journal(RaftLimits())
    files.close()
    if journal.last_index < index:
        return None
    first = journal.head.index
    for command, entry_index, term in journal.log.entries[
        machine.index + 1 - first : index + 1 - first
    ]:
        if entry := log_replay.entry_payload(command):
            machine.apply_entry(entry_index, term, entry)
    return machine.rolling_hash.hex()


def _votes(data: Path) -> Iterator[tuple[int, str]]:
    """Yield every vote that is still in a journal, in order."""
    for header, held in log_replay.segments(data):
        if header.voted_for is not None:
            yield header.term, header.voted_for
        for record in held:
            if record.kind is Kind.TERM:
                term, candidate = record_format.decode_term(record.payload)
                if candidate is not None:
                    yield term, candidate
