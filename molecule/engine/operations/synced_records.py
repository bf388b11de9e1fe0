"""Add the writes of a running sync to the progress, the balance and the record journal."""

from collections import defaultdict
from functools import partial

from molecule.data.record_journal.id_lists import IdList
from molecule.data.record_journal.journal import Heading, Kind, Mark, key_digests
from molecule.engine.accounting import entries
from molecule.engine.protocol.events import RecordsSynced
from molecule.engine.state.frames import Effects
from molecule.engine.state.run_state import Run
from molecule.engine.windowing import progress
from molecule.model.records.tally import NOT_SYNCED, SYNCED
from molecule.model.sync.writes import SyncedWrite


def on_synced(run: Run, event: RecordsSynced) -> None:
    """Account for some writes. A refused record stays in the sync, and is in no balance."""
    frame = run.calls.get(event.call)
    if not isinstance(frame, Effects):
        return
    path, written = frame.node.path, sum(not one.error_code for one in event.writes)
    run.ledger.count(path, SYNCED, written)
    run.ledger.count(path, NOT_SYNCED, len(event.writes) - written)
    load = progress.of(run)
    load.read, load.written = load.read + len(event.writes), load.written + written
    load.step, load.done, load.total = path, load.read, load.read if event.is_last else 0
    load.started_at_ms, load.at_ms = frame.started_at_ms, run.now_ms
    run.wants_commit |= not event.is_last
    if run.ledger.journal is not None:
        entries.defer(run, (), partial(_write_journal, run, path, event))


def _write_journal(run: Run, path: str, event: RecordsSynced) -> None:
    keys: defaultdict[str, dict[int, str]] = defaultdict(dict)
    outcomes: defaultdict[tuple[Kind, str, str], list[int]] = defaultdict(list)
    for number, write in enumerate(event.writes):
        outcomes[_kind_of(write), write.system, write.error_code or write.kind].append(number)
        for name, value in write.keys.items():
            if value is not None:
                keys[name][number] = str(value)
    for name, values in keys.items():
        heading, ids = Heading(Kind.KEYS, path, (path,), detail=name), IdList(event.id, [*values])
        entries.write(run, heading, ids, keys=key_digests(name, values.values()))
    for (kind, system, detail), numbers in outcomes.items():
        marks = int(Mark.TARGET | Mark.FINAL)
        heading = Heading(kind, path, (path,), event.at_ms, marks, system, detail)
        entries.write(run, heading, IdList(event.id, numbers))


def _kind_of(write: SyncedWrite) -> Kind:
    if write.is_unknown:
        return Kind.UNCONFIRMED
    return Kind.DROPPED if write.error_code else Kind.DELIVERED
