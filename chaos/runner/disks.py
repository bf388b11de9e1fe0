"""Read votes, worker commands, node losses and state hashes from stopped nodes' disks.

The product's state machine advances each node's snapshot with that node's journal to the highest
index that any node saved. A saved index is known to be committed.
"""

from collections.abc import Iterator
from pathlib import Path

from chaos import records as r
from chaos.outside import Lost
from chaos.runner import words
from chaos.runner.recording import Recording
from chaos.runner.site import Site
from molecule.cli import serve
from molecule.cluster.apply import StateMachine
from molecule.node.opening import Opened, open_data
from molecule.raft import records
from molecule.raft.records import Kind
from molecule.raft.settings import Bounds


async def read(site: Site, recording: Recording) -> None:
    """Record the votes, worker commands and states of all nodes, which must be stopped."""
    configs = {node: serve.read(site.local.node(node).config, {}) for node in site.nodes}
    for node, config in configs.items():
        for term, candidate in _votes(Path(config.data)):
            recording.add(r.Voted, node=node, term=term, candidate=candidate)
    opened: dict[str, Opened] = {}
    try:
        for node, config in configs.items():
            opened[node] = await open_data(config)
        saved = {Path(configs[node].data): one.machine for node, one in opened.items()}
        for word in words.replayed(saved):
            recording.add(r.Word, **word)
        furthest = max(saved.values(), key=lambda machine: machine.index)
        for loss in furthest.state.losses.values():
            recording.add(Lost, node=loss.node, index=loss.index, reason=loss.reason)
        newest = furthest.index
        for node, one in opened.items():
            digest = _digest_at(one, newest)
            if digest is not None:
                recording.add(r.Applied, node=node, index=newest, digest=digest)
    finally:
        for one in opened.values():
            await one.close()


def _digest_at(opened: Opened, index: int) -> str | None:
    """Return the rolling hash after entry `index`, or None if the log ends before it."""
    machine: StateMachine = opened.machine
    journal, files = opened.folder.open_journal(Bounds())
    files.close()
    if journal.last_index < index:
        return None
    first = journal.head.index
    for command, place, term in journal.log.entries[machine.index + 1 - first : index + 1 - first]:
        if entry := words.data_of(command):
            machine.apply_entry(place, term, entry)
    return machine.rolling_hash.hex()


def _votes(data: Path) -> Iterator[tuple[int, str]]:
    """Yield every vote that is still in a journal, in order."""
    for header, held in words.segments(data):
        if header.voted_for is not None:
            yield header.term, header.voted_for
        for record in held:
            if record.kind is Kind.TERM:
                term, candidate = records.decode_term(record.payload)
                if candidate is not None:
                    yield term, candidate
